// Package backup copies a node's data directory into one checksummed stream, and restores a
// directory from it. docs/operate/backup.md describes the commands, persistence/FORMAT.md the format.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package backup

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
)

const (
	magicPrefix    = "sluice backup "
	magic          = magicPrefix + "3\n"
	encryptedMagic = magicPrefix + "4\n"

	recordHead = 5       // kind and length
	recordMax  = 4 << 20 // of a payload: a page of keys and one more value fit
	chunkBytes = 1 << 20 // of file content in one record
)

// The kinds of records.
const (
	kindHeader = 'H'
	kindKeys   = 'K'
	kindFile   = 'F'
	kindData   = 'D'
	kindHole   = 'Z'
	kindEnd    = 'E'
	kindFailed = 'X' // the writer gave up
)

var (
	// ErrDamaged means that a backup is truncated, or is not what was written.
	ErrDamaged = errors.New("the backup is damaged")
	// ErrNodeDisk marks a backup that failed because of the node's disk.
	ErrNodeDisk = errors.New("the node's disk is damaged or full")
)

// Header is the first record of a backup.
type Header struct {
	Node    string                   `json:"node,omitempty"`    // unknown for a stopped node
	Version string                   `json:"version,omitempty"` // of the program that wrote it
	Store   persistence.SnapshotInfo `json:"store"`

	countsDeadBytes bool // Store.Bytes is the size of the backup, but more than the restored store needs
}

// failure is the payload of a kindFailed record.
type failure struct {
	Message string `json:"error"`
	Disk    bool   `json:"disk,omitempty"`
}

func (f *failure) Error() string        { return "the backup failed on the node: " + f.Message }
func (f *failure) Is(target error) bool { return f.Disk && target == ErrNodeDisk }

// writer writes records. Each checksum continues the one before, so that a missing or
// misplaced record is found as well.
type writer struct {
	w      io.Writer
	crc    uint32
	buf    []byte
	stream *streamCipher // nil in a plain backup, and before the header
}

func newWriter(w io.Writer, encrypted bool) (*writer, error) {
	start := magic
	if encrypted {
		start = encryptedMagic
	}
	_, err := io.WriteString(w, start)
	return &writer{w: w}, err
}

// header writes the first record. With a Cipher, those after it are sealed.
func (w *writer) header(h Header, c *encryption.Cipher) error {
	payload, err := json.Marshal(newStoredHeader(h, c))
	if err == nil {
		err = w.record(kindHeader, payload)
	}
	if c != nil {
		w.stream = newStreamCipher(c, payload)
	}
	return err
}

func (w *writer) record(kind byte, payload []byte) error {
	if w.stream != nil && kind != kindFailed {
		payload = w.stream.seal(kind, payload)
	}
	b := binary.BigEndian.AppendUint32(append(w.buf[:0], kind), uint32(len(payload)))
	b = append(b, payload...)
	w.crc = checksum.Update(w.crc, b)
	w.buf = binary.BigEndian.AppendUint32(b, w.crc)
	_, err := w.w.Write(w.buf)
	return err
}

func (w *writer) hole(bytes int64) (err error) {
	for ; bytes > 0 && err == nil; bytes -= math.MaxUint32 {
		err = w.record(kindHole, binary.BigEndian.AppendUint32(nil, uint32(min(bytes, math.MaxUint32))))
	}
	return err
}

func (w *writer) json(kind byte, v any) error {
	payload, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return w.record(kind, payload)
}

func appendKeys(b []byte, page []persistence.KV) []byte {
	for _, kv := range page {
		b = append(binary.AppendUvarint(b, uint64(len(kv.Key))), kv.Key...)
		b = append(binary.AppendUvarint(b, uint64(len(kv.Value))), kv.Value...)
	}
	return b
}

// parseKeys is the inverse of appendKeys. The result points into b.
func parseKeys(b []byte) (page []persistence.KV, ok bool) {
	r := binread.New(b)
	for r.Len() > 0 {
		page = append(page, persistence.KV{Key: r.VarBytes(), Value: r.VarBytes()})
	}
	return page, !r.Failed()
}

// reader reads and verifies records. kind and payload are those of the current one.
type reader struct {
	r       *bufio.Reader
	crc     uint32
	offset  int64 // of the next record
	buf     []byte
	kind    byte
	payload []byte

	wrapped encryption.Wrapped // zero in a plain backup
	stream  *streamCipher      // nil until unlock: payloads stay sealed
}

func (r *reader) encrypted() bool { return r.wrapped.KeyID != "" }

