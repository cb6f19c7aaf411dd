package packing

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/period"
)

// RunWeight of new batches makes a partition due at once.
const RunWeight = 1 << 20

// StartDelay leaves the first seconds of a start to elections and catching up.
const StartDelay = 5 * time.Second

// Delay is how long a head that has reached weight waits for its packing. A channel waits
// however heavy it is: most of its batches are consumed by then.
func Delay(weight int64, channel bool) time.Duration {
	switch {
	case channel:
		return period.Wait(time.Minute, 5*time.Second)
	case weight < RunWeight:
		return period.Wait(30*time.Second, 2*time.Second)
	}
	return 0
}

// Crossed reports whether a head that grew from one weight to another must be scheduled.
func Crossed(from, to int64) bool {
	return from < MinWeight && to >= MinWeight || from < RunWeight && to >= RunWeight
}

// Schedule holds the logs that wait for packing, and when each is due.
type Schedule[Log comparable] map[Log]time.Time

// Add makes l due no later than at. It reports whether l is new to s.
func (s Schedule[Log]) Add(l Log, at time.Time) bool {
	due, known := s[l]
	if !known || at.Before(due) {
		s[l] = at
	}
	return !known
}

// Take removes up to limit logs that are due, the longest due first.
func (s Schedule[Log]) Take(now time.Time, limit int) (due []Log) {
	for l, at := range s {
		if !at.After(now) {
			due = append(due, l)
		}
	}
	slices.SortFunc(due, func(a, b Log) int { return cmp.Compare(s[a].Sub(now), s[b].Sub(now)) })
	due = due[:min(len(due), limit)]
	for _, l := range due {
		delete(s, l)
	}
	return due
}
