package source

import (
	"context"
	"sync"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/fifo"
	"github.com/sluicehq/sluice/internal/task"
)

// flights are the batches of a source that are on their way: emitted and not
// settled in every channel. They outlive a run of the source.
type flights struct {
	mu    sync.Mutex
	first uint64 // number of the first in out
	out   fifo.List[flight]
	empty task.Broadcast // when out becomes empty
	bytes int            // of the batches in out
	room  task.Broadcast // when bytes shrinks
	// settled are those that have come to their end, in order, and that the
	// actor has not taken note of.
	settled []flight

	// lags has the last settled batch of each stream if channels got nothing of it,
	// until their checkpoints are written.
	lags  map[string]flight
	write func(lags map[string]flight) // does not block
	left  bool                         // no actor calls flush: the last to settle does it
}

// flightBytesMax is how many bytes of a source may be on their way before it
// reads on: what can be read again need not wait in memory.
const flightBytesMax = 12 << 20

type flight struct {
	at     api.Checkpoint
	behind []string // see lagging
	open   int      // shares that are not settled
	bytes  int
}

// begin is for the actor, which calls flush now and then until it leaves.
func (f *flights) begin(write func(lags map[string]flight)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.write, f.left = write, false
	if f.lags == nil {
		f.lags = map[string]flight{}
	}
}

// flush writes the checkpoints of channels that got nothing of the last batches.
func (f *flights) flush() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writeLags()
}

// leave is flush for an actor that ends. What is still on its way settles without it.
func (f *flights) leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.left = true
	f.writeLags()
}

// writeLags keeps what it writes in order: f.mu is held.
func (f *flights) writeLags() {
	if len(f.lags) > 0 {
		f.write(f.lags)
		clear(f.lags)
	}
}

// awaitRoom returns when less than flightBytesMax is on its way, or ctx ends.
func (f *flights) awaitRoom(ctx context.Context) error {
	return f.room.UntilLocked(ctx, &f.mu, func() bool { return f.bytes < flightBytesMax })
}

// shrink takes n bytes off and wakes who waits for that. f.mu is held.
func (f *flights) shrink(n int) {
	f.bytes -= n
	f.room.Wake()
}

// add notes a batch of so many bytes with open shares and returns its number.
func (f *flights) add(at api.Checkpoint, behind []string, open, bytes int) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.out.Add(flight{at, behind, open, bytes})
	f.bytes += bytes
	return f.first + uint64(f.out.Len()) - 1
}

// done notes that one share of batch seq is settled, and says whether batches
// are settled now, with all before them, for the actor to take.
func (f *flights) done(seq uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := f.out.Items()
	if seq < f.first || seq >= f.first+uint64(len(out)) {
		return false
	}
	out[seq-f.first].open--
	n := 0
	for n < len(out) && out[n].open <= 0 {
		f.settled = append(f.settled, out[n])
		if at := out[n].at; len(out[n].behind) > 0 {
			f.lags[at.Stream] = out[n]
		} else {
			delete(f.lags, at.Stream)
		}
		f.shrink(out[n].bytes)
		n++
	}
	if n == 0 {
		return false
	}
	f.out.Drop(n)
	f.first += uint64(n)
	f.emptied()
	return true
}

// take returns what is settled since the last take, in the order of Emit. The
// memory of the answer to the one before is used again.
func (f *flights) take(before []flight) []flight {
	clear(before)
	f.mu.Lock()
	defer f.mu.Unlock()
	settled := f.settled
	f.settled = before[:0]
	return settled
}

// abort forgets everything from seq on: it was not stored and comes again.
func (f *flights) abort(seq uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := f.out.Items()
	if seq < f.first || seq >= f.first+uint64(len(out)) {
		return
	}
	f.cut(int(seq - f.first))
}

// forget is abort for all that is on its way.
func (f *flights) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cut(0)
}

// cut leaves the oldest n. f.mu is held.
func (f *flights) cut(n int) {
	for _, late := range f.out.Items()[n:] {
		f.shrink(late.bytes)
	}
	f.out.Cut(n)
	f.emptied()
}

// emptied wakes who waits for the end of all that is on its way. f.mu is held.
func (f *flights) emptied() {
	if f.out.Len() > 0 {
		return
	}
	if f.left {
		f.writeLags()
	}
	f.empty.Wake()
}

func (f *flights) none() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.out.Len() == 0
}

// wait returns when nothing is on its way, or ctx ends.
func (f *flights) wait(ctx context.Context) error {
	return f.empty.UntilLocked(ctx, &f.mu, func() bool { return f.out.Len() == 0 })
}
