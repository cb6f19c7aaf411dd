package link

import "github.com/sluicehq/sluice/persistence/record"

// gapBatchesMax is how many batches without records a follower looks back over: those of a few restores.
const gapBatchesMax = 2048

// batchReader returns the first batch of a log that ends at or after an offset.
type batchReader func(record.Offset) (record.Batch, error)

// lastRecords returns the last batch in [floor, end) that the source should have too, and a gap
// only if there is no other.
func lastRecords(read batchReader, floor, end record.Offset) (record.Batch, error) {
	if end <= floor {
		return nil, nil
	}
	last, err := read(end - 1)
	for b, n := last, 0; err == nil && b != nil && n < gapBatchesMax; n++ {
		if !isGap(b) {
			return b, nil
		}
		b, err = batchBefore(read, floor, b)
	}
	return last, err
}

// batchBefore returns nil if gap is the first from floor on. It has to search: offsets before a gap
// may have no batch, and records from the tier may have replaced its beginning.
func batchBefore(read batchReader, floor record.Offset, gap record.Batch) (before record.Batch, err error) {
	guesses := []record.Offset{gap.BaseOffset(), gap.BaseOffset() - 1}
	// Invariant: a read below low returns an earlier batch, and one at high returns gap.
	for low, high := floor, gap.LastOffset(); low < high; {
		at := low + (high-low)/2
		if len(guesses) > 0 {
			at = min(max(guesses[0], low), high-1)
			guesses = guesses[1:]
		}
		switch b, err := read(at); {
		case err != nil:
			return nil, err
		case b.LastOffset() >= gap.LastOffset():
			high = at
		default:
			before = b
			low = max(at, b.LastOffset()) + 1
		}
	}
	return before, nil
}
