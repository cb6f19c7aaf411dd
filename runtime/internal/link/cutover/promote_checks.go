package cutover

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
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

// Look is what a promotion has seen of the source. No offset has moved from since to at.
type Look struct {
	activity
	since, at time.Time
}

// continuing returns l with the idle time of an earlier look, if that is recent and saw the same offsets.
func (l Look) continuing(earlier Look) Look {
	sameCommits := func(a, b *cluster.Group) bool { return maps.Equal(a.Commits, b.Commits) }
	if maps.Equal(l.ends, earlier.ends) && maps.EqualFunc(l.groups, earlier.groups, sameCommits) && l.at.Sub(earlier.at) < 2*IdleFor {
		l.since = earlier.since
	}
	return l
}

// lookAtSource also reads the ends of the topics that the promotion of a whole standby would fence.
func (p *promotion) lookAtSource(ctx context.Context) (Look, error) {
	watched := p.moving
	if p.wholeLink() {
		watched = slices.Concat(watched, leftOut(p.Session, p.Topics))
	}
	groups, groupsErr := session.ReadGroups(ctx, p.Session, p.Source, p.moving)
	stable, stableErr := p.Source.List(ctx, cluster.LastStable, mirror.PartitionsOf(watched...))
	ends, endsErr := p.Source.List(ctx, cluster.HighWatermark, mirror.PartitionsOf(watched...))
	now := time.Now()
	return Look{activity{ends, stable, groups}, now, now}, finding.AtSource("read offsets", cmp.Or(groupsErr, stableErr, endsErr))
}

// watchSource begins the time for which the source must be idle, or continues that of the last attempt.
func watchSource(ctx context.Context, p *promotion) error {
	first, err := p.lookAtSource(ctx)
	p.before = first.continuing(*p.lastLook)
	return err
}

