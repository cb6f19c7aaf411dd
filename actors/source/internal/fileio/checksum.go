package fileio

import (
	"errors"
	"io"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/record"
)

// WindowBytes is how much of a file, at least, is compared before reading goes on
// at a position. The fingerprint of the first bytes is not enough: every generation
// of a log may begin with the same long header.
const WindowBytes = 8 << 10

// Checksum is the CRC-32C of Len bytes of a file at offset From. The zero checksum
// matches every file.
type Checksum struct {
	From int64  `json:"from"`
	Len  int64  `json:"len"`
	CRC  uint32 `json:"crc"`
}

// ChecksumOf reads [from, to) of a file. The error is io.EOF if the file is shorter.
func ChecksumOf(r io.ReaderAt, from, to int64) (Checksum, error) {
	return Checksum{From: from}.Extend(r, to)
}

// Extend is ChecksumOf for a range whose beginning c covers already.
func (c Checksum) Extend(r io.ReaderAt, to int64) (Checksum, error) {
	buf := record.GetBuffer(2 * WindowBytes)[:2*WindowBytes]
	defer record.PutBuffer(buf)
	for c.end() < to {
		part := buf[:min(int64(len(buf)), to-c.end())]
		if n, err := r.ReadAt(part, c.end()); n < len(part) {
			return Checksum{}, err
		}
		c.add(part)
	}
	return c, nil
}

// ChecksumBefore covers the last WindowBytes before pos.
func ChecksumBefore(r io.ReaderAt, pos int64) (Checksum, error) {
	return ChecksumOf(r, max(0, pos-WindowBytes), pos)
}

func (c Checksum) end() int64 { return c.From + c.Len }

func (c *Checksum) add(b []byte) {
	c.CRC = checksum.Update(c.CRC, b)
	c.Len += int64(len(b))
}

// Matches reports whether the file still holds the bytes that c covers.
func (c Checksum) Matches(r io.ReaderAt) (bool, error) {
	have, err := ChecksumOf(r, c.From, c.end())
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return err == nil && have == c, err
}

// ReadWindow checksums the last one to three WindowBytes that were read, without
// keeping them. All its checksums end at the read position.
type ReadWindow struct {
	Current Checksum
	All     Checksum // of everything since the window was made
	next    Checksum // replaces current once it is long enough
}

func NewReadWindow(c Checksum) ReadWindow {
	return ReadWindow{Current: c, All: c, next: Checksum{From: c.end()}}
}

// Advance moves the window over b, the bytes that follow it.
func (w *ReadWindow) Advance(b []byte) {
	w.All.add(b)
	if skip := len(b) - WindowBytes; skip >= 0 {
		w.next, b = Checksum{From: w.next.end() + int64(skip)}, b[skip:]
	} else {
		w.Current.add(b)
	}
	if w.next.add(b); w.next.Len >= WindowBytes {
		w.Current, w.next = w.next, Checksum{From: w.next.end()}
	}
}

// windowStep is how far a window reads ahead, and how much it keeps behind a read.
const windowStep = 1 << 20

// Window gives readers, which read by offset but nearly always forwards, a
// stream. A read before what is buffered opens the stream again.
type Window struct {
	Open func(offset int64) (io.ReadCloser, error)
	// Seeks says that opening at an offset is cheaper than reading up to it.
	Seeks bool

	stream io.ReadCloser
	err    error // that ended stream
	start  int64 // offset of buf
	buf    []byte
}

// ReadAt implements io.ReaderAt.
func (w *Window) ReadAt(p []byte, offset int64) (int, error) {
	if w.stream == nil || offset < w.start || w.Seeks && offset > w.end()+4*windowStep {
		w.closeStream()
		stream, err := w.Open(offset)
		if err != nil {
			return 0, err
		}
		w.stream, w.err, w.start, w.buf = stream, nil, offset, w.buf[:0]
	}
	for w.end() < offset+int64(len(p)) && w.err == nil {
		if drop := min(offset-windowStep-w.start, int64(len(w.buf))); drop > 0 {
			w.buf, w.start = w.buf[:copy(w.buf, w.buf[drop:])], w.start+drop
		}
		w.fill()
	}
	n := copy(p, w.buf[min(offset, w.end())-w.start:])
	if n < len(p) {
		return n, w.err
	}
	return n, nil
}

func (w *Window) fill() {
	w.buf = slices.Grow(w.buf, windowStep)
	for full := len(w.buf) + windowStep; len(w.buf) < full && w.err == nil; {
		var n int
		n, w.err = w.stream.Read(w.buf[len(w.buf):full])
		w.buf = w.buf[:len(w.buf)+n]
	}
}

func (w *Window) end() int64 { return w.start + int64(len(w.buf)) }

// Size reads the stream to its end, which stays buffered. Seeks must not be set.
func (w *Window) Size() (int64, error) {
	var err error
	for err == nil {
		_, err = w.ReadAt(make([]byte, 1), w.end())
	}
	if err == io.EOF {
		err = nil
	}
	return w.end(), err
}

// Close closes the stream and frees the buffer; the next read starts again.
func (w *Window) Close() {
	w.closeStream()
	w.start, w.buf = 0, nil
}

func (w *Window) closeStream() {
	if w.stream != nil {
		_ = w.stream.Close() // it was only read
		w.stream = nil
	}
}
