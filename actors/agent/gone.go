package agent

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Holds says how many events the channel called name holds, and what becomes of
// them when it stops; "" when it is empty.
func (g *Agent) Holds(name string) string { return g.holds(name, false) }

// HoldsIfRemoved is Holds for a channel that Apply is to remove.
func (g *Agent) HoldsIfRemoved(name string) string { return g.holds(name, true) }

func (g *Agent) holds(name string, removed bool) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	p, ok := g.channels[name]
	if !ok {
		return ""
	}
	held := p.counts().Held
	switch {
	case held == 0:
		return ""
	case removed && p.spec.Log != nil:
		return fmt.Sprintf("holds %d events: what its sinks cannot deliver is kept", held)
	case removed && g.hasOnlyCopy(name, p):
		return fmt.Sprintf("holds %d events: what its sinks cannot deliver becomes dead letters", held)
	case removed && !p.ref.Durable():
		return fmt.Sprintf("holds %d events: what its sinks cannot deliver is read again when its source next runs, or if that keeps another channel, becomes dead letters", held)
	case !p.ref.Volatile():
		return fmt.Sprintf("holds %d events, which are kept", held)
	case g.replays(g.now, name):
		return fmt.Sprintf("holds %d events: what is not delivered within %s is read again", held, haltMax)
	case !p.ref.Java():
		return fmt.Sprintf("holds %d events: what is not delivered within %s becomes dead letters", held, haltMax)
	}
	return fmt.Sprintf("holds %d events: what is not delivered within %s is lost", held, haltMax)
}

func (p channelPart) held() (int64, error) {
	s, err := p.inspect()
	return s.Held, err
}

// loses says how many events are lost with a channel that stops now.
func (g *Agent) loses(name string, p channelPart) int64 {
	if !p.ref.Volatile() {
		return 0
	}
	held := p.counts().Held
	if held > 0 && g.replays(g.now, name) {
		g.env.Log.Info("memory channel stopped with events in it: they are read again", "agent", g.name, "channel", name, "events", held)
		return 0
	}
	if held > 0 && p.ref.Java() {
		g.env.Log.Warn("Java channel stopped with events in it: they are lost unless its class stores them", "agent", g.name, "channel", name, "events", held)
	} else if held > 0 {
		g.env.Log.Warn("memory channel stopped with events in it: they are lost", "agent", g.name, "channel", name, "events", held)
	}
	return held
}

// lost keeps events in the ledger that went with the memory channel called name.
func (g *Agent) lost(name string, events int64) {
	if events == 0 {
		return
	}
	name += " (memory)" // another channel may have its name now
	i := slices.IndexFunc(g.gone, func(c ChannelStatus) bool { return c.Name == name })
	if i < 0 {
		i = len(g.gone)
		g.gone = append(g.gone, stopped(name, "memory"))
	}
	c := &g.gone[i]
	c.Ledger.Received += events
	c.Ledger.Settle()
	c.Reason = fmt.Sprintf("%d events were lost when it stopped", c.Ledger.Received)
}

// findLeft looks for events on disk whose channels the agent does not run: they
// are held until it does.
func (g *Agent) findLeft() {
	g.warnOfStrandedFiles()
	g.gone = slices.DeleteFunc(g.gone, func(c ChannelStatus) bool { return c.Durable })
	for _, log := range slices.Sorted(slices.Values(g.env.Store.Logs())) {
		state, ours := strings.CutPrefix(log, g.logName(""))
		name := g.nameOf(kinds.Channel, state)
		if p, runs := g.channels[name]; !ours || runs && p.spec.Log != nil && p.ref.StateName() == state {
			continue
		}
		held, err := g.left(name, state)
		switch {
		case err != nil:
			g.env.Log.Warn("cannot count the events of a removed file channel", "agent", g.name, "channel", name, "err", err)
		case held > 0:
			g.env.Log.Warn("a removed file channel still holds events; add a file channel of this name to deliver them",
				"agent", g.name, "channel", name, "events", held)
			g.gone = append(g.gone, g.waiting(name, held))
		}
	}
}

// waiting is a file channel that is not there, as long as events wait for it.
func (g *Agent) waiting(name string, events int64) ChannelStatus {
	c := stopped(name, "file")
	if _, runs := g.channels[name]; runs { // one of another kind
		c.Name += " (file)"
	}
	c.Durable, c.Size = true, events
	c.Ledger = Ledger{Carried: events, Held: events}
	c.Reason = fmt.Sprintf("%d events wait until there is a file channel %s again", events, name)
	return c
}

// left is how many events lie on disk for a channel that does not run.
func (g *Agent) left(name, state string) (int64, error) {
	spec := g.newChannelSpec(name, topologies.Identity{State: state})
	if err := g.openLog(spec, persistence.Always); err != nil {
		return 0, err
	}
	return spec.Left()
}

func stopped(name, kind string) ChannelStatus {
	now := time.Now()
	return ChannelStatus{Part: Part{Name: name, Kind: kind, State: Stopped, Since: now, Stopped: now}}
}

// Remove is Stop for an agent that the node is not to run any more: the log says
// what its file channels hold. Sinks that cannot deliver are not waited for longer
// than haltMax.
func (g *Agent) Remove(ctx context.Context) {
	g.stop(ctx, g.drainInTime)
	g.reportLoss(g.LeftBehind())
	g.changing.Lock()
	defer g.changing.Unlock()
	g.prunePauses(new(topologies.Agent), g.applyPauses) // only here: it may be moving
	g.mu.Lock()
	clear(g.channels)
	g.findLeft()
	unpublished := g.holdRowFiles()
	g.mu.Unlock()
	g.reportLoss(unpublished)
}

// Held is how many events the agent has yet to deliver, also those of file
// channels that it does not run any more, and those staged for S3.
func (g *Agent) Held() (events int64, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if events, err = g.inChannels(); err != nil {
		return 0, err
	}
	staged, err := g.staged() // second, since events move there from the channels
	return events + staged.total(), err
}

// inChannels is the part of Held that is in channels. Under mu.
func (g *Agent) inChannels() (events int64, err error) {
	for name, p := range g.channels {
		if p.ref.Topic() != nil {
			continue // nothing of it is on this node, and producers may never stop
		}
		held, err := p.held()
		if err != nil {
			return 0, fmt.Errorf("channel %s: %w", name, err)
		}
		events += held
	}
	for _, c := range g.gone {
		events += c.Size
	}
	return events, nil
}
