package persistence

import (
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/fifo"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/pacing"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
)

// paceTick is how often the backlog is read and delayed writes are released.
const paceTick = 2 * time.Millisecond

// pacer delays the writes that feed the shared segments while the evictor is behind. Leaders,
// followers, links and agents all wait for their writes, so this one place slows them all.
// Its methods need writeQueue.mu. The invariants:
//
//   - A delayed write has its offsets, and is later than every other write of its log in the store.
//   - Nothing else waits for one: any other write to that log takes the delayed ones along.
//   - A log has about sharedBytes delayed at most. With more they are worth an fsync of its own segment.
//   - The timer is armed while a write is delayed.
type pacer struct {
	q *writeQueue

	backlog  sharedlog.Backlog
	measured time.Time
	waiting  pacing.Queue[pacedWrite]
	armed    bool

	pacedFor atomic.Int64 // how long writes have been delayed, in ns
}

// pacedWrite names a delayed write, which may have been taken along since.
type pacedWrite struct {
	log *Log
	id  uint64
}

// pacedLog is what a log keeps for the pacer, under writeQueue.mu.
type pacedLog struct {
	flow   string // "": the log is not paced
	writes fifo.List[*Write]
	bytes  int // of their payloads
}

// PaceAs lets the store delay the small batches of this Raft log while packing is behind. Logs with
// the same flow, such as a topic's partitions, share one turn. Other logs are never delayed.
func (l *Log) PaceAs(flow string) {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	l.appends.paced.flow = flow
}

// recentBacklog is at most a paceTick old.
func (p *pacer) recentBacklog() sharedlog.Backlog {
	if time.Since(p.measured) >= paceTick {
		p.measure()
	}
	return p.backlog
}

func (p *pacer) measure() {
	now := time.Now()
	if p.waiting.Len() > 0 {
		p.pacedFor.Add(int64(now.Sub(p.measured)))
	}
	p.backlog, p.measured = p.q.backlog(), now
	p.waiting.Refill(now, p.backlog.Rate())
	if p.backlog.Paces() {
		p.q.paced()
	}
}

// delay reports whether the pacer has taken w, to enqueue it later.
func (p *pacer) delay(w *Write) bool {
	if !w.replay || w.segs || !w.shareable() {
		return false
	}
	l := w.Appends[0].Log
	if l.appends.paced.flow == "" || !p.recentBacklog().Paces() || p.waiting.Take(w.weight()) {
		return false
	}
	l.appends.paced.writes.Add(w)
	l.appends.paced.bytes += w.payloadBytes()
	p.waiting.Add(l.appends.paced.flow, pacedWrite{l, w.id})
	p.arm()
	return true
}

func (p *pacer) arm() {
	if !p.armed && p.waiting.Len() > 0 {
		p.armed = true
		time.AfterFunc(paceTick, task.Guard(health.StopNode, p.tick))
	}
}

// tick takes writeQueue.mu itself.
func (p *pacer) tick() {
	p.q.mu.Lock()
	defer p.q.dispatch()
	p.armed = false
	if p.waiting.Len() > 0 {
		p.measure()
		p.waiting.Release(p.release)
		p.arm()
	}
}

func (p *pacer) release(next pacedWrite) (weight int64) {
	if writes := next.log.appends.paced.writes.Items(); len(writes) == 0 || writes[0].id != next.id {
		return 0
	}
	w := next.log.appends.paced.pop()
	weight = w.weight()
	p.q.enqueue(w)
	return weight
}

// releaseBefore enqueues the delayed writes that w must follow. If w needs an fsync of their log's
// own segment, they share it and add nothing to the backlog.
func (p *pacer) releaseBefore(w *Write) {
	for i := range w.Appends {
		p.releaseLog(w.Appends[i].Log, w.segs && w.err == nil)
	}
	if w.behind != nil {
		p.releaseLog(w.behind, false)
	}
}

func (p *pacer) releaseLog(l *Log, toOwnSegment bool) {
	for l.appends.paced.writes.Len() > 0 {
		w := l.appends.paced.pop()
		if toOwnSegment {
			w.segs, w.size = true, w.size-w.payloadBytes()
		}
		p.q.enqueue(w)
	}
}

func (p *pacer) releaseAll() {
	p.waiting.Refill(time.Now(), pacing.Unlimited)
	p.waiting.Release(p.release)
}

func (l *pacedLog) pop() *Write {
	w := l.writes.Items()[0]
	l.writes.Drop(1)
	l.bytes -= w.payloadBytes()
	return w
}
