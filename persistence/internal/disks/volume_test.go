package disks

import "testing"

func TestDirectoriesOnOneVolumeShareItsRoom(t *testing.T) {
	s := setOf(10, 10, 20, 20, 30)
	s.all[1].device.Store(s.all[0].device.Load())
	s.all[3].device.Store(s.all[2].device.Load())
	s.all[4].draining = true
	if room := s.DataRoom(); room != 20*gib {
		t.Errorf("%d GiB of room, want 20", room/gib)
	}
	for i, want := range []int64{gib, gib, 0, 0, 0} {
		if got := s.all[i].headroom(); got != want {
			t.Errorf("disk %d leaves %d bytes, want %d", i, got, want)
		}
	}
	if s.all = s.all[:2]; s.all[1].headroom() != 0 {
		t.Error("a directory is full early, although there is no other volume")
	}
}
