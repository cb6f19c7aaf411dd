package agent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// lateHaltMax is how long a sink may take to halt once the time for delivering is over.
const lateHaltMax = 500 * time.Millisecond

// Drain is the part of Stop that waits for destinations, for a node that stops. Sinks deliver until
// ctx ends, and may store their state until grace does. Sources that listen for senders and store
// their events durably go on until Stop; serving reports whether there are any. alone says that no
// other node could run the agent.
func (g *Agent) Drain(ctx, grace context.Context, alone bool) (serving bool) {
	g.mu.Lock()
	g.leftBehind = fmt.Errorf("agent %s did not stop within --drain; any events in its memory channels are lost", g.name) // until Stop knows better
	g.mu.Unlock()
	g.changing.Lock()
	defer g.changing.Unlock()
	sources, sinks, channels := g.halt()
	ending, kept := map[string]sourcePart{}, map[string]sourcePart{}
	for name, p := range sources {
		if g.servesWhileDraining(name, channels, alone) {
			kept[name] = p
		} else {
			ending[name] = p
		}
	}
	g.endSources(ctx, ending)
	g.drainMemory(ctx, channels, sinks)
	g.endSinks(ctx, grace, sinks)
	g.afterDrain = kept
	return len(kept) > 0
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

// halt keeps the components from being restarted, and returns them.
func (g *Agent) halt() (map[string]sourcePart, map[string]sinkPart, map[string]channelPart) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.halted = true
	return g.sources, g.sinks, g.channels
}

func (g *Agent) endSources(ctx context.Context, sources map[string]sourcePart) {
	var wait task.Group
	for _, p := range sources {
		wait.Start(func() { _ = g.end(ctx, p.ref.Halt, p.ref.PID()) })
	}
	wait.Wait()
}

func (g *Agent) endSinks(ctx, grace context.Context, sinks map[string]sinkPart) {
	// When one sink has used up ctx, the others must still commit what they have delivered.
	halting := ctx
	if end, bounded := grace.Deadline(); bounded && ctx.Err() != nil {
		var cancel context.CancelFunc
		halting, cancel = context.WithTimeout(grace, min(time.Until(end)/2, lateHaltMax))
		defer cancel()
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

func (g *Agent) memoryLoss(channel string, events int64) error {
	return fmt.Errorf("%d events in memory channel %s.%s are lost; use a file channel, or raise --drain", events, g.name, channel)
}
