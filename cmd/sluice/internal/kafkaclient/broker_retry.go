package kafkaclient

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
)

const relistEvery = 250 * time.Millisecond

// FromAllBrokers repeats an idempotent request to several brokers, for failoverMax after
// the first partial answer: a dead broker stays in the metadata for a moment, and franz-go
// would only ask the same one again.
func FromAllBrokers[T any](ctx context.Context, list func(context.Context) (T, error)) (T, error) {
	ctx = context.WithValue(ctx, noRetryKey{}, true)
	found, err := list(ctx)
	var partial *kadm.ShardErrors
	for end := time.Now().Add(failoverMax); errors.As(err, &partial) && time.Now().Before(end); found, err = list(ctx) {
		if !backoff.Sleep(ctx, relistEvery) {
			return found, err
		}
	}
	return found, err
}

// committedOffsets fetches a group's offsets. A new Kafka cluster has no coordinator
// until it has created its offsets topic, which outlasts franz-go's retries.
func committedOffsets(ctx context.Context, c *kadm.Client, group string) (offsets kadm.OffsetResponses, err error) {
	err = backoff.Retry(ctx, coordwait.For(kafkaTimeout), func() error {
		offsets, err = c.FetchOffsets(kadm.RequireStable(ctx), group)
		return err
	})
	return offsets, err
}

// listOffsets calls list for a command that needs every partition, waiting out an election.
func listOffsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topics []string) (kadm.ListedOffsets, error) {
	return FromAllBrokers(ctx, func(ctx context.Context) (kadm.ListedOffsets, error) { return list(ctx, topics...) })
}
