package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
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
// Components.definition is wanted plus these. Nothing of it is stored: a restart ends the drain, and findRemovedLogs
// reports the rest.
type removedChannels struct {
	wanted *topologies.Agent
	byName map[string]*removedChannel
}

type removedChannel struct {
	removal.Progress
	// done says that its drain is over, so that the next change stops it without waiting.
	done bool
}

func (r *removedChannels) isDone(name string) bool {
	return r.byName[name] != nil && r.byName[name].done
}

// removalWatch polls the removed channels while there are any. It has at most one live poll loop.
type removalWatch struct {
	mu     sync.Mutex
	cancel context.CancelFunc // nil unless the loop runs
}

func (w *removalWatch) start(env *scope, poll func(context.Context)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cancel != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	w.cancel = cancel
	task.Go(env.Tree.Owner("agent/"+env.name), func() {
		for backoff.Sleep(ctx, removedPollEvery) {
			poll(ctx)
		}
	})
}

// stop also cancels a poll that is under way. A stop of the agent calls it before it takes
// Agent.changing, which that poll may hold while it waits for a sink that hangs.
func (w *removalWatch) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cancel != nil {
		w.cancel()
		w.cancel = nil
	}
}

// withRemoved returns what is to run for wanted, and the channels that wanted removes. Of those,
// the ones that it leaves out stop with this change.
func (cs *Components) withRemoved(old, wanted *topologies.Agent) (next *topologies.Agent, removed map[string]*removedChannel) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	next = wanted
	removed = map[string]*removedChannel{}
	for _, c := range old.Channels {
		p, runs := cs.channels[c.Name]
		if !runs || p.spec.Remote != nil || p.ref.Topic() != nil || removal.Find(wanted.Channels, &c) != nil {
			continue
		}
		if p.ref.Volatile() && cs.replays(old, c.Name) && !removal.SourceGoesOn(old, wanted, c.Name) {
			continue
		}
		removed[c.Name] = cmp.Or(cs.removed.byName[c.Name], &removedChannel{})
		if !removed[c.Name].done && cs.hasUnpausedSink(c.Name) {
			next = removal.Keep(old, next, &c)
		}
	}
	return next, removed
}

func (cs *Components) hasUnpausedSink(channel string) bool {
	for _, p := range cs.sinks {
		for _, m := range p.spec.Members {
			if m.Channel.Name() == channel && !p.spec.Paused.Load() {
				return true
			}
		}
	}
	return false
}

// setRemoved begins a change to wanted, with what withRemoved has returned.
func (cs *Components) setRemoved(wanted *topologies.Agent, removed map[string]*removedChannel) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.removed = removedChannels{wanted: wanted, byName: removed}
}

// releaseNames forgets the stopped channels whose names pass to others.
func (r *removedChannels) releaseNames() {
	for _, c := range r.wanted.Channels {
		delete(r.byName, c.Name)
	}
}

// forgetStopped ends a change. Until then Status.Draining covers the events that have no other place yet.
func (cs *Components) forgetStopped() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	maps.DeleteFunc(cs.removed.byName, func(name string, _ *removedChannel) bool {
		_, runs := cs.channels[name]
		return !runs
	})
}

func (cs *Components) stepRemoved(s Status, now time.Time) (anyDone bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for name, c := range cs.removed.byName {
		events, staged, sinkWorks := backlogOf(s, name)
		if events == 0 && staged > 0 {
			cs.uploadFrom(name)
		}
		c.done = c.Step(events+staged, sinkWorks, cmp.Or(cs.env.Drain, haltMax), now)
		if c.Events == 0 {
			cs.env.Log.Info("removed channel is drained", "agent", cs.env.name, "channel", name)
		}
		anyDone = anyDone || c.done
	}
	return anyDone
}

// uploadFrom is UploadNow for the sinks of one channel.
func (cs *Components) uploadFrom(channel string) {
	for _, k := range cs.definition.Sinks {
		if m := cs.uploader(k.StateName()); m != nil && slices.Contains(k.Channels, channel) {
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
func (cs *Components) abandonedLogs(old, next *topologies.Agent, specs map[string]*channel.Spec) (names []string) {
	for _, c := range old.Channels {
		if p, runs := cs.channels[c.Name]; !runs || p.spec.Log == nil || cs.removed.isDone(c.Name) {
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
func (st *stopper) drainLogs(ctx context.Context, channels []string) {
	for _, name := range channels {
		for {
			events, _, sinkWorks := backlogOf(st.report.Status(), name)
			if events == 0 || !sinkWorks || !backoff.Sleep(ctx, removedPollEvery) {
				break
			}
		}
	}
}

// warnOfUndrained is for a removed memory channel that leaves its events to sources, which may be removed too.
func (st *stopper) warnOfUndrained(name string, p runningChannel) {
	c, known := st.running.definition.Channel(name)
	if !known || !p.ref.Volatile() || !st.running.replays(st.running.definition, name) || removal.Find(st.running.removed.wanted.Channels, c) != nil {
		return
	}
	if held := p.counts().Held; held > 0 {
		st.env.Log.Warn("a removed memory channel was not drained; its events are read again only if their source runs", "agent", st.env.name, "channel", name, "events", held)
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
