package cluster

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

// changesAtOnce is how many small changes are sent concurrently, to share an fsync.
const changesAtOnce = 64

const (
	// RequestTimeout bounds a request, and StepTimeout a short one or a step of an operation.
	RequestTimeout, StepTimeout = 30 * time.Second, 10 * time.Second
	// PollEvery is the pause before something is tried or looked at again.
	PollEvery = 200 * time.Millisecond
	// RequestPartitions keeps a request below the size limit of a sluice source.
	RequestPartitions = 1500
	// RequestNames bounds the topics or groups of one request.
	RequestNames = 500
	// FetchBytes and FetchWait bound a fetch.
	FetchBytes, FetchWait = 4 << 20, 500 * time.Millisecond
)

// A frozen broker keeps its connections open. A link that waited for each request's timeout would
// copy nothing for that long, although the source has new leaders within seconds.

// SuspectAfter is how long a broker may be silent before others are asked.
const SuspectAfter = 2 * time.Second

// AskAnyBroker repeats a request that gets no answer; the client then turns to its next broker.
// Each attempt has twice the time of the one before, so a slow source still gets through.
func AskAnyBroker(ctx context.Context, ask func(context.Context) error) error {
	for limit := SuspectAfter; limit < RequestTimeout/2; limit *= 2 {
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

// Poll retries every PollEvery.
var Poll = backoff.Every(PollEvery)

// Concurrently returns fn's error for each of list.
func Concurrently[T any](list []T, fn func(T) error) []error {
	errs := make([]error, len(list))
	_ = task.Each(list, changesAtOnce, func(i int, v T) error {
		errs[i] = fn(v)
		return nil
	})
	return errs
}
