package node

import (
	"testing"
	"time"
)

func TestANodeWaitsOnlyForItsOwnReplicas(t *testing.T) {
	const self, down = 1, 3
	for name, c := range map[string]struct {
		replicas, isr []int32
		uptime        time.Duration
		want          bool
	}{
		"it is behind":                {[]int32{1, 2, 3}, []int32{2}, time.Hour, true},
		"another node is behind":      {[]int32{1, 2, 3}, []int32{1, 2}, 0, false},
		"it has no replica":           {[]int32{2, 3}, []int32{2}, 0, false},
		"an election is due":          {[]int32{1, 2, 3}, nil, 0, true},
		"the election never ends":     {[]int32{1, 2, 3}, nil, electionWait, false},
		"no majority for an election": {[]int32{1, 3}, nil, 0, false},
	} {
		if got := catchingUp(c.replicas, c.isr, self, c.isr != nil, c.uptime, func(n int32) bool { return n != down }); got != c.want {
			t.Errorf("%s: catching up is %v, want %v", name, got, c.want)
		}
	}
}
