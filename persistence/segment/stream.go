package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/sluicehq/sluice/internal/encoding/sparse"
	"github.com/sluicehq/sluice/persistence/record"
)

const streamBytes = 256 << 10

// stream reads a segment once, front to back. It holds streamBytes and the largest frame.
type stream struct {
	r      io.Reader
	at     int64  // of unread in the segment
	unread []byte // within buf
	buf    []byte
	err    error
}

// fill reads until n bytes are unread, and reports whether there were so many.
func (s *stream) fill(n int) bool {
	if cap(s.unread) < n {
		if cap(s.buf) < n {
			defer record.PutBuffer(s.buf)
			s.buf = record.GetBuffer(n + streamBytes)
		}
		s.unread = append(s.buf[:0], s.unread...)
	}
	for len(s.unread) < n && s.err == nil {
		var more int
		more, s.err = s.r.Read(s.unread[len(s.unread):cap(s.unread)])
		s.unread = s.unread[:len(s.unread)+more]
	}
	return len(s.unread) >= n
}

// more skips a hole, and reports whether anything follows.
func (s *stream) more() bool {
	if len(s.unread) == 0 && s.err == nil {
		var hole int64
		hole, s.err = sparse.SkipHole(s.r)
		s.at += hole
	}
	return s.fill(1)
}

func (s *stream) take(n int) (b []byte) {
	b, s.unread, s.at = s.unread[:n], s.unread[n:], s.at+int64(n)
	return b
}

// frame takes the next frame of segment id if it is whole. prev is the checksum that it chains to.
func (s *stream) frame(id uint32, f *Frame) (prev uint32, ok bool) {
	s.fill(headerSize)
	z, why := measure(s.unread)
	if why != nil || !s.fill(z.total) {
		return 0, false
	}
	prev = binary.BigEndian.Uint32(s.unread[12:])
	if f.decode(s.unread[:z.total], z, prev) != nil {
		return 0, false
	}
	s.take(z.total)
	f.At.Segment, f.At.Bytes, f.At.Offset = id, uint32(z.payload), s.at-int64(z.payload)
	f.End = Position{Segment: id, Offset: s.at, Index: f.Index, CRC: z.crc, Write: max(f.End.Write, f.Write)}
	return prev, true
}

// gap takes at least one byte, and stops where a frame may begin.
func (s *stream) gap() []byte {
	if i := bytes.IndexByte(s.unread[1:], magic>>24); i >= 0 {
		return s.take(1 + i)
	}
	return s.take(len(s.unread))
}

// walk gives each whole frame to frame, and the other bytes to gap, in pieces. A frame that does
// not chain to the one before follows an empty gap.
func (s *stream) walk(id uint32, frame func(*Frame) error, gap func(at int64, b []byte)) error {
	defer func() { record.PutBuffer(s.buf) }()
	var f Frame
	for s.more() {
		at, last := s.at, f.End
		prev, ok := s.frame(id, &f)
		if !ok {
			gap(at, s.gap())
			continue
		}
		if last.Offset > 0 && (prev != last.CRC || f.Index != last.Index+1) {
			gap(at, nil)
		}
		if err := frame(&f); err != nil {
			return err
		}
	}
	if errors.Is(s.err, io.EOF) {
		return nil
	}
	return s.err
}
