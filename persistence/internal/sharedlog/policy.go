package sharedlog

import (
	"time"

	"github.com/sluicehq/sluice/internal/period"
)

const (
	// A node is busy while it takes busyBytes of partitions' batches in a busyWindow. Below that rate
	// Badger's compactions cost little.
	busyBytes  = 1 << 20
	busyWindow = 500 * time.Millisecond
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
