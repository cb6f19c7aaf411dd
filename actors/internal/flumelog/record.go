package flumelog

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// A record is an operation byte, an int32 length, and three protobuf messages with varint
// lengths: a header of fixed size, the body, and an empty footer.
const (
	opRecord = 0x7f
	opNoop   = 0x00 // a record that Flume's integrity tool has struck out

	prefixBytes       = 5
	recordHeaderBytes = 24
	headBytes         = prefixBytes + recordHeaderBytes + binary.MaxVarintLen32
	// recordMax is the largest event of a sluice file channel.
	recordMax = 192 << 20
)

// The types of records. A commit names one of the first two.
const (
	typePut = iota + 1
	typeTake
	typeRollback
	typeCommit
)

// head is the start of a record.
type head struct {
	noop        bool
	kind        uint32
	txn, order  int64
	offset, end int64 // of the whole record
	bodyAt      int   // after the prefix
}

// readHead accepts a record only if its two lengths agree, so end can be trusted.
func (l *logFile) readHead(offset int64) (head, error) {
	b, err := l.read(offset, headBytes)
	if err != nil {
		return head{}, err
	}
	if len(b) < prefixBytes+recordHeaderBytes+2 {
		return head{}, damaged(l.path, offset, "the file ends at offset %d", l.size)
	}
	if b[0] != opRecord && b[0] != opNoop {
		return head{}, damaged(l.path, offset, "no record begins here")
	}
	length := uint64(binary.BigEndian.Uint32(b[1:]))
	h := head{noop: b[0] == opNoop, offset: offset, end: offset + prefixBytes + int64(length)}
	b = l.decrypt(b[prefixBytes:])
	le := binary.LittleEndian
	h.kind, h.txn, h.order = le.Uint32(b[2:]), int64(le.Uint64(b[7:])), int64(le.Uint64(b[16:]))
	size, n := binary.Uvarint(b[recordHeaderBytes:])
	h.bodyAt = recordHeaderBytes + n
	tagged := b[0] == recordHeaderBytes-1 && b[1] == 0x0d && b[6] == 0x11 && b[15] == 0x19
	if tagged && n > 0 && length == uint64(h.bodyAt)+size+1 && h.kind >= typePut && h.kind <= typeCommit {
		return h, nil
	}
	if h.noop && length > recordHeaderBytes && h.end <= l.size {
		return h, nil // it was struck out because it is damaged
	}
	if l.block != nil {
		return head{}, damaged(l.path, offset, "invalid record header, or %q in the key store is not the key that encrypted it", l.keyAlias)
	}
	return head{}, damaged(l.path, offset, "invalid record header")
}

// readBody parses the record's body, which is valid until the next read.
func (l *logFile) readBody(h head) (pb.Message, error) {
	length := h.end - h.offset - prefixBytes
	if h.end > l.size {
		return pb.Message{}, damaged(l.path, h.offset, "the file ends inside a record of %d bytes", length)
	}
	if length > recordMax {
		return pb.Message{}, damaged(l.path, h.offset, "a record of %d bytes is above the limit of %d MiB", length, recordMax>>20)
	}
	b, err := l.read(h.offset+prefixBytes, length)
	if err != nil {
		return pb.Message{}, err
	}
	b = l.decrypt(b)
	m, err := pb.Parse(b[h.bodyAt : len(b)-1])
	valid := err == nil && b[len(b)-1] == 0
	switch h.kind {
	case typeTake:
		valid = valid && m.Has(1) && m.Has(2)
	case typeCommit:
		valid = valid && (m.Uint(1) == typePut || m.Uint(1) == typeTake)
	}
	if !valid {
		return pb.Message{}, damaged(l.path, h.offset, "invalid record")
	}
	return m, nil
}

// Event is valid until the next one is read.
type Event struct {
	Headers []Header
	Body    []byte

	at pointer
}

// Header is one header of an event. A null value is empty, as when Flume reads it.
type Header struct{ Key, Value []byte }

// Size is the number of bytes in the body and the headers.
func (e *Event) Size() int {
	size := len(e.Body)
	for _, h := range e.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

// readEvent fills e from the put record at h.
func (l *logFile) readEvent(h head, e *Event) error {
	put, err := l.readBody(h)
	if err != nil {
		return err
	}
	event := put.Message(1)
	e.Body, e.Headers = event.Bytes(2), e.Headers[:0]
	valid := h.kind == typePut && event.Has(2)
	for _, header := range event.Messages(1) {
		valid = valid && header.Has(1)
		e.Headers = append(e.Headers, Header{header.Bytes(1), header.Bytes(2)})
	}
	if !valid || put.Err() != nil {
		return damaged(l.path, h.offset, "the record is not an event")
	}
	if put.Has(2) && put.Uint(2) != uint64(crc32.ChecksumIEEE(e.Body)) {
		return damaged(l.path, h.offset, "the event's body does not match its checksum")
	}
	return nil
}

// pointer names a put record: its log's id, then its offset.
type pointer uint64

func pointerTo(id uint32, offset int64) pointer { return pointer(id)<<32 | pointer(uint32(offset)) }

func (p pointer) log() uint32   { return uint32(p >> 32) }
func (p pointer) offset() int64 { return int64(uint32(p)) }

// slotBytes is less than any put record has, so no two begin in one slot.
const slotBytes = 32

func (p pointer) slot() int { return int(p.offset() / slotBytes) }

// slotSet is a set of one log's put records, in a 256th of the log's size.
type slotSet []uint64

func (s *slotSet) add(slot int) {
	if grow := slot/64 + 1 - len(*s); grow > 0 {
		*s = append(*s, make([]uint64, grow)...)
	}
	(*s)[slot/64] |= 1 << (slot % 64)
}

func (s slotSet) has(slot int) bool { return slot/64 < len(s) && s[slot/64]&(1<<(slot%64)) != 0 }

func (s slotSet) remove(slot int) { s[slot/64] &^= 1 << (slot % 64) }

// between returns the members in [from, to), ascending.
func (s slotSet) between(from, to int) (slots []int) {
	for i := from / 64; i < len(s) && i*64 < to; i++ {
		for word := s[i]; word != 0; word &= word - 1 {
			if slot := i*64 + bits.TrailingZeros64(word); slot >= from && slot < to {
				slots = append(slots, slot)
			}
		}
	}
	return slots
}
