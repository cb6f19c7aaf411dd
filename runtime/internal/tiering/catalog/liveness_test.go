package catalog

import (
	"testing"
	"time"
)

func TestWatch(t *testing.T) {
	start := time.UnixMilli(1e12)
	beat := func(age time.Duration, stopped ...int32) Status {
		stops := map[int32]Stop{}
		for _, node := range stopped {
			stops[node] = Stop{At: start.Add(time.Second), Sequence: 1}
		}
		return Status{Heartbeat: Heartbeat{At: start.Add(-age).UnixMilli(), Period: 10_000}, stops: stops}
	}
	for name, c := range map[string]struct {
		first, then Status
		after       time.Duration
		want        Liveness
	}{
		"a new heartbeat":              {beat(0), beat(-10 * time.Second), 10 * time.Second, Alive},
		"a slow clock":                 {beat(time.Minute), beat(time.Minute), 25 * time.Second, Undecided},
		"a fast clock, and silence":    {beat(-time.Hour), beat(-time.Hour), 26 * time.Second, Gone},
		"an old heartbeat":             {beat(time.Hour), beat(time.Hour), 0, Gone},
		"stale stops":                  {beat(-time.Minute, 1, 2), beat(-70*time.Second, 1, 2), 10 * time.Second, Alive},
		"a rolling restart":            {beat(0, 1), beat(0, 1), 0, Undecided},
		"a clean stop, while watching": {beat(0), beat(-time.Second, 1, 2), time.Second, Gone},
	} {
		w := Watch{Nodes: []int32{1, 2}}
		w.Step(c.first, start)
		if got := w.Step(c.then, start.Add(c.after)); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
