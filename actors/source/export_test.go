package source

import (
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
)

// WithCrashes is what the actor prepares for api.Recover.
var WithCrashes = withCrashes

// Flights shows tests the batches on their way.
type Flights struct{ f flights }

// Add notes a batch of 1 byte, with open shares.
func (f *Flights) Add(pos uint64, open int) uint64 {
	return f.f.add(api.Checkpoint{Stream: "s", Pos: pos}, nil, open, 1)
}

// Done settles a share of batch seq.
func (f *Flights) Done(seq uint64) (settled []uint64) {
	f.f.done(seq)
	for _, s := range f.f.take(nil) {
		settled = append(settled, s.at.Pos)
	}
	return settled
}

// Abort forgets batch seq and all behind it.
func (f *Flights) Abort(seq uint64) { f.f.abort(seq) }

// Out is how many batches are out and how many bytes they have.
func (f *Flights) Out() (batches, bytes int) { return f.f.out.Len(), f.f.bytes }

// RejectionWindow shows tests the history of an interceptor.
type RejectionWindow struct{ w rejectionWindow }

// Step counts a batch.
func (w *RejectionWindow) Step(now time.Time, events, rejected int64) {
	w.w.step(now, outcome{events, rejected}, "")
}

// Report judges the history.
func (w *RejectionWindow) Report(now time.Time) Rejections { return w.w.report(now) }
