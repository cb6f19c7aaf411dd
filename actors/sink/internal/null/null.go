// Package null is the null sink, which discards events. It is the smallest kind.
package null

import (
	"context"
	"log/slog"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/topologies"
)

// null takes everything and keeps nothing.
type null struct {
	log      *slog.Logger
	logEvery int64 // events
	taken    int64
}

// New makes a null sink.
func New(s topologies.Settings, env api.Env) (api.Sink, error) {
	n := &null{log: env.Log, logEvery: s.Int64("logEveryNEvents")}
	if n.logEvery < 1 {
		s.Fail("logEveryNEvents", "it must be at least 1")
	}
	return n, s.Err()
}

// Deliver counts the batch, and says so when it passes a multiple of
// logEveryNEvents.
func (n *null) Deliver(ctx context.Context, batch *api.Batch) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	before := n.taken
	n.taken += int64(batch.Len())
	if passed := n.taken - n.taken%n.logEvery; passed > before {
		n.log.Info("null sink took events", "events", passed)
	}
	return nil
}

func (n *null) Close() error { return nil }
