package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	deadletterfile "github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/actors/sink"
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

// drain stops the sinks, and the sources that cannot go on without them: see Agent.Drain.
func (st *stopper) drain(ctx, grace context.Context, alone bool) (serving bool) {
	sources, sinks, channels := st.running.halt()
	ending, kept := map[string]runningSource{}, map[string]runningSource{}
	for name, p := range sources {
		if st.running.servesWhileDraining(name, channels, alone) && !hasBacklog(p, channels) {
			kept[name] = p
		} else {
			ending[name] = p
		}
	}
	ended := make(chan struct{})
	st.endedInDrain = ended
	task.Go(task.Logged(st.env.Log, "shutdown"), func() {
		defer close(ended)
		st.lostInDrain = st.endSources(ctx, ending)
	})
	_ = task.Wait(ctx, ended) // a late source must not cost the sinks their time to commit
	st.drainBeforeExit(ctx, channels, sinks)
	st.endSinks(ctx, grace, sinks)
	st.afterDrain = kept
	return len(kept) > 0
}

// holdsInput reports whether the agent may have events only in its memory, sockets or pipes. Under mu.
func (cs *Components) holdsInput() bool {
	for _, p := range cs.sources {
		if unacknowledged(p) {
			return true
		}
	}
	for name, p := range cs.channels {
		if cs.hasOnlyCopy(name, p) {
			return true
		}
	}
	return false
}

// servesWhileDraining holds for a source whose senders have no other place to go, and lose nothing here.
func (cs *Components) servesWhileDraining(source string, channels map[string]runningChannel, alone bool) bool {
	a := cs.Definition()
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
func hasBacklog(p runningSource, channels map[string]runningChannel) bool {
	full := func(name string) bool {
		s, err := channels[name].inspect()
		return err != nil || s.Waiting > 0
	}
	return unacknowledged(p) && (p.spec.Paused.Load() || slices.ContainsFunc(p.to, full))
}

// endSources returns an error if the sources lose input as they stop, or make dead letters of it.
func (st *stopper) endSources(ctx context.Context, sources map[string]runningSource) error {
	var lost, letters atomic.Int64
	var wait task.Group
	for _, p := range sources {
		wait.Start(func() {
			events, _ := st.endSource(ctx, p) // it ends with the agent's actor at the latest
			lost.Add(events)
			letters.Add(lettersAtStop(p))
		})
	}
	wait.Wait()
	return st.inputLeft(lost.Load(), letters.Load())
}

// endSource returns a lower bound of the events that the source loses as it stops.
func (st *stopper) endSource(ctx context.Context, p runningSource) (lost int64, err error) {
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
	err = st.endWithin(ctx, limit, halt, p.ref.PID())
	if cutOff {
		ended := err == nil && st.awaitLetters(ctx, p)
		lost = p.ref.Counters().Lost.Load() - before
		if !ended { // it has yet to count these
			lost += p.ref.Tally().Held
		}
	}
	if lost > 0 {
		st.env.Log.Error("source stopped before it had stored its input; at least these events are lost", "agent", st.env.name, "source", p.ref.Name(), "events", lost)
	}
	return lost, err
}

// awaitLetters reports whether the run of a source whose actor has stopped ends in time.
func (st *stopper) awaitLetters(ctx context.Context, p runningSource) bool {
	ended := make(chan struct{})
	task.Go(task.Logged(st.env.Log, "shutdown"), func() {
		defer close(ended)
		p.spec.AwaitRun()
	})
	if errors.Is(ctx.Err(), context.Canceled) {
		return task.WaitAtMost(ended, forcedLettersMax)
	}
	return task.WaitAtMost(ended, lettersMax)
}

// unacknowledged reports whether a source's input is neither resent nor read again.
func unacknowledged(p runningSource) bool {
	switch p.kind {
	case "exec", "syslogtcp", "multiport_syslogtcp", "syslogudp", "netcatudp":
		return true
	case "netcat":
		return !p.spec.Settings.Bool("ack-every-event")
	}
	return false
}

func lettersAtStop(p runningSource) int64 { return p.ref.DeadLetters()[deadletterfile.CodeStopped] }

// inputLeft describes the events that stopping sources could not put into their channels.
func (st *stopper) inputLeft(lost, letters int64) (left error) {
	if letters > 0 {
		left = stopreport.DeadLettersError(fmt.Sprintf("%d events did not reach a channel of agent %s, and are dead letters; send them with sluice dlq redrive", letters, st.env.name))
	}
	if lost > 0 {
		text := fmt.Sprintf("the sources of agent %s lost at least %d events as they stopped; stop their senders first, and check their channels", st.env.name, lost)
		left = errors.Join(left, stopreport.LostError(text))
	}
	return left
}

func (st *stopper) endSinks(ctx, grace context.Context, sinks map[string]runningSink) {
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
			if st.drainUploads(ctx, grace, p) {
				halt = nil
			}
			_ = st.end(halting, halt, p.ref.PID())
		})
	}
	wait.Wait()
}

func endsWithin(ctx context.Context, limit time.Duration) bool {
	end, bounded := ctx.Deadline()
	return ctx.Err() != nil || bounded && time.Until(end) < limit
}

// lostLines describes the lines of tailed logs that vanished before they were delivered.
func (st *stopper) lostLines(sources map[string]runningSource) (lost error) {
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		if lines := sources[name].ref.LostLines(); lines > 0 {
			text := fmt.Sprintf("source %s.%s lost about %d lines: their files were deleted or truncated before they were delivered; the log names the files", st.env.name, name, lines)
			lost = errors.Join(lost, stopreport.LostError(text))
		}
	}
	return lost
}

// drainUploads halts a sink that stages files, and lets it upload them until the deadline
// of ctx. It does nothing for another sink.
func (st *stopper) drainUploads(ctx, grace context.Context, p runningSink) (halted bool) {
	_, bounded := ctx.Deadline()
	if !bounded || !slices.ContainsFunc(p.spec.Members, func(m *sink.Member) bool {
		_, err := os.Stat(filepath.Join(st.env.stagingDir(), m.StateName()))
		return err == nil && m.Channel.Topic() == nil // another node can finish a topic's files
	}) {
		return false
	}
	p.ref.Drain(ctx)
	if p.ref.Halt(ctx) != nil {
		grace, cancel := context.WithTimeout(grace, uploadGrace)
		defer cancel()
		_ = p.ref.Halt(grace) // LeftBehind tells what it could not upload
	}
	return true
}

// uploadGrace is how long a sink has after the drain to abort its uploads and store its state.
const uploadGrace = 3 * time.Second
