package disks

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync/atomic"
)

// Placement is where one log's segments are, and where its next one goes. A log that never leaves the
// main disk has none; the methods that say so work on nil.
type Placement struct {
	set     *Set
	gid     uint32
	failure atomic.Pointer[error] // changes under Set.mu

	// Under Set.mu.
	damaged  bool             // the failure is the log's own, and lasts until a restart
	on       map[uint32]*Disk // by segment
	count    []int            // of those, by Disk.Index
	home     *Disk            // nil until it is asked for
	assigned bool             // an operator has chosen home, and all segments belong there
	unsaved  bool             // those two have changed
	recent   float64          // bytes written, decayed
	active   bool             // some of them since the last tick

	settling      int  // ticks until it may be consolidated
	consolidating bool // all segments belong at home, for now
}

// Place returns the placement of log gid; nil if the store has one disk.
func (s *Set) Place(gid uint32) *Placement {
	if !s.Several() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.placements[gid] == nil {
		s.placements[gid] = &Placement{set: s, gid: gid, on: map[uint32]*Disk{}, count: make([]int, len(s.all))}
	}
	return s.placements[gid]
}

// Failure returns why the log is offline, or nil. It works on nil.
func (p *Placement) Failure() error {
	if p == nil || p.failure.Load() == nil {
		return nil
	}
	return *p.failure.Load()
}

// Fail takes this log alone offline, for a file on a data disk that is missing or unreadable.
func (p *Placement) Fail(why error) {
	err := fmt.Errorf("the log is %w: %s", ErrOffline, why.Error())
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if p.Failure() == nil || p.mayResume() {
		p.failure.Store(&err)
		p.damaged = true
		p.set.Log.Error("a replica is offline because of its files on a data disk", "err", why)
	}
}

// MayResume reports whether the log is offline only because of disks that are back. It works on nil.
func (p *Placement) MayResume() bool {
	if p.Failure() == nil {
		return false
	}
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	return p.mayResume()
}

func (p *Placement) mayResume() bool {
	return !p.damaged && !slices.ContainsFunc(p.set.all, func(d *Disk) bool { return p.count[d.Index] > 0 && d.Failure() != nil })
}

// Resume ends the log's failure if it may, and otherwise returns it.
func (p *Placement) Resume() error {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if p.mayResume() {
		p.failure.Store(nil)
	}
	return p.Failure()
}

// Read is Disk.Read for an op that may use any of the log's disks.
func (p *Placement) Read(op func() error) error {
	for _, d := range p.DataDisks() {
		inner := op
		op = func() error { return d.Read(inner) }
	}
	return op()
}

// Verify probes the log's data disks, which tells a failed disk from a damaged file, and returns
// Failure. It works on nil.
func (p *Placement) Verify() error {
	for _, d := range p.DataDisks() {
		if p.Failure() == nil {
			_ = d.change(d.probe) // an error has taken the log offline, unless the disk is only full
		}
	}
	return p.Failure()
}

// DataDisks returns those that have a segment of the log. It works on nil.
func (p *Placement) DataDisks() (used []*Disk) {
	if p == nil {
		return nil
	}
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	for _, d := range p.set.all[1:] {
		if p.count[d.Index] > 0 {
			used = append(used, d)
		}
	}
	return used
}

// OnSlowDisk reports whether a segment of the log is on one. It works on nil.
func (p *Placement) OnSlowDisk() bool {
	if p == nil {
		return false
	}
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	return slices.ContainsFunc(p.set.all, func(d *Disk) bool { return d.slow && p.count[d.Index] > 0 })
}

// DiskOf returns the disk of a segment; the main one if there is no such segment.
func (p *Placement) DiskOf(segment uint32) *Disk {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if d := p.on[segment]; d != nil {
		return d
	}
	return p.set.all[0]
}

// note records that a segment is on d; nil: it is gone.
func (p *Placement) note(segment uint32, d *Disk) {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if was := p.on[segment]; was != nil {
		was.segments--
		p.count[was.Index]--
		delete(p.on, segment)
	}
	if d == nil || p.set.placements[p.gid] != p { // or the log was erased meanwhile
		return
	}
	p.on[segment] = d
	d.segments++
	p.count[d.Index]++
	if err := d.Failure(); err != nil {
		p.failure.CompareAndSwap(nil, &err)
	}
}

// Home returns the disk that the log writes to.
func (p *Placement) Home() *Disk { return p.Take(0) }

