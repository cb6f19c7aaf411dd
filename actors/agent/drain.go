package agent

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/kinds"
)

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
	var wait task.Group
	for _, p := range sinks {
		wait.Start(func() {
			halt := p.ref.Halt
			if g.drainUploads(ctx, grace, p) {
				halt = nil
			}
			_ = g.end(ctx, halt, p.ref.PID())
		})
	}
	wait.Wait()
}
