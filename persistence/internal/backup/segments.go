package backup

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/sparse"
	"github.com/sluicehq/sluice/persistence/internal/batchio"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// snapshotLog is one log as a snapshot sees it.
type snapshotLog struct {
	log      *index.Log // nil for the shared segments
	gid      uint32
	start    record.Offset
	mark     layout.Mark
	gen      index.Generation // number 0: the log was never compacted
	position uint32           // the segment in which a replay begins
	segments map[uint32]*snapshotSegment
	first    map[uint32]segment.Place // its first live payload in each segment, shared ones included
}

func newSnapshotLog(l *index.Log, gid uint32) *snapshotLog {
	return &snapshotLog{log: l, gid: gid, segments: map[uint32]*snapshotSegment{}, first: map[uint32]segment.Place{}}
}

// snapshotSegment is a segment that a hard link keeps on disk until it is copied.
type snapshotSegment struct {
	of         *snapshotLog
	id         uint32
	path, link string
	disk       *disks.Disk  // of link; the segment may have moved since
	size       int64        // the part that belongs to the snapshot
	hole       segment.Hole // its dead beginning
	liveTo     int64        // the end of its last live payload; 0 if it has none
}

func (seg *snapshotSegment) release() error {
	return seg.disk.UnlinkForBackup(seg.link)
}

func (seg *snapshotSegment) stat() (os.FileInfo, error) {
	return onDisk(seg.disk, func() (os.FileInfo, error) { return os.Stat(seg.link) })
}