// Take returns the disk for so many more bytes of the log, and counts them as written.
func (p *Placement) Take(bytes int64) *Disk {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if p.home == nil || p.home.rankFor(true) != usable {
		p.chooseHome()
	}
	p.recent, p.active = p.recent+float64(bytes), p.active || bytes > 0
	p.home.load += float64(bytes)
	p.home.take(bytes)
	return p.home
}

// take counts bytes that are about to be written; Set.mu is held.
func (d *Disk) take(bytes int64) {
	d.free.Add(-bytes)
	d.full = d.full || d.room() < 0
}

// Assign makes d the home of the log, and the place of all its segments. That holds until d is full,
// slow, draining or offline. bytes have to be copied there.
func (p *Placement) Assign(d *Disk, bytes int64) error {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	switch {
	case p.Failure() != nil:
		return p.Failure()
	case d.Failure() != nil:
		return d.Failure()
	case d.draining || d.cordoned && d != p.home:
		return fmt.Errorf("%s: %w", d.Path, ErrCordoned)
	case d.ReadOnly():
		return fmt.Errorf("%s is read-only", d.Path)
	case d.full || bytes > 0 && d.room() < bytes+resumeBytes:
		return fmt.Errorf("%s: %w", d.Path, ErrFull)
	}
	p.setHome(d, true)
	return nil
}

// Moving reports whether the log was assigned to a disk that does not have all its segments yet.
func (p *Placement) Moving() bool {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	return p.assigned && p.count[p.home.Index] < len(p.on)
}

// Misplaced returns the segments that should move to the log's home, ascending; none while no disk has room.
func (p *Placement) Misplaced() (segments []uint32) {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if !slices.ContainsFunc(p.set.all, p.leaves) {
		return nil
	}
	if p.destination(0) == nil { // a full node need not list all its segments at each tick
		for _, d := range p.set.all {
			d.noDestination = d.noDestination || p.leaves(d)
		}
		return nil
	}
	for segment, d := range p.on {
		if p.leaves(d) {
			segments = append(segments, segment)
		}
	}
	slices.Sort(segments)
	return segments
}

// Leaves reports whether a segment is still misplaced.
func (p *Placement) Leaves(segment uint32) bool {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	return p.on[segment] != nil && p.leaves(p.on[segment])
}

// leaves reports whether the log has segments on d that belong at its home; Set.mu is held.
func (p *Placement) leaves(d *Disk) bool {
	if p.count[d.Index] == 0 || p.home == nil || p.home == d || p.Failure() != nil {
		return false
	}
	relieves := (d.full || d.slowFor >= evacuateTicks) && d.device.Load() != p.home.device.Load()
	return p.assigned || p.consolidating || d.draining || relieves
}

// Destination returns the disk for a misplaced segment of this size, and counts it as written there.
// It is nil if the segment may stay, or no disk has room.
func (p *Placement) Destination(segment uint32, bytes int64) *Disk {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	from := p.on[segment]
	if from == nil || !p.leaves(from) {
		return nil
	}
	to := p.destination(bytes)
	if from.noDestination = to == nil; to == nil {
		return nil
	}
	if to != p.home {
		p.setHome(to, false)
	}
	if !p.leaves(from) {
		return nil
	}
	to.take(bytes)
	return to
}

// destination is the home if so many bytes can move there, or else the disk with the most room that can
// take them, or nil; Set.mu is held.
func (p *Placement) destination(bytes int64) (best *Disk) {
	for _, d := range p.set.all {
		switch {
		case d.rankFor(d == p.home) != usable:
		case d.room() < bytes+resumeBytes: // or the move would fill it, and cause the next one
		case d == p.home:
			return d
		case best == nil || d.room() > best.room():
			best = d
		}
	}
	return best
}

// Unsaved returns the value for Restore, once after each change; otherwise nil. It works on nil.
func (p *Placement) Unsaved() []byte {
	if p == nil {
		return nil
	}
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if p.home == nil {
		p.chooseHome()
	}
	if !p.unsaved {
		return nil
	}
	p.unsaved = false
	value := binary.BigEndian.AppendUint32(nil, p.home.Number)
	if p.assigned {
		return append(value, 1)
	}
	return append(value, 0)
}

// Restore sets the home that Unsaved has returned. A log without one has been on the main disk.
func (p *Placement) Restore(value []byte) {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if len(value) != 5 {
		p.setHome(p.set.all[0], false)
	} else if d := p.set.byNumber(binary.BigEndian.Uint32(value)); d != nil {
		p.setHome(d, value[4] == 1)
	}
	p.unsaved = false
}
