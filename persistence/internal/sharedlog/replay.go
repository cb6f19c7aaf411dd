package sharedlog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/sluicehq/sluice/persistence/segment"
)

// ErrDamaged says that acknowledged frames cannot be read.
var ErrDamaged = errors.New("acknowledged batches in a shared segment are unreadable")

// Tail is what lies beyond the position in Badger.
type Tail struct {
	// Batches are by gid, in order.
	Batches map[uint32][]segment.Frame
	// End follows the last good frame.
	End segment.Position

	synced segment.Position // known to be on disk
}

// ReadTail reads the frames after from. Those up to the number durable must be there.
func (l *Log) ReadTail(from segment.Position, durable uint64) (*Tail, error) {
	t := &Tail{Batches: map[uint32][]segment.Frame{}, End: from, synced: from}
	take := segment.Decrypting(l.opt.Cipher, func(f *segment.Frame) error {
		if t.End = f.End; f.Index <= durable {
			t.synced = f.End
		}
		if batch, ok := Batch(f); ok {
			t.Batches[batch.GID] = append(t.Batches[batch.GID], batch)
		}
		return nil
	}, func(why error) error { return fmt.Errorf("%w: %w", ErrDamaged, why) })

	var bad error // what follows t.End
	for _, info := range l.Segments.Segments() {
		at := t.End
		// Only the chain shows that bad bytes were no frames, and it begins with the first frame.
		if info.ID < at.Segment || bad != nil && at.Index == 0 {
			continue
		}
		if info.ID > at.Segment {
			at.Segment, at.Offset = info.ID, 0
		}
		_, why, err := segment.ScanFile(l.Segments.Folder(), at, take)
		if err != nil {
			return nil, err
		}
		if bad == nil || t.End.Index > at.Index {
			bad = why
		}
	}
	if t.End.Index < durable {
		bad = cmp.Or(bad, fmt.Errorf("a file in %s is missing or truncated", l.Segments.Folder()))
		return nil, fmt.Errorf("%w: %w", ErrDamaged, bad)
	}
	return t, nil
}

// Resume makes t durable, removes what follows it, and continues there. It needs no free space.
func (l *Log) Resume(t *Tail) error {
	changed := false
	for _, info := range l.Segments.Segments() {
		from, to := int64(0), info.Bytes
		if info.ID == t.synced.Segment {
			from = t.synced.Offset
		}
		if info.ID == t.End.Segment {
			to = t.End.Offset
		}
		var err error
		switch path := l.Segments.Path(info.ID); {
		case info.ID > t.End.Segment:
			err = os.Remove(path)
		case info.ID >= t.synced.Segment && from < info.Bytes:
			err = l.rewrite(path, from, to)
		default:
			continue
		}
		if changed = true; err != nil {
			return err
		}
	}
	if changed {
		if err := l.reopen(); err != nil {
			return err
		}
	}
	l.Continue(t.End)
	return nil
}

// rewrite ends a file at to, and writes its bytes from from on again. An fsync alone would not do:
// after a failed one Linux keeps pages that it has not written, and counts them as clean.
func (l *Log) rewrite(path string, from, to int64) error {
	if err := segment.Before(l.opt.Faults, segment.OpSync, path); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(f, from), io.NewSectionReader(f, from, to-from))
	return errors.Join(err, f.Truncate(to), f.Sync(), f.Close())
}

func (l *Log) reopen() (err error) {
	folder := l.Segments.Folder()
	if err := segment.SyncDir(l.opt.Faults, folder); err != nil {
		return err
	}
	l.Segments, err = segment.OpenFolder(l.files, folder, GID, l.opt)
	return err
}
