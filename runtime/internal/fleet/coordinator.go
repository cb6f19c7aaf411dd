package fleet

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	coordinateEvery = 500 * time.Millisecond
	// removalsPerWrite keeps a change of the metadata below its limit, if each host has its own token.
	removalsPerWrite = 20
)

// coordinator drives the rollouts while its node is the controller. Each step is a conditional
// write, so a deposed controller does no harm.
type coordinator struct {
	*Service
	timers map[string]*timers
	// withoutHosts are the versions known to have no edge agent, by topology.
	withoutHosts map[string]int
	// The first and the latest look for ephemeral hosts, since the node became the controller.
	firstLook, lastLook time.Time
	tokensChecked       time.Time
}

// coordinate starts from the metadata alone, as on a new controller.
func (s *Service) coordinate(run *supervise.Run) {
	c := &coordinator{Service: s, timers: map[string]*timers{}, withoutHosts: map[string]int{}}
	Every(coordinateEvery, c.pass)(run)
}

func (c *coordinator) pass(ctx context.Context) {
	image := c.image()
	if b, err := c.node.brokerServices(); err != nil || !image.Uses(controller.Fleet) || b.leaders.ControllerNode() != b.catalog.Node() || !c.node.Current() || c.standing().passive != nil {
		clear(c.timers)
		clear(c.withoutHosts)
		c.firstLook = time.Time{}
		return
	}
	c.forgetEphemeral(ctx, time.Now())
	c.upgradeTokens(ctx, time.Now())
	names := map[string]bool{}
	for _, d := range image.Deployments() {
		names[d.Name] = true
	}
	for _, r := range c.rollouts.all(image) {
		names[r.name] = true
	}
	for name := range names {
		bounded, cancel := context.WithTimeout(ctx, time.Minute)
		if err := c.step(bounded, name); err != nil && ctx.Err() == nil {
			c.node.Log.Warn("cannot advance a rollout; retrying", "topology", name, "err", err)
		}
		cancel()
	}
}

func (c *coordinator) step(ctx context.Context, name string) error {
	image := c.image()
	old, history := c.rollouts.get(image, name), image.History(name)
	if len(history) == 0 { // a restore writes rollouts first
		return nil
	}
	if old.value == nil || old.value.Seen != history[len(history)-1].Version {
		return c.adopt(ctx, old, history)
	}
	r, now, t := *old.value, time.Now(), c.timers[name]
	if !r.Ended.IsZero() {
		return nil
	}
	if t == nil || t.version != old.version {
		t = newTimers(old.version, now)
		c.timers[name] = t
	}
	hosts := c.View(ctx, Query{}).Hosts
	p := r.look(hosts)
	r.Filtered = r.filteredOn(hosts)
	if r.State == Running {
		if !r.advance(p, t, now) {
			return nil
		}
		return c.store(ctx, old, r)
	}
	late, unfinished := now.Sub(t.began) >= r.Strategy.Timeout, cmp.Or(p.rejected, p.pending)
	if r.Seen == r.Version {
		err := c.deployments.Undo(WithChange(ctx, &Change{Author: r.Author, undoes: r.Version}), name, r.Previous)
		if err == nil || !late {
			return err
		}
		unfinished = err.Error()
	}
	if unfinished != "" {
		if !late {
			return nil
		}
		r.Reason += "; the rollback is incomplete: " + unfinished
	}
	if p.stranded != "" {
		r.Reason += "; " + p.stranded
	}
	r.Updated = 0
	r.end(RolledBack, now)
	return c.store(ctx, old, r)
}

// adopt reacts to a new version of a topology.
func (c *coordinator) adopt(ctx context.Context, old row[rollout], history []*controller.Deployment) error {
	latest := history[len(history)-1]
	if c.withoutHosts[latest.Name] == latest.Version {
		return nil
	}
	target, err := ReleaseOf(latest.Text)
	target.Version, target.Origin = latest.Version, c.standing().originOf(latest)
	switch {
	case err != nil:
		return err
	case old.value == nil && len(target.Agents) == 0:
		c.withoutHosts[latest.Name] = latest.Version
		return nil
	case old.value == nil:
		return c.store(ctx, old, newRollout(latest, beforeHosts(history), target))
	case old.value.State == RollingBack && latest.Rollout == "" && target.sameAgents(old.value.Stable): // the undo of step
		r := *old.value
		if r.Seen = latest.Version; latest.Text != "" {
			target.Origin = c.standing().withOrigin(r.Topology, r.Stable).Origin
			r.Stable = target
		}
		return c.store(ctx, old, r)
	case latest.Text == "" || len(target.Agents)+len(old.value.Stable.Agents) == 0:
		return c.alter(ctx, c.rollouts.replace(old, nil))
	}
	r := newRollout(latest, old.value.Stable, target)
	if target.sameAgents(r.Stable) { // it ends a rollout, whose hosts have to go back
		r.Trials = old.value.Trials
	}
	return c.store(ctx, old, r)
}

// beforeHosts is what a topology's first rollout goes back to: its last version without edge agents, if any.
func beforeHosts(history []*controller.Deployment) Release {
	for _, d := range slices.Backward(history) {
		if d.Text == "" {
			break
		}
		if r, err := ReleaseOf(d.Text); err == nil && len(r.Agents) == 0 {
			return Release{Version: d.Version}
		}
	}
	return Release{}
}

func (c *coordinator) store(ctx context.Context, old row[rollout], r rollout) error {
	c.node.Log.Info("rollout", "topology", r.Topology, "version", r.Version, "state", r.State, "stage", r.Stages[r.Stage], "reason", r.Reason)
	return c.alter(ctx, c.rollouts.replace(old, &r))
}

// forgetEphemeral counts only the time that it has watched: a new controller may have no report
// of a host, or an old one, just because the host's node does not answer.
func (c *coordinator) forgetEphemeral(ctx context.Context, now time.Time) {
	if now.Sub(c.lastLook) < period.Wait(SilentAfter, 5*time.Second) {
		return
	}
	c.firstLook, c.lastLook = cmp.Or(c.firstLook, now), now
	if !slices.ContainsFunc(c.tokens.all(c.image()), func(t row[storedToken]) bool { return t.value.Ephemeral }) {
		return
	}
	var gone []string
	for _, h := range c.View(ctx, Query{}).Hosts {
		away := min(now.Sub(h.LastSeen), now.Sub(h.Joined), now.Sub(c.firstLook))
		if !h.Ephemeral || h.State == admin.HostConnected || away <= period.EphemeralHosts.Duration() {
			continue
		}
		period.EphemeralHosts.Fired()
		gone = append(gone, h.Name)
		if h.Health != OK {
			c.node.Log.Warn("removing an ephemeral host that may have events", "host", h.Name, "state", h.State, "undelivered", h.Ledger.Held)
		}
	}
	for names := range slices.Chunk(gone, removalsPerWrite) {
		if err := c.removeAll(ctx, names...); err != nil {
			c.node.Log.Warn("cannot remove ephemeral hosts; retrying", "err", err)
		}
	}
}
