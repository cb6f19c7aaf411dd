package link

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
)

// groupsCopied is the outcome of one copy of the group offsets to the source.
type groupsCopied struct {
	findings
	groups int              // that go on at the source where they are here
	failed map[string]error // by topic
}

// backOffset is one partition of one group, in the source's offsets.
type backOffset struct {
	translated int64
	atSource   int64 // -1 if it has none
	ours       bool  // the link has put it there
	late       copyback.Range
}

// decide returns where the group goes on at the source.
func (o backOffset) decide() int64 {
	want := o.translated
	if o.late.Count > 0 && o.atSource < o.late.To { // it has not read the late writes
		want = min(want, o.late.From)
	}
	if o.ours {
		return want
	}
	return max(want, o.atSource)
}

// trackGroups reads the groups here, and tells the copier where they are.
func (c *copyBack) trackGroups(ctx context.Context, mirrors []mirror) (map[string]*group, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	groups, err := readGroups(ctx, c.s, c.s.local, mirrors)
	tracked := map[partition.ID][]int64{}
	for _, g := range groups {
		for id, at := range g.commits {
			tracked[id] = append(tracked[id], at.offset)
		}
	}
	if err == nil || len(groups) > 0 {
		c.Track(tracked)
	}
	return groups, locally("read the group offsets", err)
}

// copyGroups commits the translated offsets of the groups of mirrors at the source.
func (c *copyBack) copyGroups(ctx context.Context, mirrors []mirror) groupsCopied {
	result := groupsCopied{failed: map[string]error{}}
	groups, err := c.trackGroups(ctx, mirrors)
	for _, m := range mirrors {
		result.failTopic(m.Topic, err)
	}
	if len(groups) == 0 {
		return result
	}
	_, release := c.s.Memory.ReserveShare(copyBackBytes)
	translated, failed := c.Translate(ctx)
	release()
	for id, err := range failed {
		result.failTopic(id.Topic, err)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	theirs := map[string]*group{}
	for name, g := range groups {
		theirs[name] = g.empty()
	}
	unread := atSource("read the group offsets", fetchCommits(ctx, c.s.source, theirs))
	stale := c.store.Confirm(ctx)
	var updates []*group
	for name, g := range groups {
		if theirs[name] == nil || stale != nil {
			result.failGroup(g, cmp.Or(stale, unread))
		} else if update, follows := c.planGroup(&result.findings, g, theirs[name], translated); len(update.commits) > 0 {
			updates = append(updates, update)
		} else if follows {
			result.groups++
		}
	}
	c.commitGroups(ctx, &result, updates)
	if err == nil {
		c.s.syncOf(c.s.link.Name).back.forgetCommits(mirrors, groups)
	}
	return result
}

// planGroup returns the offsets to commit, and whether some are at the source already.
func (c *copyBack) planGroup(f *findings, ours, theirs *group, translated map[copyback.At]int64) (update *group, follows bool) {
	update = ours.empty()
	state := &c.s.syncOf(c.s.link.Name).back
	for id, at := range ours.commits {
		offset, ok := translated[copyback.At{ID: id, Offset: at.offset}]
		if !ok {
			continue
		}
		progress, there := c.Progress(id), theirs.commits[id]
		o := backOffset{translated: offset, atSource: -1, late: progress.Late}
		if theirs.has(id) {
			o.atSource, o.ours = there.offset, state.hasCommitted(ours.name, id, there.offset)
		}
		want := o.decide()
		if want > offset {
			f.note("group %s is further at the source, and keeps its offsets for %s there; if it was rewound here, rewind it there too", ours.name, id.Topic)
			continue
		}
		if want < offset {
			f.note("group %s goes on before the late writes to %s, and reads the records after them again", ours.name, id.Topic)
		}
		if want != o.atSource || at.metadata != there.metadata {
			update.commits[id] = commit{offset: want, metadata: at.metadata}
			continue
		}
		if follows = true; want == offset {
			state.noteCommit(ours.name, id, want)
		}
	}
	return update, follows
}

func (c *copyBack) commitGroups(ctx context.Context, result *groupsCopied, updates []*group) {
	state := &c.s.syncOf(c.s.link.Name).back
	for i, err := range concurrently(updates, func(g *group) error { return g.commitTo(ctx, c.s.source) }) {
		switch g := updates[i]; {
		case coordinated.HasMembers(err):
			result.noteRunningAtSource(g)
		case err != nil:
			result.failGroup(g, atSource("write", err))
		default:
			result.groups++
			for id, at := range g.commits {
				state.noteCommit(g.name, id, at.offset)
			}
		}
	}
}

func (r *groupsCopied) failTopic(topic string, err error) {
	if err != nil {
		r.failed[topic] = err
	}
}

func (r *groupsCopied) failGroup(g *group, err error) {
	for id := range g.commits {
		r.failTopic(id.Topic, err)
	}
}

func (f *findings) noteRunningAtSource(g *group) {
	topics := map[string]bool{}
	for id := range g.commits {
		topics[id.Topic] = true
	}
	f.note("group %s is running at the source, and keeps its offsets for %s there; it repeats what it has read here, unless it stops there during the rollback",
		g.name, firstFew(slices.Sorted(maps.Keys(topics)), ", "))
}
