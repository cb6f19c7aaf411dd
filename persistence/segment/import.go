package segment

import (
	"io"
	"os"

	"github.com/sluicehq/sluice/persistence/encryption"
)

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
