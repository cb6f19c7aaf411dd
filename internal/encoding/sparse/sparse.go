// Package sparse streams files with holes, at a cost that does not depend on the size of the holes.
package sparse

import (
	"bytes"
	"errors"
	"io"
	"os"
)

// Reader reads a hole as zeros, unless it is skipped. No Read goes on from data into a hole.
type Reader interface {
	io.Reader
	// SkipHole moves past the hole that comes next and returns its length, or 0 if there is none.
	SkipHole() (int64, error)
}

// SkipHole skips a hole if r is a Reader.
func SkipHole(r io.Reader) (int64, error) {
	if s, ok := r.(Reader); ok {
		return s.SkipHole()
	}
	return 0, nil
}

// Each reads r to its end. It calls fn with the length of a hole and the data after it, which is
// in buf. Either may be empty.
func Each(r io.Reader, buf []byte, fn func(hole int64, data []byte) error) error {
	for before, n := int64(0), 0; ; {
		hole, err := SkipHole(r)
		if hole == 0 && err == nil {
			var more int
			more, err = r.Read(buf[n:])
			n += more
		}
		end := errors.Is(err, io.EOF)
		if err != nil && !end {
			return err
		}
		if end || n == len(buf) || hole > 0 && n > 0 {
			if err := fn(before, buf[:n]); err != nil || end {
				return err
			}
			before, n = 0, 0
		}
		before += hole
	}
}

// Zero reports whether b has only zeros.
func Zero(b []byte) bool { return len(b) == 0 || b[0] == 0 && bytes.Equal(b[1:], b[:len(b)-1]) }

const writeBytes = 64 << 10

// Write copies r into the empty file f. Long runs of zeros become holes too.
func Write(f *os.File, r io.Reader) error {
	size := int64(0)
	err := Each(r, make([]byte, writeBytes), func(hole int64, data []byte) (err error) {
		if !Zero(data) {
			_, err = f.WriteAt(data, size+hole)
		}
		size += hole + int64(len(data))
		return err
	})
	if err != nil {
		return err
	}
	return f.Truncate(size)
}

// Checked returns r, but calls check before each Read and fails if that does.
func Checked(r io.Reader, check func() error) Reader { return checked{r, check} }

type checked struct {
	r     io.Reader
	check func() error
}

func (c checked) SkipHole() (int64, error) { return SkipHole(c.r) }

func (c checked) Read(b []byte) (int, error) {
	if err := c.check(); err != nil {
		return 0, err
	}
	return c.r.Read(b)
}

// Mask is a Reader of a file in which chosen ranges are replaced by holes.
type Mask struct {
	file     io.ReaderAt
	at, size int64
	holes    []hole // ascending and apart; each ends after at
}

type hole struct{ from, to int64 }

// NewMask reads the first size bytes of file.
func NewMask(file io.ReaderAt, size int64) *Mask { return &Mask{file: file, size: size} }

// Omit makes [from, to) a hole. Call it in ascending order, before the first read.
func (m *Mask) Omit(from, to int64) {
	switch n := len(m.holes); {
	case from >= to:
	case n > 0 && m.holes[n-1].to == from:
		m.holes[n-1].to = to
	default:
		m.holes = append(m.holes, hole{from, to})
	}
}

// SkipHole implements Reader.
func (m *Mask) SkipHole() (int64, error) { return m.skip(m.size), nil }

func (m *Mask) skip(limit int64) int64 {
	if len(m.holes) == 0 || m.at < m.holes[0].from {
		return 0
	}
	n := min(limit, m.holes[0].to-m.at)
	if m.at += n; m.at == m.holes[0].to {
		m.holes = m.holes[1:]
	}
	return n
}

// Read returns io.ErrUnexpectedEOF if the file is too short.
func (m *Mask) Read(b []byte) (int, error) {
	if n := m.skip(int64(len(b))); n > 0 || len(b) == 0 {
		clear(b[:n])
		return int(n), nil
	}
	end := m.size
	if len(m.holes) > 0 {
		end = m.holes[0].from
	}
	if m.at == end {
		return 0, io.EOF
	}
	n, err := m.file.ReadAt(b[:min(int64(len(b)), end-m.at)], m.at)
	if m.at += int64(n); errors.Is(err, io.EOF) && m.at < m.size {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}
