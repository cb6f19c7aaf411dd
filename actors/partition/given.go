package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/topic/logscan"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// ErrRetired answers producers of a partition that is about to go.
var ErrRetired = errors.New("the partition is being removed: the topic was scaled down")

// givenStep is how many offsets GivenTo looks at first.
const givenStep = 1 << 10

// GivenTo is one past the last committed record that consumers are given, 0
// where there is none: what lies behind it are the marks of transactions, and
// records of those that were aborted. Nobody who commits the offsets of what he
// has read gets further. It reads the log and may wait for the disk.
func (r Ref) GivenTo() (record.Offset, error) {
	return r.searchGiven(r.HighWatermark(), func(b record.Batch) record.Offset { return b.LastOffset() + 1 })
}

// GivenBefore is GivenTo of the records before end. It looks into the batches, so
// it leaves out records that compaction has removed, and those that do not decode.
func (r Ref) GivenBefore(end record.Offset) (record.Offset, error) {
	end = min(end, r.HighWatermark())
	endOf := func(b record.Batch) (to record.Offset) {
		_, err := b.Scan(func(s record.Scanned) {
			if at := b.BaseOffset() + record.Offset(s.OffsetDelta); at < end {
				to = at + 1
			}
		})
		if err != nil {
			return 0
		}
		return to
	}
	if to, err := r.lastGiven(max(r.LogStart(), end-1), end, end, endOf); err == nil && to == end {
		return end, nil // the usual case reads one batch
	}
	return r.searchGiven(end, endOf)
}

// searchGiven goes back from end in growing steps. endOf is where a batch's records end.
func (r Ref) searchGiven(end record.Offset, endOf func(record.Batch) record.Offset) (record.Offset, error) {
	start := r.LogStart()
	for step := record.Offset(givenStep); ; step *= 8 {
		from := max(start, end-step)
		last, err := r.lastGiven(from, end, r.HighWatermark(), endOf)
		switch {
		case err != nil:
			return 0, fmt.Errorf("scan %s: %w", r.p.ID, err)
		case last > 0 || from == start:
			return last, nil
		}
	}
}

// lastGiven is GivenTo of the batches from the one with offset from on.
// It does not see a batch that reaches past readTo.
func (r Ref) lastGiven(from, end, readTo record.Offset, endOf func(record.Batch) record.Offset) (last record.Offset, err error) {
	aborted, err := r.AbortedIn(from, end, true)
	if err != nil {
		return 0, err
	}
	for from < end {
		next, err := logscan.Step(r, from, readTo, func(b record.Batch) error {
			if b.BaseOffset() < end && !b.Control() && b.Count() > 0 && !slices.ContainsFunc(aborted, func(a partitionlog.Aborted) bool { return within(b, a) }) {
				last = max(last, endOf(b))
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
		if next == from { // the replica is being refilled
			return 0, ErrOffsetNotAvailable
		}
		from = next
	}
	return last, nil
}

// within says whether b belongs to a transaction that was aborted.
func within(b record.Batch, a partitionlog.Aborted) bool {
	return b.Transactional() && b.ProducerID() == a.Producer && b.BaseOffset() >= a.First && b.BaseOffset() < a.Last
}
