package source

import (
	"slices"
	"sync"
	"time"
)

// An interceptor is failing if it has rejected at least RejectedMin, and at least RejectedShare, of
// its recent events. Those are the events of the last recentWindow seconds, or else the last
// recentEvents, however old: a source with a few lines an hour shows that none of them parses.
const (
	RejectedMin   = 3
	RejectedShare = 0.25
	recentWindow  = 10
	recentEvents  = 10
	// rejectionReportTime is how long an idle source shows it. The next working day sees the night's batch.
	rejectionReportTime = 24 * time.Hour
)

// Rejections counts the events that one interceptor could not process, whether it has then kept
// them, dropped them or made dead letters of them.
type Rejections struct {
	Interceptor string `json:"interceptor"`
	Code        string `json:"code"` // of the last one

	// Events and Rejected count since the source was deployed.
	Events   int64 `json:"events"`
	Rejected int64 `json:"rejected"`

	RecentEvents   int64 `json:"recentEvents"`
	RecentRejected int64 `json:"recentRejected"`
	Failing        bool  `json:"failing,omitempty"`
}

// outcome counts the events of a batch or a period. 0 <= rejected <= events.
type outcome struct{ events, rejected int64 }

func (o *outcome) add(other outcome) {
	o.events += other.events
	o.rejected += other.rejected
}

// rejectionWindow is the history of one interceptor. It reads no clock.
type rejectionWindow struct {
	interceptor  string
	code         string
	lastRejected time.Time
	total        outcome
	// batches are the last ones, newest first. None is empty, so they hold the last recentEvents.
	batches [recentEvents]outcome
	// seconds is a ring, indexed by Unix time.
	seconds [recentWindow]struct {
		unix int64
		outcome
	}
}

// step counts a batch. code is that of its last rejected event.
func (w *rejectionWindow) step(now time.Time, batch outcome, code string) {
	if batch.events == 0 {
		return
	}
	w.total.add(batch)
	copy(w.batches[1:], w.batches[:])
	w.batches[0] = batch
	second := &w.seconds[now.Unix()%recentWindow]
	if second.unix != now.Unix() {
		second.unix = now.Unix()
		second.outcome = outcome{}
	}
	second.add(batch)
	if batch.rejected > 0 {
		w.code = code
		w.lastRejected = now
	}
}

func (w *rejectionWindow) recent(now time.Time) outcome {
	var sum outcome
	for _, second := range w.seconds {
		if age := now.Unix() - second.unix; age >= 0 && age < recentWindow {
			sum.add(second.outcome)
		}
	}
	if sum.events >= recentEvents {
		return sum
	}
	sum = outcome{}
	for _, batch := range w.batches {
		if room := recentEvents - sum.events; batch.events > room { // its order is not known, so it counts by its share
			batch = outcome{room, batch.rejected * room / batch.events}
		}
		sum.add(batch)
	}
	return sum
}

func (w *rejectionWindow) report(now time.Time) Rejections {
	recent := w.recent(now)
	many := recent.rejected >= RejectedMin && float64(recent.rejected) >= RejectedShare*float64(recent.events)
	return Rejections{
		Interceptor: w.interceptor, Code: w.code,
		Events: w.total.events, Rejected: w.total.rejected,
		RecentEvents: recent.events, RecentRejected: recent.rejected,
		Failing: many && now.Sub(w.lastRejected) < rejectionReportTime,
	}
}

// rejections has a window for each interceptor that has seen events, in the chain's order. It
// outlasts the runs of its source, and is safe for concurrent use.
type rejections struct {
	mu      sync.Mutex
	windows []*rejectionWindow
}

// count reports whether the batch has made the interceptor begin to fail.
func (r *rejections) count(now time.Time, interceptor string, batch outcome, code string) (began bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := slices.IndexFunc(r.windows, func(w *rejectionWindow) bool { return w.interceptor == interceptor })
	if at < 0 {
		at = len(r.windows)
		r.windows = append(r.windows, &rejectionWindow{interceptor: interceptor})
	}
	w := r.windows[at]
	mayBegin := batch.rejected > 0 && !w.report(now).Failing
	w.step(now, batch, code)
	return mayBegin && w.report(now).Failing
}

// Rejections lists the interceptors that have rejected events.
func (r Ref) Rejections() (list []Rejections) {
	all := &r.spec.rejections
	all.mu.Lock()
	defer all.mu.Unlock()
	now := time.Now()
	for _, w := range all.windows {
		if w.total.rejected > 0 {
			list = append(list, w.report(now))
		}
	}
	return list
}

// countRejections notes what interceptor i has made of a batch. The failures of a redrive say
// nothing about the source's input.
func (e *emitter) countRejections(i, events, rejected int, code string) {
	if e.redrives {
		return
	}
	name := e.letters.names[i]
	batch := outcome{int64(events), int64(min(rejected, events))}
	if e.rejections.count(time.Now(), name, batch, code) {
		e.rejectionLog.Do(func() {
			e.Log.Warn("an interceptor cannot process many recent events; compare its settings with the input", "interceptor", name, "code", code)
		})
	}
}
