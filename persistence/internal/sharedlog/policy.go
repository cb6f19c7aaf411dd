package sharedlog

import (
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/segment"
)

const (
	// A node is busy while it takes busyBytes of small batches in a busyWindow. Below that rate
	// Badger's compactions cost little.
	busyBytes  = 1 << 20
	busyWindow = 500 * time.Millisecond
	// maxBacklog bounds the shared segments together.
	maxBacklog = 1 << 30
)

// Load decides whether small batches go to a shared segment instead of Badger.
type Load struct {
	began     time.Time // the current window
	bytes     int64
	busyUntil time.Time
}

// Busy counts a group commit of so many bytes, and reports whether it is to be shared.
func (l *Load) Busy(now time.Time, bytes int64) bool {
	if now.Sub(l.began) >= busyWindow {
		l.began, l.bytes = now, 0
	}
	if l.bytes += bytes; l.bytes >= int64(period.Bytes(busyBytes)) {
		l.busyUntil = l.began.Add(2 * busyWindow)
	}
	return now.Before(l.busyUntil)
}

// Backlog is the size of the shared segments, and the free space above the disk's reserve.
type Backlog struct{ Bytes, Spare int64 }

// limit leaves room for the copy that packing makes.
func (b Backlog) limit() int64 { return min(maxBacklog, (b.Spare+b.Bytes)/4) }

// Admits reports whether so many more bytes may be shared.
func (b Backlog) Admits(bytes int64) bool { return b.Bytes+bytes <= b.limit() }

// Due reports whether the segments are to be emptied, when the oldest has that age. Waiting gives
// each log more bytes for its fsync.
func (b Backlog) Due(age time.Duration) bool {
	return b.Bytes >= b.limit()/2 || age >= period.Wait(30*time.Second, 3*time.Second)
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
