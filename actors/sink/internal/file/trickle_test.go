package file

import (
	"testing"
	"time"
)

func TestTheLoadMeterTellsATrickleFromLoad(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name           string
		events, burst  int // in a batch; batches in a row
		takes, between time.Duration
		trickle        bool
	}{
		{"one event a second", 1, 1, ms, time.Second, true},
		{"500 single events a second", 1, 1, 0, 2 * ms, true},
		{"500 a second in bursts of full batches", 100, 15, ms, 3 * time.Second, true},
		{"short batches that wait for a slow store", 5, 1, 100 * ms, 0, true},
		{"full batches that wait for a slow store", 100, 1, 200 * ms, 0, false},
		{"full batches that wait for commits", 100, 1, 0, 10 * ms, false},
		{"short batches of a fast source", 50, 1, 0, ms, false},
	} {
		var m loadMeter
		m.most(100)
		now := time.Unix(1e9, 0)
		for round := range 2000 {
			for range c.burst {
				if got := m.trickles(now); got != c.trickle && round >= 1000 {
					t.Fatalf("%s: trickles = %v in round %d", c.name, got, round)
				}
				m.add(now, now.Add(c.takes), c.events, 200*c.events)
				now = now.Add(c.takes)
			}
			now = now.Add(c.between)
		}
		if !m.trickles(now.Add(2 * loadBurst)) {
			t.Errorf("%s: the load outlasts a pause", c.name)
		}
	}
}
