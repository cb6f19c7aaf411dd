package broker

import (
	"fmt"
	"slices"
	"time"
)

const (
	// A disk is slow when its latency is at least slowLatency, and slowRatio times that of the
	// other nodes' median. It is stalled from stalledLatency on, whatever the others do.
	slowLatency    = 400 * time.Millisecond
	slowRatio      = 4
	stalledLatency = 4 * time.Second
	// slowChecks in a row change the verdict, in either direction.
	slowChecks = 4
)

// slowDisk judges this node's disk from one latency sample a second.
type slowDisk struct {
	slow    bool
	against int // samples in a row that contradict slow
	// latency and usual are those of the last sample that was slow.
	latency, usual time.Duration
}

// sample takes this disk's latency and those of the other nodes. It returns whether the node
// should give up leadership now, and what is wrong with the disk; "" if nothing is.
func (d *slowDisk) sample(latency time.Duration, others []time.Duration) (giveWay bool, problem string) {
	slices.Sort(others)
	slow := len(others) > 0 && latency >= max(slowLatency, slowRatio*others[(len(others)-1)/2])
	if slow {
		d.latency, d.usual = latency, others[(len(others)-1)/2]
	}
	if d.against++; slow == d.slow {
		d.against = 0
	} else if d.against == slowChecks {
		d.slow, d.against = slow, 0
	}
	switch {
	case latency >= stalledLatency:
		problem = fmt.Sprintf("the disk is stalled: a write takes %s or more", latency.Round(time.Second))
	case d.slow:
		problem = fmt.Sprintf("the disk is slow: a write takes %s, and under %s on other nodes",
			d.latency.Round(10*time.Millisecond), max(d.usual, reportedLatency).Round(10*time.Millisecond))
	}
	return d.slow && slow, problem
}
