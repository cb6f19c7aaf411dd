package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
)

const noOffset = -1

// These refuse a topic's rollback. While it is promoted they are notes.
var (
	errGroupRuns     = errors.New("has members at the source, so its offsets cannot be copied back; stop them, or let it repeat records with rollback --allow-active-groups")
	errGroupConflict = errors.New("is further at the source; if it has read on there, delete its offsets here, and if it was rewound here, use rollback --force")
)

func isGroupRefusal(err error) bool {
	return errors.Is(err, errGroupRuns) || errors.Is(err, errGroupConflict)
}

// backOffset is one partition of one group, in the source's offsets.
type backOffset struct {
	translated int64
	atSource   int64 // or noOffset
	copied     int64 // what the link has last put there, or noOffset if this node does not know
	running    bool  // it has members at the source
	late       copyback.Range
}

// decide returns where the group goes on at the source. In a conflict it is further there, and may
// have read on there or have been rewound here.
func (o backOffset) decide() (want int64, conflict bool) {
	want = o.translated
	if o.late.Count > 0 && o.atSource < o.late.To { // it has not read the late writes
		want = min(want, o.late.From)
	}
	switch {
	case o.atSource == noOffset, o.atSource == o.copied:
		return want, false
	case o.translated == o.copied, o.running, o.atSource > o.late.From && o.atSource <= o.late.To: // it reads there
		return max(want, o.atSource), false
	}
	return want, o.atSource > want
}

// groupsBack is one copy of the group offsets to the source. It does not use the copier, which may go on meanwhile.
type groupsBack struct {
	s          *session
	ours       map[string]*group
	translated map[copyback.At]int64
	progress   map[partition.ID]copyback.Progress
	// rollback is nil for the continuous copy.
	rollback *linkapi.LinkRequest

	findings
	groups int              // that go on at the source where they are here
	failed map[string]error // by topic
}

// trackGroups reads the groups here, and tells the copier where they are.
func (c *copyBack) trackGroups(ctx context.Context, mirrors []mirror) (map[string]*group, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	groups, err := readGroups(ctx, c.s, c.s.local, mirrors)
	if err == nil || c.tracked == nil { // else a missing group keeps its place, or the copier would forget how to translate it
		c.tracked = map[string]*group{}
	}
	maps.Copy(c.tracked, groups)
	tracked := map[partition.ID][]int64{}
	for _, g := range c.tracked {
		for id, at := range g.commits {
			tracked[id] = append(tracked[id], at.offset)
		}
	}
	if err == nil || len(groups) > 0 {
		c.Track(tracked)
	}
	return groups, locally("read the group offsets", err)
}

// translateGroups begins a copy of the offsets for mirrors.
func (c *copyBack) translateGroups(ctx context.Context, mirrors []mirror, rollback *linkapi.LinkRequest) *groupsBack {
	ours, err := c.trackGroups(ctx, mirrors)
	b := &groupsBack{s: c.s, ours: ours, rollback: rollback, progress: map[partition.ID]copyback.Progress{}, failed: map[string]error{}}
	if err == nil {
		b.state().forgetCommits(mirrors, ours)
	}
	_, release := c.s.Memory.ReserveShare(copyBackBytes)
	defer release()
	var failed map[partition.ID]error
	b.translated, failed = c.Translate(ctx)
	for _, id := range partitionsOf(mirrors...) {
		b.progress[id] = c.Progress(id)
		if err := cmp.Or(err, failed[id]); err != nil {
			b.failed[id.Topic] = err
		}
	}
	return b
}

func (b *groupsBack) state() *backState { return &b.s.syncOf(b.s.link.Name).back }

func (b *groupsBack) key(g *group, id partition.ID) groupPartition {
	return groupPartition{g.name, id, b.s.view().mirrors[id.Topic].Created}
}

// groupsAtSource returns the counterparts of ours. With an error they are not all.
func groupsAtSource(ctx context.Context, s *session, ours map[string]*group) (map[string]*group, error) {
	theirs := map[string]*group{}
	if len(ours) == 0 {
		return theirs, nil
	}
	listing, cancel := context.WithTimeout(ctx, suspectAfter)
	defer cancel()
	listed, _ := listGroups(listing, s, s.source) // a commit also tells of members
	for name, g := range ours {
		theirs[name] = g.empty()
		theirs[name].active = listed[name] != nil && listed[name].active
	}
	return theirs, atSource("read the group offsets", fetchCommits(ctx, s.source, theirs))
}

