package partitionlog

import (
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/record"
)

// Unreadable counts the batches whose records could not be read. They were
// stored without validation, and are broken or decompress past the limit.
type Unreadable struct {
	Batches int
	First   error // names the offset
}

func (u *Unreadable) note(b record.Batch, err error) {
	if u.Batches++; u.First == nil {
		u.First = fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
	}
}

// isUnreadable reports whether err is about the records inside a batch.
func isUnreadable(err error) bool {
	return errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrTooLarge)
}

// withRecords calls use with the decompressed records of b if all of them are
// sound: half a broken batch must not supersede good records.
func withRecords(b record.Batch, use func(records []byte) error) error {
	return b.Expand(func(records []byte) error {
		if err := b.CheckRecords(records); err != nil {
			return err
		}
		return use(records)
	})
}
