// Package space keeps a store's volume from filling up: the reserve, its ballast file, and the
// space that compactions borrow.
package space

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/layout"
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

// Env is what a Gate knows of the store. Its functions are called under the gate's lock.
type Env struct {
	Dir    string
	Log    *slog.Logger
	Health *health.State
	Stat   func(dir string) (size, free int64, err error)
	// Pending is the space that work in progress will take: appends that are not
	// written yet, and Badger's next steps.
	Pending func() int64
	Holds   func() string // see DiskStatus.Holds
}

// Gate admits writes by priority, so that the volume never fills up. The invariants:
//
//   - Admitted bytes count as used until the volume is measured again.
//   - No priority takes the free space below its floor, and a more urgent one never has a higher floor.
//   - Once records are refused, they stay so until a margin above the reserve is free.
type Gate struct {
	Env

	mu      sync.Mutex
	ballast reserveFile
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
	CriticalBudget = 2 << 20   // kept from PriorityProgress for PriorityCritical
)

// New returns a gate that keeps reserve bytes free; 0 chooses by the size of the volume.
func New(env Env, reserve int64) *Gate { return &Gate{Env: env, min: reserve} }

// Init needs the directory to exist.
func (g *Gate) Init() error {
	size, _, err := g.Stat(g.Dir)
	if err != nil {
		return err
	}
	if g.min == 0 {
		g.min = DefaultReserve(size)
	}
	g.ballast = findReserveFile(g.Dir)
	return nil
}

// DefaultReserve is what stays free on a volume of size bytes.
func DefaultReserve(size int64) int64 { return min(minFree, max(size/20, minFreeLeft)) }

// take counts size bytes that will be written, or refuses them; g.mu is held.
func (g *Gate) take(p Priority, size int64) error {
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
		size = 2*size + layout.EntryBytes
		if (g.handed+size)/pendingEvery != g.handed/pendingEvery { // a compaction may have come due
			g.needs = g.Pending()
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

// look answers as take would for an append.
func (g *Gate) look() error {
	if err := g.read(); err != nil {
		return err
	}
	return g.admit(0)
}

// shutAt is the free space below which records are refused. The ballast is part of
// the reserve, and so is Scratch.
func (g *Gate) shutAt() int64 { return g.min - g.ballast.size - min(g.scratch.used, g.min/2) }

// resumeAt is the free space at which a shut gate opens.
func (g *Gate) resumeAt() int64 { return g.shutAt() + max(g.min/8, spaceMargin) }

func (g *Gate) progressFloor() int64 { return min(g.needs+CriticalBudget, g.min/2) }

// admit refuses records of size bytes that would reach into the reserve. The
// margin keeps Badger's own churn from opening and shutting the gate.
func (g *Gate) admit(size int64) error {
	g.keepReserveFile()
	was := g.shut
	switch left := g.free - g.handed - size; {
	case left < g.shutAt():
		g.shut = true
	case left >= g.resumeAt():
		g.shut = false
	}
	switch {
	case g.shut && !was:
		g.Log.Warn("disk is full: new records are refused; "+g.status().remedy(),
			"dir", g.Dir, "free", g.free, "resume_at", g.resumeAt())
	case was && !g.shut:
		g.Log.Info("disk has space again: records are accepted", "dir", g.Dir, "free", g.free)
	}
	if g.shut {
		return fmt.Errorf("%w: %s", ErrNoSpace, g.status())
	}
	return nil
}

// useReserve refuses size bytes that would leave less than the floor of p.
func (g *Gate) useReserve(p Priority, size int64) error {
	progress := g.progressFloor()
	floor := progress
	switch p {
	case PriorityMaintenance:
		floor = g.min / 2
	case PriorityCritical:
		floor = min(criticalFloor, progress)
	}
	if p != PriorityMaintenance && g.free-g.handed-size < progress {
		if err := g.releaseReserveFile(); err != nil {
			return err
		}
	}
	if g.free-g.handed-size < floor {
		return g.exhausted(floor + size)
	}
	return nil
}

func (g *Gate) exhausted(need int64) error {
	return fmt.Errorf("%w: %s has %s free and this needs %s; free space on that volume or enlarge it", ErrNoSpace, g.Dir, FormatBytes(g.free), FormatBytes(need))
}

// Ensure checks that need bytes are free, and gives up the ballast if it must.
func (g *Gate) Ensure(need int64) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.read(); err != nil || g.free >= need {
		return err
	}
	if err := g.releaseReserveFile(); err != nil || g.free >= need {
		return err
	}
	return g.exhausted(need)
}

func (g *Gate) read() error {
	_, free, err := g.Stat(g.Dir)
	if err != nil {
		return err
	}
	free = g.visible(free)
	g.free, g.needs, g.handed, g.checked = free, 0, 0, time.Now()
	if free < g.min {
		g.needs = g.Pending()
	}
	return nil
}

func (g *Gate) status() DiskStatus {
	return DiskStatus{Dir: g.Dir, Full: g.shut, Free: g.free, ResumeAt: g.resumeAt(), Holds: g.Holds()}
}

// DiskStatus is the state of the volume that a store is on.
type DiskStatus struct {
	Dir      string
	Full     bool  // new records are refused
	Free     int64 // bytes
	ResumeAt int64 // free bytes from which a full store accepts records again
	// Holds says which records the store has, and so what makes room: "topics",
	// "channels", "both" or "none".
	Holds string
}

// The values of DiskStatus.Holds.
const (
	HoldsTopics   = "topics"
	HoldsChannels = "channels"
	HoldsBoth     = "both"
	HoldsNone     = "none"
)

// remedy says how to make room.
func (d DiskStatus) remedy() string {
	const topics, channels = "delete or trim a topic, lower its retention", "check that the sinks are draining the file channels"
	switch d.Holds {
	case HoldsChannels:
		return channels + ", or free space on that volume"
	case HoldsBoth:
		return topics + ", " + channels + ", or free space on that volume"
	case HoldsNone:
		return "free space on that volume or enlarge it"
	}
	return topics + ", or free space on that volume"
}

// String describes a full disk and says what to do about it.
func (d DiskStatus) String() string {
	return fmt.Sprintf("%s has %s free and needs %s to accept records; %s",
		d.Dir, FormatBytes(d.Free), FormatBytes(d.ResumeAt), d.remedy())
}

func FormatBytes(n int64) string {
	if n < 1<<20 {
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d MiB", n>>20)
}

// Writable implements Store.Writable. It asks for the store's health under the lock, which
// Close takes before it closes Badger: a measurement reads Badger's levels.
func (g *Gate) Writable() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.Health.Refusal(); err != nil {
		return err
	}
	return g.look()
}

// AdmitAs implements Store.AdmitAs.
func (g *Gate) AdmitAs(p Priority, size int) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.Health.Refusal(); err != nil {
		return err
	}
	return g.take(p, int64(size))
}

// Spare is the free space that new records could still take.
func (g *Gate) Spare() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.checked) > spaceEvery && (g.Health.Refusal() != nil || g.read() != nil) {
		return 0
	}
	return g.free - g.handed - g.resumeAt()
}

// Disk implements Store.Disk.
func (g *Gate) Disk() (DiskStatus, error) {
	err := g.Writable()
	if errors.Is(err, ErrNoSpace) {
		err = nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.status(), err
}
