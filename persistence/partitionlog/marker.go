package partitionlog

import (
	"encoding/binary"
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/txnmarker"
	"github.com/sluicehq/sluice/persistence/record"
)

// Marker is how a transaction ended in a partition.
type Marker struct {
	Commit           bool // else it was aborted
	CoordinatorEpoch int32
}

// ParseMarker reads the control batch b.
func ParseMarker(b record.Batch) (Marker, error) {
	if !b.Control() || b.Codec() != record.None {
		return Marker{}, fmt.Errorf("%w: not a control batch", ErrInvalid)
	}
	it := record.Iterate(b[record.HeaderSize:], b.Count())
	if b.Count() != 1 || !it.Next() {
		return Marker{}, fmt.Errorf("%w: a control batch of %d records", ErrInvalid, b.Count())
	}
	key, value := it.Key(), it.Value()
	if len(key) < txnmarker.KeyBytes || len(value) < txnmarker.ValueBytes {
		return Marker{}, fmt.Errorf("%w: a control record with a %d-byte key and a %d-byte value", ErrInvalid, len(key), len(value))
	}
	m := Marker{CoordinatorEpoch: int32(binary.BigEndian.Uint32(value[2:]))}
	switch kind := binary.BigEndian.Uint16(key[2:]); kind {
	case txnmarker.Abort:
	case txnmarker.Commit:
		m.Commit = true
	default:
		return m, fmt.Errorf("%w: a control record of type %d", ErrInvalid, kind)
	}
	return m, nil
}

// AppendMarker appends the control batch that ends the transaction of a
// producer: base offset 0, no leader epoch. now is its time, ms since the
// epoch.
func AppendMarker(dst []byte, producer int64, epoch int16, m Marker, now int64) []byte {
	return txnmarker.Append(dst, producer, epoch, m.Commit, m.CoordinatorEpoch, now)
}
