package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/record"
)

// mark is one line of a footer's sparse index.
type mark struct {
	base record.Offset
	at   int64
}

const (
	indexEvery = 1 << 20 // bytes between two marks
	iovMax     = 1024    // of the kernel
)

// Append writes frames behind each other, in as few writes as can be, and
// says in each where it lies. They are safe after the next Sync, not before.
func (l *Log) Append(frames []Frame) error {
	l.takeSpace(frames)
	return l.appendCached(frames)
}

func (l *Log) appendCached(frames []Frame) error {
	for len(frames) > 0 {
		n, err := l.appendSome(frames)
		if err == nil {
			frames = frames[n:]
		} else if !errors.Is(err, disks.ErrFull) { // after that, the next segment goes to another disk
			return err
		}
	}
	return nil
}

// appendSome writes as many of frames as fit into one segment.
func (l *Log) appendSome(frames []Frame) (int, error) {
	if l.rollDue() || l.end.Offset+l.storedSize(&frames[0]) > l.maxBytes() {
		if err := l.roll(); err != nil {
			return 0, err
		}
	}
	n, bytes, limit := 1, l.storedSize(&frames[0]), l.maxBytes()
	for n < len(frames) && l.end.Offset+bytes+l.storedSize(&frames[n]) <= limit {
		bytes += l.storedSize(&frames[n])
		n++
	}
	return n, l.write(frames[:n], false)
}

// writeScratch is the memory of one write, which thousands of logs must not each keep.
type writeScratch struct {
	heads []byte
	vec   [][]byte
}

var writeScratches = sync.Pool{New: func() any { return new(writeScratch) }}

// write puts frames at the end of the open segment. direct: they fill whole blocks, and
// may pass the page cache by.
func (l *Log) write(frames []Frame, direct bool) error {
	heads := 0
	for i := range frames {
		heads += frames[i].headBytes()
	}
	var sealed []byte // the encrypted metas and payloads
	if l.opt.Cipher != nil {
		size := 0
		for i := range frames {
			size += int(l.storedSize(&frames[i])) - headerSize
		}
		heads += len(frames) * encryption.Overhead
		sealed = record.GetBuffer(size)
	}
	scratch := writeScratches.Get().(*writeScratch)
	scratch.heads = slices.Grow(scratch.heads[:0], heads)
	b := scratch.heads // never grows below: the vector points into it
	vec := slices.Grow(scratch.vec[:0], 2*len(frames))
	end, last := l.end, record.Offset(-1)
	for i := range frames {
		f := &frames[i]
		end.Index++
		f.Index, f.GID = end.Index, l.gid
		stored := f
		if l.opt.Cipher != nil {
			var encrypted Frame
			encrypted, sealed = l.encrypt(f, end, sealed)
			stored = &encrypted
		}
		f.At = Place{
			Segment: end.Segment,
			Bytes:   uint32(len(f.Payload)),
			Offset:  end.Offset + int64(stored.Size()-len(f.Payload)),
			CRC:     stored.sum(),
		}
		stored.At = f.At
		from := len(b)
		b, end.CRC = stored.appendHead(b, end.CRC)
		vec = append(vec, b[from:])
		if len(stored.Payload) > 0 {
			vec = append(vec, stored.Payload)
		}
		if f.Kind == Directory {
			last = f.Base
		}
		if f.Kind == Batch {
			last = f.Base + record.Offset(f.Count) - 1
			if n := len(l.index); f.Count > 0 && (n == 0 || end.Offset-l.index[n-1].at >= indexEvery) {
				l.index = append(l.index, mark{f.Base, end.Offset})
			}
		}
		end.Offset += int64(stored.Size())
		end.Write = max(end.Write, f.Write)
		f.End = end
	}
	scratch.vec = vec
	if err := l.store(vec, direct); err != nil {
		return err // a write that hangs may still read the buffers
	}
	clear(vec) // payloads belong to others again
	writeScratches.Put(scratch)
	record.PutBuffer(sealed)
	l.end = end
	l.touched(end.Segment)
	l.wrote(end, last)
	if last >= 0 && l.active.firstBatch.IsZero() {
		l.active.noteBatch(time.Now())
	}
	return nil
}

