package tiered

import (
	"errors"

	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

// BatchID tells whether two logs have the same batch. The zero value is none.
type BatchID struct {
	End record.Offset `json:"end"`
	CRC uint32        `json:"crc,omitempty"` // 0: unknown
}

// IDOf identifies b.
func IDOf(b record.Batch) BatchID { return BatchID{b.LastOffset() + 1, b.CRC()} }

// IsGap reports that b only stands for offsets without records.
func IsGap(b record.Batch) bool { return b.Count() == 0 || b.Control() && b.ProducerID() < 0 }

// ReadFunc is Log.Read.
type ReadFunc func(from, to record.Offset, limit int, buf []byte) ([]byte, error)

// In reports whether a log that ends at end has the batch, or had it before a compaction.
// The log must start below id.End.
func (id BatchID) In(read ReadFunc, end record.Offset, compacted bool) (bool, error) {
	if id.End > end {
		return false, nil
	}
	next := id.End - 1 // the first offset that may have a record
	for next < end {
		data, err := read(next, end, 1, nil)
		if errors.Is(err, ErrGap) || err == nil && len(data) == 0 {
			next = end
			break
		}
		if err != nil {
			return false, err
		}
		b := record.Batch(data)
		if !compacted {
			return b.LastOffset()+1 == id.End && (id.CRC == 0 || id.CRC == b.CRC()), nil
		}
		if !IsGap(b) {
			next = b.BaseOffset()
			break
		}
		next = b.LastOffset() + 1
	}
	// Compaction rewrites and removes batches. Only the gap after a branch shows that one was never there.
	return compacted && next-id.End < lineage.OffsetGapMin/2, nil
}
