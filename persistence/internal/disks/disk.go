package disks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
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

	set  *Set
	life context.Context // ends when it goes offline
	end  context.CancelCauseFunc
	lock atomic.Pointer[os.File] // flocked; probes write to it

	size, free atomic.Int64 // as last measured, less what was written since
	floor      atomic.Int64 // the free bytes that segments leave
	device     atomic.Uint64

	// Under Set.mu.
	listed, registered bool
	stamps             stamps
	cordoned, draining bool
	segments           int     // of all placements, and those being created
	load               float64 // the weights of the logs that write to it
	logged             string  // the state that the log has last named
	condition
}

// Main reports whether d has Badger.
func (d *Disk) Main() bool { return d.Index == 0 }

// present reports whether the node has d, or still needs it; Set.mu is held.
func (d *Disk) present() bool { return d.listed || d.segments > 0 }

// Failure returns why d is offline, or nil.
func (d *Disk) Failure() error { return context.Cause(d.life) }

// room is what segments may still take.
func (d *Disk) room() int64 { return d.free.Load() - d.floor.Load() }

// Fail takes a data disk offline, with every log that has a segment on it.
func (d *Disk) Fail(why error) {
	if d.fail(why) && !d.set.salvaging {
		d.set.Log.Error("a data disk is offline, and so are the replicas that have bytes on it", "dir", d.Path, "err", why)
	}
}

func (d *Disk) fail(why error) (news bool) {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	if d.Main() || d.Failure() != nil {
		return false
	}
	// The path of a link would point the operator to the main disk.
	reason := strings.ReplaceAll(why.Error(), filepath.Join(d.set.Main, "segments")+"/", "segment ")
	// Not wrapped: callers must not take it for damage, or for a full disk.
	err := fmt.Errorf("disk %s is %w: %s", d.Path, ErrOffline, reason)
	for _, p := range d.set.placements {
		if p.count[d.Index] > 0 {
			p.failure.CompareAndSwap(nil, &err)
		}
	}
	d.end(err)
	task.Go(health.StopNode, d.unlock) // so that it can be unmounted
	return true
}

func (d *Disk) unlock() {
	if f := d.lock.Swap(nil); f != nil {
		_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // a running probe would delay that
		_ = f.Close()
	}
}

// Do runs op, but stops waiting for it when d goes offline: a call on a hung disk may never return.
// So op must write to no memory that its caller reuses.
func (d *Disk) Do(op func() error) error {
	if d.Main() {
		return op()
	}
	if err := d.Failure(); err != nil {
		return err
	}
	done := make(chan error, 1)
	task.Go(health.StopNode, func() { done <- op() })
	select {
	case err := <-done:
		return err
	case <-d.life.Done():
		return d.Failure()
	}
}

// Write is Do for a change. On a data disk its error is ErrFull, or takes the disk offline.
func (d *Disk) Write(op func() error) error {
	err := d.Do(op)
	if d.Main() || !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return d.blame(err)
	}
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	d.refused()
	return fmt.Errorf("%w: %w", ErrFull, err)
}

// Sync is Write for an fsync, of which every error is final.
func (d *Disk) Sync(op func() error) error { return d.blame(d.Do(op)) }

// blame takes a data disk offline for err, unless that says nothing about the disk. A file may have
// gone with its log; the probe notices a directory that is gone.
func (d *Disk) blame(err error) error {
	switch {
	case err == nil, d.Main(), errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		return err
	case errors.Is(err, os.ErrNotExist) && d.Do(d.inPlace) == nil:
		return err
	}
	d.Fail(err)
	return d.Failure()
}

// Status is the state of one disk.
type Status struct {
	Dir     string
	Main    bool   // it has Badger, the cluster's metadata and the file channels
	Device  uint64 // the same for directories on one volume
	Offline string // why it has failed or is missing; "" if it works
	// Full data disks get no new bytes. When the main disk is full, the store refuses records.
	Full     bool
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
	st.Full, st.Slow, st.Latency = d.full, d.slow, d.latency
	st.Size, st.Free, st.Room = d.size.Load(), max(d.free.Load(), 0), max(d.room(), 0)
	return st
}
