package records

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/persistence/record"
)

// batch is a fetched batch.
type batch struct {
	record.Batch
	hidden bool // a transaction's marker, or records of an aborted one
}

func (b batch) base() int64 { return int64(b.BaseOffset()) }
func (b batch) end() int64  { return int64(b.LastOffset()) + 1 }

// splitBatches returns the whole batches of an answer. The client library would decode all
// their records at once, with no bound on the memory.
func splitBatches(f *fetched) ([]batch, error) {
	starting := slices.SortedFunc(slices.Values(f.AbortedTransactions), func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	aborted := map[int64]bool{} // by producer
	var batches []batch
	for rest := f.RecordBatches; len(rest) > 0; {
		first, after, err := record.Split(rest)
		if err != nil {
			break // a fetch may end inside a batch
		}
		if err := first.Check(); err != nil {
			return nil, err
		}
		b := batch{Batch: first}
		for ; len(starting) > 0 && starting[0].FirstOffset < b.end(); starting = starting[1:] {
			aborted[starting[0].ProducerID] = true
		}
		b.hidden = b.Control() || b.Count() == 0 || b.Transactional() && aborted[b.ProducerID()]
		if b.Control() {
			delete(aborted, b.ProducerID())
		}
		batches, rest = append(batches, b), after
	}
	if len(batches) == 0 {
		return nil, errors.New("the leader returned no records below the end of the log")
	}
	return batches, nil
}

// reverseStep is how many records of a batch are located at a time to walk it backwards.
const reverseStep = 4096

// walk calls visit for the records from offset low up to, not including, high, until it
// returns false. It reports whether all were visited, and the size of the records.
func (b batch) walk(low, high int64, backwards bool, visit func(*record.Iterator) bool) (all bool, size int, err error) {
	if b.hidden {
		return true, 0, nil
	}
	payload, pooled, err := b.Payload(record.TopicLimits)
	if err != nil {
		return false, 0, fmt.Errorf("batch at offset %d: %w", b.base(), err)
	}
	if pooled {
		defer record.PutBuffer(payload)
	}
	ascend := func(visit func(*record.Iterator) bool) bool {
		it := record.Iterate(payload, b.Count())
		for it.Next() && b.offset(&it) < high {
			if b.offset(&it) >= low && !visit(&it) {
				return false
			}
		}
		if it.Err() != nil {
			err = fmt.Errorf("batch at offset %d: %w", b.base(), it.Err())
		}
		return err == nil
	}
	if !backwards {
		all = ascend(visit)
		return all, len(payload), err
	}
	ring := make([]record.Iterator, min(b.Count(), reverseStep))
	for {
		n := 0
		if !ascend(func(it *record.Iterator) bool { ring[n%len(ring)], n = *it, n+1; return true }) {
			return false, len(payload), err
		}
		for i := n - 1; i >= max(n-len(ring), 0); i-- {
			it := &ring[i%len(ring)]
			if high = b.offset(it); !visit(it) {
				return false, len(payload), nil
			}
		}
		if n <= len(ring) {
			return true, len(payload), nil
		}
	}
}

func (b batch) offset(it *record.Iterator) int64 { return b.base() + int64(it.OffsetDelta()) }

func (b batch) timestamp(it *record.Iterator) int64 {
	if b.LogAppendTime() {
		return b.MaxTimestamp()
	}
	return b.BaseTimestamp() + it.TimestampDelta()
}
