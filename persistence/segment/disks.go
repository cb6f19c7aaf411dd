package segment

import (
	"errors"
	"os"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/record"
)

// The segments of a log with a Placement may be on data disks. Most I/O on one of those goes through
// its disks.Disk, so that an error or a hung call costs only that disk.

// dataDisk returns the disk of segment id; nil for the main one.
func (l *Log) dataDisk(id uint32) *disks.Disk {
	if l.opt.Placement == nil {
		return nil
	}
	if d := l.opt.Placement.DiskOf(id); !d.Main() {
		return d
	}
	return nil
}

// takeSpace counts frames against the log's disk. If that has changed, they begin a new segment. The
// old one gets no footer, since its disk may be full or slow.
func (l *Log) takeSpace(frames []Frame) {
	p := l.opt.Placement
	if p == nil || len(frames) == 0 {
		return
	}
	bytes := int64(0)
	for i := range frames {
		bytes += l.storedSize(&frames[i])
	}
	if p.Take(bytes) != p.DiskOf(l.end.Segment) {
		l.fresh = true
	}
}

// store writes vec at the end of the open segment. After disks.ErrFull that segment is as it was
// before, and has ended.
func (l *Log) store(vec [][]byte, direct bool) error {
	end, d := l.end, l.dataDisk(l.end.Segment)
	if d == nil {
		return l.writev(vec, direct)
	}
	own := slices.Clone(vec)
	err := d.Write(func() error { return l.writev(own, direct) })
	if !errors.Is(err, disks.ErrFull) {
		return l.unlessMissing(err)
	}
	if err := d.Sync(func() error { return os.Truncate(l.path(end.Segment), end.Offset) }); err != nil {
		return err
	}
	if l.fresh = true; end.Offset > 0 {
		l.touched(end.Segment)
	}
	return err
}

func (l *Log) sync(id uint32, direct bool) error {
	if d := l.dataDisk(id); d != nil {
		return l.unlessMissing(d.Sync(func() error { return l.syncFile(id, direct) }))
	}
	return l.syncFile(id, direct)
}

// unlessMissing takes the log offline if err says that a file is gone from its data disk.
func (l *Log) unlessMissing(err error) error {
	if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if _, erased := os.Stat(l.dir); erased != nil {
		return err
	}
	l.opt.Placement.Fail(err)
	return l.opt.Placement.Failure()
}

// onDisk runs a short op on segment id, but does not wait for a disk that hangs.
func (l *Log) onDisk(id uint32, op func() error) error {
	if d := l.dataDisk(id); d != nil {
		return d.Read(op)
	}
	return op()
}

// readFrom appends to buf what read appends to an empty buffer. That one is its own, since a read from a
// hung disk may fill it long after d has gone offline.
func readFrom(d *disks.Disk, buf []byte, read func() ([]byte, error)) ([]byte, error) {
	var own []byte
	if err := d.Read(func() (err error) { own, err = read(); return err }); err != nil {
		return buf, err
	}
	if buf == nil {
		return own, nil
	}
	defer record.PutBuffer(own)
	return append(buf, own...), nil
}

// Reaches reports whether the file of segment id has so many bytes.
func (l *Log) Reaches(id uint32, bytes int64) bool {
	var info os.FileInfo
	return l.onDisk(id, func() (err error) { info, err = os.Stat(l.path(id)); return err }) == nil && info.Size() >= bytes
}

// Reopen measures the files again after their disk was offline, and forgets what was written to them without
// an fsync. The next frame begins a new segment. Nothing may append or delete meanwhile.
func (l *Log) Reopen() {
	found := &Log{dir: l.dir, opt: l.opt, segs: l.Segments()}
	found.measureFiles()
	l.fresh, l.dirty, l.made, l.active = true, nil, false, found.active
	l.mu.Lock()
	defer l.mu.Unlock()
	l.segs, l.bytes, l.hole = found.segs, found.bytes, found.hole
}

// SealedLast is ReadFooter for segment id. It returns false for any error.
func (l *Log) SealedLast(id uint32) (record.Offset, bool) {
	var last record.Offset
	var sealed bool
	if l.onDisk(id, func() (err error) { last, sealed, err = ReadFooter(l.path(id)); return err }) != nil {
		return 0, false
	}
	return last, sealed
}

// SizeOf returns the size of segment id, if there is one.
func (l *Log) SizeOf(id uint32) (bytes int64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if info := l.find(id); info != nil {
		return info.Bytes, true
	}
	return 0, false
}

// Superseded reports whether a segment after id is durable. Until then id may get appends, or owe an fsync.
func (l *Log) Superseded(id uint32) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.segs, func(info Info) bool { return info.ID > id && info.Safe })
}

// BeginMove keeps Punch from changing segment id while it is copied to another disk. end must be called
// once. It commits the copy, unless that is nil or Overwrite has changed the segment.
func (l *Log) BeginMove(id uint32) (end func(*disks.Copy) error) {
	l.moving.Store(id)
	return func(c *disks.Copy) error {
		if l.moving.Swap(0) != id || c == nil {
			return nil
		}
		defer l.files.drop(l.gid, id)
		return c.Commit()
	}
}
