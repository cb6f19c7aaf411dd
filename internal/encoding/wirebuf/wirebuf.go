// Package wirebuf holds the frames between nodes so that their records are not copied: an
// outgoing frame refers to them, and an incoming one is shared until they are stored.
package wirebuf

import (
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/record"
)

// Vector is an outgoing frame: its own bytes, with those of others spliced in.
type Vector struct {
	// Own goes back to record's pool when the frame is sent.
	Own     []byte
	splices []splice
	spliced int // bytes
}

type splice struct {
	at   int // in Own
	data []byte
}

// Splice appends data without copying it. Nobody may change or reuse data afterwards.
func (v *Vector) Splice(data []byte) {
	v.splices = append(v.splices, splice{len(v.Own), data})
	v.spliced += len(data)
}

// Len is the size of the frame.
func (v *Vector) Len() int { return len(v.Own) + v.spliced }

// AppendTo appends the frame's slices to list, for writev.
func (v *Vector) AppendTo(list [][]byte) [][]byte {
	from := 0
	for _, s := range v.splices {
		list, from = append(list, v.Own[from:s.at], s.data), s.at
	}
	return append(list, v.Own[from:])
}

// Flatten copies what was spliced in, so that Own is the whole frame, and returns that.
func (v *Vector) Flatten() []byte {
	if len(v.splices) > 0 {
		whole := record.GetBuffer(v.Len())
		for _, b := range v.AppendTo(nil) {
			whole = append(whole, b...)
		}
		record.PutBuffer(v.Own)
		*v = Vector{Own: whole}
	}
	return v.Own
}

// Shared is a reference-counted buffer of record's pool. A holder that cannot be sure that
// the bytes are unused does not release it: the garbage collector then frees the buffer.
type Shared struct {
	buf  []byte
	refs atomic.Int32
}

// Share returns buf with one reference.
func Share(buf []byte) *Shared { return (&Shared{buf: buf}).Retain() }

// Retain adds a reference.
func (s *Shared) Retain() *Shared {
	s.refs.Add(1)
	return s
}

// Release drops a reference. The last one returns the buffer to the pool.
func (s *Shared) Release() {
	if s.refs.Add(-1) == 0 {
		record.PutBuffer(s.buf)
	}
}
