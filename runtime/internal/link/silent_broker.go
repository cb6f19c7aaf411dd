package link

import (
	"context"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

// A frozen broker keeps its connections open. A link that waited for each request's timeout would
// copy nothing for that long, although the source has new leaders within seconds.

// suspectAfter is how long a broker may be silent before others are asked.
const suspectAfter = 2 * time.Second

// askAnyBroker repeats a request that gets no answer; the client then turns to its next broker.
// Each attempt has twice the time of the one before, so a slow source still gets through.
func askAnyBroker(ctx context.Context, ask func(context.Context) error) error {
	for limit := suspectAfter; limit < requestTimeout/2; limit *= 2 {
		attempt, cancel := context.WithTimeout(ctx, limit)
		err := ask(attempt)
		timedOut := attempt.Err() != nil && ctx.Err() == nil
		cancel()
		if err == nil || !timedOut {
			return err
		}
	}
	return ask(ctx)
}

// whileLeading returns the context for a fetch from a broker. While that is not answered, it has
// the source's leaders looked up, and ends once another broker leads one of the partitions.
func (f *fetcher) whileLeading(ctx context.Context, broker int32, claimed []*follower) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancel(ctx)
	moved := func(p *follower) bool {
		to := p.route.Load()
		return to != nil && to.leader != broker
	}
	var watching task.Group
	watching.Start(func() {
		defer cancel()
		backoff.Sleep(ctx, suspectAfter)
		for ctx.Err() == nil && !slices.ContainsFunc(claimed, moved) {
			f.stale.Store(true)
			backoff.Sleep(ctx, suspectAfter/2)
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}
