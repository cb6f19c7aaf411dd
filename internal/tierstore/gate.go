package tierstore

import (
	"sync/atomic"
	"time"
)

const (
	// drainMax is how old an upload may be for a transfer to wait for it.
	drainMax = 10 * time.Second
	// drainPause is how long the next upload leaves to the transfer.
	drainPause = time.Second
)

// UploadGate lets a leadership transfer wait for the end of an upload, which the next leader would
// have to repeat. It only saves work: Raft terms keep uploads safe.
type UploadGate struct{ began, asked atomic.Pointer[time.Time] }

// Open reports that no transfer is waiting.
func (g *UploadGate) Open() bool { return !recent(g.asked.Load(), drainPause) }

// Begin notes an upload, until End.
func (g *UploadGate) Begin() { g.began.Store(new(time.Now())) }

// End ends Begin.
func (g *UploadGate) End() { g.began.Store(nil) }

// Drain reports whether a transfer can go ahead. If not, it closes the gate, and the caller asks again soon.
func (g *UploadGate) Drain() bool {
	if !recent(g.began.Load(), drainMax) {
		return true
	}
	g.asked.Store(new(time.Now()))
	return false
}

func recent(at *time.Time, d time.Duration) bool { return at != nil && time.Since(*at) < d }
