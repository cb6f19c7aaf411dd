package disks

import (
	"slices"
	"testing"
)

func TestARestoreSpreadsByRoomAndSplitsOnlyALogThatDoesNotFit(t *testing.T) {
	const gib = 1 << 30
	free := map[string]int64{"main": 100 * gib, "a": 100 * gib, "b": 200 * gib}
	s := New(Env{
		Main:    "main",
		Reserve: func(int64) int64 { return 0 },
		Stat:    func(dir string) (int64, int64, error) { return 0, free[dir], nil },
	})
	s.add(1, "a").registered, s.add(2, "b").registered = true, true
	const channels = 80 * gib
	if err := s.Spread(map[uint32]int64{1: 10 * gib, 2: 50 * gib, 3: 230 * gib}, channels); err != nil {
		t.Fatal(err)
	}
	homes := []string{s.Place(1).Home().Path, s.Place(2).Home().Path, s.Place(3).Home().Path}
	if want := []string{"main", "a", "b"}; !slices.Equal(homes, want) {
		t.Fatalf("the logs go to %v, want %v", homes, want)
	}
	for range 230 {
		if err := s.Place(3).FindRoom(gib, channels); err != nil {
			t.Fatal(err)
		}
		free[s.Place(3).Home().Path] -= gib
	}
	if free["b"] != 0 || free["a"] != 70*gib {
		t.Errorf("the largest log leaves %v free, want it to fill b and continue on a", free)
	}
}
