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
type syncPool struct {
	limit int
	work  func(*Log, *group) // called without mu; the group is the worker's own buffer
	wg    *sync.WaitGroup

	mu          sync.Mutex
	ready       sync.Cond
	first, last *Log // linked by appendQueue.readyNext
	workers     int
	idle        int
	stopping    bool

	queued, running int // logs
	congestion      pacing.Congestion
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
			p.workers-- // a log whose sync ends later may need one more
			return nil
		}
		p.idle++
		p.ready.Wait()
		p.idle--
	}
	l := p.first
	if p.first, l.appends.readyNext = l.appends.readyNext, nil; p.first == nil {
		p.last = nil
	}
	p.queued, p.running = p.queued-1, p.running+1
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
