package persistence

import (
	"sync"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// syncPool runs the goroutines that write and fsync segments. It starts them on demand, up
// to a limit, and serves logs in the order in which they were added.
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
	if p.idle == 0 && p.workers < p.limit {
		p.workers++
		p.wg.Go(task.Guard(health.StopNode, p.worker))
	}
	p.ready.Signal()
}

func (p *syncPool) worker() {
	var g group
	for l := p.next(); l != nil; l = p.next() {
		p.work(l, &g)
	}
}

// next waits for a log. It returns nil when the worker is to end.
func (p *syncPool) next() *Log {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.first == nil {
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
	return l
}

// stop has the workers end when all work is done, including what that work adds.
func (p *syncPool) stop() {
	p.mu.Lock()
	p.stopping = true
	p.ready.Broadcast()
	p.mu.Unlock()
}