// commit writes the offsets that differ at the source.
func (b *groupsBack) commit(ctx context.Context) {
	if len(b.ours) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	theirs, unread := groupsAtSource(ctx, b.s, b.ours)
	stale := checkpointStore{service: b.s.Service}.Confirm(ctx)
	var updates []*group
	for name, g := range b.ours {
		if theirs[name] == nil || stale != nil {
			b.failGroup(g, cmp.Or(stale, unread))
			continue
		}
		update, equal := b.plan(g, theirs[name])
		b.remember(equal)
		if len(update.commits) > 0 {
			updates = append(updates, update)
		} else if len(equal.commits) > 0 {
			b.groups++
		}
	}
	for i, err := range concurrently(updates, func(g *group) error { return g.commitTo(ctx, b.s.source) }) {
		switch g := updates[i]; {
		case coordinated.HasMembers(err):
			b.refuseRunning(g, theirs[g.name])
		case err != nil:
			b.failGroup(g, atSource("write", err))
			for id := range g.commits { // the source may have stored it
				b.state().noteCommit(b.key(g, id), noOffset)
			}
		default:
			b.groups++
			b.remember(g)
		}
	}
}

// check finds what commit would refuse once all records are copied. It changes nothing.
func (b *groupsBack) check(theirs map[string]*group) {
	for at := range b.translated { // at most so many records are yet to come before it
		p := b.progress[at.ID]
		b.translated[at] += max(min(at.Offset, p.End)-p.Local, 0)
	}
	for name, g := range b.ours {
		if there := theirs[name]; there != nil {
			if update, _ := b.plan(g, there); there.active {
				b.refuseRunning(update, there)
			}
		}
	}
}

// plan returns the offsets to commit, and those that the source has already.
func (b *groupsBack) plan(ours, theirs *group) (update, equal *group) {
	update, equal = ours.empty(), ours.empty()
	for id, at := range ours.commits {
		offset, ok := b.translated[copyback.At{ID: id, Offset: at.offset}]
		if !ok {
			continue
		}
		o := backOffset{translated: offset, atSource: noOffset, copied: b.state().lastCommit(b.key(ours, id)), running: theirs.active, late: b.progress[id].Late}
		if theirs.has(id) {
			o.atSource = theirs.commits[id].offset
		}
		want, conflict := o.decide()
		if want < offset && o.late.Count > 0 {
			b.note("group %s goes on before the late writes to %s, and reads the records after them again", ours.name, id.Topic)
		}
		switch next := (commit{want, at.metadata}); {
		case conflict && (b.rollback == nil || !b.rollback.Force):
			b.refuse(id.Topic, fmt.Errorf("group %s %w", ours.name, errGroupConflict), b.rollback == nil)
		case conflict:
			b.note("group %s was further in %s at the source, and goes back to where it is here", ours.name, id.Topic)
			update.commits[id] = next
		case want == o.atSource && want != offset:
			b.note("group %s has read on at the source, and keeps its offsets for %s there", ours.name, id.Topic)
		case theirs.has(id) && theirs.commits[id] == next:
			equal.commits[id] = next
		default:
			update.commits[id] = next
		}
	}
	return update, equal
}

func (b *groupsBack) remember(g *group) {
	for id, at := range g.commits {
		b.state().noteCommit(b.key(g, id), at.offset)
	}
}

// refuseRunning names the topics in which members keep the group from the offsets of update.
func (b *groupsBack) refuseRunning(update, theirs *group) {
	tolerated := b.rollback == nil || b.rollback.AllowActive || b.rollback.DryRun
	for id, at := range update.commits {
		if !theirs.has(id) || theirs.commits[id].offset != at.offset {
			b.refuse(id.Topic, fmt.Errorf("group %s %w", update.name, errGroupRuns), tolerated)
		}
	}
}

func (b *groupsBack) refuse(topic string, err error, tolerated bool) {
	if tolerated {
		b.note("%s: %s", topic, err)
		return
	}
	b.failed[topic] = err
	b.fail(topic, err)
}

func (b *groupsBack) failGroup(g *group, err error) {
	for id := range g.commits {
		b.failed[id.Topic] = err
	}
}
