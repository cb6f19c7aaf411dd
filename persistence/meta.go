package persistence

import (
	"encoding/binary"
	"errors"

	"github.com/sluicehq/sluice/internal/binread"
	"github.com/sluicehq/sluice/persistence/record"
)

var errMeta = errors.New("malformed state changes in a segment frame")

// appendMeta writes down the changes of state of a write, as its frame and a
// bundle carry them.
func appendMeta(b []byte, w *Write) []byte {
	b = binary.AppendUvarint(b, uint64(len(w.Sets)))
	for _, kv := range w.Sets {
		b = append(binary.AppendUvarint(b, uint64(len(kv.Key))), kv.Key...)
		b = append(binary.AppendUvarint(b, uint64(len(kv.Value))), kv.Value...)
	}
	b = binary.AppendUvarint(b, uint64(len(w.Deletes)))
	for _, k := range w.Deletes {
		b = append(binary.AppendUvarint(b, uint64(len(k))), k...)
	}
	b = binary.AppendUvarint(b, uint64(len(w.Trims)))
	for _, t := range w.Trims {
		b = binary.BigEndian.AppendUint32(b, t.Log.gid)
		b = binary.BigEndian.AppendUint64(b, uint64(t.To))
	}
	return b
}

// changes is what readMeta finds; a nil function skips its kind.
type changes struct {
	set    func(key, value []byte) error
	delete func(key []byte) error
	trim   func(gid uint32, to record.Offset) error
}

// readMeta gives every change in b, which may be several of appendMeta behind
// each other. The slices point into b.
func readMeta(b []byte, c changes) error {
	r := binread.New(b)
	for r.Len() > 0 {
		for n := r.Uvarint(); n > 0 && !r.Failed(); n-- {
			k, v := r.VarBytes(), r.VarBytes()
			if !r.Failed() && c.set != nil {
				if err := c.set(k, v); err != nil {
					return err
				}
			}
		}
		for n := r.Uvarint(); n > 0 && !r.Failed(); n-- {
			if k := r.VarBytes(); !r.Failed() && c.delete != nil {
				if err := c.delete(k); err != nil {
					return err
				}
			}
		}
		for n := r.Uvarint(); n > 0 && !r.Failed(); n-- {
			if gid, to := r.Uint32(), r.Uint64(); !r.Failed() && c.trim != nil {
				if err := c.trim(gid, record.Offset(to)); err != nil {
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
