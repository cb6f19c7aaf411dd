package faults

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/persistence"
)

func TestAFaultOfOneDiskLeavesTheOthersAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var disk SlowDisk
		if _, err := disk.Inject(chaos.Fault{Disk: "/mnt/d1/", Delay: chaos.Duration(time.Second)}); err != nil {
			t.Fatal(err)
		}
		for path, want := range map[string]time.Duration{"/mnt/d1/lock": time.Second, "/mnt/d10/lock": 0, "": 0} {
			began := time.Now()
			if err := disk.Before(persistence.OpProbe, path); err != nil || time.Since(began) != want {
				t.Errorf("a write to %q took %v (%v), want %v", path, time.Since(began), err, want)
			}
		}
	})
}
