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

func TestASourceIsBusyAgainWithItsFirstEventsAfterARollback(t *testing.T) {
	var good, bad, restored activity
	for i := range int64(busySeconds) {
		good.tick(i+1, time.UnixMilli(7))
	}
	bad.follow(&good)
	bad.tick(0, time.UnixMilli(8))
	restored.follow(&bad)
	if restored.busy() || restored.lastMs.Load() != 7 {
		t.Errorf("before its first events: busy is %t, and the last event is at %d; want false and 7", restored.busy(), restored.lastMs.Load())
	}
	if restored.tick(1, time.UnixMilli(9)); !restored.busy() {
		t.Error("it is not busy after its first events")
	}
}
