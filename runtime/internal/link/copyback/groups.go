package copyback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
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
	late       Range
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
	s          *session.Session
	state      *State
	ours       map[string]*cluster.Group
	translated map[At]int64
	progress   map[partition.ID]Progress
	// rollback is nil for the continuous copy.
	rollback *linkapi.LinkRequest

	finding.Findings
	groups int              // that go on at the source where they are here
	failed map[string]error // by topic
}

// trackGroups reads the groups here, and tells the copier where they are.
func (c *copyBack) trackGroups(ctx context.Context, mirrors []mirror.Topic) (map[string]*cluster.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.RequestTimeout)
	defer cancel()
	groups, err := session.ReadGroups(ctx, c.s, c.s.Local, mirrors)
	if err == nil || c.tracked == nil { // else a missing group keeps its place, or the copier would forget how to translate it
		c.tracked = map[string]*cluster.Group{}
	}
	maps.Copy(c.tracked, groups)
	tracked := map[partition.ID][]int64{}
	for _, g := range c.tracked {
		for id, at := range g.Commits {
			tracked[id] = append(tracked[id], at.Offset)
		}
	}
	if err == nil || len(groups) > 0 {
		c.Track(tracked)
	}
	return groups, locally("read the group offsets", err)
}

// translateGroups begins a copy of the offsets for mirrors.
func (c *copyBack) translateGroups(ctx context.Context, mirrors []mirror.Topic, rollback *linkapi.LinkRequest) *groupsBack {
	ours, err := c.trackGroups(ctx, mirrors)
	b := &groupsBack{s: c.s, state: c.state, ours: ours, rollback: rollback, progress: map[partition.ID]Progress{}, failed: map[string]error{}}
	if err == nil {
		b.state.forgetCommits(mirrors, ours)
	}
	_, release := c.s.Memory.ReserveShare(copyBackBytes)
	defer release()
	var failed map[partition.ID]error
	b.translated, failed = c.Translate(ctx)
	for _, id := range mirror.PartitionsOf(mirrors...) {
		b.progress[id] = c.Progress(id)
		if err := cmp.Or(err, failed[id]); err != nil {
			b.failed[id.Topic] = err
		}
	}
	return b
}

func (b *groupsBack) key(g *cluster.Group, id partition.ID) groupPartition {
	return groupPartition{g.Name, id, b.s.View().Mirrors[id.Topic].Created}
}

// groupsAtSource returns the counterparts of ours. With an error they are not all.
func groupsAtSource(ctx context.Context, s *session.Session, ours map[string]*cluster.Group) (map[string]*cluster.Group, error) {
	theirs := map[string]*cluster.Group{}
	if len(ours) == 0 {
		return theirs, nil
	}
	listing, cancel := context.WithTimeout(ctx, cluster.SuspectAfter)
	defer cancel()
	listed, _ := session.ListGroups(listing, s, s.Source) // a commit also tells of members
	for name, g := range ours {
		theirs[name] = g.Empty()
		theirs[name].Active = listed[name] != nil && listed[name].Active
	}
	return theirs, finding.AtSource("read the group offsets", cluster.FetchCommits(ctx, s.Source, theirs))
}

// commit writes the offsets that differ at the source.
func (b *groupsBack) commit(ctx context.Context) {
	if len(b.ours) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.RequestTimeout)
	defer cancel()
	theirs, unread := groupsAtSource(ctx, b.s, b.ours)
	stale := checkpointStore{node: b.s.Node}.Confirm(ctx)
	var updates []*cluster.Group
	for name, g := range b.ours {
		if theirs[name] == nil || stale != nil {
			b.failGroup(g, cmp.Or(stale, unread))
			continue
		}
		update, equal := b.plan(g, theirs[name])
		b.remember(equal)
		if len(update.Commits) > 0 {
			updates = append(updates, update)
		} else if len(equal.Commits) > 0 {
			b.groups++
		}
	}
	for i, err := range cluster.Concurrently(updates, func(g *cluster.Group) error { return g.CommitTo(ctx, b.s.Source) }) {
		switch g := updates[i]; {
		case coordinated.HasMembers(err):
			b.refuseRunning(g, theirs[g.Name])
		case err != nil:
			b.failGroup(g, finding.AtSource("write", err))
			for id := range g.Commits { // the source may have stored it
				b.state.noteCommit(b.key(g, id), noOffset)
			}
		default:
			b.groups++
			b.remember(g)
		}
	}
}

// check finds what commit would refuse once all records are copied. It changes nothing.
func (b *groupsBack) check(theirs map[string]*cluster.Group) {
	for at := range b.translated { // at most so many records are yet to come before it
		p := b.progress[at.ID]
		b.translated[at] += max(min(at.Offset, p.End)-p.Local, 0)
	}
	for name, g := range b.ours {
		if there := theirs[name]; there != nil {
			if update, _ := b.plan(g, there); there.Active {
				b.refuseRunning(update, there)
			}
		}
	}
}

// plan returns the offsets to commit, and those that the source has already.
func (b *groupsBack) plan(ours, theirs *cluster.Group) (update, equal *cluster.Group) {
	update, equal = ours.Empty(), ours.Empty()
	for id, at := range ours.Commits {
		offset, ok := b.translated[At{ID: id, Offset: at.Offset}]
		if !ok {
			continue
		}
		o := backOffset{translated: offset, atSource: noOffset, copied: b.state.lastCommit(b.key(ours, id)), running: theirs.Active, late: b.progress[id].Late}
		if theirs.Has(id) {
			o.atSource = theirs.Commits[id].Offset
		}
		want, conflict := o.decide()
		if want < offset && o.late.Count > 0 {
			b.Note("group %s goes on before the late writes to %s, and reads the records after them again", ours.Name, id.Topic)
		}
		switch next := (cluster.Commit{Offset: want, Metadata: at.Metadata}); {
		case conflict && (b.rollback == nil || !b.rollback.Force):
			b.refuse(id.Topic, fmt.Errorf("group %s %w", ours.Name, errGroupConflict), b.rollback == nil)
		case conflict:
			b.Note("group %s was further in %s at the source, and goes back to where it is here", ours.Name, id.Topic)
			update.Commits[id] = next
		case want == o.atSource && want != offset:
			b.Note("group %s has read on at the source, and keeps its offsets for %s there", ours.Name, id.Topic)
		case theirs.Has(id) && theirs.Commits[id] == next:
			equal.Commits[id] = next
		default:
			update.Commits[id] = next
		}
	}
	return update, equal
}

func (b *groupsBack) remember(g *cluster.Group) {
	for id, at := range g.Commits {
		b.state.noteCommit(b.key(g, id), at.Offset)
	}
}

// refuseRunning names the topics in which members keep the group from the offsets of update.
func (b *groupsBack) refuseRunning(update, theirs *cluster.Group) {
	tolerated := b.rollback == nil || b.rollback.AllowActive || b.rollback.DryRun
	for id, at := range update.Commits {
		if !theirs.Has(id) || theirs.Commits[id].Offset != at.Offset {
			b.refuse(id.Topic, fmt.Errorf("group %s %w", update.Name, errGroupRuns), tolerated)
		}
	}
}

func (b *groupsBack) refuse(topic string, err error, tolerated bool) {
	if tolerated {
		b.Note("%s: %s", topic, err)
		return
	}
	b.failed[topic] = err
	b.Fail(topic, err)
}

func (b *groupsBack) failGroup(g *cluster.Group, err error) {
	for id := range g.Commits {
		b.failed[id.Topic] = err
	}
}
