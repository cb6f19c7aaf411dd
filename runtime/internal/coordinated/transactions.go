package coordinated

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/internal/kafka/txnimport"
	"github.com/sluicehq/sluice/internal/task"
)

// TransactionsTopic holds the state of transactional ids.
const TransactionsTopic = "__transaction_state"

const (
	// A request names at most so many ids, and so many bytes of them.
	requestIDs, requestIDBytes = 2000, 128 << 10
	parallelRequests           = 4
	// listedIDsMax bounds the memory and the time of Transactions.
	listedIDsMax = 1_000_000
)

// ErrTooManyIDs is returned by Transactions.
var ErrTooManyIDs = fmt.Errorf("there are more than %d transactional ids", listedIDsMax)

// TransactionalIDs returns a cluster's transactional ids, sorted. It fails rather than leave one out.
func TransactionalIDs(ctx context.Context, client *kgo.Client) (ids []string, err error) {
	err = coordwait.ListWhole(ctx, client, TransactionsTopic, func() error {
		listed, err := kadm.NewClient(client).ListTransactions(ctx, nil, nil)
		ids = listed.TransactionalIDs()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list transactional ids: %w", err)
	}
	return ids, nil
}

// ReachableTransactionalIDs is ReachableGroups for TransactionalIDs and TransactionsTopic.
func ReachableTransactionalIDs(ctx context.Context, client *kgo.Client, offline []int32) (ids []string, err error) {
	err = coordwait.ListAllBut(ctx, client, TransactionsTopic, offline, func() error {
		listed, err := coordwait.ListTransactions(ctx, client)
		ids = listed.TransactionalIDs()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list transactional ids: %w", err)
	}
	return ids, nil
}

// Transaction is the state of a transactional id.
type Transaction struct {
	ID string
	txnimport.Outcome
	Topics []string // only of an unfinished transaction
}

// Transactions describes all ids that the client may describe. Only a client that seesTopic, which
// is TransactionsTopic, notices a coordinator that is offline.
func Transactions(ctx context.Context, client *kgo.Client, seesTopic bool) (all []Transaction, err error) {
	var byBroker map[int32][]string
	list := func() (err error) {
		byBroker, err = listByBroker(ctx, client)
		return err
	}
	if seesTopic {
		err = coordwait.ListWhole(ctx, client, TransactionsTopic, list)
	} else {
		err = list()
	}
	if err != nil {
		return nil, err
	}
	for broker, ids := range byBroker {
		batches := slices.Collect(batchesOf(ids, func(id string) string { return id }))
		described := make([][]Transaction, len(batches))
		err := task.Each(batches, parallelRequests, func(i int, ids []string) (err error) {
			described[i], err = describeTransactions(ctx, client.Broker(int(broker)), ids)
			return err
		})
		if err != nil {
			return nil, err
		}
		all = slices.Concat(append(described, all)...)
	}
	return all, nil
}

func listByBroker(ctx context.Context, client *kgo.Client) (map[int32][]string, error) {
	byBroker, count := map[int32][]string{}, 0
	for _, shard := range client.RequestSharded(ctx, kmsg.NewPtrListTransactionsRequest()) {
		if shard.Err != nil {
			return nil, shard.Err
		}
		answer := shard.Resp.(*kmsg.ListTransactionsResponse)
		if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
			return nil, err
		}
		if count += len(answer.TransactionStates); count > listedIDsMax {
			return nil, ErrTooManyIDs
		}
		for _, t := range answer.TransactionStates {
			byBroker[shard.Meta.NodeID] = append(byBroker[shard.Meta.NodeID], t.TransactionalID)
		}
	}
	return byBroker, nil
}

func describeTransactions(ctx context.Context, coordinator *kgo.Broker, ids []string) ([]Transaction, error) {
	q := kmsg.DescribeTransactionsRequest{TransactionalIDs: ids}
	answer, err := q.RequestWith(ctx, coordinator)
	if err != nil {
		return nil, err
	}
	list := make([]Transaction, 0, len(ids))
	for _, s := range answer.TransactionStates {
		if s.ErrorCode == kerr.TransactionalIDNotFound.Code { // it has just expired
			continue
		}
		if err := kerr.ErrorForCode(s.ErrorCode); err != nil {
			return nil, fmt.Errorf("transactional id %.250q: %w", s.TransactionalID, err)
		}
		state, err := kmsg.ParseTransactionState(s.State)
		if err != nil { // a state of a later Kafka is not known to be finished
			state = kmsg.TransactionStateOngoing
		}
		t := Transaction{ID: s.TransactionalID}
		t.Outcome = txnimport.Outcome{ProducerID: s.ProducerID, Epoch: s.ProducerEpoch, State: state, StartedMillis: s.StartTimestamp}
		for _, topic := range s.Topics {
			t.Topics = append(t.Topics, topic.Topic)
		}
		list = append(list, t)
	}
	return list, nil
}

// batchesOf splits list into the parts that fit a request.
func batchesOf[T any](list []T, idOf func(T) string) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		first, bytes := 0, 0
		for i, element := range list {
			bytes += len(idOf(element))
			if end := i + 1; end == len(list) || end-first == requestIDs || bytes >= requestIDBytes {
				if !yield(list[first:end]) {
					return
				}
				first, bytes = end, 0
			}
		}
	}
}
