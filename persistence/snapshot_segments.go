package persistence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// snapshotLog is one log as a snapshot sees it.
type snapshotLog struct {
	log   *Log
	gid   uint32
	start record.Offset
	gen   generation       // number 0: the log was never compacted
	sizes map[uint32]int64 // of its segments, by id
}

// snapshotSegment is a segment that a hard link keeps on disk until it is copied.
type snapshotSegment struct {
	log        *Log // nil for a shared segment
	id         uint32
	path, link string
	size       int64 // the part that belongs to the snapshot
}

// pin links the segments of l up to its position, its pack segments, and those of its current generation.
func (p *Snapshot) pin(l *Log) error {
	x := &snapshotLog{log: l, gid: l.gid, sizes: map[uint32]int64{}}
	p.logs[l.gid] = x
	start, err := p.get(logKey(l.gid, 'f'))
	if err != nil {
		return err
	}
	if start != nil {
		x.start = offsetOf(start)
	}
	all := segment.Position{Segment: segment.All, Offset: math.MaxInt64}
	v, err := p.get(generationKey(l.gid))
	if err == nil && v != nil {
		if x.gen, _, err = decodeGeneration(v); err == nil {
			err = p.pinFolder(x, l.generationDir(x.gen.number), all)
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(p.pinFolder(x, l.packs.segs.Folder(), all), p.pinToPosition(x, l.segs.Folder()))
}

func (p *Snapshot) pinToPosition(x *snapshotLog, dir string) error {
	v, err := p.get(logKey(x.gid, 'p'))
	if err != nil || v == nil {
		return err
	}
	end, err := decodePosition(v)
	if err != nil {
		return err
	}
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
		seg := snapshotSegment{log: x.log, id: id, path: segment.Path(dir, id)}
		seg.link = filepath.Join(p.s.dir.snapshotDir(), fmt.Sprintf("%08x-%08x", x.gid, id))
		if err := os.Link(seg.path, seg.link); err != nil {
			return fmt.Errorf("a backup needs hard links within the data directory: %w", err)
		}
		info, err := os.Stat(seg.link)
		if err != nil {
			return err
		}
		if seg.size = info.Size(); id == end.Segment {
			seg.size = min(seg.size, end.Offset)
		}
		x.sizes[id] = seg.size
		p.Info.Bytes += seg.size
		p.segments = append(p.segments, seg)
	}
	return nil
}

// checkEntry returns *ErrDamaged if kv is a live entry whose batch the snapshot lacks.
func (p *Snapshot) checkEntry(kv KV) error {
	k := kv.Key
	if len(k) < 14 || k[0] != spaceLog {
		return nil
	}
	x, last := p.logs[binary.BigEndian.Uint32(k[1:])], offsetOf(k)
	if x == nil || last < x.start {
		return nil
	}
	written := k[5] == 'o' && last >= x.gen.to
	compacted := k[5] == 'w' && binary.BigEndian.Uint32(k[6:]) == x.gen.number
	if !written && !compacted {
		return nil
	}
	value, err := decodeValue(k, kv.Value)
	switch {
	case err != nil:
		return x.log.damaged(last, last+1, err.Error())
	case len(value.Extents) == 0 && !whole(kv.Value):
		return x.log.damaged(value.Base, last+1, "checksum mismatch")
	}
	for _, e := range value.Extents {
		live := e.Last >= x.start && (compacted || e.Last >= x.gen.to)
		if live && max(x.sizes[e.Segment], p.shared.sizes[e.Segment]) < e.To {
			return x.log.damaged(value.Base, last+1, fmt.Sprintf("segment %08x is missing or truncated", e.Segment))
		}
	}
	return nil
}

// Segments calls fn with the path within the store's directory and the content of every
// segment. Each is verified first, and released afterwards. It returns *ErrDamaged if a
// live batch is damaged.
func (p *Snapshot) Segments(fn func(name string, content io.Reader) error) error {
	for ; len(p.segments) > 0; p.segments = p.segments[1:] {
		if err := p.copySegment(p.segments[0], fn); err != nil {
			return err
		}
	}
	return nil
}

func (p *Snapshot) copySegment(seg snapshotSegment, fn func(string, io.Reader) error) error {
	name, err := filepath.Rel(p.s.dir.path, seg.path)
	if err != nil {
		return err
	}
	var f *os.File
	if err := p.use(func() (err error) { f, err = os.Open(seg.link); return err }); err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read only
	if err := p.verify(seg, f); err != nil {
		return err
	}
	if err := fn(filepath.ToSlash(name), spaceChecked{p, io.NewSectionReader(f, 0, seg.size)}); err != nil {
		return err
	}
	return p.use(func() error { return os.Remove(seg.link) })
}

// verify checks the frames of a segment. A bad frame may be the torn tail of an old crash,
// so it is damage only if an entry points to a batch that cannot be read.
func (p *Snapshot) verify(seg snapshotSegment, f *os.File) error {
	_, bad, err := segment.Scan(f, seg.size, segment.Position{Segment: seg.id}, func(*segment.Frame) error { return nil })
	if err != nil {
		return fmt.Errorf("%s: %w", seg.path, err)
	}
	if bad == nil {
		return nil
	}
	return p.use(func() error {
		if seg.log != nil {
			return seg.log.verifySegment(seg.id)
		}
		for _, x := range p.logs {
			if err := x.log.verifySegment(seg.id); err != nil {
				return err
			}
		}
		return nil
	})
}

// verifySegment reads the live batches that need segment id.
func (l *Log) verifySegment(id uint32) error {
	within := span{first: math.MaxInt64}
	err := l.scanValues(l.Start(), func(x indexValue, from record.Offset) error {
		if x.Needs(from, func(other uint32) bool { return other == id }) {
			within = span{min(within.first, x.Base), x.Last + 1}
		}
		return nil
	})
	if err != nil { // Entries tells damage from a truncation
		within = span{0, math.MaxInt64}
	}
	var damage *ErrDamaged
	err = l.Entries(within.first, func(e Entry) bool {
		if e.at.Segment != id {
			return e.Base < within.next
		}
		b, err := l.Read(e, nil)
		record.PutBuffer(b)
		return !errors.As(err, &damage)
	})
	if damage != nil {
		return damage
	}
	if errors.Is(err, ErrCut) {
		return nil // raft truncated the log meanwhile
	}
	return err
}

// spaceChecked is a reader that fails as soon as checkSpace does.
type spaceChecked struct {
	p *Snapshot
	r io.Reader
}

func (c spaceChecked) Read(b []byte) (int, error) {
	if err := c.p.checkSpace(); err != nil {
		return 0, err
	}
	return c.r.Read(b)
}

const (
	snapshotSpaceEvery = 250 * time.Millisecond
	// snapshotPinnedMax is how many bytes of deleted segments a snapshot may keep on a full volume.
	snapshotPinnedMax = 16 << 20
)

// checkSpace fails the snapshot if the store refuses writes while deleted segments are on
// disk only for the snapshot's sake: the node matters more than one backup.
func (p *Snapshot) checkSpace() error {
	if time.Since(p.checked) < snapshotSpaceEvery {
		return nil
	}
	p.checked = time.Now()
	full := p.s.space.writable()
	if !errors.Is(full, ErrNoSpace) {
		return full
	}
	pinned := int64(0)
	for _, seg := range p.segments {
		var st unix.Stat_t
		if unix.Stat(seg.link, &st) == nil && st.Nlink == 1 {
			pinned += st.Size
		}
	}
	if pinned > snapshotPinnedMax {
		return fmt.Errorf("backup cancelled to free %d MiB of deleted segments; run it again, to a faster target: %w", pinned>>20, full)
	}
	return nil
}
