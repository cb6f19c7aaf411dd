package source

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/record"
)

// pausePoll is how often a paused source checks whether it was resumed.
const pausePoll = 100 * time.Millisecond

// errPaused wraps ErrFull, so that each protocol tells its sender to retry. Holding the request
// instead would store it once more for every time that the sender gave up waiting.
var errPaused = fmt.Errorf("the source is paused: %w", channel.ErrFull)

// waitWhilePaused blocks the goroutine that reads, as a full channel would.
func (s *Spec) waitWhilePaused(ctx context.Context) error {
	for s.Paused.Load() && !finish.Begun(ctx) && !s.keepsInput(ctx) {
		if !backoff.Sleep(ctx, pausePoll) && !s.keepsInput(ctx) {
			return ctx.Err()
		}
	}
	return nil
}

// awaitResume holds a batch back while the source is paused, and with it the goroutine that
// reads. After an error the batch is released.
func (e *emitter) awaitResume(ctx context.Context, batch *record.Slab) error {
	faults := e.Tree.Faults()
	if faults == nil {
		return nil
	}
	err := faults.AwaitResume(ctx, e.self.Id)
	if err != nil {
		batch.Release()
	}
	return err
}
