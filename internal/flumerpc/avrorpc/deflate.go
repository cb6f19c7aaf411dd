package avrorpc

import (
	"encoding/binary"
	"io"
	"net"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// Deflates says whether that is what a compression-type asks for; case does not count.
func Deflates(compressionType string) bool {
	return strings.EqualFold(strings.TrimSpace(compressionType), "deflate")
}

// deflated compresses what goes over a connection: one zlib stream each way (RFC
// 1950), of which every write can be read at once.
type deflated struct {
	net.Conn
	in  io.ReadCloser // nil: nothing has come
	out io.Writer
}

// Deflate is what a client makes of its connection. level is zlib's, 0 to 9.
func Deflate(conn net.Conn, level int) (net.Conn, error) {
	out, err := compression.NewStdZlibWriter(conn, level)
	return &deflated{Conn: conn, out: flushing{out}}, err
}

// Inflate is what a server makes of its connection. Its answers are of a few bytes and
// go as they are: to compress them takes most of a megabyte for each connection.
func Inflate(conn net.Conn) net.Conn {
	return &deflated{Conn: conn, out: &stored{to: conn}}
}

func (d *deflated) Read(b []byte) (n int, err error) {
	if d.in == nil {
		if d.in, err = compression.NewStdZlibReader(d.Conn); err != nil {
			return 0, err
		}
	}
	return d.in.Read(b)
}

func (d *deflated) Write(b []byte) (int, error) { return d.out.Write(b) }

// flushing ends a block with every write.
type flushing struct{ *compression.StdZlibWriter }

func (f flushing) Write(b []byte) (int, error) {
	n, err := f.StdZlibWriter.Write(b)
	if err == nil {
		err = f.Flush()
	}
	return n, err
}

// stored writes blocks that are not compressed (RFC 1951, 3.2.4).
type stored struct {
	to    io.Writer
	begun bool
	buf   []byte
}

const storedMax = 1<<16 - 1

func (s *stored) Write(b []byte) (int, error) {
	s.buf = s.buf[:0]
	if !s.begun {
		s.begun = true
		s.buf = append(s.buf, 0x78, 0x01) // the header of the stream
	}
	for rest := b; len(rest) > 0; {
		n := min(len(rest), storedMax)
		s.buf = append(s.buf, 0)
		s.buf = binary.LittleEndian.AppendUint16(s.buf, uint16(n))
		s.buf = binary.LittleEndian.AppendUint16(s.buf, ^uint16(n))
		s.buf = append(s.buf, rest[:n]...)
		rest = rest[n:]
	}
	s.buf = append(s.buf, 0, 0, 0, 0xff, 0xff) // an empty block: readers hand on what they have
	if _, err := s.to.Write(s.buf); err != nil {
		return 0, err
	}
	return len(b), nil
}
