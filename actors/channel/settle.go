package channel

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
)

// PutAndSettle is Put for events whose other copy is deleted when it returns nil. By then they
// are fsynced in each durable channel, under every flush policy, and the sinks of each memory
// channel have committed them. stored, which may be nil, is called once they are in their
// channels. It waits for room and for the sinks until ctx ends or one of the channels stops.
func PutAndSettle(ctx context.Context, store *persistence.Store, shares []Share, stored func()) error {
	if len(shares) == 0 {
		return nil
	}
	asker := ask.NewAsker(shares[0].To.system)
	defer asker.Close()
	settled, inMemory := make(chan struct{}, len(shares)), 0
	for i := range shares {
		to := shares[i].To
		alive, cancel := to.spec.tree.While(ctx, to.pid.Id)
		defer cancel()
		ctx = alive
		if !to.Durable() {
			inMemory++
			shares[i].Mark = Mark{Settled: func(uint64) { settled <- struct{}{} }}
		}
	}
	written := make(chan error, 1)
	if err := putShares(ctx, asker, store, shares, 0, true, func(err error) { written <- err }); err != nil {
		return err
	}
	if err := <-written; err != nil {
		return err
	}
	if stored != nil {
		stored()
	}
	for range inMemory {
		if task.Wait(ctx, settled) != nil {
			return fmt.Errorf("wait for the sinks of a memory channel: %w", context.Cause(ctx))
		}
	}
	return nil
}
