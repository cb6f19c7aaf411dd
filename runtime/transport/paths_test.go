package transport_test

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/transport/internal/paths"
)

// pathRig is the table of node 1. Node 3 always works, and could relay to node 2.
type pathRig struct {
	*paths.Table
	now time.Duration
}

func relayingTo(node int32) paths.Link {
	return paths.Link{Node: node, Receives: paths.All, Relays: true}
}

// run has frames of node 2 arrive on some lanes for d, and returns the hop to it.
func (r *pathRig) run(d time.Duration, lanes paths.Lanes) int32 {
	var hops paths.Hops
	for end := r.now + d; r.now < end; {
		r.now += 100 * time.Millisecond
		r.Hear(paths.Heartbeat{Node: 3, Links: []paths.Link{relayingTo(1), relayingTo(2)}})
		r.Arrived(3, 0, paths.All, r.now)
		r.Hear(paths.Heartbeat{Node: 2, Links: []paths.Link{relayingTo(1)}})
		if lanes != 0 {
			r.Arrived(2, 0, lanes, r.now)
		}
		hops, _ = r.Step(r.now)
	}
	return hops[2]
}

func TestAFlappingLinkKeepsItsRelay(t *testing.T) {
	r := pathRig{Table: paths.New(1)}
	r.run(time.Second, paths.All)
	for range 3 {
		if down, up := r.run(3*time.Second, 0), r.run(3*time.Second, paths.All); down != 3 || up != 3 {
			t.Fatalf("the hop is %d while the link is down and %d while it is up, want 3", down, up)
		}
	}
	const directAfter = 5 * time.Second
	if hop := r.run(directAfter, paths.All); hop != 2 {
		t.Errorf("the hop is %d after the link has settled, want 2", hop)
	}
}

func TestALaneThatThisNodeDoesNotReadIsNotBroken(t *testing.T) {
	r := pathRig{Table: paths.New(1)}
	r.run(time.Second, paths.All)
	for range 10 {
		r.Excuse(paths.Bulk, r.now)
		if hop := r.run(time.Second, paths.Control|paths.Actors); hop != 2 {
			t.Fatalf("the hop is %d, want 2", hop)
		}
	}
}
