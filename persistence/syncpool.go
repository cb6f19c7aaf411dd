package persistence

import (
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/pacing"
)

// syncPool runs the goroutines that write and fsync segments. It starts them on demand, up
// to a limit, and serves logs in the order in which they were added. A log waits only while a
// worker is busy or about to look for one, so the end of a congestion needs no timer.
//
// A log is queued or running at most once, which appendQueue.working ensures. Two workers
// on one log would interleave their frames in its segment.
type syncPool struct {
	limit int                // the most workers
	work  func(*Log, *group) // called without mu; the group is the worker's own buffer
	wg    *sync.WaitGroup    // shared by the pools of all disks

	// mu guards the fields below. It is taken under writeQueue.mu, never the other way round.
	mu sync.Mutex
	// ready is signalled when the first log is due, and broadcast by stop.
	ready sync.Cond
	// first and last are the queue of logs, linked by appendQueue.readyNext. Both are nil if it is empty.
	first, last *Log
	// workers counts the goroutines, and idle those that wait for ready: idle <= workers <= limit.
	workers, idle int
	// stopping makes a worker exit where it would wait. The pool still accepts logs.
	stopping bool

	// queued is the length of the queue, and running the number of logs that workers have.
	queued, running int
	// congestion lowers the number of logs that may run while small commits are slow on this disk.
	congestion pacing.Congestion
}

func newSyncPool(limit int, wg *sync.WaitGroup, work func(*Log, *group)) *syncPool {
	p := &syncPool{limit: limit, wg: wg, work: work}
	p.ready.L = &p.mu
	return p
}

// add queues l, which must not be queued already.
func (p *syncPool) add(l *Log) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil {
		p.first = l
	} else {
		p.last.appends.readyNext = l
	}
	p.last = l
	p.queued++
	p.wake()
}

// sharedCommitted tells p how long a commit of a shared segment took on its disk.
func (p *syncPool) sharedCommitted(took time.Duration, bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.congestion.Committed(time.Now(), took, bytes)
}

// due reports whether the first log may have its turn; p.mu is held.
func (p *syncPool) due() bool {
	return p.queued > 0 && p.running < p.congestion.Depth(time.Now(), p.queued+p.running)
}

// wake finds a worker for the first log, if that is due; p.mu is held.
func (p *syncPool) wake() {
	if !p.due() {
		return
	}
	// At the limit the log is not forgotten: each busy worker looks at the queue after its turn.
	if p.idle == 0 && p.workers < p.limit {
		p.workers++
		p.wg.Go(task.Guard(health.StopNode, p.worker))
	}
	p.ready.Signal()
}

func (p *syncPool) worker() {
	var g group
	for l := p.next(nil); l != nil; l = p.next(l) {
		p.work(l, &g)
	}
}

// next ends the turn of the previous log, if any, and waits for another. It returns nil when the
// worker is to end.
func (p *syncPool) next(previous *Log) *Log {
	p.mu.Lock()
	defer p.mu.Unlock()
	if previous != nil {
		p.running--
	}
	for !p.due() {
		if p.stopping {
			// An interval fsync that ends later may queue its log again. Unless this worker
			// is subtracted, wake could find the pool at its limit and start none.
			p.workers--
			return nil
		}
		p.idle++
		p.ready.Wait()
		p.idle--
	}
	l := p.first
	p.first = l.appends.readyNext
	l.appends.readyNext = nil
	if p.first == nil {
		p.last = nil
	}
	p.queued, p.running = p.queued-1, p.running+1
	// Several logs can become due at once, as when a congestion ends, and no add follows to
	// wake a worker for them. So each worker wakes the next.
	p.wake()
	return l
}

// stop has the workers end when all work is done, including what that work adds.
func (p *syncPool) stop() {
	p.mu.Lock()
	p.stopping = true
	p.ready.Broadcast()
	p.mu.Unlock()
}
