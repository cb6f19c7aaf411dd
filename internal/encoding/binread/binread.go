// Package binread reads integers and byte strings from untrusted input, with bounds
// checks and without allocating. It is exported because packages under both persistence
// and actors decode with it; embedders do not need it.
package binread

import "encoding/binary"

// Reader consumes a byte slice from the front. Fixed-width integers are big-endian.
//
// The first read that does not fit fails the Reader: from then on it is empty and every
// read returns zero. A decoder can therefore read all fields and ask Failed once.
type Reader struct {
	b      []byte
	failed bool
}

// New returns a Reader of b. The slices that it returns point into b.
func New(b []byte) Reader { return Reader{b: b} }

// Failed reports whether a read did not fit or Fail was called.
func (r *Reader) Failed() bool { return r.failed }

// Fail fails the Reader, for a value that the decoder finds invalid.
func (r *Reader) Fail() { r.b, r.failed = nil, true }

// Len returns the number of unread bytes.
func (r *Reader) Len() int { return len(r.b) }

// Rest returns the unread bytes without consuming them.
func (r *Reader) Rest() []byte { return r.b }

// Take reads n bytes. Appending to the result does not overwrite the input.
func (r *Reader) Take(n int) []byte {
	if n < 0 || n > len(r.b) {
		r.Fail()
		return nil
	}
	b := r.b[:n:n]
	r.b = r.b[n:]
	return b
}

// Uint8 reads one byte.
func (r *Reader) Uint8() uint8 {
	if b := r.Take(1); b != nil {
		return b[0]
	}
	return 0
}

// Uint16 reads two bytes.
func (r *Reader) Uint16() uint16 {
	if b := r.Take(2); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

// Uint32 reads four bytes.
func (r *Reader) Uint32() uint32 {
	if b := r.Take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

// Uint64 reads eight bytes.
func (r *Reader) Uint64() uint64 {
	if b := r.Take(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// Uvarint reads what binary.AppendUvarint wrote.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.b = r.b[n:]
	return v
}

// Varint reads what binary.AppendVarint wrote.
func (r *Reader) Varint() int64 {
	v := r.Uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

// VarBytes reads a uvarint length and that many bytes.
func (r *Reader) VarBytes() []byte { return r.Take(r.Count(r.Uvarint(), 1)) }

// Count checks n, a number of elements that was just read: the rest must hold that many
// of at least minBytes > 0 each. The result is thus safe to allocate or loop by.
func (r *Reader) Count(n uint64, minBytes int) int {
	if n > uint64(len(r.b)/minBytes) {
		r.Fail()
		return 0
	}
	return int(n)
}
