package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/backoff"
)

// The backups of a cluster's nodes are from different moments, so a restored partition may
// hold an open transaction that its coordinator has finished, or never heard of. Nothing
// would end it, and read_committed consumers would stop there for good. This file finds
// and aborts such transactions, as Kafka's kafka-transactions.sh lets an operator do.

const (
	transactionTopic = "__transaction_state"
	passTimeout      = 30 * time.Second
)

// openTxn identifies an open transaction in one partition.
type openTxn struct {
	topic            string
	partition        int32
	producer         int64
	epoch            int16
	coordinatorEpoch int32
	start            int64
}

// AbortHangingTransactions looks at the cluster every interval, until no transaction has
// stayed open from one pass to the next, or ctx ends. It aborts those that their
// coordinators did not know in two passes in a row: one pass alone may have seen a
// transaction just before it ended, or a coordinator just before it loaded.
func AbortHangingTransactions(ctx context.Context, admin *kadm.Client, interval time.Duration, log *slog.Logger) error {
	var before map[openTxn]bool
	for {
		pass, cancel := context.WithTimeout(ctx, passTimeout)
		open, complete, err := findHanging(pass, admin)
		for txn, hangs := range open {
			wasHanging, wasOpen := before[txn]
			complete = complete && !wasOpen
			if hangs && wasHanging {
				err = errors.Join(err, abort(pass, admin, txn, log))
			}
		}
		cancel()
		if complete && (before != nil || len(open) == 0) {
			return nil
		}
		if err != nil {
			log.Debug("cannot check for hanging transactions yet", "err", err)
		}
		before = open
		if !backoff.Sleep(ctx, interval) {
			return ctx.Err()
		}
	}
}

// findHanging returns the open transactions, each with whether no coordinator will end it.
// complete reports whether every partition has answered.
func findHanging(ctx context.Context, admin *kadm.Client) (open map[openTxn]bool, complete bool, err error) {
	topics, err := admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, false, err
	}
	for _, p := range topics[transactionTopic].Partitions {
		if p.Leader < 0 { // its transactions would be missing from the list
			return nil, false, fmt.Errorf("%s-%d has no leader", transactionTopic, p.Partition)
		}
	}
	described, err := admin.DescribeProducers(ctx, topics.TopicsSet())
	open, complete = map[openTxn]bool{}, err == nil
	described.EachPartition(func(p kadm.DescribedProducersPartition) { complete = complete && p.Err == nil })
	var producers []int64
	described.EachProducer(func(p kadm.DescribedProducer) {
		if p.CurrentTxnStartOffset >= 0 {
			open[openTxn{p.Topic, p.Partition, p.ProducerID, p.ProducerEpoch, p.CoordinatorEpoch, p.CurrentTxnStartOffset}] = true
			producers = append(producers, p.ProducerID)
		}
	})
	if len(open) == 0 {
		return open, complete, err
	}
	slices.Sort(producers)
	active, err := activeTransactions(ctx, admin, slices.Compact(producers))
	if err != nil {
		return nil, false, err
	}
	for txn := range open {
		t, known := active[txn.producer]
		open[txn] = !known || !t.Topics.Lookup(txn.topic, txn.partition)
	}
	return open, complete, nil
}

// activeTransactions returns the unfinished transactions of producers, by producer id.
func activeTransactions(ctx context.Context, admin *kadm.Client, producers []int64) (map[int64]kadm.DescribedTransaction, error) {
	listed, err := admin.ListTransactions(ctx, producers, []string{"Ongoing", "PrepareCommit", "PrepareAbort"})
	if err != nil || len(listed) == 0 {
		return nil, err
	}
	described, err := admin.DescribeTransactions(ctx, listed.TransactionalIDs()...)
	active := map[int64]kadm.DescribedTransaction{}
	for _, t := range described {
		active[t.ProducerID], err = t, errors.Join(err, t.Err)
	}
	return active, err
}

func abort(ctx context.Context, admin *kadm.Client, txn openTxn, log *slog.Logger) error {
	marker := kadm.TxnMarkers{ProducerID: txn.producer, ProducerEpoch: txn.epoch, CoordinatorEpoch: max(txn.coordinatorEpoch, 0)}
	marker.Topics.Add(txn.topic, txn.partition)
	written, err := admin.WriteTxnMarkers(ctx, marker)
	written.EachPartition(func(p kadm.TxnMarkersPartitionResponse) { err = errors.Join(err, p.Err) })
	if err == nil {
		log.Warn("aborted a transaction that a restore or repair left without a coordinator",
			"topic", txn.topic, "partition", txn.partition, "producer", txn.producer, "offset", txn.start)
	}
	return err
}
