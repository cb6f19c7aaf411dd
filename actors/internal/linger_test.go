package internal_test

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/internal/linger"
)

// simulate sends batches of up to 100 events for a minute. arrive is the number of new events in each millisecond.
func simulate(limit time.Duration, arrive func(ms int) int) (batches int, longest time.Duration) {
	const size = 100
	var rule linger.Rule
	var waiting []time.Time
	for ms := 0; ms < 60_000 || len(waiting) > 0; ms++ {
		now := time.UnixMilli(int64(ms))
		for i := 0; ms < 60_000 && i < arrive(ms); i++ {
			waiting = append(waiting, now)
		}
		for len(waiting) >= size || len(waiting) > 0 && !now.Before(rule.Due()) {
			batches++
			longest = max(longest, now.Sub(waiting[0]))
			rule = rule.Step(now, len(waiting) >= size, limit)
			waiting = waiting[min(size, len(waiting)):]
		}
	}
	return batches, longest
}

func every(period, events int) func(int) int {
	return func(ms int) int {
		if ms%period == 0 {
			return events
		}
		return 0
	}
}

func TestABatchIsSentWhenItIsFullOrOldEnough(t *testing.T) {
	for name, c := range map[string]struct {
		limit   time.Duration
		arrive  func(int) int
		batches int
		longest time.Duration
	}{
		"lone events":          {time.Second, every(1000, 1), 60, 0},
		"50 a second":          {time.Second, every(20, 1), 60 + 4, time.Second},
		"500 a second":         {time.Second, every(2, 1), 300 + 4, 400 * time.Millisecond},
		"a long limit":         {10 * time.Second, every(1000, 1), 6 + 4, 10 * time.Second},
		"no limit":             {0, every(20, 1), 3000, 0},
		"the end of a backlog": {time.Second, every(1500, 1050), 40 * 11, 16 * time.Millisecond},
		"pairs, far apart":     {time.Second, func(ms int) int { return every(5000, 1)(ms) + every(5000, 1)(ms-1) }, 24, 16 * time.Millisecond},
	} {
		if batches, longest := simulate(c.limit, c.arrive); batches > c.batches || longest > c.longest {
			t.Errorf("%s: %d batches and a wait of %v, want at most %d and %v", name, batches, longest, c.batches, c.longest)
		}
	}
}
