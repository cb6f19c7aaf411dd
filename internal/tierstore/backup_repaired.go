package tierstore

import (
	"cmp"
	"context"
	"errors"

	"github.com/sluicehq/sluice/persistence/record"
)

// Range is the offsets [First, End).
type Range struct{ First, End record.Offset }

// checkDropped fails with ErrForked if the backup has records that a repair has dropped from the
// log. They would be deleted when the backup is next replaced.
func (b *Backup) checkDropped(ctx context.Context, leader Leader) error {
	stored := Reader{files: b.files, head: b.head, ctx: ctx}
	for _, r := range leader.Dropped {
		from, to := max(r.First, b.head.Start, leader.LocalStart, leader.Head.End), min(r.End, b.head.End)
		inBackup, err := hasRecords(stored.Read, from, to)
		if err != nil && !lost(err) {
			return err
		}
		if !inBackup {
			continue
		}
		if inLog, err := hasRecords(b.log.Read, from, to); !inLog { // a later repair may have found them
			return cmp.Or(err, ErrForked)
		}
	}
	return nil
}

// hasRecords reports whether [from, to) has more than gaps and transaction markers.
func hasRecords(read ReadFunc, from, to record.Offset) (bool, error) {
	for from < to {
		data, err := read(from, to, 1, nil)
		if errors.Is(err, ErrGap) {
			return false, nil
		}
		if err != nil || len(data) == 0 {
			return false, err
		}
		b := record.Batch(data)
		if b.Count() > 0 && !b.Control() {
			return b.BaseOffset() < to, nil
		}
		from = b.LastOffset() + 1
	}
	return false, nil
}

// HasAny reports whether r has records in one of the ranges, at or after an offset.
func (r Recoverable) HasAny(ctx context.Context, ranges []Range, from record.Offset) (bool, error) {
	for _, within := range ranges {
		stored := Reader{files: r.files, head: r.Head(), ctx: ctx}
		has, err := hasRecords(stored.Read, max(within.First, r.First, from), min(within.End, r.End))
		if has || err != nil && !lost(err) {
			return has, err
		}
	}
	return false, nil
}