// pin links the segments of l up to its position, its pack segments, and those of its current generation.
func (p *Snapshot) pin(l *index.Log) error {
	x := newSnapshotLog(l, l.GID)
	p.logs[l.GID] = x
	start, err := p.txn.Get(keys.Log(l.GID, keys.Start))
	if err != nil {
		return err
	}
	if start != nil {
		x.start = keys.OffsetOf(start)
	}
	if v, err := p.txn.Get(keys.Log(l.GID, keys.Mark)); err == nil {
		if mark, err := layout.DecodeMark(v); err == nil { // without one, all entries are kept
			x.mark = mark
		}
	}
	all := segment.Position{Segment: segment.All, Offset: math.MaxInt64}
	v, err := p.txn.Get(keys.Generation(l.GID))
	if err == nil && v != nil {
		if x.gen, _, err = index.DecodeGeneration(v); err == nil {
			err = p.pinFolder(x, l.GenerationDir(x.gen.Number), all)
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(p.pinFolder(x, l.Packs.Folder(), all), p.pinToPosition(x, l.Segs.Folder()))
}

func (p *Snapshot) pinToPosition(x *snapshotLog, dir string) error {
	v, err := p.txn.Get(keys.Log(x.gid, keys.Position))
	if err != nil || v == nil {
		return err
	}
	end, err := layout.DecodePosition(v)
	if err != nil {
		return err
	}
	x.position = end.Segment
	return p.pinFolder(x, dir, end)
}

func (p *Snapshot) pinFolder(x *snapshotLog, dir string, end segment.Position) error {
	ids, err := segment.List(dir)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if id > end.Segment {
			break
		}
		seg := &snapshotSegment{of: x, id: id, path: segment.Path(dir, id)}
		onMain := filepath.Join(p.s.Dir.SnapshotDir(), fmt.Sprintf("%08x-%08x", x.gid, id))
		if seg.disk, seg.link, err = p.s.Dir.Disks.LinkForBackup(seg.path, onMain); err != nil {
			return fmt.Errorf("a backup needs hard links within each data directory: %w", err)
		}
		info, err := seg.stat()
		if err != nil {
			return err
		}
		if seg.size = info.Size(); id == end.Segment {
			seg.size = min(seg.size, end.Offset)
		}
		x.segments[id] = seg
		p.segments = append(p.segments, seg)
	}
	return nil
}

// Segments calls fn with the path within the store's directory and the content of every
// segment that is needed, with zeros in place of dead frames. Each is verified first, and
// released afterwards. It returns *ErrDamaged if a live batch is damaged.
func (p *Snapshot) Segments(fn func(name string, content io.Reader) error) error {
	if p.damage != nil {
		return p.damage
	}
	for ; len(p.segments) > 0; p.segments = p.segments[1:] {
		if err := p.copySegment(p.segments[0], fn); err != nil {
			return err
		}
	}
	return nil
}

func (p *Snapshot) copySegment(seg *snapshotSegment, fn func(string, io.Reader) error) error {
	name, err := filepath.Rel(p.s.Dir.Path, seg.path)
	if err != nil {
		return err
	}
	err = p.export(seg, func(file segment.Export) error {
		var content io.Reader
		flaws, err := onDisk(seg.disk, func() (flaws segment.Flaws, err error) {
			content, flaws, err = file.Content(seg.hole, p.deadShared)
			return flaws, err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", seg.path, err)
		}
		if flaws.Gap < seg.liveTo {
			if err := p.verifyBatches(seg, flaws.Garbage); err != nil {
				return err
			}
		}
		if !seg.disk.Main() {
			content = &diskReader{disk: seg.disk, content: content}
		}
		return fn(filepath.ToSlash(name), sparse.Checked(content, p.checkSpace))
	})
	return p.use(func() error { // ErrClosed comes first: it explains a missing link
		if err != nil {
			return err
		}
		return seg.release()
	})
}

// export opens the link of seg for fn.
func (p *Snapshot) export(seg *snapshotSegment, fn func(segment.Export) error) error {
	f, err := onDisk(seg.disk, func() (*os.File, error) { return os.Open(seg.link) })
	if err != nil {
		return err
	}
	defer func() { _ = seg.disk.Do(f.Close) }() // read only
	return fn(segment.Export{File: f, GID: seg.of.gid, ID: seg.id, Size: seg.size, Cipher: p.s.Dir.Cipher})
}

// verifyBatches is for a segment with a bad frame. That may be a dead one, so it is damage
// only if an entry points to a batch that cannot be read.
func (p *Snapshot) verifyBatches(seg *snapshotSegment, garbage int64) error {
	return p.use(func() error {
		if seg.of.log != nil {
			return seg.of.verify(seg, garbage)
		}
		for _, x := range p.logs {
			if _, needs := x.first[seg.id]; !needs {
				continue
			}
			if err := x.verify(seg, garbage); err != nil {
				return err
			}
		}
		return nil
	})
}

// verify asks the running log, since the snapshot's transaction is closed. That log cannot vouch
// for batches that it has dropped meanwhile, so garbage among those fails the backup too.
func (x *snapshotLog) verify(seg *snapshotSegment, garbage int64) error {
	from, err := verifySegment(x.log, seg.id)
	dropped := x.log.Start() > x.start || x.log.Rewritten() > x.gen.To
	if err == nil && dropped && from > x.first[seg.id].Offset && garbage < min(from, seg.liveTo) {
		return fmt.Errorf("%s is damaged at byte %d, in records that were removed during the backup: run it again", seg.path, garbage)
	}
	return err
}

// verifySegment reads the live batches that need segment id. It returns the position of the first,
// or math.MaxInt64.
func verifySegment(l *index.Log, id uint32) (int64, error) {
	within := layout.Span{First: math.MaxInt64}
	err := l.ScanValues(l.Start(), func(x layout.IndexValue, from record.Offset) error {
		if x.Needs(from, func(other uint32) bool { return other == id }) {
			within = layout.Span{First: min(within.First, x.Base), Next: x.Last + 1}
		}
		return nil
	})
	if err != nil { // Entries tells damage from a truncation
		within = layout.Span{First: 0, Next: math.MaxInt64}
	}
	var damage *health.ErrDamaged
	first := int64(math.MaxInt64)
	err = l.Entries(within.First, func(e layout.Entry) bool {
		if e.At.Segment != id {
			return e.Base < within.Next
		}
		b, err := batchio.Read(l, e, nil)
		record.PutBuffer(b)
		if err == nil {
			first = min(first, e.At.Offset)
		}
		return !errors.As(err, &damage)
	})
	if damage != nil {
		return first, damage
	}
	if offline := l.Placement.Failure(); offline != nil { // nothing could be read
		return first, offline
	}
	if errors.Is(err, index.ErrTruncated) {
		return first, nil // raft truncated the log meanwhile
	}
	return first, err
}

// checkOnline refuses a backup that would lack a log.
func checkOnline(logs []*index.Log) error {
	for _, l := range logs {
		if err := l.Placement.Failure(); err != nil {
			return fmt.Errorf("the backup would lack log %s: %w; bring the disk back, or wait until the replica is refilled; if it was the only one, see sluice check", l.Name, err)
		}
	}
	return nil
}

// onDisk is Disk.Read for an op with a result. All of a snapshot's I/O on segments goes through that,
// so that a hung disk holds up neither the next backup nor the node's stop.
func onDisk[T any](d *disks.Disk, op func() (T, error)) (T, error) {
	var result, none T
	if err := d.Read(func() (err error) { result, err = op(); return err }); err != nil {
		return none, err
	}
	return result, nil
}

// diskReader reads a segment on a data disk.
type diskReader struct {
	disk    *disks.Disk
	content io.Reader
	buf     []byte // a read that hangs must not keep the caller's
}

func (r *diskReader) SkipHole() (int64, error) {
	return onDisk(r.disk, func() (int64, error) { return sparse.SkipHole(r.content) })
}

func (r *diskReader) Read(b []byte) (int, error) {
	r.buf = slices.Grow(r.buf[:0], len(b))
	buf := r.buf[:len(b)]
	var readErr error // may come with bytes
	n, err := onDisk(r.disk, func() (n int, _ error) {
		n, readErr = r.content.Read(buf)
		return n, nil
	})
	if err != nil {
		return 0, err
	}
	return copy(b, buf[:n]), readErr
}
