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
	// Unchecked follows the family of the log's members, in the key of a mark: the store may have records that
	// the log has lost. Once the log is to be refilled from there, the value is its start offset.
	Unchecked = 'r'
	// Discarded is the reason why the empty log is unclean that replaces such a log.
	Discarded = "repaired: it is refilled from the tier"
	// UnknownMembers is the reason why a log is unclean that was repaired as if it had no other replica.
	// Its node must delete it, unless the cluster's metadata confirms that.
	UnknownMembers = "repaired: the list of its replicas is lost"
)

// Loss is what a log may lack although the tier's store has it.
type Loss struct {
	// MinHeadTerm is the lowest term of a tier head that cannot be outdated. With 0, none was lost.
	MinHeadTerm uint32
}

// Range is the offsets [First, End).
type Range struct{ First, End record.Offset }

// Encode returns the value of Key.
func (l Loss) Encode() []byte {
	return binary.BigEndian.AppendUint32(nil, l.MinHeadTerm)
}

// Decode reads the value of Key, which is empty for a log that was never repaired.
func Decode(value []byte) (l Loss, err error) {
	if len(value) == 0 {
		return l, nil
	}
	r := binread.New(value)
	l.MinHeadTerm = r.Uint32()
	if r.Failed() {
		return Loss{}, errors.New("the record of the log's last repair is truncated")
	}
	return l, nil
}
