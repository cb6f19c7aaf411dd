package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// look is what a promotion has seen of the source. No offset has moved from since to at.
type look struct {
	activity
	since, at time.Time
}

// continuing returns l with the quiet time of an earlier look, if that is recent and saw the same offsets.
func (l look) continuing(earlier look) look {
	sameCommits := func(a, b *group) bool { return maps.Equal(a.commits, b.commits) }
	if maps.Equal(l.ends, earlier.ends) && maps.EqualFunc(l.groups, earlier.groups, sameCommits) && l.at.Sub(earlier.at) < 2*quietFor {
		l.since = earlier.since
	}
	return l
}

// lookAtSource also reads the ends of the topics that the promotion of a whole standby would fence.
func (p *promotion) lookAtSource(ctx context.Context) (look, error) {
	watched := p.moving
	if p.wholeLink() {
		watched = slices.Concat(watched, leftOut(p.session, p.topics))
	}
	groups, groupsErr := readGroups(ctx, p.session, p.source, p.moving)
	stable, stableErr := p.source.list(ctx, lastStable, partitionsOf(watched...))
	ends, endsErr := p.source.list(ctx, highWatermark, partitionsOf(watched...))
	now := time.Now()
	return look{activity{ends, stable, groups}, now, now}, atSource("read offsets", cmp.Or(groupsErr, stableErr, endsErr))
}

// watchSource begins the time for which the source must be quiet, or continues that of the last attempt.
func watchSource(ctx context.Context, p *promotion) error {
	first, err := p.lookAtSource(ctx)
	p.before = first.continuing(p.state.lastLook)
	return err
}

// checkClients waits for the rest of quietFor, and names each sign of a client at the source.
func checkClients(ctx context.Context, p *promotion) error {
	backoff.Sleep(ctx, quietFor-time.Since(p.before.since))
	after, err := p.lookAtSource(ctx)
	if err != nil {
		return err
	}
	if !p.request.DryRun {
		p.state.lastLook = after.continuing(p.before)
	}
	p.groups = after.groups
	p.ends = offsets{}
	for _, id := range partitionsOf(p.moving...) {
		p.ends[id] = after.ends[id]
	}
	for id, end := range after.ends {
		if _, moves := p.ends[id]; !moves && end != p.before.ends[id] {
			p.waitFor("", fmt.Errorf("producers still write to %s at the source; stop them", id.Topic))
		}
	}
	if err := p.checkConsumers(ctx); err != nil {
		return err
	}
	var signs findings
	signs.addActivity(p.before.activity, activity{p.ends, after.stable, p.groups}, "at the source", p.request.AllowActive)
	for _, sign := range signs.problems {
		p.waitFor(sign.topic, errors.New(sign.text))
	}
	return nil
}

// checkConsumers corrects which groups count as active: not those whose members read only other
// topics, and also those with offsets in an open transaction.
func (p *promotion) checkConsumers(ctx context.Context) error {
	if p.request.AllowActive {
		return nil
	}
	moves, idle := namedIn(p.moving), map[string]*group{}
	for name, g := range p.groups {
		if !g.active {
			idle[name] = g.empty()
		} else if !p.wholeLink() {
			topics := g.subscription(ctx, p.source)
			g.active = len(topics) == 0 || slices.ContainsFunc(topics, moves)
		}
	}
	stable := maps.Clone(idle)
	if err := fetchCommits(kadm.RequireStable(ctx), p.source, stable); err != nil && !errors.Is(err, kerr.UnstableOffsetCommit) {
		return atSource("read offsets", err)
	}
	for name := range idle {
		g := p.groups[name]
		for id, at := range g.commits {
			g.active = g.active || stable[name] == nil || stable[name].commits[id] != at
		}
	}
	return nil
}

// checkRecords names the topics whose copy is not whole.
func checkRecords(ctx context.Context, p *promotion) error {
	p.askCopy(ctx)
	for _, m := range p.moving {
		switch err := m.undrained(p.copied.reports, p.ends); {
		case !errors.Is(err, errStillCopied):
			p.fail(m.Topic, err)
		case !holdsPositions(m.Topic): // see copyLastPositions
			p.waitFor(m.Topic, err)
		}
	}
	return nil
}

// checkRecorded follows checkRecords, since a leader stores a finding before it copies on.
func checkRecorded(ctx context.Context, p *promotion) error {
	if err := p.control().CatchUp(ctx); err != nil {
		return err
	}
	view := p.view()
	p.addRecorded(view, p.link.Name, func(topic string) bool { return p.wanted(topic) && view.mirrors[topic].State == linkapi.Mirroring })
	return nil
}

// checkGroups names the groups that would not start here where they have stopped at the source.
func checkGroups(ctx context.Context, p *promotion) error {
	local, err := listGroups(ctx, p.session, p.local)
	if err = cmp.Or(err, fetchCommits(ctx, p.local, local)); err != nil {
		return fmt.Errorf("read the group offsets here: %w", err)
	}
	planner := commitPlanner{p.link, p.view().mirrors, p.copied.reports}
	for name, ours := range local {
		for id := range ours.commits {
			_, moves := p.ends[id]
			_, copied := p.state.committed[name][id]
			if moves && !copied && !p.groups[name].has(id) {
				p.note("group %s has offsets for %s only here, and goes on from them", name, id.Topic)
			}
		}
		if p.groups[name] == nil {
			continue
		}
		if ours.active && ours.movedIn(p.link, planner.mirrors) {
			p.leaveToMembers(ctx, ours)
		}
		theirs, written := *p.groups[name], offsets{}
		maps.Copy(written, p.state.committed[name])
		update, _ := planner.plan(&theirs, ours, written) // checkRecords names a partition without a leader
		theirs.refused = ours.active && len(update.commits) > 0
		p.reportGroup(&theirs)
		p.groups[name].renew = !ours.active && ours.protocol != shareProtocol
	}
	for name, g := range p.attempted {
		if p.request.DryRun && p.groups[name] != nil { // else copyLastOffsets finds out
			p.fail("", g.rejected)
		}
	}
	return nil
}

// leaveToMembers drops the source's offsets for the topics that a group already consumes here.
func (p *promotion) leaveToMembers(ctx context.Context, ours *group) {
	consumed, theirs := ours.subscription(ctx, p.local), *p.groups[ours.name]
	theirs.commits = maps.Clone(theirs.commits) // the last look has them too
	maps.DeleteFunc(theirs.commits, func(id partition.ID, _ commit) bool { return slices.Contains(consumed, id.Topic) })
	p.groups = maps.Clone(p.groups)
	p.groups[ours.name] = &theirs
}

func (p *promotion) reportGroup(g *group) {
	switch {
	case p.request.AllowActive:
	case g.refused:
		p.waitFor("", fmt.Errorf("group %s has members here, at other offsets than the source's; stop them, or pass --allow-active-groups", g.name))
	case g.ahead:
		p.fail("", fmt.Errorf("group %s is further here than at the source; delete it here to get the source's offsets, or pass --allow-active-groups to keep these", g.name))
	}
}

// runningTopologies returns their keys. A fenced cluster runs none.
func runningTopologies(e linkmeta.Export) (keys []string) {
	if e.Secrets == nil || e.Fence.Set() {
		return nil
	}
	for key := range e.Secrets.Items {
		if strings.HasPrefix(key, linkapi.Topology+" ") {
			keys = append(keys, key)
		}
	}
	return keys
}
