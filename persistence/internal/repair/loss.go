package repair

import (
	"encoding/binary"
	"errors"

	"github.com/sluicehq/sluice/internal/encoding/binread"
)

// UnknownMembers is the reason why a log is unclean that was repaired as if it had no other replica.
// Its node must delete it, unless the cluster's metadata confirms that.
const UnknownMembers = "repaired: the list of its replicas is lost"

// Loss is what a log may lack although the tier's store has it.
type Loss struct {
	// MinHeadTerm is the lowest term of a tier head that cannot be outdated. With 0, none was lost.
	MinHeadTerm uint32
}

// Encode returns the value of keys.Repair.
func (l Loss) Encode() []byte {
	return binary.BigEndian.AppendUint32(nil, l.MinHeadTerm)
}

// DecodeLoss reads the value of keys.Repair, which is empty for a log that was never repaired.
func DecodeLoss(value []byte) (l Loss, err error) {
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
