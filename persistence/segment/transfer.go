package segment

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/encoding/sparse"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// Export reads a segment for a backup, from a file that its Log may have unlinked.
type Export struct {
	File    *os.File
	GID, ID uint32
	Size    int64 // the part that belongs to the backup
	Cipher  *encryption.Cipher
}

func (x Export) log() *Log { return &Log{gid: x.GID, opt: Options{Cipher: x.Cipher}} }

// Payload returns the verified plaintext at p.
func (x Export) Payload(p Place) ([]byte, error) {
	b := make([]byte, p.Bytes)
	if x.Cipher != nil {
		return x.log().readWhole(&file{File: x.File}, []Place{p}, b[:0])
	}
	_, err := x.File.ReadAt(b, p.Offset)
	if err == nil && checksum.Of(b) != p.CRC {
		err = fmt.Errorf("%w: payload checksum mismatch", ErrFrame)
	}
	return b, err
}

// HoleBefore returns what Punch would free. For the zero Place that is all but the state frame.
func (x Export) HoleBefore(live Place) (h Hole, err error) {
	to := x.Size
	if live.Segment != 0 {
		live = x.log().storedPlace(live)
		if to, err = frameStart(x.File, live); errors.Is(err, ErrFrame) || errors.Is(err, io.EOF) {
			to, err = min(live.Offset, x.Size), nil // a read needs only the payload
		}
	}
	from := min(firstFrameBytes(x.File.Name()), to)
	return Hole{Offset: from, Bytes: to - from}, err
}

// Flaws locates the first irregularities of a segment. Each is its size if there is none.
type Flaws struct {
	Gap     int64 // the chain of frames breaks, perhaps at a hole
	Garbage int64 // bytes that are neither a frame nor zeros
}

// Content verifies the frames after h. It returns the segment with zeros in place of h and of the
// dead frames, and its flaws after h.
func (x Export) Content(h Hole, dead func(*Frame) bool) (content io.Reader, flaws Flaws, err error) {
	mask, from := sparse.NewMask(x.File, x.Size), h.Offset+h.Bytes
	mask.Omit(h.Offset, from)
	s := stream{r: io.NewSectionReader(x.File, from, x.Size-from), at: from}
	flaws = Flaws{Gap: x.Size, Garbage: x.Size}
	err = s.walk(x.ID, func(f *Frame) error {
		// What looks like a frame after damage may be part of a live payload.
		if f.GID == x.GID && f.End.Offset-int64(f.Size()) == from {
			if dead(f) {
				mask.Omit(from, f.End.Offset)
			}
			from = f.End.Offset
		}
		return nil
	}, func(at int64, b []byte) {
		flaws.Gap = min(flaws.Gap, at)
		if !sparse.Zero(b) {
			flaws.Garbage = min(flaws.Garbage, at)
		} else if at == from {
			from += int64(len(b))
			mask.Omit(at, from)
		}
	})
	return mask, flaws, err
}

// Import writes segment id from raw, a segment file that from has encrypted (nil: a plain
// one), with this log's cipher. Frames keep their order and their indexes but not their
// places: moved is given each batch and directory as it is stored now, and its place in raw. What is no
// authentic frame in raw becomes a hole. The file is durable after Sync.
// It holds one frame at a time.
func (l *Log) Import(id uint32, raw io.Reader, from *encryption.Cipher, moved func(f *Frame, was Place) error) error {
	if err := os.MkdirAll(l.dir, 0o700); err != nil {
		return err
	}
	if err := l.create(id); err != nil {
		return err
	}
	frames := make([]Frame, 1)
	var last Frame
	copyFrame := func(f *Frame) error {
		last = *f
		if l.end.Offset > 0 && f.Index != l.end.Index+1 {
			l.end.Offset += headerSize // zeros, as Punch leaves them
		}
		l.end.Index = f.Index - 1
		if f.Kind == Footer {
			return l.seal()
		}
		frames[0] = *f
		if err := l.write(frames, false); err != nil || f.Kind != Batch && f.Kind != Directory {
			return err
		}
		return moved(&frames[0], f.At)
	}
	s := stream{r: raw}
	err := s.walk(id, Decrypting(from, copyFrame, func(error) error { return nil }), func(int64, []byte) {})
	if err != nil || last.Kind != State || last.End.Offset == s.at {
		return err
	}
	l.end.Offset += headerSize // the log continues after this hole
	return os.Truncate(l.path(id), l.end.Offset)
}
