package loadgen

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/load/checker"
)

// TxnWriter writes random transactions, and records their outcomes. One goroutine uses it.
type TxnWriter struct {
	Writer     *Writer
	Options    []kgo.Opt // of a producer to Topic
	ID         string    // the transactional id, and the group whose offsets it commits
	Topic      string
	Partitions int32
	RecordsMax int           // of a transaction
	Abort      float64       // the share of the transactions to abort
	Timeout    time.Duration // of a transaction
	Rand       *rand.Rand

	client *kgo.Client // nil until the next transaction
}

// Close closes the client.
func (w *TxnWriter) Close() {
	if w.client != nil {
		w.client.Close()
		w.client = nil
	}
}

// Write writes one transaction, whatever the broker does. It fails only with invalid options.
func (w *TxnWriter) Write(ctx context.Context) error {
	if err := w.begin(); err != nil {
		return err
	}
	history := w.Writer.history
	number := uint32(len(history.Txns))
	t := checker.Txn{First: uint64(w.Writer.Next()), Records: 1 + w.Rand.IntN(w.RecordsMax)}
	commit := w.Rand.Float64() >= w.Abort
	flush := w.Rand.IntN(2) == 0 || commit // half of the aborts meet records in flight
	ok := w.send(ctx, number, t.Records, flush)
	if ok && w.Rand.IntN(2) == 0 {
		t.Moved = &checker.Moved{Partition: int32(number) % w.Partitions, Offset: int64(number) + 1}
		ok = w.move(ctx, t.Moved) == nil
	}
	t.Outcome = w.end(ctx, commit && ok)
	if t.Moved != nil && t.Outcome != checker.Unknown && w.client != nil && w.Rand.IntN(2) == 0 {
		w.look(ctx, t.Moved)
	}
	history.Txns = append(history.Txns, t)
	return nil
}

// begin replaces a client that is beyond recovery. That fences the old one: its transaction is
// aborted, unless it was decided.
func (w *TxnWriter) begin() (err error) {
	for w.client == nil || w.client.BeginTransaction() != nil {
		w.Close()
		options := []kgo.Opt{kgo.TransactionalID(w.ID), kgo.TransactionTimeout(w.Timeout)}
		if w.client, err = kgo.NewClient(append(options, w.Options...)...); err != nil {
			return err
		}
	}
	return nil
}

// send produces records in several requests. It reports whether they were flushed without an error.
func (w *TxnWriter) send(ctx context.Context, txn uint32, records int, flush bool) bool {
	partitions := make([]int32, records)
	for i := range partitions {
		partitions[i] = w.Rand.Int32N(w.Partitions)
		if i > 0 && w.Rand.IntN(8) == 0 {
			partitions[i] = partitions[i-1]
		}
	}
	var failed atomic.Bool
	for _, partition := range partitions {
		w.Writer.Send(ctx, w.client, txn, &kgo.Record{Partition: partition}, func(err error) {
			if err != nil {
				failed.Store(true)
			}
		})
		if w.Rand.IntN(4) == 0 {
			_ = w.client.Flush(ctx) // it fails only with ctx
		}
	}
	return flush && w.client.Flush(ctx) == nil && !failed.Load()
}

// end aborts the transaction unless it commits. If that fails too, the next client ends it.
func (w *TxnWriter) end(ctx context.Context, commit bool) checker.Outcome {
	outcome := checker.Aborted
	if commit {
		err := w.client.EndTransaction(ctx, kgo.TryCommit)
		if err == nil {
			return checker.Committed
		}
		if !errors.Is(err, kerr.OperationNotAttempted) && !errors.Is(err, kerr.TransactionAbortable) {
			outcome = checker.Unknown
		}
	}
	if w.client.AbortBufferedRecords(ctx) != nil || w.client.EndTransaction(ctx, kgo.TryAbort) != nil {
		w.Close()
	}
	return outcome
}
