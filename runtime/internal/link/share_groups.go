package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/coordwait"
	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/internal/sharestate"
	"github.com/sluicehq/sluice/runtime/internal/link/shares"
)

// shareGroup is a share group in one cluster, with its progress in some topics.
type shareGroup struct {
	name     string
	active   bool // it has members
	progress shares.Group
}

// readShareGroups returns the link's share groups in c that use a partition of ends.
func readShareGroups(ctx context.Context, s *session, c *cluster, ends offsets) (map[string]shareGroup, error) {
	listed, err := listGroups(ctx, s, c)
	if err != nil {
		return nil, err
	}
	var all []*shareGroup
	for name, g := range listed {
		if g.protocol == shareProtocol {
			all = append(all, &shareGroup{name: name, active: g.active})
		}
	}
	errs := concurrently(all, func(g *shareGroup) error {
		return coordwait.Retry(ctx, stepTimeout, func() error { return g.read(ctx, c, ends, c == s.source && s.export.Cluster == "") })
	})
	groups := map[string]shareGroup{}
	for i, g := range all {
		if errs[i] != nil && listed[g.name].dispensable(ctx, s, ends) {
			continue
		}
		if errs[i] != nil {
			return nil, fmt.Errorf("share group %s: %w", g.name, errs[i])
		}
		if len(g.progress) > 0 {
			groups[g.name] = *g
		}
	}
	return groups, nil
}

// read gets as much as the link's user may see.
func (g *shareGroup) read(ctx context.Context, c *cluster, ends offsets, isKafka bool) (err error) {
	g.progress, err = shares.Describe(ctx, c, g.name, keyOf(ends))
	if err != nil || !isKafka {
		return err
	}
	if err = g.progress.ReadStates(ctx, c.Client, g.name); errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil
	}
	return unlessUnsupported(err)
}

func keyOf[V any](partitions map[partition.ID]V) func(partition.ID) bool {
	return func(id partition.ID) bool {
		_, found := partitions[id]
		return found
	}
}

// shareRemedy says how the link gets whole states from its source.
func shareRemedy(s *session) string {
	if s.export.Cluster != "" {
		return "upgrade the source"
	}
	return "grant the link's user ClusterAction on the source cluster"
}

// noteHiddenState names a group of which the source tells only start offsets and lag.
func noteHiddenState(s *session, g shareGroup) {
	if slices.ContainsFunc(slices.Collect(maps.Values(g.progress)), func(p shares.Progress) bool { return !p.Whole }) {
		s.note("the link cannot read which records share group %s has acknowledged, so promote may need it to have no lag; %s", g.name, shareRemedy(s))
	}
}

// planShareGroups names the limits of moving the source's share groups in and back.
func planShareGroups(ctx context.Context, s *session, mirrors []mirror) {
	planned := offsets{}
	for _, id := range partitionsOf(mirrors...) {
		planned[id] = 0
	}
	groups, err := readShareGroups(ctx, s, s.source, planned)
	s.fail("", atSource("read share groups", err))
	for _, g := range groups {
		noteHiddenState(s, g)
	}
	if len(groups) > 0 && !s.link.Standby {
		s.note("a rollback can set only the start offsets of share group %s; before one, let the workers finish every record that they have begun or released",
			some(slices.Collect(maps.Keys(groups))))
	}
}

// checkSharesBack adds a problem for each topic of which a share group would get acknowledged records
// again after a rollback, which sets only start offsets. With allowActive it is a note. It changes nothing.
func checkSharesBack(ctx context.Context, s *session, mirrors []mirror, allowActive bool) {
	ends, endsErr := s.local.listAll(ctx, highWatermark, partitionsOf(mirrors...))
	groups, err := readShareGroups(ctx, s, s.local, ends)
	if err = cmp.Or(endsErr, err); err != nil {
		s.fail("", fmt.Errorf("read the share groups here: %w", err))
		return
	}
	for name, g := range groups {
		for topic, count := range g.repeatsAtSource(ctx, s, ends) {
			text := fmt.Sprintf("share group %s has acknowledged %s beyond its start offset, which the source would deliver again", name, plural.Count(count, "record"))
			if allowActive {
				s.note("%s: %s", topic, text)
			} else {
				s.fail(topic, fmt.Errorf("%s; let its workers finish the earlier records, or pass --allow-active-groups", text))
			}
		}
	}
}

// repeatsAtSource counts them by topic. A partition that the group has not touched since the
// promotion has none: the source still has its state.
func (g shareGroup) repeatsAtSource(ctx context.Context, s *session, ends offsets) map[string]int64 {
	ends = maps.Clone(ends)
	maps.DeleteFunc(ends, func(id partition.ID, end int64) bool {
		ours, used := g.progress[id]
		return !used || ours.Repeats(end) == 0
	})
	if len(ends) == 0 {
		return nil
	}
	theirs := shareGroup{name: g.name}
	_ = theirs.read(ctx, s.source, ends, s.export.Cluster == "") // what is not read counts as different
	counts := map[string]int64{}
	for id, end := range ends {
		switch ours := g.progress[id]; {
		case !ours.Whole:
			counts[id.Topic] += ours.Repeats(end)
		case !ours.Equal(theirs.progress[id].State):
			counts[id.Topic] += countComplete(ctx, s, id, ours.State)
		}
	}
	maps.DeleteFunc(counts, func(_ string, count int64) bool { return count == 0 })
	return counts
}

// countComplete counts the records in the complete batches of state, which also cover transaction
// markers and aborted or compacted records. If it cannot read them, it counts every offset.
func countComplete(ctx context.Context, s *session, id partition.ID, state sharestate.State) (count int64) {
	end := state.Batches[len(state.Batches)-1].Last + 1
	known, _, topicsErr := s.local.topics(ctx)
	stable, stableErr := s.local.list(ctx, lastStable, []partition.ID{id})
	if cmp.Or(topicsErr, stableErr) != nil || stable[id] < end {
		return state.Complete()
	}
	local := side{cluster: s.local, known: known}
	defer local.openBuffer(s.Memory)()
	in := local.read(id, state.Start, end, readCommitted)
	in.skipDeleted = true
	for r := in.next(ctx); r != nil; r = in.next(ctx) {
		if state.IsComplete(r.Offset) {
			count++
		}
	}
	if in.err != nil {
		return state.Complete()
	}
	return count
}
