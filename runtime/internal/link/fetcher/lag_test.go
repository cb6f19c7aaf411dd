//go:build long

package fetcher

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

func TestACopyLagsWhenItIsBehindInTimeAndNotInOffsets(t *testing.T) {
	// Each function gives, for a second, when the source was last seen, its end and the copy's.
	for name, c := range map[string]struct {
		at   func(s int64) (seen, source, end int64)
		lags bool
	}{
		"idle":                   {func(s int64) (_, _, _ int64) { return s, 7, 7 }, false},
		"always a second behind": {func(s int64) (_, _, _ int64) { return s, 1000 * s, 1000 * (s - 1) }, false},
		"always 20 s behind":     {func(s int64) (_, _, _ int64) { return s, s + 20, s }, true},
		"half as fast":           {func(s int64) (_, _, _ int64) { return s, 2 * s, s }, true},
		"caught up after 25 s":   {func(s int64) (_, _, _ int64) { return s, 25, min(s, 25) }, false},
		"a silent source":        {func(s int64) (_, _, _ int64) { return min(s, 5), 7, 7 }, true},
	} {
		l := session.Lag{CaughtUp: time.Unix(0, 0)}
		for s := int64(1); s <= 100; s++ {
			seen, source, end := c.at(s)
			l.Observe(session.Progress{SourceEnd: source, Seen: time.Unix(seen, 0)}, end)
			if behind := time.Unix(s, 0).Sub(l.CaughtUp); s >= 30 && (behind > lagMax) != c.lags {
				t.Errorf("%s: %v behind after %d s; want lagging: %v", name, behind, s, c.lags)
				break
			}
		}
	}
}

func TestAPartitionIsUnhealthyOnceItFailsOrHasLaggedForTooLong(t *testing.T) {
	var known lags
	step := func(now, end int64, problem string) error {
		return known.step(second(now), []followerState{{input, end, session.Progress{SourceEnd: 9, Seen: second(now), Problem: problem}}})
	}
	wantError(t, "new", step(0, 1, ""), "")
	wantError(t, "after 10 s", step(10, 2, ""), "")
	wantError(t, "after 11 s", step(11, 3, ""), "11s behind")
	wantError(t, "caught up", step(12, 9, ""), "")
	wantError(t, "failing", step(13, 9, "denied"), "orders-0: denied")
}
