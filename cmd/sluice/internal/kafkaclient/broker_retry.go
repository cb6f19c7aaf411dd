package kafkaclient

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/internal/security/kdcwait"
)

// pingSeeds asks all bootstrap servers at once, and leaves cl with those that answer.
// servers are cl's seeds, in their order.
func pingSeeds(ctx context.Context, servers []string, cl *kgo.Client) error {
	seeds := cl.SeedBrokers()
	if len(seeds) < 2 || len(seeds) != len(servers) {
		return kdcwait.Explain(cl, cl.Ping(ctx))
	}
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(seeds))
	var all sync.WaitGroup
	for i, seed := range seeds {
		all.Go(func() {
			q := kmsg.NewPtrMetadataRequest()
			q.Topics = []kmsg.MetadataRequestTopic{}
			if _, errs[i] = seed.Request(asking, q); errs[i] == nil {
				time.AfterFunc(seedGrace, cancel)
			}
		})
	}
	all.Wait()
	var good []string
	for i, err := range errs {
		if errs[i] = kdcwait.Explain(cl, err); err == nil {
			good = append(good, servers[i])
		}
	}
	if len(good) == 0 {
		// A refused login says more than a server that is down.
		return errs[max(0, slices.IndexFunc(errs, func(err error) bool { return !mayBeStarting(err) }))]
	}
	if len(good) < len(servers) {
		if err := cl.UpdateSeedBrokers(good...); err != nil {
			return err
		}
	}
	return cl.Ping(ctx)
}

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
	err = coordwait.Retry(ctx, kafkaTimeout, func() error {
		offsets, err = c.FetchOffsets(kadm.RequireStable(ctx), group)
		return err
	})
	return offsets, err
}

// listOffsets calls list for a command that needs every partition, waiting out an election.
func listOffsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topics []string) (kadm.ListedOffsets, error) {
	return FromAllBrokers(ctx, func(ctx context.Context) (kadm.ListedOffsets, error) { return list(ctx, topics...) })
}
