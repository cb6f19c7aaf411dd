package segment

import (
	"bytes"
	"io"
	"os"
)

// Hole is a part of a file in which no frame can be read.
type Hole struct {
	Offset, Bytes int64
	Why           error
}

// Salvage gives every whole frame of segment id in dir to fn, also those that
// follow damage, and says where the damage is. What lies behind the last whole
// frame is a hole as well; whether it was ever needed the caller must know.
func Salvage(dir string, id uint32, fn func(*Frame) error) (holes []Hole, err error) {
	file, err := os.Open(Path(dir, id))
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	var (
		end       = Position{Segment: id} // of the last frame that fn got
		next      int64                   // where the next frame begins
		zeros     = true                  // nothing else lies between the two
		unchained bool                    // the next frame does not follow the one that it touches
	)
	endHole := func() error {
		// Punch leaves zeros from the end of the state frame to a whole frame.
		if next == end.Offset || zeros && end.Offset > 0 && next < info.Size() && end.Offset == firstFrameBytes(file.Name()) {
			return nil
		}
		_, why, err := Scan(file, next, end, func(*Frame) error { return nil })
		holes = append(holes, Hole{Offset: end.Offset, Bytes: next - end.Offset, Why: why})
		return err
	}
	s := stream{r: io.NewSectionReader(file, 0, info.Size())}
	err = s.walk(id, func(f *Frame) error {
		if unchained {
			next, zeros, unchained = f.End.Offset, false, false
			return nil
		}
		if err := endHole(); err != nil {
			return err
		}
		end, next, zeros = f.End, f.End.Offset, true
		return fn(f)
	}, func(at int64, b []byte) {
		next, zeros = at+int64(len(b)), zeros && len(bytes.TrimLeft(b, "\x00")) == 0
		unchained = next == end.Offset
	})
	if err == nil {
		err = endHole()
	}
	return holes, err
}
