package health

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

// Begin and End bracket one operation: defer l.End(l.Begin()).
func (l *latency) Begin() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.running = append(l.running, now)
	return now
}

func (l *latency) End(began time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.running, began)
	l.running = slices.Delete(l.running, i, i+1)
	l.worst = max(l.worst, time.Since(began))
}

func (l *latency) Sample() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	worst := l.worst
	if l.worst = 0; len(l.running) > 0 {
		worst = max(worst, time.Since(l.running[0]))
	}
	return worst
}
