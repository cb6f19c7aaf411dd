package persistence

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
)

// ErrNoSpace answers writes while the volume is nearly full. A volume that is
// really full would end the process: Badger maps sparse files.
var ErrNoSpace = errors.New("not enough disk space")

// Priority says how much of the reserve, the last Options.MinFree bytes of the
// volume, a write may use.
type Priority uint8

const (
	// PriorityRecords is for new records. They never use the reserve.
	PriorityRecords Priority = iota
	// PriorityMaintenance is for bulk writes that lead to free space, such as
	// packing. They may use half of the reserve.
	PriorityMaintenance
	// PriorityProgress is for what keeps clients going: committed offsets and
	// transaction state. It leaves what Badger needs for its next flush.
	PriorityProgress
	// PriorityCritical is for what it takes to free space: metadata, raft state,
	// trims and deletions. Writes without records have it.
	PriorityCritical
)

// space admits writes by priority, so that the volume never fills up.
type space struct {
	dir  string
	log  *slog.Logger
	stat func(dir string) (size, free int64, err error)
	// pending is the space that work in progress will take: appends that are not
	// written yet, and Badger's next steps.
	pending func() int64
	holds   func() string // see DiskStatus.Holds
	health  *health

	mu      sync.Mutex
	ballast ballast
	scratch scratchBytes // of all borrowers

	min     int64 // the reserve: free bytes below which records are refused
	checked time.Time
	free    int64 // as it was then
	needs   int64 // pending then; measured only inside the reserve
	handed  int64 // bytes taken since
	shut    bool  // records are refused until much more than min is free

	simulateFull bool // see Store.SimulateFullDisk
}

const (
	spaceEvery  = 100 * time.Millisecond
	spaceBytes  = 8 << 20
	spaceMargin = 16 << 20  // least that is free above min when a shut gate opens
	minFree     = 500 << 20 // Flume's minimumRequiredSpace
	minFreeLeft = 192 << 20 // what memtables, their flush and a compaction need

	pendingEvery   = 1 << 20   // bytes of the reserve between two estimates of pending work
	criticalFloor  = 512 << 10 // nothing is written below this
	criticalBudget = 2 << 20   // kept from PriorityProgress for PriorityCritical
)

func (g *space) init() error {
	size, _, err := g.stat(g.dir)
	if err != nil {
		return err
	}
	if g.min == 0 {
		g.min = minFreeOf(size)
	}
	g.ballast = findBallast(g.dir)
	return nil
}

// minFreeOf is what stays free on a volume of size bytes.
func minFreeOf(size int64) int64 { return min(minFree, max(size/20, minFreeLeft)) }

