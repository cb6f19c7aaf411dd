package tierstore

import (
	"math"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// maxReadAheadBytes bounds the window of one partition.
	maxReadAheadBytes = 48 << 20
	// minPieceCost is what a small piece counts for in a window, which bounds their number.
	minPieceCost = 8 << 10
	// readAheadLifetime is how long after a read the pieces of its window stay in the queue.
	readAheadLifetime = time.Second
	// maxPlanners bounds the partitions whose next pieces are being located.
	maxPlanners = 64
)

// recentBytes is a sum that decays exponentially: about the bytes of the last second.
type recentBytes struct {
	bytes float64
	at    time.Time
}

func (r *recentBytes) add(bytes int64, now time.Time) float64 {
	r.bytes, r.at = r.bytes*math.Exp(-now.Sub(r.at).Seconds())+float64(bytes), now
	return r.bytes
}

// readAheadWindow is twice what was recently read of a partition, so a reader that stops wastes little.
// All windows fit in memory together, and share it by their readers' speed.
func readAheadWindow(recent, recentOfAll float64, memory int64) int64 {
	return int64(min(2*recent, float64(memory)*recent/recentOfAll, maxReadAheadBytes))
}

// costFrom estimates what the part of s from an offset on counts for in a window.
func costFrom(s Span, from record.Offset) int64 {
	share := float64(s.End-max(from, s.First)) / float64(s.End-s.First)
	return int64(share * float64(max(s.Bytes, minPieceCost)))
}

// readAheadPlan is the part of a window whose pieces have to be located.
type readAheadPlan struct {
	log   *cachedLog
	from  record.Offset
	bytes int64
}

// advance notes a read of some cost that ended at the cursor, and queues the known pieces of its window.
// If it returns a plan, the caller ends that with endPlan.
func (c *pieceCache) advance(at cursor, to record.Offset, cost int64) (readAheadPlan, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	log, now := c.table.logs[at.log], time.Now()
	if log == nil {
		return readAheadPlan{}, false
	}
	window := readAheadWindow(log.recent.add(cost, now), c.recent.add(cost, now), c.limit*7/8)
	plan := readAheadPlan{log, at.offset, window}
	for _, p := range log.pieces[log.search(at.offset):] {
		if p.start > plan.from || plan.from >= to || plan.bytes <= 0 {
			break
		}
		switch {
		case p.state == stateFailed:
			return plan, false
		case p.state == stateLocated:
			c.request(p, false)
		case p.state == stateQueued && !p.demanded:
			p.wantedUntil = now.Add(readAheadLifetime)
		}
		plan.from, plan.bytes = p.End, plan.bytes-costFrom(p.Span, plan.from)
	}
	if plan.from >= to || plan.bytes <= window/16 || log.planning {
		return plan, false
	}
	log.planning = true
	return plan, true
}

func (c *pieceCache) endPlan(plan readAheadPlan) {
	c.mu.Lock()
	defer c.mu.Unlock()
	plan.log.planning = false
}

// readAhead follows a read of some cost that ended at next. It does not block.
func (r Reader) readAhead(next, to record.Offset, cost int64) {
	cache := r.tier.pieces
	if plan, ok := cache.advance(r.cursor(next), to, cost); ok {
		background := r.detached()
		task.Go(cache.owner, func() {
			defer cache.endPlan(plan)
			if cache.planners.Acquire(background.ctx) == nil {
				defer cache.planners.Release()
				background.queuePlan(plan, to)
			}
		})
	}
}

// queuePlan ignores errors: the read that gets there reports them.
func (r Reader) queuePlan(plan readAheadPlan, to record.Offset) {
	wanted := selection{from: plan.from, to: to}
	r.prefetchFooters(wanted, plan.bytes)
	_ = r.pieces(wanted, func(p piece) error {
		added := r.tier.pieces.add(r.cursor(plan.from), p, false)
		plan.from, plan.bytes = p.End, plan.bytes-costFrom(p.Span, plan.from)
		if !added || plan.bytes <= 0 {
			return errStop
		}
		return nil
	})
}

// prefetchFooters requests the footers of the first bytes of s and of one more object, all at once.
func (r Reader) prefetchFooters(s selection, bytes int64) {
	r.waker = nobody{}
	_ = r.objects(s, func(o Extent) error {
		if !readWhole(o) {
			r.tier.indexes.prefetch(r.footerRequest(o))
		}
		if bytes <= 0 {
			return errStop
		}
		bytes -= costFrom(o.Span, s.from)
		return nil
	})
}

type nobody struct{}

func (nobody) Wake() {}
