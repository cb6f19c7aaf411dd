package link

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
)

// drained is the outcome of drainBack.
type drained struct {
	records, groups int
	failed          map[string]error // by topic
}

// drainBack brings the source up to the ends of frozen topics, and commits their groups' offsets
// there. With force it appends after records that other producers have written to the source.
func drainBack(ctx context.Context, s *session, mirrors []mirror, ends map[partition.ID]replicaReport, force bool) drained {
	result := drained{failed: map[string]error{}}
	source, local, err := bothSides(ctx, s)
	moved := map[string]*group{}
	for _, m := range mirrors {
		if err != nil {
			result.failed[m.Topic] = err
			continue
		}
		sourceEnds, err1 := source.listAll(ctx, highWatermark, partitionsOf(m))
		groups, err2 := readGroups(ctx, s, s.local, []mirror{m})
		back := copyBack{s, source, local, sourceEnds, ends, slices.Collect(maps.Values(groups)), 0}
		failure := cmp.Or(err1, err2)
		if failure == nil {
			failure = back.topic(ctx, m)
		}
		if failure == nil {
			failure = atSource("write", commitBack(ctx, s, groups, []mirror{m}))
		}
		if failure != nil {
			result.failed[m.Topic] = failure
			continue
		}
		maps.Copy(moved, groups)
		result.records += back.records
	}
	result.groups = len(moved)
	return result
}

// previewBack adds the notes and problems, by topic, that drainBack would meet. It changes nothing.
func previewBack(ctx context.Context, s *session, mirrors []mirror, force bool) {
	for _, m := range mirrors {
		ends, err := s.source.listAll(ctx, highWatermark, partitionsOf(m))
		s.fail(m.Topic, atSource("list offsets", err))
		for id, end := range ends {
			if cut := offsetAt(m.Ends, id.Index); end < cut || end > cut && m.State == linkapi.Promoted {
				s.fail(m.Topic, fmt.Errorf("%s ends at offset %d at the source, and was promoted at %d; both sides have changed, so nothing is copied back", id, end, cut))
			}
		}
	}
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
