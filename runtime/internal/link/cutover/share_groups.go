package cutover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/internal/kafka/sharestate"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// shareGroup is a share group in one cluster, with its progress in some topics.
type shareGroup struct {
	name     string
	active   bool // it has members
	progress groupProgress
}

// readShareGroups returns the link's share groups in c that use a partition of ends.
func readShareGroups(ctx context.Context, s *session.Session, c *cluster.Cluster, ends cluster.Offsets) (map[string]shareGroup, error) {
	listed, err := session.ListGroups(ctx, s, c)
	if err != nil {
		return nil, err
	}
	var all []*shareGroup
	for name, g := range listed {
		if g.Protocol == cluster.ShareProtocol {
			all = append(all, &shareGroup{name: name, active: g.Active})
		}
	}
	errs := cluster.Concurrently(all, func(g *shareGroup) error {
		return backoff.Retry(ctx, coordwait.For(cluster.StepTimeout), func() error { return g.read(ctx, c, ends, c == s.Source && s.Export.Cluster == "") })
	})
	groups := map[string]shareGroup{}
	for i, g := range all {
		if errs[i] != nil && dispensable(ctx, listed[g.name], s, ends) {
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
func (g *shareGroup) read(ctx context.Context, c *cluster.Cluster, ends cluster.Offsets, isKafka bool) (err error) {
	g.progress, err = describeShareGroup(ctx, c, g.name, keyOf(ends))
	if err != nil || !isKafka {
		return err
	}
	if err = g.progress.ReadStates(ctx, c.Client, g.name); errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil
	}
	return cluster.UnlessUnsupported(err)
}

func keyOf[V any](partitions map[partition.ID]V) func(partition.ID) bool {
	return func(id partition.ID) bool {
		_, found := partitions[id]
		return found
	}
}

// shareRemedy says how the link gets whole states from its source.
func shareRemedy(s *session.Session) string {
	if s.Export.Cluster != "" {
		return "upgrade the source"
	}
	return "grant the link's user ClusterAction on the source cluster"
}

// noteHiddenState names a group of which the source tells only start offsets and lag.
func noteHiddenState(s *session.Session, g shareGroup) {
	if slices.ContainsFunc(slices.Collect(maps.Values(g.progress)), func(p shareProgress) bool { return !p.Whole }) {
		s.Note("the link cannot read which records share group %s has acknowledged, so promote may need it to have no lag; %s", g.name, shareRemedy(s))
	}
}

// PlanShareGroups names the limits of moving the source's share groups in and back.
func PlanShareGroups(ctx context.Context, s *session.Session, mirrors []mirror.Topic) {
	planned := cluster.Offsets{}
	for _, id := range mirror.PartitionsOf(mirrors...) {
		planned[id] = 0
	}
	groups, err := readShareGroups(ctx, s, s.Source, planned)
	s.Fail("", finding.AtSource("read share groups", err))
	for _, g := range groups {
		noteHiddenState(s, g)
	}
	if len(groups) > 0 && !s.Link.Standby {
		s.Note("a rollback can set only the start offsets of share group %s; before one, let the workers finish every record that they have begun or released",
			finding.Some(slices.Collect(maps.Keys(groups))))
	}
}

// checkSharesBack adds a problem for each topic of which a share group would get acknowledged records
// again after a rollback, which sets only start offsets. With allowActive it is a note. It changes nothing.
func checkSharesBack(ctx context.Context, s *session.Session, mirrors []mirror.Topic, allowActive bool) {
	ends, endsErr := s.Local.ListAll(ctx, cluster.HighWatermark, mirror.PartitionsOf(mirrors...))
	groups, err := readShareGroups(ctx, s, s.Local, ends)
	if err = cmp.Or(endsErr, err); err != nil {
		s.Fail("", fmt.Errorf("read the share groups here: %w", err))
		return
	}
	for name, g := range groups {
		for topic, count := range g.repeatsAtSource(ctx, s, ends) {
			text := fmt.Sprintf("share group %s has acknowledged %s beyond its start offset, which the source would deliver again", name, plural.Count(count, "record"))
			if allowActive {
				s.Note("%s: %s", topic, text)
			} else {
				s.Fail(topic, fmt.Errorf("%s; let its workers finish the earlier records, or pass --allow-active-groups", text))
			}
		}
	}
}

// repeatsAtSource counts them by topic. A partition that the group has not touched since the
// promotion has none: the source still has its state.
func (g shareGroup) repeatsAtSource(ctx context.Context, s *session.Session, ends cluster.Offsets) map[string]int64 {
	ends = maps.Clone(ends)
	maps.DeleteFunc(ends, func(id partition.ID, end int64) bool {
		ours, used := g.progress[id]
		return !used || ours.Repeats(end) == 0
	})
	if len(ends) == 0 {
		return nil
	}
	theirs := shareGroup{name: g.name}
	_ = theirs.read(ctx, s.Source, ends, s.Export.Cluster == "") // what is not read counts as different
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
func countComplete(ctx context.Context, s *session.Session, id partition.ID, state sharestate.State) (count int64) {
	end := state.Batches[len(state.Batches)-1].Last + 1
	known, _, topicsErr := s.Local.Topics(ctx)
	stable, stableErr := s.Local.List(ctx, cluster.LastStable, []partition.ID{id})
	if cmp.Or(topicsErr, stableErr) != nil || stable[id] < end {
		return state.Complete()
	}
	local := cluster.Side{Cluster: s.Local, Known: known}
	defer local.OpenBuffer(s.Memory)()
	in := local.Read(id, state.Start, end, cluster.ReadCommitted)
	in.SkipDeleted = true
	for r := in.Next(ctx); r != nil; r = in.Next(ctx) {
		if state.IsComplete(r.Offset) {
			count++
		}
	}
	if in.Err != nil {
		return state.Complete()
	}
	return count
}

// The sync loop copies only the start offsets of share groups. A promotion adds their state batches.

// checkShareGroups decides with which states they go on here. It precedes checkGroups, and gives
// it their final start offsets.
func checkShareGroups(ctx context.Context, p *promotion) error {
	if len(p.Problems) > 0 && !p.request.DryRun { // the states may still change
		return nil
	}
	source, err := readShareGroups(ctx, p.Session, p.Source, p.ends)
	if err != nil || len(source) == 0 {
		return finding.AtSource("read share groups", err)
	}
	here, err := readShareGroups(ctx, p.Session, p.Local, p.ends)
	if err != nil {
		return fmt.Errorf("read the share groups here: %w", err)
	}
	p.shareStates = map[string]shareStates{}
	p.groups = maps.Clone(p.groups) // the next attempt compares the source with the original
	for name, theirs := range source {
		move := planShareMove(theirs.progress, here[name].progress, p.ends)
		reportShareMove(p, theirs, move)
		p.groups[name] = theirs.startingAt(move.States)
		p.shareStates[name] = move.States
		if here[name].active {
			p.reportGroup(&cluster.Group{Name: name, Refused: len(move.States.Pending(here[name].progress)) > 0})
		} else if err := beginAtEnds(ctx, p, name, move); err != nil {
			return err
		}
	}
	return nil
}

func (g shareGroup) startingAt(states shareStates) *cluster.Group {
	started := &cluster.Group{Name: g.name, Protocol: cluster.ShareProtocol, Active: g.active, Commits: map[partition.ID]cluster.Commit{}}
	for id, state := range states {
		started.Commits[id] = cluster.Commit{Offset: state.Start}
	}
	return started
}

func reportShareMove(p *promotion, g shareGroup, move shareMove) {
	if g.active && p.groups[g.name] == nil && !p.request.AllowActive { // checkClients sees only groups with offsets
		p.waitFor("", fmt.Errorf("group %s still consumes at the source; stop it, or pass --allow-active-groups to let it repeat records", g.name))
	}
	if len(move.Inexact) == 0 && p.request.DryRun {
		noteHiddenState(p.Session, g)
	}
	for _, id := range move.Inexact {
		text := fmt.Sprintf("share group %s may get records again, as the link cannot read which it has acknowledged", g.name)
		if p.request.AllowActive {
			p.Note("%s: %s", id.Topic, text)
		} else {
			p.Fail(id.Topic, fmt.Errorf("%s; %s, let the workers finish there, or pass --allow-active-groups", text, shareRemedy(p.Session)))
		}
	}
}

// beginAtEnds adds states for a group that starts at the latest offset. Kafka stores none before the
// first acknowledgement, so the group would skip what is produced here before its first fetch.
func beginAtEnds(ctx context.Context, p *promotion, name string, move shareMove) error {
	if len(move.NotBegun) == 0 || p.Export.Cluster != "" {
		return nil
	}
	if latest, err := startsAtEnd(ctx, p.Local, name); err != nil || !latest {
		return err
	}
	latest, err := startsAtEnd(ctx, p.Source, name)
	denied := errors.Is(err, kerr.GroupAuthorizationFailed)
	if err != nil && !denied {
		return finding.AtSource("read the configs of group "+name, err)
	}
	for _, id := range move.NotBegun {
		switch {
		case latest || p.ends[id] == 0:
			move.States[id] = sharestate.State{Start: p.ends[id]}
		case denied:
			p.Fail(id.Topic, fmt.Errorf("share group %s has no start offset yet, and may skip records; grant the link's user DescribeConfigs on the group, or set its share.auto.offset.reset here to earliest", name))
		}
	}
	return nil
}

// copyShareStates follows copyLastOffsets, which erases the batches where it moves a start offset.
func copyShareStates(ctx context.Context, p *promotion) error {
	names := slices.Collect(maps.Keys(p.shareStates))
	errs := cluster.Concurrently(names, func(name string) error { return writeShareStates(ctx, p.Local, name, p.shareStates[name]) })
	for i, name := range names {
		switch err := errs[i]; {
		case coordinated.HasMembers(err):
			p.Note("group %s has members here, so its offsets are not copied", name)
			p.reportGroup(&cluster.Group{Name: name, Refused: true})
		case err != nil:
			return fmt.Errorf("copy the state of share group %s: %w", name, err)
		}
	}
	return nil
}

func writeShareStates(ctx context.Context, local *cluster.Cluster, name string, states shareStates) error {
	here, err := describeShareGroup(ctx, local, name, keyOf(states))
	if err != nil {
		return err
	}
	write := func(id partition.ID) error { return writeShareState(ctx, local, name, id, states[id]) }
	return cmp.Or(cluster.Concurrently(states.Pending(here), write)...)
}

// dispensable reports whether g has moved in, and reads none of the topics of ends.
func dispensable(ctx context.Context, g *cluster.Group, s *session.Session, ends cluster.Offsets) bool {
	groups := map[string]*cluster.Group{g.Name: g}
	session.DropMovedIn(ctx, s, groups, func(topic string) bool { return keyOf(ends)(partition.ID{Topic: topic}) })
	return len(groups) == 0
}
