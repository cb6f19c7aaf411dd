package coordinated

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/internal/kafka/txnimport"
)

const (
	// A coordinator that is starting, or is busy with an id, is asked again for importWait.
	importWait, importRetryEvery = 10 * time.Second, 20 * time.Millisecond
	transactionCoordinator       = 1
)

// ErrNoMemory says that a coordinator has no room for an id that is not optional.
var ErrNoMemory = errors.New("no memory for more transactional ids; raise --memory-budget")

// ImportedID is a transactional id of another cluster.
type ImportedID struct {
	ID string
	txnimport.Import
}

// ImportIDs gives ids to the coordinators, in order. It needs a node's own client, and can be repeated.
// leftOut counts the ids with txnimport.StoreIfRoom for which there was none.
func ImportIDs(ctx context.Context, client *kgo.Client, ids []ImportedID) (leftOut int, err error) {
	i := importer{client: client}
	for batch := range batchesOf(ids, func(id ImportedID) string { return id.ID }) {
		if err := i.importBatch(ctx, batch); err != nil {
			return i.leftOut, fmt.Errorf("import transactional ids: %w", err)
		}
	}
	return i.leftOut, nil
}

// Register imports ids without their outcomes, for a copy that may lack their last transactions.
// An earlier outcome will not do: under transaction version 1 a lost commit has the same producer
// id and epoch, and would be confirmed. An id that is left out is registered again by its producer.
func Register(ctx context.Context, client *kgo.Client, ids []string) error {
	list := make([]ImportedID, len(ids))
	for i, id := range ids {
		list[i].ID, list[i].Action = id, txnimport.Register
	}
	_, err := ImportIDs(ctx, client, list)
	return err
}

type importer struct {
	client  *kgo.Client
	leftOut int
	pending map[string]txnimport.Import // of the current batch
}

func (i *importer) importBatch(ctx context.Context, batch []ImportedID) error {
	i.pending = make(map[string]txnimport.Import, len(batch))
	for _, id := range batch {
		i.pending[id.ID] = id.Import
	}
	transient := func(err error) bool { return !errors.Is(err, ErrNoMemory) }
	return backoff.Retry(ctx, backoff.Every(importRetryEvery).For(importWait).If(transient), func() error { return i.sendPending(ctx) })
}

// sendPending finds the coordinators itself, since the client drops the tags of a request that it splits.
func (i *importer) sendPending(ctx context.Context) error {
	find := kmsg.FindCoordinatorRequest{CoordinatorType: transactionCoordinator}
	for id := range i.pending {
		find.CoordinatorKeys = append(find.CoordinatorKeys, id)
	}
	found, err := find.RequestWith(ctx, i.client)
	if err != nil {
		return err
	}
	byNode := map[int32][]string{}
	for _, c := range found.Coordinators {
		if c.ErrorCode == 0 {
			byNode[c.NodeID] = append(byNode[c.NodeID], c.Key)
		}
	}
	for node, ids := range byNode {
		if err := i.send(ctx, i.client.Broker(int(node)), ids); err != nil {
			return err
		}
	}
	if len(i.pending) > 0 {
		return coordwait.ErrNoCoordinator
	}
	return nil
}

func (i *importer) send(ctx context.Context, coordinator *kgo.Broker, ids []string) error {
	imports := make([]txnimport.Import, len(ids))
	for n, id := range ids {
		imports[n] = i.pending[id]
	}
	q := kmsg.DescribeTransactionsRequest{TransactionalIDs: ids}
	q.UnknownTags.Set(txnimport.Tag, txnimport.Encode(imports))
	answer, err := q.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	for _, s := range answer.TransactionStates {
		full := s.ErrorCode == kerr.ThrottlingQuotaExceeded.Code
		switch {
		case full && i.pending[s.TransactionalID].Action == txnimport.StoreIfRoom:
			i.leftOut++
		case full:
			return ErrNoMemory
		case s.ErrorCode != 0:
			err = fmt.Errorf("%.250q: %w", s.TransactionalID, kerr.ErrorForCode(s.ErrorCode))
			continue
		}
		delete(i.pending, s.TransactionalID)
	}
	return err
}