// check admits w. Records that were not admitted before have PriorityRecords;
// everything else is small or frees space, and has PriorityCritical.
func (g *space) check(w *Write) error {
	size, p := int64(0), PriorityCritical
	for i := range w.Appends {
		if a := &w.Appends[i]; !w.Admitted && (a.Count > 0 || a.Index == 0) {
			size += int64(len(a.Payload))
			p = PriorityRecords
		}
	}
	for _, kv := range w.Sets {
		size += int64(len(kv.Value))
	}
	// A sweep may write more tombstones than fit. It stops while Badger can still
	// flush, unlinks its segments, and continues in the space that this frees.
	if len(w.Deletes) >= tendKeys && len(w.Appends)+len(w.Trims) == 0 {
		p, size = PriorityProgress, size+int64(len(w.Deletes))*changeBytes
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.take(p, size)
}

// take counts size bytes that will be written, or refuses them; g.mu is held.
func (g *space) take(p Priority, size int64) error {
	// Close to the floors the estimate has to err on the safe side: a write to Badger
	// takes its size twice, in the log and in the flush, and an early reading
	// would forget what was admitted and is not submitted yet.
	careful := g.free < g.min && p >= PriorityProgress
	if !careful && g.handed+size > spaceBytes || time.Since(g.checked) > spaceEvery {
		if err := g.read(); err != nil {
			return err
		}
	}
	if g.free < g.min && p >= PriorityProgress {
		size = 2*size + entryBytes
		if (g.handed+size)/pendingEvery != g.handed/pendingEvery { // a compaction may have come due
			g.needs = g.pending()
		}
	}
	var err error
	if p == PriorityRecords {
		err = g.admit(size)
	} else {
		err = g.useReserve(p, size)
	}
	if err == nil {
		g.handed += size
	}
	return err
}

// look answers as check would for an append.
func (g *space) look() error {
	if err := g.read(); err != nil {
		return err
	}
	return g.admit(0)
}

// shutAt is the free space below which records are refused. The ballast is part of
// the reserve, and so is Scratch.
func (g *space) shutAt() int64 { return g.min - g.ballast.size - min(g.scratch.used, g.min/2) }

// resumeAt is the free space at which a shut gate opens.
func (g *space) resumeAt() int64 { return g.shutAt() + max(g.min/8, spaceMargin) }

func (g *space) progressFloor() int64 { return min(g.needs+criticalBudget, g.min/2) }

// admit refuses records of size bytes that would reach into the reserve. The
// margin keeps Badger's own churn from opening and shutting the gate.
func (g *space) admit(size int64) error {
	g.keepBallast()
	was := g.shut
	switch left := g.free - g.handed - size; {
	case left < g.shutAt():
		g.shut = true
	case left >= g.resumeAt():
		g.shut = false
	}
	switch {
	case g.shut && !was:
		g.log.Warn("disk is full: new records are refused; "+g.status().remedy(),
			"dir", g.dir, "free", g.free, "resume_at", g.resumeAt())
	case was && !g.shut:
		g.log.Info("disk has space again: records are accepted", "dir", g.dir, "free", g.free)
	}
	if g.shut {
		return fmt.Errorf("%w: %s", ErrNoSpace, g.status())
	}
	return nil
}

// useReserve refuses size bytes that would leave less than the floor of p.
func (g *space) useReserve(p Priority, size int64) error {
	progress := g.progressFloor()
	floor := progress
	switch p {
	case PriorityMaintenance:
		floor = g.min / 2
	case PriorityCritical:
		floor = min(criticalFloor, progress)
	}
	if p != PriorityMaintenance && g.free-g.handed-size < progress {
		if err := g.releaseBallast(); err != nil {
			return err
		}
	}
	if g.free-g.handed-size < floor {
		return g.exhausted(floor + size)
	}
	return nil
}

func (g *space) exhausted(need int64) error {
	return fmt.Errorf("%w: %s has %s free and this needs %s; free space on that volume or enlarge it", ErrNoSpace, g.dir, formatBytes(g.free), formatBytes(need))
}

// ensure checks that need bytes are free, and gives up the ballast if it must.
func (g *space) ensure(need int64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.read(); err != nil || g.free >= need {
		return err
	}
	if err := g.releaseBallast(); err != nil || g.free >= need {
		return err
	}
	return g.exhausted(need)
}

func (g *space) read() error {
	_, free, err := g.stat(g.dir)
	if err != nil {
		return err
	}
	free = g.visible(free)
	g.free, g.needs, g.handed, g.checked = free, 0, 0, time.Now()
	if free < g.min {
		g.needs = g.pending()
	}
	return nil
}

func (g *space) status() DiskStatus {
	return DiskStatus{Dir: g.dir, Full: g.shut, Free: g.free, ResumeAt: g.resumeAt(), Holds: g.holds()}
}

// DiskStatus is the state of the volume that a store is on.
type DiskStatus struct {
	Dir      string
	Full     bool  // new records are refused
	Free     int64 // bytes
	ResumeAt int64 // free bytes from which a full store accepts records again
	// Holds says which records the store has, and so what makes room: "topics",
	// "channels", "both" or "none". Nodes of older versions leave it empty.
	Holds string
}

// The values of DiskStatus.Holds.
const (
	holdsTopics   = "topics"
	holdsChannels = "channels"
	holdsBoth     = "both"
	holdsNone     = "none"
)

// remedy says how to make room.
func (d DiskStatus) remedy() string {
	const topics, channels = "delete or trim a topic, lower its retention", "check that the sinks are draining the file channels"
	switch d.Holds {
	case holdsChannels:
		return channels + ", or free space on that volume"
	case holdsBoth:
		return topics + ", " + channels + ", or free space on that volume"
	case holdsNone:
		return "free space on that volume or enlarge it"
	}
	return topics + ", or free space on that volume"
}

// String describes a full disk and says what to do about it.
func (d DiskStatus) String() string {
	return fmt.Sprintf("%s has %s free and needs %s to accept records; %s",
		d.Dir, formatBytes(d.Free), formatBytes(d.ResumeAt), d.remedy())
}

func formatBytes(n int64) string {
	if n < 1<<20 {
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d MiB", n>>20)
}

// writable implements Store.Writable. It asks for the store's health under the lock, which
// Close takes before it closes Badger: a measurement reads Badger's levels.
func (g *space) writable() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.health.refusal(); err != nil {
		return err
	}
	return g.look()
}

// admitAs implements Store.AdmitAs.
func (g *space) admitAs(p Priority, size int) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.health.refusal(); err != nil {
		return err
	}
	return g.take(p, int64(size))
}

// spare is the free space that new records could still take.
func (g *space) spare() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.checked) > spaceEvery && (g.health.refusal() != nil || g.read() != nil) {
		return 0
	}
	return g.free - g.handed - g.resumeAt()
}

func (g *space) backlog(shared *sharedlog.Log) sharedlog.Backlog {
	return shared.Progress.Backlog(time.Now(), shared.Segments.Bytes(), g.spare())
}

// disk implements Store.Disk.
func (g *space) disk() (DiskStatus, error) {
	err := g.writable()
	if errors.Is(err, ErrNoSpace) {
		err = nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.status(), err
}
