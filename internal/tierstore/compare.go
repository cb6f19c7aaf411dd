package tierstore

import (
	"errors"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

// BatchID tells whether two logs have the same batch. The zero value is none.
type BatchID struct {
	End record.Offset `json:"end"`
	CRC uint32        `json:"crc,omitempty"` // 0: unknown
	// Time is its greatest timestamp if it has all its records, and else 0. Compaction may change the CRC even then.
	Time int64 `json:"time,omitempty"`
	// Term is its leader epoch plus one; 0: unknown.
	Term int32 `json:"term,omitempty"`
}

// IDOf identifies b.
func IDOf(b record.Batch) BatchID {
	id := BatchID{End: b.LastOffset() + 1, CRC: b.CRC(), Term: b.LeaderEpoch() + 1}
	if int64(b.Count()) == int64(id.End-b.BaseOffset()) {
		id.Time = b.MaxTimestamp()
	}
	return id
}

// precedes reports whether a later batch may be of the same generation.
func (id BatchID) precedes(later BatchID) bool {
	return id.Term == 0 || later.Term == 0 || id.Term <= later.Term && !lineage.Branched(id.Term, later.Term)
}

// IsGap reports that b only stands for offsets without records.
func IsGap(b record.Batch) bool { return b.Count() == 0 || b.Control() && b.ProducerID() < 0 }

// ReadFunc is Log.Read.
type ReadFunc func(from, to record.Offset, limit int, buf []byte) ([]byte, error)

// In reports whether a log that ends at end has the batch, or had it before a compaction.
// The log must start below id.End.
func (id BatchID) In(read ReadFunc, end record.Offset, compacted bool) (bool, error) {
	var found BatchID
	for next := id.End - 1; next < end; {
		data, err := read(next, end, 1, nil)
		if errors.Is(err, ErrGap) || err == nil && len(data) == 0 {
			break
		}
		if err != nil {
			return false, err
		}
		b := record.Batch(data)
		switch found = IDOf(b); {
		case !compacted:
			return found.End == id.End && (id.CRC == 0 || id.CRC == found.CRC), nil
		case b.Blank(), b.Control() && b.ProducerID() < 0:
			next = found.End
		case b.BaseOffset() < id.End:
			return found.End == id.End && id.precedes(found) && (id.Time == found.Time || id.Time == 0 || found.Time == 0), nil
		default: // it was superseded, unless it would lie in the gap after a branch
			return id.precedes(found) && b.BaseOffset()-id.End < lineage.WideGapMin/2, nil
		}
	}
	return compacted && id.End == end && id.precedes(found), nil
}