func (l *Log) writev(vec [][]byte, direct bool) error {
	if err := l.before(OpWrite, l.end.Segment); err != nil {
		return fmt.Errorf("write %s: %w", l.path(l.end.Segment), err)
	}
	if direct {
		if done, err := l.writeDirect(vec); done {
			return err
		}
	}
	l.direct = 0
	f, err := l.files.acquire(l, l.end.Segment)
	if err != nil {
		return err
	}
	defer l.files.release(f)
	at := l.end.Offset
	if l.zeroCopy() && f.view.beforeWrite(f.File, vec) {
		defer func(from int64) { f.view.afterWrite(f.File, from, at) }(at)
	}
	for len(vec) > 0 {
		n, err := unix.Pwritev(int(f.Fd()), vec[:min(len(vec), iovMax)], at)
		if err == unix.EINTR {
			continue
		}
		if err == nil && n == 0 {
			err = unix.EIO
		}
		if err != nil {
			return fmt.Errorf("write %s at %d: %w", f.Name(), at, err)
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

// before asks the faults about segment id; without any no name is made.
func (l *Log) before(op string, id uint32) error {
	if l.opt.Faults == nil {
		return nil
	}
	if d := l.dataDisk(id); d != nil {
		return l.opt.Faults.Before(op, d.File(l.gid, id))
	}
	return l.opt.Faults.Before(op, l.path(id))
}

func (l *Log) touched(id uint32) {
	if n := len(l.dirty); n == 0 || l.dirty[n-1] != id {
		l.dirty = append(l.dirty, id)
	}
}

// Begin begins a new segment now.
func (l *Log) Begin() error { return l.roll() }

// roll seals the open segment and begins the next one with its state frame.
func (l *Log) roll() error {
	if err := l.Seal(); err != nil {
		return err
	}
	before := l.end
	if err := l.create(max(l.Last(), l.end.Segment) + 1); err != nil {
		return err
	}
	meta, write := l.opt.State()
	state := []Frame{{Kind: State, Meta: meta, Write: write}}
	l.active = activeSegment{stateBytes: l.storedSize(&state[0])}
	if err := l.write(state, false); !errors.Is(err, disks.ErrFull) {
		return err
	}
	if err := l.Delete(l.end.Segment); err != nil {
		return err
	}
	l.end = before
	return l.roll() // on another disk
}

// create makes the empty file of segment id the one that is written.
func (l *Log) create(id uint32) error {
	path := l.path(id)
	if err := Before(l.opt.Faults, OpCreate, path); err != nil {
		return fmt.Errorf("create %s: %w", path, err)
	}
	if err := l.makeDir(); err != nil {
		return err
	}
	if err := l.opt.Placement.Create(id, path); err != nil {
		return err
	}
	l.mu.Lock()
	l.segs = append(l.segs, l.newInfo(id))
	l.mu.Unlock()
	l.fresh, l.made, l.index = false, true, l.index[:0]
	l.end.Segment, l.end.Offset = id, 0
	return nil
}

// makeDir creates the folder and makes its name durable in the one above.
func (l *Log) makeDir() error {
	if _, err := os.Stat(l.dir); err == nil && l.Last() != 0 { // an empty one may be new, and not yet synced
		return nil
	}
	if err := os.MkdirAll(l.dir, 0o700); err != nil {
		return err
	}
	parent := filepath.Dir(l.dir)
	if root := filepath.Dir(parent); parent == Dir(root, l.gid) { // the log's own folder may be new too
		if err := SyncDir(l.opt.Faults, root); err != nil {
			return err
		}
	}
	return SyncDir(l.opt.Faults, parent)
}

// Seal ends the segment that is being written; the next frame begins another.
func (l *Log) Seal() error {
	if l.fresh {
		return nil
	}
	// Only a generation needs its footer.
	if err := l.seal(); err != nil && (l.opt.Stateless || !errors.Is(err, disks.ErrFull)) {
		return err
	}
	l.fresh = true
	return nil
}

// seal writes the footer: how many bytes of frames there are, the last
// offset, the sparse index, and its own length at the very end of the file.
// The chain of checksums up to the footer is the checksum of the segment.
func (l *Log) seal() error {
	body := binary.BigEndian.AppendUint64(nil, uint64(l.end.Offset))
	body = binary.BigEndian.AppendUint64(body, uint64(l.lastOf(l.end.Segment)))
	body = binary.BigEndian.AppendUint32(body, uint32(len(l.index)))
	for _, m := range l.index {
		body = binary.BigEndian.AppendUint64(body, uint64(m.base))
		body = binary.BigEndian.AppendUint64(body, uint64(m.at))
	}
	body = binary.BigEndian.AppendUint32(body, uint32(headerSize+len(body)+8))
	body = binary.BigEndian.AppendUint32(body, magic)
	return l.write([]Frame{{Kind: Footer, Payload: body}}, false)
}

func (l *Log) lastOf(id uint32) record.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	if info := l.find(id); info != nil {
		return info.Last
	}
	return -1
}

// Sync makes everything appended so far durable: the files, and the names of
// new ones. An error is final: what Linux could not write it forgets.
func (l *Log) Sync() error {
	u := l.Unsynced()
	return u.Sync()
}

// Unsynced is what was appended and not yet synced at one moment.
type Unsynced struct {
	log   *Log
	files []uint32
	names bool // of new files
	last  uint32
	// direct is the file that is open for direct writes: any descriptor syncs all of it.
	direct uint32
}

// Unsynced takes what is to be synced. Its Sync may run beside further appends;
// whoever takes again before it has come back syncs only what came since.
func (l *Log) Unsynced() Unsynced {
	u := Unsynced{l, l.dirty, l.made, l.end.Segment, l.direct}
	l.dirty, l.made = nil, false
	return u
}

// Sync makes it durable.
func (u Unsynced) Sync() error {
	for _, id := range u.files {
		if err := u.log.sync(id, id == u.direct); err != nil {
			return fmt.Errorf("fsync %s: %w", u.log.path(id), err)
		}
	}
	if u.names {
		if err := SyncDir(u.log.opt.Faults, u.log.dir); err != nil {
			return err
		}
		u.log.SetSafe(u.last)
	}
	return nil
}

// Dirty says whether anything waits for Sync.
func (l *Log) Dirty() bool { return len(l.dirty) > 0 }

func (l *Log) syncFile(id uint32, direct bool) error {
	if err := l.before(OpSync, id); err != nil {
		return err
	}
	f, err := l.files.acquireAs(l, fileKey{l.gid, id, direct})
	if err != nil {
		return err
	}
	defer l.files.release(f)
	return Fdatasync(f.File)
}

// SyncDir makes the names in dir durable.
func SyncDir(faults Faults, dir string) error {
	if err := Before(faults, OpDir, dir); err != nil {
		return fmt.Errorf("fsync %s: %w", dir, err)
	}
	if err := durable.SyncDir(dir); err != nil {
		return fmt.Errorf("fsync %s: %w", dir, err)
	}
	return nil
}
