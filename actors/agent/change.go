package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Apply changes the running agent into next: components that differ are
// restarted, and the others run on. When next cannot run, nothing is changed. A channel
// that next lacks may go on draining after Apply returns; see Status.Draining.
func (g *Agent) Apply(ctx context.Context, next *topologies.Agent) error {
	g.changing.Lock()
	defer g.changing.Unlock()
	if err := g.change(ctx, next); err != nil {
		return err
	}
	err := g.stopDrained(ctx)
	for name, c := range g.Components.removed.byName {
		g.env.Log.Info("draining a removed channel", "agent", g.env.name, "channel", name, "events", c.Events)
	}
	if len(g.Components.removed.byName) > 0 {
		g.removals.start(g.env, g.checkRemoved)
	}
	return err
}

// change runs wanted, and the removed channels that still drain. Under changing.
func (g *Agent) change(ctx context.Context, wanted *topologies.Agent) error {
	if err := g.env.Kinds.checkKnown(wanted); err != nil {
		return err
	}
	if g.env.IsOwnCluster != nil {
		if err := topologies.CheckKafkaLoops(wanted, g.env.IsOwnCluster); err != nil {
			return err
		}
	}
	old := g.Components.Definition()
	next, removed := g.Components.withRemoved(old, wanted)
	if next.StateName() != g.env.stateName() {
		return fmt.Errorf("agent %s runs with the state of %s, not of %s", g.env.name, g.env.stateName(), next.StateName())
	}
	actions := actionsOf(topologies.Diff(&topologies.Topology{Agents: []topologies.Agent{*old}}, &topologies.Topology{Agents: []topologies.Agent{*next}}))
	for i := range next.Sinks { // a sink reads api.Env.Sole only when it starts
		c := &next.Sinks[i]
		if actions[kinds.Sink][c.Name] == topologies.Keep && sole(old, c) != sole(next, c) {
			actions[kinds.Sink][c.Name] = topologies.Restart
		}
	}
	// Specs come first: a channel with bad settings must be refused before anything has stopped.
	specs, err := g.builder.channelSpecs(next, actions[kinds.Channel])
	if err != nil {
		return err
	}
	previous, _, _ := g.Components.list()
	before := map[string]runningSource{}
	for name, p := range previous {
		before[p.spec.Identity.StateOr(name)] = p
	}
	g.Components.setRemoved(wanted, removed)
	abandoned := g.Components.abandonedLogs(old, next, specs)
	defer g.Components.forgetStopped()
	if err := g.stopper.stopChanged(ctx, actions, abandoned); err != nil {
		return err
	}
	g.Components.define(next)
	started, err := g.builder.start(next, actions, specs, before)
	if err != nil {
		return err
	}
	g.env.reportLoss(g.Report.findLeftovers())
	g.prunePauses(next, g.sharePauses)
	g.env.warnOfFlumeBacklogs(next)
	g.awaitOpen(ctx, started)
	return nil
}

// openMax is how long whoever starts an agent waits for its sources to listen.
const openMax = 10 * time.Second

// awaitOpen returns when sources can be reached and sinks have started. One that takes longer shows
// where its state does; that is no reason to undo the rest.
func (g *Agent) awaitOpen(ctx context.Context, sources []source.Ref) {
	bounded, cancel := context.WithTimeout(ctx, openMax)
	defer cancel()
	for _, s := range sources {
		if s.AwaitOpen(bounded) != nil {
			g.env.Log.Warn("source is not open yet", "source", s.Name())
		}
	}
	_, sinks, _ := g.Components.list()
	for _, p := range sinks {
		if p.ref.AwaitOpen(bounded) != nil {
			g.env.Log.Warn("sink is not open yet", "sink", p.ref.Name())
		}
	}
}

// rebuild follows a restart of the agent's supervisor.
func (g *Agent) rebuild() {
	g.changing.Lock()
	defer g.changing.Unlock()
	if err := g.builder.respawn(); err != nil {
		g.env.Log.Error("cannot restart the agent's components", "agent", g.env.name, "err", err)
	}
}

// checkRemoved skips its turn while another change or a stop runs.
func (g *Agent) checkRemoved(ctx context.Context) {
	if !g.changing.TryLock() {
		return
	}
	defer g.changing.Unlock()
	if ctx.Err() == nil && !g.Components.halted {
		if err := g.stopDrained(ctx); err != nil {
			g.env.Log.Error("cannot stop a removed channel", "agent", g.env.name, "err", err)
		}
	}
	if g.Components.halted || len(g.Components.removed.byName) == 0 {
		g.removals.stop()
	}
}

// stopDrained stops the removed channels that are empty or stuck. Under changing.
func (g *Agent) stopDrained(ctx context.Context) error {
	if len(g.Components.removed.byName) == 0 || !g.Components.stepRemoved(g.Report.Status(), time.Now()) {
		return nil
	}
	return g.change(ctx, g.Components.removed.wanted)
}

// componentActions say what a change does to each component, by category and name.
type componentActions map[kinds.Category]map[string]topologies.Action

// actionsOf says what becomes of each name. A rename stops the old one and starts the new one, so a
// name that passes to another component is restarted.
func actionsOf(plan topologies.Plan) componentActions {
	actions := componentActions{
		kinds.Source: {}, kinds.Channel: {}, kinds.Sink: {},
	}
	for _, c := range plan.Changes {
		add := func(name string, action topologies.Action) {
			if _, twice := actions[c.Category][name]; twice {
				action = topologies.Restart
			}
			actions[c.Category][name] = action
		}
		if _, before := c.NameBefore(); before != c.Name {
			add(before, topologies.Stop)
			add(c.Name, topologies.Start)
		} else {
			add(c.Name, c.Action)
		}
	}
	return actions
}

func ends(a topologies.Action) bool { return a == topologies.Stop || a == topologies.Restart }

func begins(a topologies.Action) bool { return a == topologies.Start || a == topologies.Restart }
