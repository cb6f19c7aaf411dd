package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	deadletterfile "github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/internal/pipeline/stopreport"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// lateHaltMax is how long a sink may take to halt once the time for delivering is over.
const lateHaltMax = 500 * time.Millisecond

// Input that has no other copy is worth a stop that ends late.
const (
	// inputMin is the least time that a source gets for its sockets and pipes. It outlasts a
	// command that ignores SIGTERM.
	inputMin = 3 * time.Second
	// lettersMax is how long a source that is cut off may take to make dead letters of what it has read.
	lettersMax = 15 * time.Second
	// forcedLettersMax is that time in a canceled stop, whose process may exit within a second.
	forcedLettersMax = 250 * time.Millisecond
	// overtimeMax is how long after Drain's deadline LeftBehind waits for all that.
	overtimeMax = inputMin + lettersMax + 2*time.Second
)

// Drain is the part of Stop that waits for destinations, for a node that stops. Sinks deliver until
// ctx ends, and may store their state until grace does. Sources that listen for senders and store
// their events durably go on until Stop; serving reports whether there are any. alone says that no
// other node could run the agent.
func (g *Agent) Drain(ctx, grace context.Context, alone bool) (serving bool) {
	g.mu.Lock()
	g.leftBehind = fmt.Errorf("agent %s did not stop within --drain; any events in its memory channels are lost", g.name) // until Stop knows better
	if end, bounded := grace.Deadline(); bounded && g.holdsInput() {
		g.emptiedBy = end.Add(overtimeMax)
	}
	g.mu.Unlock()
	g.stopWatchingRemoved()
	g.changing.Lock()
	defer g.changing.Unlock()
	sources, sinks, channels := g.halt()
	ending, kept := map[string]sourcePart{}, map[string]sourcePart{}
	for name, p := range sources {
		if g.servesWhileDraining(name, channels, alone) && !hasBacklog(p, channels) {
			kept[name] = p
		} else {
			ending[name] = p
		}
	}
	ended := make(chan struct{})
	g.endedInDrain = ended
	task.Go(task.Logged(g.env.Log, "shutdown"), func() {
		defer close(ended)
		g.lostInDrain = g.endSources(ctx, ending)
	})
	_ = task.Wait(ctx, ended) // a late source must not cost the sinks their time to commit
	g.drainBeforeExit(ctx, channels, sinks)
	g.endSinks(ctx, grace, sinks)
	g.afterDrain = kept
	return len(kept) > 0
}

// holdsInput reports whether the agent may have events only in its memory, sockets or pipes. Under mu.
func (g *Agent) holdsInput() bool {
	for _, p := range g.sources {
		if unacknowledged(p) {
			return true
		}
	}
	for name, p := range g.channels {
		if g.hasOnlyCopy(name, p) {
			return true
		}
	}
	return false
}

// servesWhileDraining holds for a source whose senders have no other place to go, and lose nothing here.
func (g *Agent) servesWhileDraining(source string, channels map[string]channelPart, alone bool) bool {
	a := g.Definition()
	unsafe := func(name string) bool {
		c, _ := a.Channel(name)
		stays := c.Kind.Has(kinds.PinsAgent) || alone && c.Kind.Has(kinds.NeedsBroker)
		return !stays || channels[name].ref.Volatile()
	}
	for _, s := range a.Sources {
		if s.Name == source {
			return s.Kind.Has(kinds.Listens) && !slices.ContainsFunc(s.Channels, unsafe)
		}
	}
	return false
}

// hasBacklog reports whether input piles up in a source's sockets. Stop has too little time to read it.
func hasBacklog(p sourcePart, channels map[string]channelPart) bool {
	full := func(name string) bool {
		s, err := channels[name].inspect()
		return err != nil || s.Waiting > 0
	}
	return unacknowledged(p) && (p.spec.Paused.Load() || slices.ContainsFunc(p.to, full))
}

// halt keeps the components from being restarted, and returns them.
func (g *Agent) halt() (map[string]sourcePart, map[string]sinkPart, map[string]channelPart) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.halted = true
	for _, p := range g.sinks {
		p.ref.SuspendLinger() // for good
	}
	return g.sources, g.sinks, g.channels
}

