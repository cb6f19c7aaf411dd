package balance

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence"
)

func TestARateIsTheSumOverAllLeaders(t *testing.T) {
	got := sumUp(map[int32]Report{
		1: {Window: 50 * time.Second, Partitions: []partitionReport{{Bytes: 7}, {In: 4500, Out: 9000}}},
		2: {Window: 5 * time.Second, Partitions: []partitionReport{{Bytes: 3}, {In: 500, Out: 1000}}}, // just started
	})[partitionKey{}]
	if got.bytes != 7 || got.writeRate != 100 || got.readRate != 200 {
		t.Errorf("got %+v, want 7 bytes, and rates of 100 and 200", got)
	}
}

func TestOldSamplesAreForgotten(t *testing.T) {
	start := time.Unix(0, 0)
	h, now := newHistory(start), start
	for range 100 {
		now = now.Add(sampleEvery)
		h.add(sample{at: now})
	}
	if age := now.Sub(h.nearest(start).at); age != rateWindow {
		t.Errorf("the oldest sample is %s old, want %s", age, rateWindow)
	}
}

func TestCapacityHasEachUsableVolumeOnce(t *testing.T) {
	got := volumes([]persistence.DiskInfo{
		{Device: 1}, {Device: 1}, {Device: 2, Cordoned: true}, {Device: 3, Offline: "failed"}, {Device: 4, Draining: true}, {Device: 5},
	})
	if len(got) != 2 || got[1].Device != 5 {
		t.Errorf("got %+v, want the devices 1 and 5", got)
	}
}