// newReader reads a backup up to and including its header.
func newReader(from io.Reader) (*reader, Header, error) {
	var h Header
	r := &reader{r: bufio.NewReader(from)}
	start := make([]byte, len(magic))
	n, err := io.ReadFull(r.r, start)
	r.offset = int64(n)
	text := string(start[:n])
	current := upgradeMagic(text)
	switch {
	case err != nil && (strings.HasPrefix(magicPrefix, text) || strings.HasPrefix(text, magicPrefix)):
		return nil, h, r.readError(err)
	case !strings.HasPrefix(text, magicPrefix):
		return nil, h, fmt.Errorf("%w, or this is no file written by sluice backup: it begins with %q", ErrDamaged, text)
	case current != magic && current != encryptedMagic:
		return nil, h, fmt.Errorf("%w, or a newer version of sluice wrote it: it begins with %q", ErrDamaged, text)
	}
	if err := r.next(); err != nil {
		return nil, h, err
	}
	var stored storedHeader
	if r.kind != kindHeader || json.Unmarshal(r.payload, &stored) != nil {
		return nil, h, r.damaged("invalid header")
	}
	r.wrapped, _ = encryption.ParseWrapped(stored.Keys) // zero if there are none
	if r.encrypted() != (current == encryptedMagic) {
		return nil, h, r.damaged("invalid header")
	}
	stored.upgrade(text)
	return r, stored.Header, nil
}

// next reads the next record. A kindFailed record is returned as an error.
func (r *reader) next() error {
	var head [recordHead]byte
	if n, err := io.ReadFull(r.r, head[:]); err != nil {
		r.offset += int64(n)
		return r.readError(err)
	}
	size := int(binary.BigEndian.Uint32(head[1:]))
	if size < 0 || size > recordMax {
		return r.damaged("invalid record length")
	}
	if cap(r.buf) < size+4 {
		r.buf = make([]byte, size+4)
	}
	body := r.buf[:size+4]
	if n, err := io.ReadFull(r.r, body); err != nil {
		r.offset += int64(recordHead + n)
		return r.readError(err)
	}
	r.crc = checksum.Update(checksum.Update(r.crc, head[:]), body[:size])
	if r.crc != binary.BigEndian.Uint32(body[size:]) {
		return r.damaged("checksum mismatch in the record")
	}
	r.kind, r.payload = head[0], body[:size]
	r.offset += int64(recordHead + len(body))
	if r.kind == kindFailed {
		f := new(failure)
		if json.Unmarshal(r.payload, f) != nil {
			return r.damaged("invalid failure record")
		}
		return f
	}
	if r.stream != nil {
		var err error
		if r.payload, err = r.stream.open(r.kind, r.payload); err != nil {
			return r.damaged("authentication failed (it was changed after it was written) in the record that ends")
		}
	}
	return nil
}

func (r *reader) damaged(what string) error {
	return fmt.Errorf("%w: %s at byte %d", ErrDamaged, what, r.offset)
}

func (r *reader) readError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it ends early, after %d bytes; it was interrupted or truncated", ErrDamaged, r.offset)
	}
	return err
}

// target receives the contents of a backup.
type target interface {
	Set(page []persistence.KV) error
	File(name string, content io.Reader) error
}

// copyTo passes everything after the header to t. It returns nil only for a complete backup.
func (r *reader) copyTo(t target) error {
	err := r.next()
	for err == nil {
		switch r.kind {
		case kindKeys:
			if r.encrypted() && r.stream == nil {
				r.payload = nil // only its checksum is verified
			}
			page, ok := parseKeys(r.payload)
			if !ok {
				return r.damaged("invalid keys")
			}
			if err = t.Set(page); err == nil {
				err = r.next()
			}
		case kindFile:
			name := string(r.payload)
			r.payload = nil
			err = t.File(name, &fileReader{r: r})
		case kindEnd:
			if _, err := r.r.ReadByte(); err == nil {
				return r.damaged("data after the end")
			} else if !errors.Is(err, io.EOF) {
				return err
			}
			return nil
		default:
			return r.damaged(fmt.Sprintf("unexpected record %q", r.kind))
		}
	}
	return err
}

// fileReader is a sparse.Reader of the records of one file. It leaves r at the record after them.
type fileReader struct {
	r    *reader
	hole int64 // what is left of it
	done bool
}

// advance reads records until there is data or a hole, or the file ends.
func (f *fileReader) advance() error {
	for r := f.r; !f.done && f.hole == 0 && len(r.payload) == 0; {
		switch err := r.next(); {
		case err != nil:
			return err
		case r.kind != kindHole:
			f.done = r.kind != kindData
		case r.encrypted() && r.stream == nil:
			r.payload = nil // only its checksum is verified
		case len(r.payload) != 4:
			return r.damaged("invalid hole")
		default:
			f.hole, r.payload = int64(binary.BigEndian.Uint32(r.payload)), nil
		}
	}
	return nil
}

func (f *fileReader) SkipHole() (bytes int64, err error) {
	err = f.advance()
	bytes, f.hole = f.hole, 0
	return bytes, err
}

func (f *fileReader) Read(b []byte) (int, error) {
	switch err := f.advance(); {
	case err != nil:
		return 0, err
	case f.done:
		return 0, io.EOF
	case f.hole > 0:
		b = b[:min(int64(len(b)), f.hole)]
		clear(b)
		f.hole -= int64(len(b))
		return len(b), nil
	}
	n := copy(b, f.r.payload)
	f.r.payload = f.r.payload[n:]
	return n, nil
}
