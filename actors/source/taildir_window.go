package source

import (
	"errors"
	"hash/crc32"
	"io"

	"github.com/sluicehq/sluice/persistence/record"
)

// windowBytes is how much of a file, at least, is compared before reading goes on
// at a position. The fingerprint of the first bytes is not enough: every generation
// of a log may begin with the same long header.
const windowBytes = 8 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum is the CRC-32C of Len bytes of a file at offset From. The zero checksum
// matches every file.
type checksum struct {
	From int64  `json:"from"`
	Len  int64  `json:"len"`
	CRC  uint32 `json:"crc"`
}

// checksumOf reads [from, to) of a file. The error is io.EOF if the file is shorter.
func checksumOf(r io.ReaderAt, from, to int64) (checksum, error) {
	c := checksum{From: from}
	buf := record.GetBuffer(2 * windowBytes)[:2*windowBytes]
	defer record.PutBuffer(buf)
	for c.end() < to {
		part := buf[:min(int64(len(buf)), to-c.end())]
		if n, err := r.ReadAt(part, c.end()); n < len(part) {
			return checksum{}, err
		}
		c.add(part)
	}
	return c, nil
}

// checksumBefore covers the last windowBytes before pos.
func checksumBefore(r io.ReaderAt, pos int64) (checksum, error) {
	return checksumOf(r, max(0, pos-windowBytes), pos)
}

func (c checksum) end() int64 { return c.From + c.Len }

func (c *checksum) add(b []byte) {
	c.CRC = crc32.Update(c.CRC, castagnoli, b)
	c.Len += int64(len(b))
}

// matches reports whether the file still holds the bytes that c covers.
func (c checksum) matches(r io.ReaderAt) (bool, error) {
	have, err := checksumOf(r, c.From, c.end())
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return err == nil && have == c, err
}

// readWindow checksums the last one to three windowBytes that were read, without
// keeping them. Both checksums end at the read position.
type readWindow struct {
	current checksum
	next    checksum // replaces current once it is long enough
}

func newReadWindow(c checksum) readWindow {
	return readWindow{current: c, next: checksum{From: c.end()}}
}

// advance moves the window over b, the bytes that follow it.
func (w *readWindow) advance(b []byte) {
	if skip := len(b) - windowBytes; skip >= 0 {
		w.next, b = checksum{From: w.next.end() + int64(skip)}, b[skip:]
	} else {
		w.current.add(b)
	}
	if w.next.add(b); w.next.Len >= windowBytes {
		*w = newReadWindow(w.next)
	}
}
