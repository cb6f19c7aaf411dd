package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/logscan"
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
	start, end := r.LogStart(), r.HighWatermark()
	for step := record.Offset(givenStep); ; step *= 8 {
		from := max(start, end-step)
		last, err := r.lastGiven(from, end)
		switch {
		case err != nil:
			return 0, fmt.Errorf("scan %s: %w", r.p.ID, err)
		case last > 0 || from == start:
			return last, nil
		}
	}
}

// lastGiven is GivenTo of the batches from the one with offset from on.
func (r Ref) lastGiven(from, end record.Offset) (last record.Offset, err error) {
	aborted, err := r.AbortedIn(from, end, true)
	if err != nil {
		return 0, err
	}
	for from < end {
		next, err := logscan.Step(r, from, end, func(b record.Batch) error {
			if !b.Control() && b.Count() > 0 && !slices.ContainsFunc(aborted, func(a partitionlog.Aborted) bool { return within(b, a) }) {
				last = b.LastOffset() + 1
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
