package layout

import (
	"encoding/binary"
	"errors"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/record"
)

var errMeta = errors.New("malformed state changes in a segment frame")

// AppendMeta writes down the changes of state of a write, as its frame and a
// bundle carry them. So many calls of AppendTrim must follow as there are trims.
func AppendMeta(b []byte, sets []KV, deletes [][]byte, trims int) []byte {
	b = binary.AppendUvarint(b, uint64(len(sets)))
	for _, kv := range sets {
		b = append(binary.AppendUvarint(b, uint64(len(kv.Key))), kv.Key...)
		b = append(binary.AppendUvarint(b, uint64(len(kv.Value))), kv.Value...)
	}
	b = binary.AppendUvarint(b, uint64(len(deletes)))
	for _, k := range deletes {
		b = append(binary.AppendUvarint(b, uint64(len(k))), k...)
	}
	return binary.AppendUvarint(b, uint64(trims))
}

// AppendTrim notes that log gid starts at to.
func AppendTrim(b []byte, gid uint32, to record.Offset) []byte {
	return keys.AppendOffset(binary.BigEndian.AppendUint32(b, gid), to)
}

// MetaVisitor is what ReadMeta finds; a nil function skips its kind.
type MetaVisitor struct {
	Set    func(key, value []byte) error
	Delete func(key []byte) error
	Trim   func(gid uint32, to record.Offset) error
}

// ReadMeta gives every change in b, which may be several of AppendMeta behind
// each other. The slices point into b.
func ReadMeta(b []byte, c MetaVisitor) error {
	r := binread.New(b)
	for r.Len() > 0 {
		for n := r.Uvarint(); n > 0 && !r.Failed(); n-- {
			k, v := r.VarBytes(), r.VarBytes()
			if !r.Failed() && c.Set != nil {
				if err := c.Set(k, v); err != nil {
					return err
				}
			}
		}
		for n := r.Uvarint(); n > 0 && !r.Failed(); n-- {
			if k := r.VarBytes(); !r.Failed() && c.Delete != nil {
				if err := c.Delete(k); err != nil {
					return err
				}
			}
		}
		for n := r.Uvarint(); n > 0 && !r.Failed(); n-- {
			if gid, to := r.Uint32(), r.Uint64(); !r.Failed() && c.Trim != nil {
				if err := c.Trim(gid, record.Offset(to)); err != nil {
					return err
				}
			}
		}
		if r.Failed() {
			return errMeta
		}
	}
	return nil
}
