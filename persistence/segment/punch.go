package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"syscall"
)

// ErrLinked says that a segment has another hard link, such as a running backup's,
// whose content must not change.
var ErrLinked = errors.New("the segment has another hard link")

// headMax is more than the header, shares and meta of any frame.
const headMax = 2 << 20

// Punch frees the blocks of the oldest segment between its state frame and the frame
// whose payload is at live. The file keeps its size and every place stays valid. It
// returns errors.ErrUnsupported where the file system cannot punch holes, and does
// nothing to a segment that Unlink would have to keep for its state frame.
func (l *Log) Punch(live Place) error {
	l.mu.Lock()
	sealed := l.oldestMayGo() && l.segs[0].ID == live.Segment
	l.mu.Unlock()
	if d := l.dataDisk(live.Segment); !sealed || d != nil && d.ReadOnly() {
		return nil
	}
	if l.moving.Load() == live.Segment {
		return ErrSending
	}
	return l.onDisk(live.Segment, func() error { return l.punch(live) })
}

func (l *Log) punch(live Place) error {
	f, err := l.files.acquire(l, live.Segment)
	if err != nil {
		return err
	}
	defer l.files.release(f)
	info, err := f.Stat()
	if err != nil {
		return err
	}
	from := firstFrameBytes(f.Name())
	to, err := frameStart(f.File, l.storedPlace(live))
	if err != nil || from == 0 || to <= from {
		return err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Nlink > 1 {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.refusedIn, l.refused = live.Segment, to-from
		return ErrLinked
	}
	if err := l.awaitSends(f, from, to); err != nil {
		return err
	}
	if err := l.before(OpPunch, live.Segment); err != nil {
		return err
	}
	if err := punchHole(f.File, from, to-from); err != nil {
		return fmt.Errorf("punch a hole into %s: %w", f.Name(), err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hole = to - from
	return nil
}

// Unpunched returns the dead bytes that segment id keeps because of ErrLinked.
func (l *Log) Unpunched(id uint32) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id != l.refusedIn {
		return 0
	}
	return max(l.refused-l.hole, 0)
}

// frameStart searches backwards from a payload for the header of its frame.
func frameStart(f *os.File, p Place) (int64, error) {
	for window := int64(blockBytes); ; window = headMax {
		from := max(p.Offset-window, 0)
		b := make([]byte, p.Offset-from)
		if _, err := f.ReadAt(b, from); err != nil {
			return 0, err
		}
		for at := len(b) - headerSize; at >= 0; at-- {
			if binary.BigEndian.Uint32(b[at:]) != magic {
				continue
			}
			z, why := measure(b[at:])
			if why == nil && z.payload == int(p.Bytes) && z.total-z.payload == len(b)-at && binary.BigEndian.Uint32(b[at+16:]) == p.CRC {
				return from + int64(at), nil
			}
		}
		if window == headMax {
			return 0, fmt.Errorf("%s: %w: no header for the payload at %d", f.Name(), ErrFrame, p.Offset)
		}
	}
}
