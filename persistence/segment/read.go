package segment

import (
	"fmt"
	"io"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/record"
)

// gapMax is how many bytes between two payloads are read along rather than
// skipped with a call of their own: the headers of frames, and padding.
const gapMax = 1<<10 + paddingMax

// gather is what one call of the system fills.
type gather struct {
	vec [][]byte
	gap [gapMax]byte // what nobody wants; may be filled more than once
}

var gathers = sync.Pool{New: func() any { return new(gather) }}

// ReadAll appends the payloads at places to buf, checked: those that lie
// behind each other with one read. With an error comes the number of the place
// that could not be read; buf holds those before it.
func (l *Log) ReadAll(places []Place, buf []byte) (out []byte, bad int, err error) {
	l.noteRead()
	buf = grow(buf, places)
	for from := 0; from < len(places); {
		to := from + 1
		for to < len(places) && places[to].Segment == places[from].Segment {
			to++
		}
		start := len(buf)
		if buf, err = l.readSegment(places[from:to], buf); err != nil {
			// One by one: it must be known which it was.
			buf = buf[:start]
			for ; from < to; from++ {
				if buf, err = l.Read(places[from], buf); err != nil {
					return buf, from, err
				}
			}
			continue
		}
		from = to
	}
	return buf, 0, nil
}

// grow returns buf with room for the payloads at places.
func grow(buf []byte, places []Place) []byte {
	size := 0
	for _, p := range places {
		size += int(p.Bytes)
	}
	if cap(buf)-len(buf) < size {
		return append(record.GetBuffer(len(buf)+size), buf...)
	}
	return buf
}

func adjacent(a, b Place) bool {
	gap := b.Offset - a.Offset - int64(a.Bytes)
	return a.Segment == b.Segment && gap >= 0 && gap <= gapMax
}

// readSegment reads places of one segment.
func (l *Log) readSegment(places []Place, buf []byte) ([]byte, error) {
	if d := l.dataDisk(places[0].Segment); d != nil {
		own := slices.Clone(places)
		return readFrom(d, buf, func() ([]byte, error) { return l.readFile(own, grow(nil, own)) })
	}
	return l.readFile(places, buf)
}

func (l *Log) readFile(places []Place, buf []byte) ([]byte, error) {
	g := gathers.Get().(*gather)
	defer gathers.Put(g)
	f, err := l.files.acquire(l, places[0].Segment)
	if err != nil {
		return buf, err
	}
	defer l.files.release(f)
	for len(places) > 0 && err == nil {
		n := Adjacent(places)
		buf, err = l.readRun(f, places[:n], buf, g)
		places = places[n:]
	}
	return buf, err
}

// readRun reads places of f that lie close behind each other.
func (l *Log) readRun(f *file, places []Place, buf []byte, g *gather) ([]byte, error) {
	from, to := places[0].Offset, places[len(places)-1].end()
	f.view.beforeRead(f.File, from, to)
	if l.opt.Cipher != nil || len(places) > 1 && to-from < int64(len(places))*scatterMin {
		return l.readWhole(f, places, buf)
	}
	defer func() { clear(g.vec) }()
	start, at := len(buf), places[0].Offset
	g.vec = g.vec[:0]
	for _, p := range places {
		if gap := p.Offset - at; gap > 0 {
			g.vec = append(g.vec, g.gap[:gap])
		}
		n := len(buf)
		buf = buf[:n+int(p.Bytes)]
		g.vec = append(g.vec, buf[n:])
		at = p.Offset + int64(p.Bytes)
	}
	if err := readv(f.File, g.vec, places[0].Offset); err != nil {
		return buf, fmt.Errorf("read %s at %d: %w", f.Name(), places[0].Offset, err)
	}
	for _, p := range places {
		if checksum.Of(buf[start:start+int(p.Bytes)]) != p.CRC {
			return buf, fmt.Errorf("read %s at %d: %w: payload checksum mismatch", f.Name(), p.Offset, ErrFrame)
		}
		start += int(p.Bytes)
	}
	return buf, nil
}

// scatterMin is the average size of frames from which the kernel's work for each buffer of a
// preadv costs less than a second copy.
const scatterMin = 2 << 10

// readWhole reads adjacent places and what lies between them as one piece. It appends their
// payloads to buf, which must have room, checked and decrypted.
func (l *Log) readWhole(f *file, places []Place, buf []byte) ([]byte, error) {
	first, last := l.storedPlace(places[0]), places[len(places)-1]
	size := int(last.end() - first.Offset)
	raw := record.GetBuffer(size + len(messageContext{}))[:size+len(messageContext{})]
	defer record.PutBuffer(raw)
	context := (*messageContext)(raw[size:]) // on the stack it would escape
	if _, err := f.ReadAt(raw[:size], first.Offset); err != nil {
		return buf, fmt.Errorf("read %s at %d: %w", f.Name(), first.Offset, err)
	}
	out := buf
	for _, p := range places {
		if p = l.storedPlace(p); p.Bytes == 0 {
			continue
		}
		stored := raw[p.Offset-first.Offset:][:p.Bytes]
		if checksum.Of(stored) != p.CRC {
			return buf, fmt.Errorf("read %s at %d: %w: payload checksum mismatch", f.Name(), p.Offset, ErrFrame)
		}
		if l.opt.Cipher == nil {
			out = append(out, stored...)
			continue
		}
		var err error
		if out, err = l.opt.Cipher.Open(out, stored, context.of(partPayload, l.gid, p.Segment, p.end())); err != nil {
			return buf, fmt.Errorf("read %s at %d: %w: %w", f.Name(), p.Offset, ErrFrame, err)
		}
	}
	return out, nil
}

// readv fills all of vec from offset at on.
func readv(f *os.File, vec [][]byte, at int64) error {
	for len(vec) > 0 {
		n, err := unix.Preadv(int(f.Fd()), vec[:min(len(vec), iovMax)], at)
		if err == unix.EINTR {
			continue
		}
		if err == nil && n == 0 {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return err
		}
		at += int64(n)
		for n > 0 && n >= len(vec[0]) {
			n -= len(vec[0])
			vec = vec[1:]
		}
		if n > 0 {
			vec[0] = vec[0][n:]
		}
	}
	return nil
}
