package disks

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/encoding/sparse"
)

const (
	// CopyChunk is the most that one Copy.Step takes.
	CopyChunk = 1 << 20
	// An fsync after each copySync keeps those of appends from waiting for a whole segment.
	copySync = 8 * CopyChunk
)

// OpMove is each step of a Copy, for fault injection.
const OpMove = "segment.move"

// stagingPath is where a segment's new file or link waits to be renamed over the old one.
func (s *Set) stagingPath() string { return filepath.Join(s.Main, Folder, "moving") }

// Copy is a segment on its way to another disk. A store has one at a time. The segment must not
// change between BeginCopy and Commit.
type Copy struct {
	p        *Placement
	segment  uint32
	path     string // its name
	from, to *Disk
	file     string   // on to
	out      *os.File // one descriptor for all writes, so that its fsync reports their errors
	done     int64
	buf      []byte // never reused: see Disk.Do
	release  func()

	renamed, durable bool
}

// BeginCopy starts to move the segment called path to a disk. The caller calls Close.
func (p *Placement) BeginCopy(segment uint32, path string, to *Disk) (c *Copy, err error) {
	c = &Copy{p: p, segment: segment, path: path, from: p.DiskOf(segment), to: to, file: to.File(p.gid, segment), buf: make([]byte, CopyChunk)}
	if c.from == to { // both are the main disk, since the segment was deleted
		return nil, os.ErrNotExist
	}
	if to.Main() {
		c.file = p.set.stagingPath()
	}
	if c.release, err = to.hold(); err != nil {
		return nil, err
	}
	if err := to.createFile(c.file); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Step copies the next chunk, and returns how many bytes it has written. A punched hole stays one.
// After the last step the copy is durable.
func (c *Copy) Step() (written int, last bool, err error) {
	var chunk []byte
	if err := c.from.Read(func() (err error) { chunk, err = c.read(); return err }); err != nil {
		return 0, false, err
	}
	at, last := c.done, len(chunk) < CopyChunk
	if c.done += int64(len(chunk)); !last && sparse.Zero(chunk) {
		return 0, false, nil
	}
	return len(chunk), last, c.to.Write(func() error { return c.write(chunk, at, last) })
}

func (c *Copy) read() ([]byte, error) {
	f, err := os.Open(c.path)
	if err != nil {
		return nil, err
	}
	n, err := f.ReadAt(c.buf, c.done)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return c.buf[:n], errors.Join(err, f.Close())
}

func (c *Copy) write(chunk []byte, at int64, last bool) (err error) {
	if err := c.p.set.Before(OpMove, c.file); err != nil {
		return err
	}
	if c.out == nil {
		if c.out, err = os.OpenFile(c.file, os.O_WRONLY, 0); err != nil {
			return err
		}
	}
	end := at + int64(len(chunk))
	if _, err = c.out.WriteAt(chunk, at); err == nil && last {
		err = c.out.Truncate(end)
	}
	if err == nil && (last || end%copySync == 0) {
		err = c.out.Sync()
	}
	return err
}

// Commit makes the copy the segment's file. The caller then drops its descriptors of the old one,
// also after an error.
func (c *Copy) Commit() error {
	if _, err := os.Lstat(c.path); err != nil { // the segment was deleted
		return err
	}
	staged := c.p.set.stagingPath()
	if !c.to.Main() {
		if err := errors.Join(remove(staged), c.p.link(c.to, c.segment, c.path, staged), c.to.Failure()); err != nil {
			return err
		}
		// The link's content must be on disk before it replaces anything.
		if err := durable.SyncDir(filepath.Dir(staged)); err != nil {
			return err
		}
	}
	if err := c.p.set.Before(OpMove, c.path); err != nil {
		return err
	}
	if err := os.Rename(staged, c.path); err != nil {
		return err
	}
	err := errors.Join(c.p.set.Before(OpMove, c.path), durable.SyncDir(filepath.Dir(c.path)))
	c.renamed, c.durable = true, err == nil
	c.p.note(c.segment, c.to)
	return err
}

// Close deletes the file that does not count.
func (c *Copy) Close() {
	defer c.release()
	_ = c.to.Do(func() error { return c.out.Close() }) // on an offline disk, the garbage collector does it
	switch {
	case !c.renamed:
		c.to.discard(c.file)
	case c.durable && !c.from.Main():
		c.from.discard(c.from.File(c.p.gid, c.segment))
	}
}

// A log changes its home whenever that is slow or full for a moment, or the disks drift apart. Left at
// that, every log would in time have segments on every disk, and one failure would cost them all. So
// a log is brought back onto one disk, unless that would make the disks uneven.

// settleTicks pass between a change of home and a consolidation, and after one that was not possible.
const settleTicks = 120

// Scattered reports whether the log has segments away from its home, and is due for Consolidate.
func (p *Placement) Scattered() bool {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	return p.scattered()
}

func (p *Placement) scattered() bool {
	return p.settling == 0 && p.home != nil && !p.assigned && p.Failure() == nil && p.count[p.home.Index] < len(p.on)
}

// Consolidate chooses one disk for a scattered log with these bytes, and makes that its home. It then
// calls move, during which the segments elsewhere are misplaced. If move reports progress, the next
// call continues.
func (p *Placement) Consolidate(bytes map[*Disk]int64, move func() (progress bool)) {
	progress := p.beginConsolidation(bytes) && move()
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	p.consolidating = false
	if !progress {
		p.settling = settleTicks
	}
}

func (p *Placement) beginConsolidation(bytes map[*Disk]int64) bool {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if !p.scattered() {
		return false
	}
	var parts []part
	for _, d := range p.set.all {
		if d != p.home && p.count[d.Index] == 0 {
			continue
		}
		if d.slow { // it recovers, or is evacuated
			return false
		}
		parts = append(parts, part{d.candidate(false), d, float64(bytes[d])})
	}
	to := consolidateOn(parts)
	if to < 0 {
		return false
	}
	if parts[to].disk != p.home {
		p.setHome(parts[to].disk, false)
	}
	p.consolidating, p.settling = true, 0
	return true
}

// part is what a log has on one disk.
type part struct {
	candidate
	disk  *Disk
	bytes float64
}

// consolidateOn returns the largest part whose disk can take the others; -1 if there is none.
func consolidateOn(parts []part) int {
	best := -1
	for i := range parts {
		if takesAll(parts, i) && (best < 0 || parts[i].bytes > parts[best].bytes) {
			best = i
		}
	}
	return best
}

// takesAll reports whether the disk of parts[to] has room for the whole log, and the log would then
// have no reason to return to one of the others.
func takesAll(parts []part, to int) bool {
	target, emptiest := parts[to], 0.0
	for i, source := range parts {
		if i == to {
			continue
		}
		target.room -= source.bytes
		source.room += source.bytes
		if source.rank == usable {
			emptiest = max(emptiest, source.share())
		}
	}
	return target.rank == usable && target.room >= resumeBytes && emptiest <= target.share()+tolerance
}
