package broker

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/backoff"
)

const (
	// startBatch is how many replicas are started without waiting.
	startBatch = 64
	// startWaitMax bounds the wait after a batch, so that a stuck replica or lasting overload
	// only slows the others down.
	startWaitMax = 2 * time.Second
	overloadPoll = 20 * time.Millisecond
)

// startPacer keeps a node from starting replicas faster than it can open them and catch them
// up. Until then each one ticks and gets heartbeats, which takes CPU from the rest.
type startPacer struct {
	started int
	last    partition.Ref // of the previous batch
}

// after is called with each replica that was started. x is nil on a standalone node.
func (p *startPacer) after(ctx context.Context, started partition.Ref, x *replica.Exchange) {
	if p.started++; p.started%startBatch != 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, startWaitMax)
	defer cancel()
	if p.last != (partition.Ref{}) {
		_ = p.last.AwaitStart(ctx) // its supervisor reports a failure
	}
	p.last = started
	for x != nil && x.Overloaded() && ctx.Err() == nil {
		backoff.Sleep(ctx, overloadPoll)
	}
}
