package flumelog

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/bits"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

const (
	version     = 3
	fill        = 0x80      // Flume preallocates a log with it, 1 MiB at a time
	logMax      = 1 << 31   // offsets are Java ints
	windowBytes = 128 << 10 // read at once
)

// logFile is one log-N with its log-N.meta.
type logFile struct {
	id    uint32
	path  string
	size  int64
	marks [2]mark // of the last checkpoint, and of the one before

	keyAlias, cipherName string
	iv                   []byte
	block                cipher.Block // nil: not encrypted

	file     *os.File // nil until it is read
	window   []byte
	windowAt int64
}

// mark says that the records after the checkpoint with this write order id begin at
// position or later.
type mark struct{ position, order int64 }

func (l *logFile) readMeta() error {
	var data []byte
	var err error
	for _, suffix := range []string{".meta", ".meta.tmp", ".meta.old"} { // a rename may have been interrupted
		if data, err = readSmall(l.path + suffix); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return damaged(l.path+".meta", 0, "the file is missing; logs of Flume 1.2 and earlier have none, and are not supported")
	} else if err != nil {
		return err
	}
	m, _, err := pb.ParseDelimited(data)
	if err != nil || m.Uint(1) != version || m.Uint(2) != uint64(l.id) {
		return damaged(l.path+".meta", 0, "not the metadata of log %d in format %d", l.id, version)
	}
	l.marks = [2]mark{{m.Int(3), m.Int(4)}, {m.Int(6), m.Int(7)}}
	if m.Has(5) {
		e := m.Message(5)
		if l.cipherName, l.keyAlias, l.iv = e.String(1), e.String(2), e.Bytes(3); m.Err() != nil || l.keyAlias == "" {
			return damaged(l.path+".meta", 0, "invalid encryption parameters")
		}
	}
	return nil
}

// unlock prepares the decryption of an encrypted log.
func (l *logFile) unlock(key func(alias string) ([]byte, error)) error {
	switch name := strings.ToUpper(l.cipherName); {
	case l.keyAlias == "":
		return nil
	case name != "AESCTRNOPADDING" && !strings.HasSuffix(name, ".AESCTRNOPADDINGPROVIDER") || len(l.iv) != aes.BlockSize:
		return fmt.Errorf("%s is encrypted with %q, and only AESCTRNOPADDING is supported: let Flume deliver these events", l.path, l.cipherName)
	case key == nil:
		return fmt.Errorf("%s is encrypted with key %q: give the channel the encryption.* properties that it had in Flume", l.path, l.keyAlias)
	}
	secret, err := key(l.keyAlias)
	if err == nil {
		l.block, err = aes.NewCipher(secret)
	}
	if err != nil {
		return fmt.Errorf("%s is encrypted with key %q: %w", l.path, l.keyAlias, err)
	}
	return nil
}

// decrypt returns a record's plaintext, or a prefix of it. Flume restarts the key stream for
// each record.
func (l *logFile) decrypt(b []byte) []byte {
	if l.block == nil {
		return b
	}
	plain := make([]byte, len(b))
	cipher.NewCTR(l.block, l.iv).XORKeyStream(plain, b)
	return plain
}

// replayFrom is an offset before which no record is newer than the checkpoint.
func (l *logFile) replayFrom(order int64) int64 {
	for _, m := range l.marks {
		if m.position > 0 && m.order <= order {
			return m.position
		}
	}
	return 0
}

// read returns n bytes at offset, or fewer at the end. They are valid until the next read.
func (l *logFile) read(offset, n int64) (b []byte, err error) {
	if n = min(n, l.size-offset); n <= 0 {
		return nil, nil
	}
	if at := offset - l.windowAt; at >= 0 && at+n <= int64(len(l.window)) {
		return l.window[at : at+n], nil
	}
	if l.file == nil {
		if l.file, err = openRegular(l.path); err != nil {
			return nil, err
		}
	}
	if n > windowBytes { // not kept, so that memory does not grow with the open logs
		b = make([]byte, n)
		_, err = l.file.ReadAt(b, offset)
	} else {
		size := min(windowBytes, l.size-offset)
		l.window, l.windowAt = slices.Grow(l.window[:0], int(size))[:size], offset
		_, err = l.file.ReadAt(l.window, offset)
		b = l.window[:n]
	}
	if err != nil {
		l.window = nil
		return nil, damaged(l.path, offset, "%v", err)
	}
	return b, nil
}

// close frees the descriptor and the buffer until the next read.
func (l *logFile) close() {
	if l.file != nil {
		_ = l.file.Close() // read only
	}
	l.file, l.window = nil, nil
}

// zerosMin is more zeros than any record ends with.
const zerosMin = 16

// dataEnd is the offset from which nothing was written: there is only fill, or the zeros
// that a power failure leaves. It may lie inside the last record of an encrypted log.
func (l *logFile) dataEnd() (int64, error) {
	defer l.close()
	end := min(l.size, logMax)
	for {
		filled, err := l.trim(end, fill)
		if err != nil {
			return 0, err
		}
		if end, err = l.trim(filled, 0); err != nil || filled-end < zerosMin {
			return filled, err
		}
	}
}

// trim returns where the run of c begins that ends at end.
func (l *logFile) trim(end int64, c byte) (int64, error) {
	for end > 0 {
		from := max(0, end-windowBytes)
		b, err := l.read(from, end-from)
		if err != nil {
			return 0, err
		}
		for ; end > from; end-- {
			if b[end-from-1] != c {
				return end, nil
			}
		}
	}
	return 0, nil
}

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
