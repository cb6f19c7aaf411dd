package source

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/internal/backoff"
)

// pausePoll is how often a paused source checks whether it was resumed.
const pausePoll = 100 * time.Millisecond

// errPaused wraps ErrFull, so that each protocol tells its sender to retry. Holding the request
// instead would store it once more for every time that the sender gave up waiting.
var errPaused = fmt.Errorf("the source is paused: %w", channel.ErrFull)

// waitWhilePaused blocks the goroutine that reads, as a full channel would.
func (s *Spec) waitWhilePaused(ctx context.Context) error {
	for s.Paused.Load() && !finish.Begun(ctx) {
		if !backoff.Sleep(ctx, pausePoll) {
			return ctx.Err()
		}
	}
	return nil
}
