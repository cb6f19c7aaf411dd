//go:build long

package fleet

import (
	"testing"
	"time"
)

func TestASlowReportIsNoClockSkew(t *testing.T) {
	now := time.Now()
	s := &session{heard: now.Add(-2 * time.Minute)}
	for reported, want := range map[time.Duration]time.Duration{-119 * time.Second: 0, -time.Hour: -time.Hour, time.Minute: time.Minute} {
		if got := s.clockSkew(now.Add(reported), now); got != want {
			t.Errorf("a report dated %v, two minutes after the last: skew %v, want %v", reported, got, want)
		}
	}
}
