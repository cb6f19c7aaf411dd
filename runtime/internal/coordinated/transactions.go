package coordinated

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/task"
)

// TransactionalIDs returns a cluster's transactional ids, sorted. It fails rather than leave one out.
func TransactionalIDs(ctx context.Context, client *kgo.Client) (ids []string, err error) {
	err = listWhole(ctx, client, "__transaction_state", func() error {
		listed, err := kadm.NewClient(client).ListTransactions(ctx, nil, nil)
		ids = listed.TransactionalIDs()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list transactional ids: %w", err)
	}
	return ids, nil
}

const (
	// parallelRegistrations share the coordinators' fsyncs.
	parallelRegistrations = 64
	// placeholderTimeoutMillis is below any limit. A producer sets its own before it begins a transaction.
	placeholderTimeoutMillis = 1
)

// Register adds those of ids that the cluster lacks. Each gets a new producer id, which fences the
// producer that had it in another cluster.
func Register(ctx context.Context, client *kgo.Client, ids []string) error {
	known, err := TransactionalIDs(ctx, client)
	if err != nil {
		return err
	}
	missing := slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		_, found := slices.BinarySearch(known, id)
		return found
	})
	return task.Each(missing, parallelRegistrations, func(_ int, id string) error {
		q := kmsg.NewInitProducerIDRequest()
		q.TransactionalID = &id
		q.TransactionTimeoutMillis = placeholderTimeoutMillis
		answer, err := q.RequestWith(ctx, client)
		if err == nil {
			err = kerr.ErrorForCode(answer.ErrorCode)
		}
		if err != nil {
			return fmt.Errorf("transactional id %q: %w", id, err)
		}
		return nil
	})
}
