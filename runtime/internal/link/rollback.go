package link

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
)

// rollback returns promoted topics to a source that cannot be written at chosen offsets. It produces
// the new records there in order, and translates the groups' offsets.
func rollback(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	mirrors := s.mirrors(linkapi.Promoted, linkapi.Frozen)
	switch {
	case s.link.State == linkapi.RolledBack:
		return linkapi.LinkResult{Summary: "the link is rolled back already"}, nil
	case s.link.Standby || s.link.Reversed:
		return r, errors.New("a standby goes back with sluice link reverse, on the other cluster")
	case len(mirrors) == 0:
		return r, errors.New("no topic is promoted, so the source has everything; use sluice link delete --delete-topics")
	}
	source, local, err := bothSides(ctx, s)
	if err != nil {
		return r, err
	}
	sourceEnds, err := unchangedSource(ctx, source, mirrors)
	if err != nil {
		return r, err
	}
	if _, _, err = awaitQuiet(ctx, s, s.local, "here", s.mirrors(linkapi.Promoted), q.AllowActive); err != nil || len(s.problems) > 0 {
		return waiting(s), err
	}
	var names []string
	for _, m := range mirrors {
		names = append(names, m.Topic)
	}
	if _, err := freeze(ctx, s, mirrors); err != nil {
		return r, err
	}
	ends, err1 := awaitFrozen(ctx, s, mirrors, names)
	groups, err2 := readGroups(ctx, s, s.local, mirrors)
	if err := cmp.Or(err1, err2); err != nil {
		return r, err
	}
	back := copyBack{s, source, local, sourceEnds, ends, slices.Collect(maps.Values(groups)), 0}
	for _, m := range mirrors {
		if err := back.topic(ctx, m); err != nil {
			return r, fmt.Errorf("%s: %w; the topics stay read-only here until rollback is run again, or failover", m.Topic, err)
		}
	}
	if err := commitBack(ctx, s, groups, mirrors); err != nil {
		return r, atSource("write", err)
	}
	if rest := s.mirrors(linkapi.Mirroring); len(rest) > 0 {
		s.note("the link also stops copying its other %s; delete it, and create it again", plural(len(rest), "topic"))
	}
	s.link.State = linkapi.RolledBack
	r.Summary = fmt.Sprintf("the source has %s more and the offsets of %s; %s read-only here", plural(back.records, "record"), plural(len(groups), "group"), countOf(mirrors))
	return r, s.save(ctx)
}

// commitBack moves the source's groups forward, and leaves in groups those that it has moved.
func commitBack(ctx context.Context, s *session, groups map[string]*group, mirrors []mirror) error {
	theirs, err := readGroups(ctx, s, s.source, mirrors)
	if err != nil {
		return err
	}
	for name, there := range theirs {
		ours := cmp.Or(groups[name], there.empty())
		for id, at := range ours.commits {
			if there.active || there.commits[id].offset > at.offset {
				s.note("group %s is running or further at the source, and keeps its offsets for %s there", name, id.Topic)
				delete(ours.commits, id)
			}
		}
		if len(ours.commits) == 0 {
			delete(groups, name)
		}
	}
	return cmp.Or(concurrently(slices.Collect(maps.Values(groups)), func(g *group) error { return g.commitTo(ctx, s.source) })...)
}

// unchangedSource returns the source's end offsets, if only a rollback has moved them.
func unchangedSource(ctx context.Context, source side, mirrors []mirror) (offsets, error) {
	for _, m := range mirrors {
		if count := len(source.known[m.Topic].routes); count > 0 && count < m.partitions {
			return nil, fmt.Errorf("%s: give it %d partitions at the source first", m.Topic, m.partitions)
		} else if m.checkIn(source.known) != nil {
			return nil, fmt.Errorf("%s was deleted or recreated at the source, or the link may not describe it", m.Topic)
		}
	}
	ends, err := source.listAll(ctx, highWatermark, partitionsOf(mirrors...))
	if err != nil {
		return nil, atSource("list offsets", err)
	}
	for _, m := range mirrors {
		for _, id := range partitionsOf(m) {
			if cut := offsetAt(m.Ends, id.Index); ends[id] < cut || ends[id] > cut && m.State == linkapi.Promoted {
				return nil, fmt.Errorf("%s ends at offset %d at the source, and was promoted at %d; both sides have changed, so nothing is copied back", id, ends[id], cut)
			}
		}
	}
	return ends, nil
}

// copyBack is a rollback's copy. It changes the offsets of groups to the source's.
type copyBack struct {
	s             *session
	source, local side
	sourceEnds    offsets
	ends          map[partition.ID]replicaReport
	groups        []*group
	records       int
}

func (c *copyBack) topic(ctx context.Context, m mirror) error {
	batchBytes, _ := strconv.Atoi(m.config(c.s.Service, "max.message.bytes")) // it was checked
	out, err := newWriter(c.source.cluster, batchBytes)
	if err != nil {
		return err
	}
	defer out.close()
	for _, id := range partitionsOf(m) {
		c.s.progress("copying %s back, after %s", id, plural(c.records, "record"))
		if err := c.partition(ctx, out, id, offsetAt(m.Ends, id.Index)); err != nil {
			return err
		}
	}
	return nil
}

// partition skips the records that an interrupted rollback has written.
func (c *copyBack) partition(ctx context.Context, out *writer, id partition.ID, cut int64) error {
	ahead := slices.DeleteFunc(slices.Clone(c.groups), func(g *group) bool { return g.commits[id].offset <= cut })
	next := cut // at the source
	translate := func(upTo int64) {
		ahead = slices.DeleteFunc(ahead, func(g *group) bool {
			at := g.commits[id]
			if at.offset <= upTo {
				g.commits[id] = commit{next, at.metadata}
			}
			return at.offset <= upTo
		})
	}
	errForeign := fmt.Errorf("another producer has written to partition %d at the source", id.Index)
	in, earlier := c.local.read(id, max(cut, c.ends[id].Start), c.ends[id].End, readCommitted), c.source.read(id, cut, c.sourceEnds[id], readUncommitted)
	written := earlier.next(ctx)
	for r := in.next(ctx); r != nil && earlier.err == nil && out.failure() == nil; r = in.next(ctx) {
		if translate(r.Offset); next >= c.sourceEnds[id] {
			out.write(ctx, id, r, next)
		} else if written != nil && written.Offset == next { // else it is compacted away
			if !bytes.Equal(written.Key, r.Key) || !bytes.Equal(written.Value, r.Value) {
				return errForeign
			}
			written = earlier.next(ctx)
		}
		next, c.records = next+1, c.records+1
	}
	if err := cmp.Or(in.err, atSource("write", cmp.Or(earlier.err, out.flush(ctx)))); err != nil {
		return err
	}
	if next < c.sourceEnds[id] {
		return errForeign
	}
	if translate(1 << 62); next != c.ends[id].End {
		c.s.note("%s: offsets from %d on differ at the source, which got no markers and no aborted or deleted records; only those of groups are translated", id, cut)
	}
	return nil
}
