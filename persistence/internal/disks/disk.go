package disks

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// Disk is one directory of a store. Its exported fields are fixed after Set.Load.
type Disk struct {
	Number uint32 // 0: the main disk. A number is never reused
	Index  int    // in Set.All
	Path   string

	set      *Set
	period   atomic.Pointer[onlinePeriod] // changes under Set.mu
	lock     atomic.Pointer[os.File]      // flocked; probes write to it
	running  atomic.Int32                 // calls, abandoned ones included
	readOnly atomic.Bool                  // as it was found when it came online

	stamping  sync.Mutex
	stamped   atomic.Bool // since it came online
	nextStamp string      // changes only while it is offline and no call runs

	size, free atomic.Int64 // as last measured, less what was written since
	floor      atomic.Int64 // the free bytes that segments leave
	device     atomic.Uint64

	// Under Set.mu.
	listed, registered bool
	final              bool // it stays offline until a restart
	replaced           bool // see Set.Replace
	stamps             stamps
	absentSince        uint64
	reads              map[*int]struct{} // the ticks for which each running Read has hung
	cordoned, draining bool
	segments           int     // of all placements, and those being created
	load               float64 // the weights of the logs that write to it
	logged             string  // the state that the log has last named
	condition
}

// onlinePeriod ends when a disk goes offline. One that returns gets another.
type onlinePeriod struct {
	context.Context
	end context.CancelCauseFunc
}

func newOnlinePeriod() *onlinePeriod {
	ctx, end := context.WithCancelCause(context.Background())
	return &onlinePeriod{ctx, end}
}

// Main reports whether d has Badger.
func (d *Disk) Main() bool { return d.Index == 0 }

// present reports whether the node has d, or still needs it; Set.mu is held.
func (d *Disk) present() bool { return d.listed || d.segments > 0 }

// Failure returns why d is offline, or nil.
func (d *Disk) Failure() error { return context.Cause(d.period.Load()) }

// ReadOnly reports whether d is on a read-only volume. Its segments are read and moved, but not deleted.
func (d *Disk) ReadOnly() bool { return d.readOnly.Load() }

// room is what segments may still take.
func (d *Disk) room() int64 { return d.free.Load() - d.floor.Load() }

// Fail takes a data disk offline until a restart, with every log that has a segment on it.
func (d *Disk) Fail(why error) { d.report(why, d.goOffline(why, true)) }

// suspend is Fail for a cause that may pass: see Set.Readmit.
func (d *Disk) suspend(why error) { d.report(why, d.goOffline(why, false)) }

func (d *Disk) report(why error, news bool) {
	if news && !d.set.salvaging {
		d.set.Log.Error("a data disk is offline, and so are the replicas that have bytes on it", "dir", d.Path, "err", why)
	}
}

// goOffline also changes the reason of a disk that is offline, unless that was final.
func (d *Disk) goOffline(why error, final bool) (news bool) {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	if d.Main() || d.final {
		return false
	}
	d.final = final
	// The path of a link would point the operator to the main disk.
	reason := strings.ReplaceAll(why.Error(), filepath.Join(d.set.Main, "segments")+"/", "segment ")
	// Not wrapped: callers must not take it for damage, or for a full disk.
	err := fmt.Errorf("disk %s is %w: %s", d.Path, ErrOffline, reason)
	was := d.Failure()
	if was != nil && was.Error() == err.Error() {
		return false
	}
	for _, p := range d.set.placements {
		if p.count[d.Index] > 0 && !p.damaged {
			p.failure.Store(&err)
		}
	}
	ended := newOnlinePeriod()
	ended.end(err)
	d.period.Swap(ended).end(err)
	d.running.Add(1)
	task.Go(health.StopNode, func() {
		defer d.running.Add(-1)
		d.unlock() // so that it can be unmounted
	})
	return true
}

// revive brings d online, unless it has failed, or was removed or replaced meanwhile.
func (d *Disk) revive() bool {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	if d.final || !d.listed || d.replaced {
		return false
	}
	d.condition = condition{}
	d.period.Store(newOnlinePeriod())
	return true
}

func (d *Disk) unlock() {
	if f := d.lock.Swap(nil); f != nil {
		_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // a running probe would delay that
		_ = f.Close()
	}
}

// Status is the state of one disk.
type Status struct {
	Dir     string
	Main    bool   // it has Badger, the cluster's metadata and the file channels
	Device  uint64 // the same for directories on one volume
	Offline string // why it has failed or is missing; "" if it works
	// Full data disks get no new bytes. When the main disk is full, the store refuses records.
	Full     bool
	ReadOnly bool // it serves its records, and gets no new ones
	Slow     bool
	Latency  time.Duration // of a small write with its fsync
	Cordoned bool
	Draining bool
	// NoDestination says that no other disk had room for the last segment that was to leave.
	NoDestination bool

	Size, Free int64 // of the volume
	Room       int64 // the part of Free that segments may take
	Logs       int   // that have segments on it; those that never leave the main disk do not count
}

// Status returns the state of each disk, the main one first. It waits for no data disk.
func (s *Set) Status() (all []Status) {
	_ = s.all[0].measure() // the store's gate reports the error
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.all {
		if d.present() {
			all = append(all, d.status())
		}
	}
	return all
}

func (d *Disk) status() Status {
	st := Status{Dir: d.Path, Main: d.Main(), Device: d.device.Load(), Cordoned: d.cordoned, Draining: d.draining, NoDestination: d.noDestination}
	for _, p := range d.set.placements {
		st.Logs += min(p.count[d.Index], 1)
	}
	if err := d.Failure(); err != nil {
		st.Offline = err.Error()
		return st
	}
	st.Full, st.ReadOnly, st.Slow, st.Latency = d.full, d.ReadOnly(), d.slow, d.latency
	st.Size, st.Free = d.size.Load(), max(d.free.Load(), 0)
	if !st.ReadOnly {
		st.Room = max(d.room(), 0)
	}
	return st
}

// Segments leave the main disk's volume a tenth of its size besides the reserve, up to headroomMax,
// while another volume has room. It is for Badger, the shared segments and file channels.
const (
	headroomShare = 10
	headroomMax   = 8 << 30
)

func (d *Disk) measure() error {
	size, free, err := d.set.Stat(d.Path)
	if err != nil {
		return err
	}
	if info, err := os.Stat(d.Path); err == nil {
		d.device.Store(uint64(info.Sys().(*syscall.Stat_t).Dev)) //nolint:unconvert // narrower on macOS
	}
	d.size.Store(size)
	d.floor.Store(d.set.Reserve(size) + d.headroom())
	d.free.Store(free)
	return nil
}

func (d *Disk) headroom() int64 {
	if d.offMainVolume() || !slices.ContainsFunc(d.set.all, (*Disk).offMainVolume) {
		return 0
	}
	return min(d.size.Load()/headroomShare, headroomMax)
}

// offMainVolume is false for a disk that was never measured.
func (d *Disk) offMainVolume() bool {
	device := d.device.Load()
	return device != 0 && device != d.set.all[0].device.Load()
}

// DataRoom is what new segments can take on other volumes than the main disk's. It waits for no disk.
func (s *Set) DataRoom() (room int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	counted := map[uint64]bool{}
	for _, d := range s.all {
		if device := d.device.Load(); d.offMainVolume() && d.rankFor(false) != unusable && !counted[device] {
			counted[device] = true
			room += max(d.room(), 0)
		}
	}
	return room
}
