package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/agent/internal/removal"
	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
)

const removedPollEvery = 200 * time.Millisecond

// removedChannels are those that Apply has removed, and that hold the only copy of their events.
// They run on with their sinks, and without sources, until they are empty or stuck. Meanwhile
// Agent.now is wanted plus these. Nothing of it is stored: a restart ends the drain, and findLeft
// reports the rest. wanted and byName change under both of the agent's locks.
type removedChannels struct {
	wanted *topologies.Agent
	byName map[string]*removedChannel
	// stopWatching is nil unless watchRemoved runs. Under mu.
	stopWatching context.CancelFunc
}

type removedChannel struct {
	removal.Progress
	// done says that its drain is over, so that the next change stops it without waiting.
	done bool
}

func (r *removedChannels) isDone(name string) bool {
	return r.byName[name] != nil && r.byName[name].done
}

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
	g.mu.Lock()
	defer g.mu.Unlock()
	for name, c := range g.removed.byName {
		g.env.Log.Info("draining a removed channel", "agent", g.name, "channel", name, "events", c.Events)
	}
	if len(g.removed.byName) > 0 && g.removed.stopWatching == nil {
		watching, cancel := context.WithCancel(context.Background())
		g.removed.stopWatching = cancel
		task.Go(g.env.Tree.Owner("agent/"+g.name), func() { g.watchRemoved(watching) })
	}
	return err
}

// withRemoved returns what is to run for wanted, and the channels that wanted removes. Of those,
// the ones that it leaves out stop with this change.
func (g *Agent) withRemoved(old, wanted *topologies.Agent) (next *topologies.Agent, removed map[string]*removedChannel) {
	g.mu.Lock()
	defer g.mu.Unlock()
	next = wanted
	removed = map[string]*removedChannel{}
	for _, c := range old.Channels {
		p, runs := g.channels[c.Name]
		if !runs || p.spec.Remote != nil || p.ref.Topic() != nil || removal.Find(wanted.Channels, &c) != nil {
			continue
		}
		if p.ref.Volatile() && g.replays(old, c.Name) && !removal.SourceGoesOn(old, wanted, c.Name) {
			continue
		}
		removed[c.Name] = cmp.Or(g.removed.byName[c.Name], &removedChannel{})
		if !removed[c.Name].done && g.hasUnpausedSink(c.Name) {
			next = removal.Keep(old, next, &c)
		}
	}
	return next, removed
}

func (g *Agent) hasUnpausedSink(channel string) bool {
	for _, p := range g.sinks {
		for _, m := range p.spec.Members {
			if m.Channel.Name() == channel && !p.spec.Paused.Load() {
				return true
			}
		}
	}
	return false
}

// releaseNames forgets the stopped channels whose names pass to others.
func (r *removedChannels) releaseNames() {
	for _, c := range r.wanted.Channels {
		delete(r.byName, c.Name)
	}
}

// forgetStopped ends a change. Until then Status.Draining covers the events that have no other place yet.
func (g *Agent) forgetStopped() {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.removed.byName, func(name string, _ *removedChannel) bool {
		_, runs := g.channels[name]
		return !runs
	})
}

func (g *Agent) watchRemoved(ctx context.Context) {
	for backoff.Sleep(ctx, removedPollEvery) {
		g.checkRemoved(ctx)
	}
}

func (g *Agent) checkRemoved(ctx context.Context) {
	if !g.changing.TryLock() {
		return
	}
	defer g.changing.Unlock()
	if ctx.Err() == nil && !g.halted {
		if err := g.stopDrained(ctx); err != nil {
			g.env.Log.Error("cannot stop a removed channel", "agent", g.name, "err", err)
		}
	}
	if g.halted || len(g.removed.byName) == 0 {
		g.stopWatchingRemoved()
	}
}

// stopWatchingRemoved also comes before a stop, which must not wait for a sink that hangs.
func (g *Agent) stopWatchingRemoved() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.removed.stopWatching != nil {
		g.removed.stopWatching()
		g.removed.stopWatching = nil
	}
}