// checkClients waits for the rest of IdleFor, and names each sign of a client at the source.
func checkClients(ctx context.Context, p *promotion) error {
	backoff.Sleep(ctx, IdleFor-time.Since(p.before.since))
	after, err := p.lookAtSource(ctx)
	if err != nil {
		return err
	}
	if !p.request.DryRun {
		*p.lastLook = after.continuing(p.before)
	}
	p.groups = after.groups
	p.ends = cluster.Offsets{}
	for _, id := range mirror.PartitionsOf(p.moving...) {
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
	var signs finding.Findings
	addActivity(&signs, p.before.activity, activity{p.ends, after.stable, p.groups}, "at the source", p.request.AllowActive)
	for _, sign := range signs.Problems {
		p.waitFor(sign.Topic, errors.New(sign.Text))
	}
	return nil
}

// checkConsumers corrects which groups count as active: not those whose members read only other
// topics, and also those with offsets in an open transaction.
func (p *promotion) checkConsumers(ctx context.Context) error {
	if p.request.AllowActive {
		return nil
	}
	moves, idle := mirror.NamedIn(p.moving), map[string]*cluster.Group{}
	for name, g := range p.groups {
		if !g.Active {
			idle[name] = g.Empty()
		} else if !p.wholeLink() {
			topics := g.Subscription(ctx, p.Source)
			g.Active = len(topics) == 0 || slices.ContainsFunc(topics, moves)
		}
	}
	stable := maps.Clone(idle)
	if err := cluster.FetchCommits(kadm.RequireStable(ctx), p.Source, stable); err != nil && !errors.Is(err, kerr.UnstableOffsetCommit) {
		return finding.AtSource("read offsets", err)
	}
	for name := range idle {
		g := p.groups[name]
		for id, at := range g.Commits {
			g.Active = g.Active || stable[name] == nil || stable[name].Commits[id] != at
		}
	}
	return nil
}

// checkRecords names the topics whose copy is not whole.
func checkRecords(ctx context.Context, p *promotion) error {
	p.AskCopy(ctx)
	for _, m := range p.moving {
		switch err := undrained(m, p.Copied.Reports, p.ends); {
		case !errors.Is(err, errStillCopied):
			p.Fail(m.Topic, err)
		case !consistent.HoldsPositions(m.Topic): // see copyLastPositions
			p.waitFor(m.Topic, err)
		}
	}
	return nil
}

// checkRecorded follows checkRecords, since a leader stores a finding before it copies on.
func checkRecorded(ctx context.Context, p *promotion) error {
	if err := p.Control().CatchUp(ctx); err != nil {
		return err
	}
	view := p.View()
	session.AddRecorded(&p.Findings, view, p.Link.Name, func(topic string) bool { return p.wanted(topic) && view.Mirrors[topic].State == linkapi.Mirroring })
	return nil
}

// checkGroups names the groups that would not start here where they have stopped at the source.
func checkGroups(ctx context.Context, p *promotion) error {
	local, err := session.ListGroups(ctx, p.Session, p.Local)
	if err = cmp.Or(err, cluster.FetchCommits(ctx, p.Local, local)); err != nil {
		return fmt.Errorf("read the group offsets here: %w", err)
	}
	planner := syncer.CommitPlanner{Link: p.Link, Mirrors: p.View().Mirrors, Reports: p.Copied.Reports}
	for name, ours := range local {
		for id := range ours.Commits {
			_, moves := p.ends[id]
			_, copied := p.State.Committed[name][id]
			if moves && !copied && !p.groups[name].Has(id) {
				p.Note("group %s has offsets for %s only here, and goes on from them", name, id.Topic)
			}
		}
		if p.groups[name] == nil {
			continue
		}
		if ours.Active && mirror.GroupMovedIn(ours, p.Link, planner.Mirrors) {
			p.leaveToMembers(ctx, ours)
		}
		theirs, written := *p.groups[name], cluster.Offsets{}
		maps.Copy(written, p.State.Committed[name])
		update, _ := planner.Plan(&theirs, ours, written) // checkRecords names a partition without a leader
		theirs.Refused = ours.Active && len(update.Commits) > 0
		p.reportGroup(&theirs)
		p.groups[name].Renew = !ours.Active && ours.Protocol != cluster.ShareProtocol
	}
	for name, g := range p.Attempted {
		if p.request.DryRun && p.groups[name] != nil { // else copyLastOffsets finds out
			p.Fail("", g.Rejected)
		}
	}
	return nil
}

// leaveToMembers drops the source's offsets for the topics that a group already consumes here.
func (p *promotion) leaveToMembers(ctx context.Context, ours *cluster.Group) {
	consumed, theirs := ours.Subscription(ctx, p.Local), *p.groups[ours.Name]
	theirs.Commits = maps.Clone(theirs.Commits) // the last look has them too
	maps.DeleteFunc(theirs.Commits, func(id partition.ID, _ cluster.Commit) bool { return slices.Contains(consumed, id.Topic) })
	p.groups = maps.Clone(p.groups)
	p.groups[ours.Name] = &theirs
}

func (p *promotion) reportGroup(g *cluster.Group) {
	switch {
	case p.request.AllowActive:
	case g.Refused:
		p.waitFor("", fmt.Errorf("group %s has members here, at other offsets than the source's; stop them, or pass --allow-active-groups", g.Name))
	case g.Ahead:
		p.Fail("", fmt.Errorf("group %s is further here than at the source; delete it here to get the source's offsets, or pass --allow-active-groups to keep these", g.Name))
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

// What a promotion does for the way back.

func (p *promotion) startsCopyBack() bool { return p.request.CopyBack != nil && *p.request.CopyBack }

// checkFrozen lets a promotion undo only a rollback that has not finished.
func (p *promotion) checkFrozen() error {
	for _, m := range p.wantedIn(linkapi.Frozen) {
		switch {
		case !mirror.CanRollBack(p.Link):
			return fmt.Errorf("%s is frozen; see sluice link status, or use sluice link failover", m.Topic)
		case m.WentBack(p.Link):
			return fmt.Errorf("%s was rolled back, and lacks what the source has got since; delete it here and copy it again, keep it as it is with sluice link failover, or name the other topics with --topics", m.Topic)
		}
	}
	return nil
}

// checkWayBack refuses a copy back that could not start. A dry run without one notes what a rollback would need.
func (p *promotion) checkWayBack(ctx context.Context) error {
	switch {
	case p.startsCopyBack() && !mirror.CanRollBack(p.Link):
		return finding.Invalid("--copy-back: %s", errNoRollback)
	case p.startsCopyBack():
		return p.checkCopyBack(ctx)
	case p.request.DryRun && mirror.CanRollBack(p.Link) && p.Link.From != "" && p.Connect() == nil:
		missing, _ := missingRights(ctx, p.Session, p.Source, p.wantedIn(linkapi.Mirroring)) // the other checks name a source that fails
		for _, right := range missing {
			p.Note("%s", right)
		}
	}
	return nil
}

func (p *promotion) checkCopyBack(ctx context.Context) error {
	p.Progress("checking the way back")
	topics, err := p.ReadSource(ctx)
	if err != nil {
		return err
	}
	p.leaveOutDeleted(topics)
	for _, m := range p.wantedIn() {
		p.Fail(m.Topic, m.CheckTarget(topics))
	}
	missing, err := missingRights(ctx, p.Session, p.Local, withoutRefused(p.wantedIn(), p.Problems))
	for _, right := range missing {
		p.Fail("", right)
	}
	return err
}

// leaveOutDeleted keeps promoted topics that the source no longer has from holding up the others.
func (p *promotion) leaveOutDeleted(topics map[string]cluster.Topic) {
	deleted := slices.DeleteFunc(p.wantedIn(linkapi.Promoted), func(m mirror.Topic) bool {
		m.Partitions = 1 // those that were added here do not count
		return topics[m.Topic].Err != nil || m.CheckIn(topics) == nil
	})
	if len(deleted) == len(p.wantedIn()) {
		return
	}
	for _, m := range deleted {
		p.Note("%s is not copied back: %s", m.Topic, mirror.ErrNoTarget)
	}
	wanted, leftOut := p.wanted, mirror.NamedIn(deleted)
	p.wanted = func(topic string) bool { return wanted(topic) && !leftOut(topic) }
}

// prepareWayBack precedes the decision, so that a cut-over which ends by itself copies back too.
// A request that says nothing leaves a promoted topic as it is.
func (p *promotion) prepareWayBack(ctx context.Context) error {
	var changed []mirror.Topic
	for _, m := range p.wantedIn() {
		if m.CopyBack != p.startsCopyBack() && (p.request.CopyBack != nil || m.State == linkapi.Mirroring) {
			changed = append(changed, m)
		}
	}
	err := changeMirrors(ctx, p.Session, changed, func(m mirror.Topic) mirror.Topic {
		m.CopyBack = p.startsCopyBack()
		return m
	})
	if err != nil {
		return err
	}
	return UndoRollback(ctx, p.Session, p.wantedIn())
}
