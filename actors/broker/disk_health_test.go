package broker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence"
)

func TestCapacityCountsEachUsableVolumeOnce(t *testing.T) {
	got := capacityOf([]persistence.DiskInfo{
		{Main: true, Device: 1, Size: 100, Free: 50, Room: 30},
		{Device: 1, Size: 100, Free: 50, Room: 40},
		{Device: 2, Offline: "gone"},
		{Device: 2, Size: 1000, Free: 500, Room: 400},
		{Device: 3, Size: 10, Free: 2, Room: 1, Full: true},
		{Device: 4, Size: 7, Free: 7, Room: 7, Draining: true},
	})
	if want := (capacity{size: 1110, free: 552, room: 430}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestRefillsBookWhatTheyHaveYetToCopy(t *testing.T) {
	var room refillRoom
	var ref partition.Ref
	expect := func(measured, copied, want int64) {
		t.Helper()
		room.measured(measured, func(partition.Ref) int64 { return copied })
		if got := room.Available(); got != want || room.Exhausted() != (measured == 0) {
			t.Errorf("with a room of %d and %d copied: %d available, want %d; exhausted: %t", measured, copied, got, want, room.Exhausted())
		}
	}
	expect(1000, 0, 900)
	if room.Reserve(ref, 901) || !room.Reserve(ref, 600) || room.Available() != 300 {
		t.Fatalf("of 900 bytes, %d are left after asking for 901 and 600", room.Available())
	}
	expect(800, 200, 320)
	expect(0, 200, 0)
	room.Release(ref)
	expect(800, 200, 720)
}

func TestHealthNamesEveryDiskAndFewReplicas(t *testing.T) {
	s := diskScan{offline: map[string][]string{}, onDisk: map[string][]string{"/full": {"a-0"}}}
	disks := []persistence.DiskInfo{{Dir: "/fine"}, {Dir: "/full", Full: true}}
	for n := range 2 * alikeMax {
		why := fmt.Sprintf("disk /d%d is offline", n)
		disks = append(disks, persistence.DiskInfo{Offline: why, Logs: 1000})
		for i := range 1000 {
			s.offline[why] = append(s.offline[why], fmt.Sprint("orders-", i))
		}
	}
	var report HealthReport
	s.describeDisks(&report, disks)
	if len(report.Problems) != 2*alikeMax || len(report.Warnings) != 1 || !strings.Contains(report.Warnings[0], "/full is full. It holds 1 replica (a-0)") {
		t.Fatalf("got %+v, want a problem for each offline disk, and a warning for the full one", report)
	}
	for n, p := range report.Problems {
		if !strings.HasPrefix(p.Reason, disks[2+n].Offline) || !strings.Contains(p.Reason, "995 more") || p.Blocks {
			t.Errorf("disk %d: %+v", n, p)
		}
	}
}
