package supervise

import (
	"sync"

	"github.com/asynkron/protoactor-go/actor"
)

const (
	// mailboxesPerWorker is how many mailboxes one goroutine runs at most.
	mailboxesPerWorker = 32
	// throughput is how many messages an actor receives before it yields the CPU.
	throughput = 300
)

// dispatcher runs the mailboxes that have messages. Those that wake together, as the partitions
// of one request or of one fsync do, share a goroutine: to start one and grow its stack costs
// a third as much as a partition's turn.
//
// Invariant: starting * mailboxesPerWorker >= queue.n. A worker that has begun does not count,
// so an actor that blocks delays no other, and an idle CPU always finds a worker to run.
// No goroutine is kept while the queue is empty.
type dispatcher struct {
	actor.Dispatcher        // starts a goroutine
	worker           func() // work, bound once

	mu       sync.Mutex
	queue    line // of func()
	starting int  // workers that were started and have not looked at the queue yet
}

func newDispatcher() *dispatcher {
	d := &dispatcher{Dispatcher: actor.NewDefaultDispatcher(throughput)}
	d.worker = d.work
	return d
}

// Schedule has receive called on another goroutine.
func (d *dispatcher) Schedule(receive func()) {
	d.mu.Lock()
	defer d.unlock()
	d.queue.push(receive)
}

// unlock starts a worker if the invariant needs one.
func (d *dispatcher) unlock() {
	start := d.starting*mailboxesPerWorker < d.queue.n
	if start {
		d.starting++
	}
	d.mu.Unlock()
	if start {
		d.Dispatcher.Schedule(d.worker)
	}
}

func (d *dispatcher) work() {
	for i := range mailboxesPerWorker {
		receive := d.take(i == 0)
		if receive == nil {
			return
		}
		if i == 0 {
			growStack(0)
		}
		receive()
	}
}

// take returns the oldest entry of the queue, or nil. first is set in a worker's first call.
func (d *dispatcher) take(first bool) func() {
	d.mu.Lock()
	defer d.unlock()
	if first {
		d.starting--
	}
	if d.queue.n == 0 {
		return nil
	}
	return d.queue.pop().(func())
}

// growStack has the stack of a new goroutine grow to 16 KiB while there is nothing on it to
// be moved. It would get there in steps, deep inside of the actor, each time that one wakes.
//
//go:noinline
func growStack(at int) byte {
	var frame [8 << 10]byte
	return frame[at]
}
