package paths

import (
	"testing"
	"time"
)

// rig is the table of node 1. Node 3 always works, and could relay to node 2.
type rig struct {
	*Table
	now time.Duration
}

// run has frames of node 2 arrive on some lanes for d, and returns the hop to it.
func (r *rig) run(d time.Duration, lanes Lanes) int32 {
	for end := r.now + d; r.now < end; {
		r.now += 100 * time.Millisecond
		r.Hear(Heartbeat{Node: 3, Links: []Link{{1, All, true}, {2, All, true}}})
		r.Arrived(3, 0, All, r.now)
		r.Hear(Heartbeat{Node: 2, Links: []Link{{1, All, true}}})
		if lanes != 0 {
			r.Arrived(2, 0, lanes, r.now)
		}
		r.Step(r.now)
	}
	return r.hops[2]
}

func TestAFlappingLinkKeepsItsRelay(t *testing.T) {
	r := rig{Table: New(1)}
	r.run(time.Second, All)
	for range 3 {
		if down, up := r.run(3*time.Second, 0), r.run(3*time.Second, All); down != 3 || up != 3 {
			t.Fatalf("the hop is %d while the link is down and %d while it is up, want 3", down, up)
		}
	}
	if hop := r.run(directAfter, All); hop != 2 {
		t.Errorf("the hop is %d after the link has settled, want 2", hop)
	}
}

func TestALaneThatThisNodeDoesNotReadIsNotBroken(t *testing.T) {
	r := rig{Table: New(1)}
	r.run(time.Second, All)
	for range 10 {
		r.Excuse(Bulk, r.now)
		if hop := r.run(time.Second, Control|Actors); hop != 2 {
			t.Fatalf("the hop is %d, want 2", hop)
		}
	}
}
