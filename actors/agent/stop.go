package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Stop ends the agent: sources first, then the sinks deliver what memory
// channels hold and upload what is staged, for as long as ctx allows, then the rest.
// After Drain it only ends what that has left running.
func (g *Agent) Stop(ctx context.Context) {
	defer g.lockForStop()()
	g.stopper.stopAll(ctx, g.stopper.drainMemory)
}

// lockForStop takes changing, without waiting for a removed channel to stop.
func (g *Agent) lockForStop() (unlock func()) {
	g.removals.stop()
	g.changing.Lock()
	return g.changing.Unlock
}

// Drain is the phase of Stop that waits for destinations, for a node that stops. Sinks deliver until
// ctx ends, and may store their state until grace does. Sources that listen for senders and store
// their events durably go on until Stop; serving reports whether there are any. alone says that no
// other node could run the agent.
func (g *Agent) Drain(ctx, grace context.Context, alone bool) (serving bool) {
	g.Report.expectStop(grace) // first: a change that hangs may keep the lock beyond grace
	defer g.lockForStop()()
	return g.stopper.drain(ctx, grace, alone)
}

// StopForRename is Stop for an agent that starts again under another name, with its state.
func (g *Agent) StopForRename(ctx context.Context) {
	g.Report.markRenaming()
	g.stopInTime(ctx)
	g.env.reportLoss(g.Report.LeftBehind())
}

// Remove is Stop for an agent that the node is not to run any more: the log says
// what its file channels hold.
func (g *Agent) Remove(ctx context.Context) {
	g.stopInTime(ctx)
	g.env.reportLoss(g.Report.LeftBehind())
	g.changing.Lock()
	defer g.changing.Unlock()
	g.prunePauses(new(topologies.Agent), g.Components.applyPauses) // only on this node: it may be moving
	g.Components.dropChannels()
	g.env.reportLoss(g.Report.findLeftovers())
}

// stopInTime is Stop that waits at most haltMax for sinks that cannot deliver.
func (g *Agent) stopInTime(ctx context.Context) {
	defer g.lockForStop()()
	g.stopper.stopAll(ctx, g.stopper.drainInTime)
}

// Abort ends an agent that must deliver nothing more: the sinks stop first, and nothing is drained.
// ctx bounds the wait for the sources.
func (g *Agent) Abort(ctx context.Context) {
	g.abortSinks(ctx)
	g.Stop(ctx)
	g.env.reportLoss(g.Report.LeftBehind())
}

func (g *Agent) abortSinks(ctx context.Context) {
	defer g.lockForStop()()
	_, sinks, _ := g.Components.list()
	var wait task.Group
	for name, p := range sinks {
		wait.Start(func() {
			_ = g.stopper.end(ctx, p.ref.Halt, p.ref.PID()) // it ends with the agent's actor at the latest
			forget(g.Report, g.Components.sinks, name)
		})
	}
	wait.Wait()
}

// stopper stops components, for a change or for good, in the order that loses least: sources, then
// sinks, then channels. It is called under Agent.changing, which guards its fields.
type stopper struct {
	env        *scope
	running    *Components
	report     *Reporter
	staging    *staging
	supervisor *actor.PID

	// stopped makes a second stop do nothing.
	stopped bool
	// afterDrain are the sources that drain has left running. It is nil before drain, and after it
	// the sinks have ended.
	afterDrain map[string]runningSource
	// endedInDrain is closed when the other sources have ended, which can be after drain has returned.
	endedInDrain <-chan struct{}
	// lostInDrain is what those lost. Their goroutine writes it: read it only after endedInDrain.
	lostInDrain error
}

// stopAll ends whatever still runs. drain waits for the memory channels, unless the agent was drained before.
func (st *stopper) stopAll(ctx context.Context, drain func(context.Context, map[string]runningChannel, map[string]runningSink)) {
	if st.stopped {
		return
	}
	st.stopped = true
	sources, sinks, channels := st.running.halt()
	var left error
	if st.afterDrain != nil {
		left = st.endSources(ctx, st.afterDrain)
		<-st.endedInDrain
		left = errors.Join(st.lostInDrain, left)
	} else {
		left = st.endSources(ctx, sources)
		drain(ctx, channels, sinks)
		st.endSinks(ctx, context.WithoutCancel(ctx), sinks)
	}
	st.emptyAtStop(channels, errors.Join(left, st.lostLines(sources)))
	for _, p := range channels {
		_ = st.end(ctx, nil, p.ref.PID())
		p.awaitRemote(ctx, st.env.Log)
	}
	_ = st.end(ctx, nil, st.supervisor)
}

// stopChanged stops what goes: sources first, so that nothing new comes, then
// sinks, then channels. Meanwhile Status answers.
func (st *stopper) stopChanged(ctx context.Context, actions componentActions, abandonedLogs []string) error {
	sources, sinks, channels := st.running.list()
	for _, p := range sinks { // a source that stops waits for its batches to be settled
		defer p.ref.SuspendLinger()()
	}
	for name, p := range sources {
		if ends(actions[kinds.Source][name]) {
			events, err := st.endSource(ctx, p)
			if err != nil {
				return fmt.Errorf("stop source %s: %w", name, err)
			}
			st.env.reportLoss(st.inputLeft(events, lettersAtStop(p)))
			forget(st.report, st.running.sources, name)
		}
	}
	draining, cancel := context.WithTimeout(ctx, haltMax)
	defer cancel()
	st.drainEnding(draining, actions[kinds.Channel], channels, sinks)
	st.drainLogs(draining, abandonedLogs)
	for name, p := range sinks {
		goes := false
		for _, m := range p.spec.Members {
			goes = goes || ends(actions[kinds.Sink][m.Name])
		}
		if !goes {
			continue
		}
		for _, m := range p.spec.Members { // the others of a group share its actor, so they restart
			if actions[kinds.Sink][m.Name] == topologies.Keep {
				actions[kinds.Sink][m.Name] = topologies.Restart
			}
		}
		if err := st.end(ctx, p.ref.Halt, p.ref.PID()); err != nil {
			return fmt.Errorf("stop sink %s: %w", name, err)
		}
		forget(st.report, st.running.sinks, name)
	}
	for name, p := range channels {
		if ends(actions[kinds.Channel][name]) {
			events := st.emptyAtChange(name, p)
			st.report.account()
			if err := st.end(ctx, nil, p.ref.PID()); err != nil {
				return fmt.Errorf("stop channel %s: %w", name, err)
			}
			p.awaitRemote(ctx, st.env.Log)
			st.report.forgetChannel(name, events)
			st.report.account()
		}
	}
	return nil
}

// end halts a component in an orderly way, within haltMax, and stops its actor.
func (st *stopper) end(ctx context.Context, halt func(context.Context) error, pid *actor.PID) error {
	return st.endWithin(ctx, haltMax, halt, pid)
}

func (st *stopper) endWithin(ctx context.Context, limit time.Duration, halt func(context.Context) error, pid *actor.PID) error {
	if halt != nil {
		bounded, cancel := context.WithTimeout(ctx, limit)
		err := halt(bounded)
		cancel()
		if err != nil {
			st.env.Log.Warn("component did not stop in time", "actor", pid.Id, "err", err)
		}
	}
	st.env.Tree.System().Root.Stop(pid)
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), haltMax)
	defer cancel()
	return st.env.Tree.AwaitGone(bounded, pid.Id)
}

// haltMax is how long a component may take to stop by itself.
const haltMax = 15 * time.Second
