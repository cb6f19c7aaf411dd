package disks

import (
	"slices"
	"time"
)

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
