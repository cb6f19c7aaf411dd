package sparse

import (
	"errors"
	"io"
)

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
