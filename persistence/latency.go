package persistence

import (
	"slices"
	"sync"
	"time"
)

// latency times the store's writes and fsyncs, including those that have not returned.
type latency struct {
	mu      sync.Mutex
	running []time.Time // start times, oldest first; at most one for each goroutine that writes
	worst   time.Duration
}

// begin and end bracket one operation: defer l.end(l.begin()).
func (l *latency) begin() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.running = append(l.running, now)
	return now
}

func (l *latency) end(began time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.running, began)
	l.running = slices.Delete(l.running, i, i+1)
	l.worst = max(l.worst, time.Since(began))
}

func (l *latency) sample() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	worst := l.worst
	if l.worst = 0; len(l.running) > 0 {
		worst = max(worst, time.Since(l.running[0]))
	}
	return worst
}

// SampleLatency returns the longest that a write with its fsync has taken since the last call,
// or is taking now. With probe it starts a small one, so that the next call has something to
// report of an idle disk. It never waits for the disk, and is for a single caller.
func (s *Store) SampleLatency(probe bool) time.Duration {
	if probe {
		s.witness.touch()
	}
	return s.health.latency.sample()
}
