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
	"github.com/sluicehq/sluice/internal/sharestate"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/shares"
)

// The sync loop copies only the start offsets of share groups. A promotion adds their state batches.

// checkShareGroups decides with which states they go on here. It precedes checkGroups, and gives
// it their final start offsets.
func checkShareGroups(ctx context.Context, p *promotion) error {
	if len(p.problems) > 0 && !p.request.DryRun { // the states may still change
		return nil
	}
	source, err := readShareGroups(ctx, p.session, p.source, p.ends)
	if err != nil || len(source) == 0 {
		return atSource("read share groups", err)
	}
	here, err := readShareGroups(ctx, p.session, p.local, p.ends)
	if err != nil {
		return fmt.Errorf("read the share groups here: %w", err)
	}
	p.shareStates = map[string]shares.States{}
	p.groups = maps.Clone(p.groups) // the next attempt compares the source with the original
	for name, theirs := range source {
		move := shares.PlanMove(theirs.progress, here[name].progress, p.ends)
		reportShareMove(p, theirs, move)
		p.groups[name] = theirs.startingAt(move.States)
		p.shareStates[name] = move.States
		if here[name].active {
			p.reportGroup(&group{name: name, refused: len(move.States.Pending(here[name].progress)) > 0})
		} else if err := beginAtEnds(ctx, p, name, move); err != nil {
			return err
		}
	}
	return nil
}

func (g shareGroup) startingAt(states shares.States) *group {
	started := &group{name: g.name, protocol: shareProtocol, active: g.active, commits: map[partition.ID]commit{}}
	for id, state := range states {
		started.commits[id] = commit{offset: state.Start}
	}
	return started
}

func reportShareMove(p *promotion, g shareGroup, move shares.Move) {
	if g.active && p.groups[g.name] == nil && !p.request.AllowActive { // checkClients sees only groups with offsets
		p.waitFor("", fmt.Errorf("group %s still consumes at the source; stop it, or pass --allow-active-groups to let it repeat records", g.name))
	}
	if len(move.Inexact) == 0 && p.request.DryRun {
		noteHiddenState(p.session, g)
	}
	for _, id := range move.Inexact {
		text := fmt.Sprintf("share group %s may get records again, as the link cannot read which it has acknowledged", g.name)
		if p.request.AllowActive {
			p.note("%s: %s", id.Topic, text)
		} else {
			p.fail(id.Topic, fmt.Errorf("%s; %s, let the workers finish there, or pass --allow-active-groups", text, shareRemedy(p.session)))
		}
	}
}

// beginAtEnds adds states for a group that starts at the latest offset. Kafka stores none before the
// first acknowledgement, so the group would skip what is produced here before its first fetch.
func beginAtEnds(ctx context.Context, p *promotion, name string, move shares.Move) error {
	if len(move.NotBegun) == 0 || p.export.Cluster != "" {
		return nil
	}
	if latest, err := shares.StartsAtEnd(ctx, p.local, name); err != nil || !latest {
		return err
	}
	latest, err := shares.StartsAtEnd(ctx, p.source, name)
	denied := errors.Is(err, kerr.GroupAuthorizationFailed)
	if err != nil && !denied {
		return atSource("read the configs of group "+name, err)
	}
	for _, id := range move.NotBegun {
		switch {
		case latest || p.ends[id] == 0:
			move.States[id] = sharestate.State{Start: p.ends[id]}
		case denied:
			p.fail(id.Topic, fmt.Errorf("share group %s has no start offset yet, and may skip records; grant the link's user DescribeConfigs on the group, or set its share.auto.offset.reset here to earliest", name))
		}
	}
	return nil
}

// copyShareStates follows copyLastOffsets, which erases the batches where it moves a start offset.
func copyShareStates(ctx context.Context, p *promotion) error {
	names := slices.Collect(maps.Keys(p.shareStates))
	errs := concurrently(names, func(name string) error { return writeShareStates(ctx, p.local, name, p.shareStates[name]) })
	for i, name := range names {
		switch err := errs[i]; {
		case coordinated.HasMembers(err):
			p.note("group %s has members here, so its offsets are not copied", name)
			p.reportGroup(&group{name: name, refused: true})
		case errors.Is(err, errOnlyStartOffsets):
			p.note("share group %s may get acknowledged records again: %s", name, err)
		case err != nil:
			return fmt.Errorf("copy the state of share group %s: %w", name, err)
		}
	}
	return nil
}

var errOnlyStartOffsets = errors.New("its coordinator here is not upgraded, and takes only start offsets")

func writeShareStates(ctx context.Context, local *cluster, name string, states shares.States) error {
	here, err := shares.Describe(ctx, local, name, keyOf(states))
	if err != nil {
		return err
	}
	pending := states.Pending(here)
	if err := cmp.Or(concurrently(pending, func(id partition.ID) error { return shares.Write(ctx, local, name, id, states[id]) })...); err != nil {
		return err
	}
	if slices.ContainsFunc(pending, func(id partition.ID) bool { return !here[id].Whole && states[id].Complete() > 0 }) {
		return errOnlyStartOffsets
	}
	return nil
}
