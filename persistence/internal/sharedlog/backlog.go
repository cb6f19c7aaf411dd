package sharedlog

import (
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/internal/pacing"
	"github.com/sluicehq/sluice/persistence/segment"
)

const (
	// maxBacklog bounds the shared segments together.
	maxBacklog = 1 << 30
	// With less room than pacedRoom the evictions are too small to be worth waiting for.
	pacedRoom = 16 << 20
	// Writers get midRate halfway between the two thresholds, and never less than minRate.
	midRate = 128 << 20
	minRate = 1 << 20
	// An eviction without progress for stuckAfter is not waited for. A leader steps down after 6 s.
	stuckAfter = 3 * time.Second
)

// Backlog is the state of the shared segments at one moment. It decides when they are emptied and
// how fast they may grow.
type Backlog struct {
	Bytes   int64 // of the segments
	Waiting int64 // about how much of that an eviction has yet to move
	Pinned  int64 // how much of it the last eviction could not delete, for damage or lack of space
	Spare   int64 // the free space above the disk's reserve
	// Stalled is for how long a running eviction has made no progress.
	Stalled time.Duration
}

// limit leaves room for the copy that packing makes.
func (b Backlog) limit() int64 { return min(maxBacklog, (b.Spare+b.Bytes)/4) }

// thresholds returns the waiting bytes at which eviction and pacing begin, and at which writers are
// slowest. An eviction deletes its segments only at its end, so twice the second must fit.
func (b Backlog) thresholds() (soft, hard int64) {
	room := b.limit() - b.Pinned
	return room / 16 * 5, room / 16 * 7
}

// Admits reports whether so many more bytes may be shared.
func (b Backlog) Admits(bytes int64) bool { return b.Bytes+bytes <= b.limit() }

// Due reports whether the segments are to be emptied, so long after the last eviction began. Waiting
// gives each log more bytes for its fsync.
func (b Backlog) Due(age time.Duration) bool {
	patience := period.Wait(30*time.Second, 3*time.Second)
	if b.Pinned > 0 {
		patience /= 3
	}
	soft, _ := b.thresholds()
	return b.Waiting > max(soft, 0) || age >= patience
}

// Paces reports whether writers wait for the eviction: it is behind, and not stuck.
func (b Backlog) Paces() bool {
	soft, _ := b.thresholds()
	stuck := b.Stalled >= stuckAfter || b.limit()-b.Pinned < pacedRoom || b.Spare < b.Waiting
	return b.Waiting > soft && !stuck
}

// Rate is how many bytes a second writers may add. It falls smoothly from unlimited to minRate
// between the thresholds, and so settles at the eviction's own rate, whatever that is.
func (b Backlog) Rate() int64 {
	if !b.Paces() {
		return pacing.Unlimited
	}
	soft, hard := b.thresholds()
	return max(minRate, midRate*max(hard-b.Waiting, 0)/(b.Waiting-soft))
}

// Through returns the newest of segments up to which there is space to empty them. That includes the
// first after those that are done, for which the reserve has room.
func (b Backlog) Through(segments []segment.Info, done uint32) uint32 {
	through, bytes := done, int64(0)
	for _, info := range segments {
		if info.ID <= done {
			continue
		}
		if bytes += info.Bytes; through == done || bytes <= b.Spare/2 {
			through = info.ID
		}
	}
	return through
}

// Progress follows the writers and the eviction. Within an eviction its counts are estimates; the end of
// each corrects them, so errors do not add up. It is safe for concurrent use.
type Progress struct {
	mu      sync.Mutex
	written int64 // since the last eviction began
	rolled  int64 // written before that, and neither moved nor pinned
	pinned  int64
	stepped time.Time // zero between evictions
}

// Wrote counts bytes that were added to the segments.
func (p *Progress) Wrote(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.written += bytes
}

// Begin notes that an eviction takes on all that was written.
func (p *Progress) Begin(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.written, p.rolled, p.stepped = 0, p.rolled+p.written, now
}

// Step notes that the eviction has made progress, and moved so many bytes by it.
func (p *Progress) Step(now time.Time, bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rolled, p.stepped = max(p.rolled-bytes, 0), now
}

// End notes what the eviction has left for the next one, and what it has failed to delete.
func (p *Progress) End(left, pinned int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rolled, p.pinned, p.stepped = left, pinned, time.Time{}
}

// Backlog returns the state of segments of so many bytes.
func (p *Progress) Backlog(now time.Time, bytes, spare int64) Backlog {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := Backlog{Bytes: bytes, Waiting: p.written + p.rolled, Pinned: p.pinned, Spare: spare}
	if !p.stepped.IsZero() {
		b.Stalled = now.Sub(p.stepped)
	}
	return b
}
