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
