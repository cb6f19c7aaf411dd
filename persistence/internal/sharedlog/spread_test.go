package sharedlog

import "testing"

func TestBusyLogsShareAnFsyncOnlyIfThatSavesManySmallOnes(t *testing.T) {
	for _, c := range []struct {
		name         string
		logs         int
		write        uint64
		usualBytes   int64
		behind, want bool
	}{
		{"one default producer, 12 partitions", 12, 1, 48_000, false, true},
		{"four of them", 12, 1, 140_000, false, false},
		{"one partition", 1, 1, 48_000, false, false},
		{"the others have stopped", 12, 2000, 48_000, false, false},
		{"a disk that cannot write it all twice", 12, 1, 48_000, true, false},
		{"1,000 partitions", 1000, 1, 100_000, true, true},
	} {
		var s Spread
		s.Note(0, c.logs)
		if got := s.Shares(c.write, c.usualBytes, c.behind); got != c.want {
			t.Errorf("%s: shares is %t, want %t", c.name, got, c.want)
		}
	}
}