// endSources returns an error if the sources lose input as they stop, or make dead letters of it.
func (g *Agent) endSources(ctx context.Context, sources map[string]sourcePart) error {
	var lost, letters atomic.Int64
	var wait task.Group
	for _, p := range sources {
		wait.Start(func() {
			events, _ := g.endSource(ctx, p) // it ends with the agent's actor at the latest
			lost.Add(events)
			letters.Add(lettersAtStop(p))
		})
	}
	wait.Wait()
	return g.inputLeft(lost.Load(), letters.Load())
}

// endSource returns a lower bound of the events that the source loses as it stops.
func (g *Agent) endSource(ctx context.Context, p sourcePart) (lost int64, err error) {
	before, began := p.ref.Counters().Lost.Load(), time.Now()
	cutOff := false
	halt := func(bounded context.Context) error {
		err := p.ref.Halt(bounded)
		if err != nil && unacknowledged(p) && errors.Is(bounded.Err(), context.DeadlineExceeded) {
			more, cancel := context.WithDeadline(context.WithoutCancel(ctx), began.Add(inputMin))
			defer cancel()
			err = p.ref.Halt(more)
		}
		lost = p.ref.Counters().Lost.Load() - before
		cutOff = err != nil && unacknowledged(p)
		return err
	}
	limit := haltMax
	if end, bounded := ctx.Deadline(); bounded && unacknowledged(p) {
		limit = max(limit, time.Until(end)/2) // so that a longer --drain saves a larger backlog
	}
	err = g.endWithin(ctx, limit, halt, p.ref.PID())
	if cutOff {
		ended := err == nil && g.awaitLetters(ctx, p)
		lost = p.ref.Counters().Lost.Load() - before
		if !ended { // it has yet to count these
			lost += p.ref.Tally().Held
		}
	}
	if lost > 0 {
		g.env.Log.Error("source stopped before it had stored its input; at least these events are lost", "agent", g.name, "source", p.ref.Name(), "events", lost)
	}
	return lost, err
}

// awaitLetters reports whether the run of a source whose actor has stopped ends in time.
func (g *Agent) awaitLetters(ctx context.Context, p sourcePart) bool {
	ended := make(chan struct{})
	task.Go(task.Logged(g.env.Log, "shutdown"), func() {
		defer close(ended)
		p.spec.AwaitRun()
	})
	if errors.Is(ctx.Err(), context.Canceled) {
		return task.WaitAtMost(ended, forcedLettersMax)
	}
	return task.WaitAtMost(ended, lettersMax)
}

// unacknowledged reports whether a source's input is neither resent nor read again.
func unacknowledged(p sourcePart) bool {
	switch p.kind {
	case "exec", "syslogtcp", "multiport_syslogtcp", "syslogudp", "netcatudp":
		return true
	case "netcat":
		return !p.spec.Settings.Bool("ack-every-event")
	}
	return false
}

func lettersAtStop(p sourcePart) int64 { return p.ref.DeadLetters()[deadletterfile.CodeStopped] }

// inputLeft describes the events that stopping sources could not put into their channels.
func (g *Agent) inputLeft(lost, letters int64) (left error) {
	if letters > 0 {
		left = stopreport.DeadLettersError(fmt.Sprintf("%d events did not reach a channel of agent %s, and are dead letters; send them with sluice dlq redrive", letters, g.name))
	}
	if lost > 0 {
		text := fmt.Sprintf("the sources of agent %s lost at least %d events as they stopped; stop their senders first, and check their channels", g.name, lost)
		left = errors.Join(left, stopreport.LostError(text))
	}
	return left
}

func (g *Agent) endSinks(ctx, grace context.Context, sinks map[string]sinkPart) {
	// When one sink has used up ctx, or nearly, the others must still commit what they have delivered.
	halting := ctx
	if end, bounded := grace.Deadline(); bounded {
		if late := min(time.Until(end)/2, lateHaltMax); endsWithin(ctx, late) {
			var cancel context.CancelFunc
			halting, cancel = context.WithTimeout(grace, late)
			defer cancel()
		}
	}
	var wait task.Group
	for _, p := range sinks {
		wait.Start(func() {
			halt := p.ref.Halt
			if g.drainUploads(ctx, grace, p) {
				halt = nil
			}
			_ = g.end(halting, halt, p.ref.PID())
		})
	}
	wait.Wait()
}

func endsWithin(ctx context.Context, limit time.Duration) bool {
	end, bounded := ctx.Deadline()
	return ctx.Err() != nil || bounded && time.Until(end) < limit
}
