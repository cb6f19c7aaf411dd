// Package repaired is what a repair of the store leaves for a partition.
package repaired

import (
	"encoding/binary"
	"errors"

	"github.com/sluicehq/sluice/internal/binread"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// Key is the family of the log's state key that holds a Loss.
	Key = 'q'
	// TruncatedSuffix follows Key for a log with other replicas. The value is the offset at which a repair truncated it.
	TruncatedSuffix = 't'
	// MaxRanges bounds Loss.Dropped.
	MaxRanges = 256
	// UnknownMembers is the reason why a log is unclean that was repaired as if it had no other replica.
	// Its node must delete it, unless the cluster's metadata confirms that.
	UnknownMembers = "repaired: the list of its replicas is lost"
)

// Loss is what a log may lack although the tier's store has it.
type Loss struct {
	// MinHeadTerm is the lowest term of a tier head that cannot be outdated. With 0, none was lost.
	MinHeadTerm uint32
	// Dropped are the largest ranges of offsets that were dropped.
	Dropped []Range
}

// Range is the offsets [First, End).
type Range struct{ First, End record.Offset }

// Encode returns the value of Key.
func (l Loss) Encode() []byte {
	b := binary.BigEndian.AppendUint32(nil, l.MinHeadTerm)
	for _, r := range l.Dropped {
		b = binary.BigEndian.AppendUint64(b, uint64(r.First))
		b = binary.BigEndian.AppendUint64(b, uint64(r.End))
	}
	return b
}

// Decode reads the value of Key, which is empty for a log that was never repaired.
func Decode(value []byte) (l Loss, err error) {
	if len(value) == 0 {
		return l, nil
	}
	r := binread.New(value)
	l.MinHeadTerm = r.Uint32()
	for r.Len() > 0 {
		l.Dropped = append(l.Dropped, Range{record.Offset(r.Uint64()), record.Offset(r.Uint64())})
	}
	if r.Failed() {
		return Loss{}, errors.New("the record of the log's last repair is truncated")
	}
	return l, nil
}
