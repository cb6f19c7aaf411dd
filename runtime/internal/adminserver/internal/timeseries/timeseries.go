// Package timeseries keeps the last hour of named series of samples in bounded memory.
package timeseries

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// Interval is the time between two samples.
	Interval = 15 * time.Second
	// Window is how long a sample is kept.
	Window = time.Hour
	// SamplesMax is the length of a full series.
	SamplesMax = int(Window / Interval)
)

// Slot is a time in Intervals since the epoch, so that the samples of different nodes line up.
// A sample embeds it.
type Slot uint32

// SlotOf returns the slot that t is in.
func SlotOf(t time.Time) Slot { return Slot(t.UnixNano() / int64(Interval)) }

// Unix is the start of s in seconds since the epoch.
func (s Slot) Unix() int64 { return int64(s) * int64(Interval/time.Second) }

func (s Slot) slot() Slot { return s }

// Set holds series by name. Each is oldest first, and never empty.
type Set[Sample interface{ slot() Slot }] map[string][]Sample

// Expire makes room for the samples of now.
func (set Set[Sample]) Expire(now Slot) {
	for name, series := range set {
		// Later samples are left from before the clock was set back.
		series = slices.DeleteFunc(series, func(s Sample) bool { return s.slot() >= now || int(now-s.slot()) >= SamplesMax })
		if set[name] = series; len(series) == 0 {
			delete(set, name)
		}
	}
}

// Add appends a sample, once for each name after Expire.
func (set Set[Sample]) Add(name string, s Sample) {
	series := set[name]
	if len(series) == cap(series) { // append would grow beyond SamplesMax
		series = append(make([]Sample, 0, min(2*len(series)+4, SamplesMax)), series...)
	}
	set[name] = append(series, s)
}

// Evict leaves at most limit series. It first drops those that ended longest ago, then the newest.
func (set Set[Sample]) Evict(limit int) {
	if len(set) <= limit {
		return
	}
	names := slices.SortedFunc(maps.Keys(set), func(a, b string) int {
		x, y := set[a], set[b]
		return cmp.Or(cmp.Compare(x[len(x)-1].slot(), y[len(y)-1].slot()), cmp.Compare(len(x), len(y)))
	})
	for _, name := range names[:len(names)-limit] {
		delete(set, name)
	}
}
