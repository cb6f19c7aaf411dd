package loadgen

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// pollMax is how often Consume asks whether it is done while nothing arrives.
const pollMax = 100 * time.Millisecond

// Consume hands what client fetches to handle, errors included, until done reports true. It fails
// if handle does, ctx ends or the client is closed. With a nil done, only those end it.
func Consume(ctx context.Context, client *kgo.Client, done func() bool, handle func(kgo.Fetches) error) error {
	for done == nil || !done() {
		if err := ctx.Err(); err != nil {
			return err
		}
		poll, cancel := context.WithTimeout(ctx, pollMax)
		fetches := client.PollFetches(poll)
		cancel()
		if fetches.IsClientClosed() {
			return kgo.ErrClientClosed
		}
		if fetches.Empty() && errors.Is(fetches.Err0(), poll.Err()) {
			continue
		}
		if err := handle(fetches); err != nil {
			return err
		}
	}
	return nil
}