// stopDrained stops the removed channels that are empty or stuck. Under changing.
func (g *Agent) stopDrained(ctx context.Context) error {
	if len(g.removed.byName) == 0 || !g.stepRemoved(g.Status(), time.Now()) {
		return nil
	}
	return g.change(ctx, g.removed.wanted)
}

func (g *Agent) stepRemoved(s Status, now time.Time) (anyDone bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for name, c := range g.removed.byName {
		events, staged, sinkWorks := backlogOf(s, name)
		if events == 0 && staged > 0 {
			g.uploadFrom(name)
		}
		c.done = c.Step(events+staged, sinkWorks, cmp.Or(g.env.Drain, haltMax), now)
		if c.Events == 0 {
			g.env.Log.Info("removed channel is drained", "agent", g.name, "channel", name)
		}
		anyDone = anyDone || c.done
	}
	return anyDone
}

// uploadFrom is UploadNow for the sinks of one channel.
func (g *Agent) uploadFrom(channel string) {
	for _, k := range g.now.Sinks {
		if m := g.uploader(k.StateName()); m != nil && slices.Contains(k.Channels, channel) {
			m.CloseFiles()
		}
	}
}

// backlogOf returns what a channel holds, at least 1 if it does not answer, and what its sinks have staged.
func backlogOf(s Status, channel string) (events, staged int64, sinkWorks bool) {
	for _, c := range s.Channels {
		if c.Name == channel && c.Stale {
			events = max(c.Ledger.Held, 1)
		} else if c.Name == channel {
			events = c.Ledger.Held
		}
	}
	for _, k := range s.Sinks {
		if k.Channel == channel {
			staged += k.Ledger.Held
			sinkWorks = sinkWorks || k.State == Running && k.Reason == ""
		}
	}
	return events, staged, sinkWorks
}

// abandonedLogs names the channels whose logs no channel of next will read, though they have not
// been drained: their sinks change too, or they become memory channels. specs are those of next.
func (g *Agent) abandonedLogs(old, next *topologies.Agent, specs map[string]*channel.Spec) (names []string) {
	for _, c := range old.Channels {
		if p, runs := g.channels[c.Name]; !runs || p.spec.Log == nil || g.removed.isDone(c.Name) {
			continue
		}
		heir := removal.Find(next.Channels, &c)
		if heir == nil || specs[heir.Name] != nil && specs[heir.Name].Log == nil {
			names = append(names, c.Name)
		}
	}
	return names
}

// drainLogs waits until each channel is empty, or has no sink that works.
func (g *Agent) drainLogs(ctx context.Context, channels []string) {
	for _, name := range channels {
		for {
			events, _, sinkWorks := backlogOf(g.Status(), name)
			if events == 0 || !sinkWorks || !backoff.Sleep(ctx, removedPollEvery) {
				break
			}
		}
	}
}

// warnOfUndrained is for a removed memory channel that leaves its events to sources, which may be removed too.
func (g *Agent) warnOfUndrained(name string, p channelPart) {
	c, known := g.now.Channel(name)
	if !known || !p.ref.Volatile() || !g.replays(g.now, name) || removal.Find(g.removed.wanted.Channels, c) != nil {
		return
	}
	if held := p.counts().Held; held > 0 {
		g.env.Log.Warn("a removed memory channel was not drained; its events are read again only if their source runs", "agent", g.name, "channel", name, "events", held)
	}
}

// mark shows the drains in s. A removed sink that fails is a warning: what is deployed still runs.
func (r *removedChannels) mark(s *Status) {
	for _, c := range r.byName {
		s.Draining += max(c.Events, 1)
	}
	for i := range s.Channels {
		if c := &s.Channels[i]; r.byName[c.Name] != nil && c.State == Running {
			c.Reason = fmt.Sprintf("removed; its sinks have %d events left to deliver", c.Size)
		}
	}
	for i := range s.Sinks {
		k := &s.Sinks[i]
		isThis := func(c topologies.Component) bool { return c.Name == k.Name }
		if r.byName[k.Channel] != nil && k.State == Backoff && !slices.ContainsFunc(r.wanted.Sinks, isThis) {
			k.State = Running
			k.Reason = "removed, and cannot drain its channel: " + k.Reason
		}
	}
}
