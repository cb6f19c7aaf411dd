package fileio

import (
	"errors"
	"io"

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
