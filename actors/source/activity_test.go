package source

import (
	"testing"
	"time"
)

func TestOnlyASteadyFlowMakesASourceBusy(t *testing.T) {
	for seconds, want := range map[string]bool{
		"xxxxx":           true,
		"x.x.x.x.x.":      true,
		"xxxxxxx..":       true,
		"....x":           false,
		"xxxxxxx...":      false,
		"xxxxx.........x": false,
	} {
		var a activity
		var put int64
		for _, second := range seconds {
			if second == 'x' {
				put += 1000
			}
			a.tick(put, time.Time{})
		}
		if a.busy() != want {
			t.Errorf("events in the seconds %s: busy is %t, want %t", seconds, !want, want)
		}
	}
}
