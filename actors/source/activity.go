package source

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// A source is busy if it has put events in busySeconds of the last activitySeconds, and in one of
// the last recentSeconds. So neither one burst nor a flow that has ended counts.
const (
	activitySeconds = 10
	busySeconds     = 5
	recentSeconds   = 3
)

// activity remembers in which seconds a source has put events into its channels.
type activity struct {
	put     atomic.Int64
	seconds atomic.Uint32 // bit 0 is the last one
	lastMs  atomic.Int64  // of the last such second; 0 if there was none
	// wasBusy is set from a restart of a busy source until its next event.
	wasBusy atomic.Bool
}

// follow continues the activity of a source that a deployment restarts. Otherwise a change that
// was rolled back for ending the flow would pass when it is deployed again.
func (a *activity) follow(before *activity) {
	a.lastMs.Store(before.lastMs.Load())
	a.wasBusy.Store(before.busy() || before.wasBusy.Load())
}

// tick is called each second, with the count so far.
func (a *activity) tick(put int64, now time.Time) {
	seconds := a.seconds.Load() << 1
	if a.put.Swap(put) < put {
		seconds |= 1
		if a.wasBusy.Swap(false) {
			seconds = 1<<busySeconds - 1
		}
		a.lastMs.Store(now.UnixMilli())
	}
	a.seconds.Store(seconds & (1<<activitySeconds - 1))
}

func (a *activity) busy() bool {
	seconds := a.seconds.Load()
	return bits.OnesCount32(seconds) >= busySeconds && bits.TrailingZeros32(seconds) < recentSeconds
}

// LastEvent is when the source last put an event into a channel, to the second; zero if it has not.
func (r Ref) LastEvent() (at time.Time) {
	if ms := r.spec.activity.lastMs.Load(); ms > 0 {
		at = time.UnixMilli(ms)
	}
	return at
}

// Busy reports whether events come so steadily that more can be expected within seconds.
func (r Ref) Busy() bool { return r.spec.activity.busy() }
