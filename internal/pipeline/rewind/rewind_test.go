package rewind

import (
	"testing"
	"time"
)

func TestTimesAreReadOrRefused(t *testing.T) {
	midnight := time.Date(2026, 11, 22, 0, 0, 0, 0, time.FixedZone("", 3600))
	now := midnight.Add(2 * time.Hour)
	for _, to := range []string{"@2026-11-21T23:00:00Z", "@2026-11-22", "@2026-11-22 00:00:00", "@-2h", "@1795302000000"} {
		if r, err := ParseRequest(to, nil, now); err != nil || !r.Time.Equal(midnight) {
			t.Errorf("%s is %v (%v), want %v", to, r.Time, err, midnight)
		}
	}
	for _, to := range []string{"", "end", "@", "@noon", "@2h", "@1795302000", "@20261122"} {
		if r, err := ParseRequest(to, nil, now); err == nil {
			t.Errorf("%q is taken for %+v", to, r)
		}
	}
}

func TestAPatternNamesFilesAndPartitions(t *testing.T) {
	for c, want := range map[[2]string]bool{
		{"*.log", "/var/log/a.log"}:       true,
		{"./log/a.log", "/var/log/a.log"}: true,
		{"a[1].log", "/a[1].log"}:         true,
		{"orders", "orders/10"}:           true,
		{"orders/1", "orders/10"}:         false,
		{"a.log", "/var/log/data.log"}:    false,
		{"", "/a.log"}:                    false,
	} {
		if got := Matches(c[0], c[1]); got != want {
			t.Errorf("%q matches %q: %v, want %v", c[0], c[1], got, want)
		}
	}
}

func TestNoChannelMovesForward(t *testing.T) {
	for target, want := range map[int64]int64{5: 5, 15: 10, 20: 20, 25: 20} {
		if to, moved := Back(target, 10, 20); to != want || moved != (want < 20) {
			t.Errorf("channels at 10 and 20, target %d: got %d (moved: %v), want %d", target, to, moved, want)
		}
	}
}
