package segment

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/persistence/encryption"
)

// In an encrypted segment the changes in a frame's meta and its payload are each a sealed
// message, bound to its position. Headers stay readable and checksums cover the stored
// bytes, so frames are scanned and verified without a key.
//
// A Place describes the plaintext: Bytes is its length, and Offset+Bytes is still the end
// of the frame. The sealed message begins encryption.Overhead before Offset.

// sealsPayload reports whether f has a payload that is encrypted in an encrypted segment.
func (f *Frame) sealsPayload() bool {
	return len(f.Payload) > 0 && f.Kind != Footer && f.Kind != Padding
}

// storedSize is the number of bytes that f takes in this log.
func (l *Log) storedSize(f *Frame) int64 {
	size := int64(f.Size())
	if l.opt.Cipher != nil && len(f.Meta) > 0 {
		size += encryption.Overhead
	}
	if l.opt.Cipher != nil && f.sealsPayload() {
		size += encryption.Overhead
	}
	return size
}

// storedPlace is where the stored form of the payload at p lies.
func (l *Log) storedPlace(p Place) Place {
	if l.opt.Cipher != nil && p.Bytes > 0 {
		p.Offset, p.Bytes = p.Offset-encryption.Overhead, p.Bytes+encryption.Overhead
	}
	return p
}

// plainPlace is the inverse of storedPlace, for a payload that is sealed.
func plainPlace(p Place) Place {
	p.Offset, p.Bytes = p.Offset+encryption.Overhead, p.Bytes-encryption.Overhead
	return p
}

// messageContext binds a sealed message to the position at which it ends.
type messageContext [1 + 4 + 4 + 8]byte

func (c *messageContext) of(part byte, gid, segment uint32, end int64) []byte {
	c[0] = part
	binary.BigEndian.PutUint32(c[1:], gid)
	binary.BigEndian.PutUint32(c[5:], segment)
	binary.BigEndian.PutUint64(c[9:], uint64(end))
	return c[:]
}

const (
	partMeta    = 'm'
	partPayload = 'p'
)

// encrypt returns f as it is stored at at. Its meta and payload are appended to buf.
func (l *Log) encrypt(f *Frame, at Position, buf []byte) (Frame, []byte) {
	stored := *f
	stored.Summed = false
	if from := len(buf); len(f.Meta) > 0 {
		end := at.Offset + int64(f.headBytes()) + encryption.Overhead
		buf = l.opt.Cipher.Seal(buf, f.Meta, l.context.of(partMeta, l.gid, at.Segment, end))
		stored.Meta = buf[from:]
	}
	if from := len(buf); f.sealsPayload() {
		buf = l.opt.Cipher.Seal(buf, f.Payload, l.context.of(partPayload, l.gid, at.Segment, at.Offset+l.storedSize(f)))
		stored.Payload = buf[from:]
	}
	return stored, buf
}

// Decrypting returns a function for Scan or Salvage that gives fn the plaintext of each
// frame of a segment that c has encrypted. A nil c returns fn. For a frame that is not
// authentic it returns what rejected does with the reason.
func Decrypting(c *encryption.Cipher, fn func(*Frame) error, rejected func(why error) error) func(*Frame) error {
	if c == nil {
		return fn
	}
	var buf []byte
	var context messageContext
	return func(stored *Frame) (err error) {
		f := *stored
		buf = slices.Grow(buf[:0], len(f.Meta)+len(f.Payload))
		if len(f.Meta) > 0 {
			buf, err = c.Open(buf, f.Meta, context.of(partMeta, f.GID, f.At.Segment, f.At.Offset))
			f.Meta = slices.Clip(buf)
		}
		if from := len(buf); err == nil && f.sealsPayload() {
			buf, err = c.Open(buf, f.Payload, context.of(partPayload, f.GID, f.At.Segment, f.End.Offset))
			f.Payload, f.At = buf[from:], plainPlace(f.At)
		}
		if err != nil {
			return rejected(fmt.Errorf("the frame that ends at %d: %w: %w", f.End.Offset, ErrFrame, err))
		}
		return fn(&f)
	}
}
