package disks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// OpProbe is the step that tests a disk, for fault injection.
const OpProbe = "disk.probe"

// Monitor watches the disks, and directs the logs to those with room, until Close. A store that is
// closing still needs it, to stop waiting for a hung disk.
func (s *Set) Monitor() {
	stop := task.Background(context.Background(), func(ctx context.Context) {
		defer task.Recover(health.StopNode)
		for range task.Ticks(ctx.Done(), tick) {
			for _, d := range s.step() {
				d.suspend(errHung)
			}
		}
	})
	s.stopMonitor = func() {
		stop()
		s.probeLast()
	}
}

// lastProbeWait is how long a stop waits for a disk to record the last transaction.
const lastProbeWait = 2 * time.Second

func (s *Set) probeLast() {
	ctx, cancel := context.WithTimeout(context.Background(), lastProbeWait)
	defer cancel()
	task.Parallel(s.all[1:], func(_ int, d *Disk) {
		if d.Failure() == nil {
			_ = d.try(ctx, d.probe) // an earlier transaction is true too
		}
	})
}

var (
	errHung      = fmt.Errorf("it has not answered for %s, and comes back when it does", hungAfter)
	errUnmounted = errors.New("it was unmounted, or its files were deleted")
)

// step is one tick. It returns the disks that hang.
func (s *Set) step() (hung []*Disk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	mainStalled := s.all[0].waited >= slowTicks
	for _, d := range s.all {
		if d.Failure() != nil {
			continue
		}
		if probeHangs := d.stepProbe(mainStalled); stepReads(d.reads, mainStalled) || probeHangs {
			hung = append(hung, d)
		}
		d.stepSpace(d.room())
		if !d.Main() {
			d.stepSpeed(s.latenciesBeside(d))
			d.logChanges()
		}
		if !d.probing {
			d.probing = true
			d.running.Add(1)
			task.Go(health.StopNode, d.timeProbe)
		}
	}
	s.steer()
	return hung
}

func (s *Set) latenciesBeside(d *Disk) (others []time.Duration) {
	for _, other := range s.all {
		if other != d && other.Failure() == nil {
			others = append(others, other.latency)
		}
	}
	return others
}

// logChanges says when a data disk becomes full or slow, and when that ends; Set.mu is held.
func (d *Disk) logChanges() {
	state := ""
	switch {
	case d.full:
		state = "full"
	case d.slow:
		state = "slow"
	}
	switch state {
	case d.logged:
	case "":
		d.set.Log.Info("a data disk takes records again", "dir", d.Path)
	default:
		d.set.Log.Warn("a data disk is "+state+": new records go to the other disks", "dir", d.Path, "free", d.free.Load(), "latency", d.latency)
	}
	d.logged = state
}

func (d *Disk) timeProbe() {
	defer d.running.Add(-1)
	began := time.Now()
	_ = d.change(d.probe) // has marked a data disk; the store's own writes find the main disk's errors
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	d.probed(time.Since(began))
}

// probe measures the volume, and records the main disk's last transaction with an fsync.
func (d *Disk) probe() error {
	f := d.lock.Load()
	sequence := d.set.sequence.Load() // now: after a hang, a later one would contradict entry.AbsentSince
	if err := cmp.Or(d.inPlace(), d.measure()); err != nil || f == nil || d.set.Offline || d.ReadOnly() {
		return err
	}
	err := d.set.Before(OpProbe, f.Name())
	if err == nil {
		_, err = f.WriteAt([]byte(checksum.Line(fmt.Sprintf("%20d", sequence))), 0)
	}
	if err == nil {
		err = f.Sync()
	}
	if errors.Is(err, os.ErrClosed) { // with the store
		return nil
	}
	return err
}

// inPlace checks that the path of a data disk still leads to the directory that was locked.
func (d *Disk) inPlace() error {
	f := d.lock.Load()
	if f == nil || d.Main() {
		return nil
	}
	locked, err := f.Stat()
	if errors.Is(err, os.ErrClosed) {
		return nil
	} else if err != nil {
		return err
	}
	found, err := os.Stat(f.Name())
	if err == nil {
		_, err = os.Stat(d.folder())
	}
	if errors.Is(err, os.ErrNotExist) || err == nil && !os.SameFile(locked, found) {
		return errUnmounted
	}
	return err
}

// Times are counted in ticks, so that a paused process does not take its pause for a hung disk.
const (
	tick = 500 * time.Millisecond

	// A data disk is slow when its probes take slowLatency, and slowRatio times as long as those of
	// the other disks' median, for slowTicks in a row. It recovers after recoveryTicks.
	slowLatency   = 400 * time.Millisecond
	slowRatio     = 4
	slowTicks     = 4
	recoveryTicks = 20
	// After evacuateTicks of that, its segments move to other disks.
	evacuateTicks = 120
	// A data disk goes offline when a probe or a read takes hungAfter longer than the main disk's.
	hungAfter = 30 * time.Second

	// A full disk takes segments again with resumeBytes of room, and refusedTicks after it has refused
	// a write: it may lack inodes, or have a quota.
	resumeBytes  = 32 << 20
	refusedTicks = 20
)

// condition is what the monitor knows of a disk's speed and space.
type condition struct {
	latency time.Duration // of the last probe, or of the running one if that is longer
	probing bool
	waited  int // ticks for which that probe has run
	hung    int // those of them in which the main disk was not stalled too

	slow    bool
	against int // ticks in a row that contradict slow
	slowFor int

	full       bool
	refusedFor int

	noDestination bool // see Status
}

func (c *condition) probed(latency time.Duration) {
	c.latency, c.probing, c.waited, c.hung = latency, false, 0, 0
}

func (c *condition) refused() { c.full, c.refusedFor = true, refusedTicks }

// stepSpace takes the room that was measured at a tick.
func (c *condition) stepSpace(room int64) {
	c.refusedFor = max(c.refusedFor-1, 0)
	c.full = c.refusedFor > 0 || room < 0 || c.full && room < resumeBytes
}

// stepProbe counts a tick against a running probe, and reports whether the disk has failed.
func (c *condition) stepProbe(mainStalled bool) (failed bool) {
	if !c.probing {
		return false
	}
	c.waited++
	c.latency = max(c.latency, time.Duration(c.waited)*tick)
	if !mainStalled {
		c.hung++
	}
	return time.Duration(c.hung)*tick >= hungAfter
}

// stepReads is stepProbe for the running reads, given as the ticks for which each has hung.
func stepReads(reads map[*int]struct{}, mainStalled bool) (failed bool) {
	for ticks := range reads {
		if !mainStalled {
			*ticks++
		}
		failed = failed || time.Duration(*ticks)*tick >= hungAfter
	}
	return failed
}

// stepSpeed compares the disk with the others, of which there is at least one.
func (c *condition) stepSpeed(others []time.Duration) {
	slices.Sort(others)
	slow := c.latency >= max(slowLatency, slowRatio*others[(len(others)-1)/2])
	c.against++
	if slow == c.slow || slow && c.against == slowTicks || c.against == recoveryTicks {
		c.slow, c.against = slow, 0
	}
	if c.slowFor++; !c.slow {
		c.slowFor = 0
	}
}
