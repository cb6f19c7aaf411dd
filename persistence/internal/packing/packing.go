// Package packing decides when a log is packed, and which of its index entries become a run.
// It does no I/O. The invariants:
//
//   - A log's head is what lies beyond its packing cursor. Nothing before the cursor refers to a
//     shared segment, so emptying those reads heads only.
//   - A payload is copied into a pack segment once. A row is written there twice at most, in a
//     short run and in the full run that replaces it, unless a truncation or a repair splits that.
//   - A head that weighs less than MinWeight stays in Badger: a quiet log needs no file.
//   - Without room, only what must leave its segment is moved.
package packing

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
)

const (
	// batchWeight is about what a batch costs Badger besides its payload.
	batchWeight = 128
	// MinWeight is the least that is worth a run and its fsync.
	MinWeight = 32 << 10
	// maxWeight bounds the memory and the time of one step.
	maxWeight = 4 << 20
)

// Weight measures batches that are not packed. copied is the size of the payloads that
// packing would move.
func Weight(batches int, copied int64) int64 { return int64(batches)*batchWeight + copied }

// Entry is what planning knows of one index entry: a single batch, or a run.
type Entry struct {
	Batches int
	Bytes   int64
	Weight  int64 // 0 for a packed run
	Evicted bool  // it refers to a segment that is being emptied
	// AfterGap says that offsets before it are unused.
	AfterGap bool
}

// Done reports whether packing has nothing to do with e.
func (e Entry) Done() bool { return e.Weight == 0 && !e.Evicted && logindex.Full(e.Batches, e.Bytes) }

// Group collects the consecutive entries that may become one run.
type Group struct {
	entries []Entry
	total   Entry
	closed  bool
}

// Add reports whether g has taken e. If not, e belongs to the next group.
func (g *Group) Add(e Entry) bool {
	if g.closed = g.closed || e.Done() || e.AfterGap && len(g.entries) > 0; g.closed {
		return false
	}
	g.entries = append(g.entries, e)
	g.total.Batches += e.Batches
	g.total.Bytes += e.Bytes
	g.total.Weight += e.Weight
	g.closed = logindex.Full(g.total.Batches, g.total.Bytes) || g.total.Weight >= maxWeight
	return true
}

// Closed reports whether g takes no more entries.
func (g *Group) Closed() bool { return g.closed }

// Plan says what becomes of a group.
type Plan struct {
	// The entries [From, To) are replaced.
	From, To int
	// Final says that the cursor moves past the group.
	Final bool
	// Left is the weight that stays.
	Left int64
}

// Plan decides. room says whether the disk has space for work that could wait.
func (g *Group) Plan(room bool) Plan {
	n := len(g.entries)
	if g.closed && room {
		return Plan{To: n, Final: true}
	}
	p := Plan{From: n}
	tail, weight := n, int64(0) // what follows the last short run
	for ; tail > 0 && g.entries[tail-1].Weight > 0; tail-- {
		weight += g.entries[tail-1].Weight
	}
	if room && weight >= MinWeight {
		p.From, p.To = tail, n
	}
	for i, e := range g.entries {
		if e.Evicted {
			p.From, p.To = min(p.From, i), max(p.To, i+1)
		}
	}
	p.From = min(p.From, p.To)
	for _, e := range g.entries[max(p.To, tail):] {
		p.Left += e.Weight
	}
	return p
}

// roomMargin covers the steps that are in progress.
const roomMargin = 16 << 20

// Room reports whether optional packing may go on. It takes space at once and frees it only with
// Badger's next purge, so it uses at most half of what is spare above the disk's reserve.
func Room(spare, garbage int64) bool { return spare > garbage+roomMargin }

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
