package agent

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/channel"
	deadletterfile "github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
)

// deadLetterQueue returns the queue of a component that is starting, with its configured bound.
func (g *Agent) deadLetterQueue(c *topologies.Component, isSource bool) *deadletter.Queue {
	q := g.env.DeadLetters.InFile(deadletter.Name{Agent: g.StateName(), Component: c.StateName(), Source: isSource})
	q.SetLimit(deadletterfile.Limit(c.Settings))
	return q
}

// holdsLetters reports whether a queue is not empty. Once it is, its component's remark about
// the letters that it wrote is out of date.
func holdsLetters(q *deadletter.Queue) bool {
	s, err := q.Stats()
	return err != nil || s.Letters > 0
}

// Source returns a running source, for redriving its dead letters.
func (g *Agent) Source(name string) (source.Ref, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p, ok := g.sources[name]
	return p.ref, ok && !g.halted
}

// TopicSink returns a running sink behind a topic channel, for redriving its dead letters, or nil.
func (g *Agent) TopicSink(name string) *sink.Member {
	if _, m := g.runningSink(name); m != nil && m.Channel.Topic() != nil {
		return m
	}
	return nil
}

// RedriveChannel returns the channel into which the dead letters of a sink are redriven.
func (g *Agent) RedriveChannel(sink string) (channel.Ref, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.sinks {
		for _, m := range p.spec.Members {
			if m.Name != sink || g.halted {
				continue
			}
			if m.Channel.Topic() != nil {
				return m.Channel, fmt.Errorf("sink %s reads a topic channel, which takes no events", sink)
			}
			return m.Channel, nil
		}
	}
	return channel.Ref{}, fmt.Errorf("agent %s does not run a sink %s; deploy it again, or redrive into a topic (--topic)", g.name, sink)
}

// InOneGroup reports whether two running sinks share a dead-letter queue.
func (g *Agent) InOneGroup(a, b string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.sinks {
		has := func(name string) bool {
			return slices.ContainsFunc(p.spec.Members, func(m *sink.Member) bool { return m.Name == name })
		}
		if has(a) && has(b) {
			return true
		}
	}
	return false
}

// RedriveToSink puts letters of one sink into its channel, and returns nil when they are safe
// there as channel.PutAndSettle has it. The ledger counts them as received.
func (g *Agent) RedriveToSink(ctx context.Context, sink string, letters []deadletter.Letter) error {
	to, err := g.RedriveChannel(sink)
	if err != nil {
		return err
	}
	return channel.PutAndSettle(ctx, g.env.Store, []channel.Share{{To: to, Batch: deadletter.Batch(letters)}}, nil)
}
