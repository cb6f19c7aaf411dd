package tierstore

import (
	"errors"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// demandLifetime is how long a reader's request stays in the queue. A reader that still waits is woken
	// and repeats it, so little is downloaded for one that has gone.
	demandLifetime = 250 * time.Millisecond
	// maxConsumedPieces keeps small pieces that were read from crowding out the indexes.
	maxConsumedPieces = 1024
)

var errNotLocated = errors.New("no cached piece has the offset")

// pieceCache holds downloaded records by their offsets, so a hit needs no manifest or footer.
//
// Its aim is to download a piece once for each reader, however many partitions are read and however slowly.
// So a piece that its reader has not passed is spilled to disk when memory is short, and not dropped.
// piece_loader.go decides what is loaded, spilled and dropped, and read_ahead.go what is asked for early.
//
// Invariant: a load starts only if table.bytes stays within limit, or nothing else is in memory.
type pieceCache struct {
	limit, overheadLimit int64
	owner                task.Owner
	planners             task.Semaphore

	mu     sync.Mutex
	table  pieceTable
	loader pieceLoader
	recent recentBytes // of all partitions
}

// newPieceCache takes seven eighths of the cache's memory. The rest is for t.indexes.
func newPieceCache(t *Tier) *pieceCache {
	c := &pieceCache{limit: t.o.CacheBytes * 3 / 4, overheadLimit: t.o.CacheBytes / 8, owner: t.indexes.owner}
	c.planners = make(task.Semaphore, maxPlanners)
	c.table.logs = map[logKey]*cachedLog{}
	c.loader = pieceLoader{cache: c, table: &c.table, tier: t, spiller: spiller{SpillOptions: t.o.Spill}}
	return c
}

func (c *pieceCache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.bytes + c.table.overhead
}

// cursor is the position of a reader.
type cursor struct {
	log      logKey
	manifest FileID
	offset   record.Offset
}

// lease keeps the batches of a piece valid until it is released.
type lease struct {
	piece *cachedPiece
	// end is that of the piece, or the next damaged batch.
	end      record.Offset
	inMemory batches
	onDisk   *spilled
}

// each visits the batches from the one that holds from, until visit returns false. Only the disk can make it fail.
func (l lease) each(from record.Offset, visit func(record.Batch) bool) error {
	wanted := func(b record.Batch) bool { return b.LastOffset() < from || b.BaseOffset() < l.end && visit(b) }
	if l.onDisk != nil {
		return l.onDisk.each(from, wanted)
	}
	l.inMemory.all(wanted)
	return nil
}

// add queues the first piece that ends after the cursor, and reports false if read-ahead has no room for it.
func (c *pieceCache) add(at cursor, found piece, demand bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.table.find(at.log, max(at.offset, found.First))
	if p == nil {
		if !c.trimOverhead(demand) && !demand {
			return false
		}
		p = &cachedPiece{piece: found, start: found.First, manifest: at.manifest}
		c.table.insert(at.log, p)
	}
	// The piece also answers for a gap before it.
	p.start = min(p.start, at.offset)
	if i := p.log.search(p.End - 1); i > 0 {
		p.start = max(p.start, p.log.pieces[i-1].End)
	}
	c.request(p, demand)
	return true
}

// trimOverhead removes pieces until there is room to describe another, and reports whether there is.
func (c *pieceCache) trimOverhead(demand bool) bool {
	for c.table.overhead+pieceOverheadBytes > c.overheadLimit {
		victim := c.table.oldest(stateConsumed, stateLocated, stateFailed)
		if victim == nil {
			victim = c.table.oldestWith(cheapToLose, stateUnread, stateSpilled)
		}
		if victim == nil && demand {
			victim = c.table.oldest(stateSpilled, stateUnread)
		}
		if victim == nil {
			return false
		}
		c.table.remove(victim)
	}
	return true
}

// cheapToLose matches what readers leave in great numbers when they go away, or reach the end of the tier.
func cheapToLose(p *cachedPiece) bool {
	return p.delivered || p.Bytes <= slotBytes && time.Since(p.usedAt) >= evictForReadAhead.dropIdle
}

// request has p loaded, unless that has begun.
func (c *pieceCache) request(p *cachedPiece, demand bool) {
	if p.state != stateLocated && p.state != stateQueued {
		return
	}
	lifetime := readAheadLifetime
	if demand {
		lifetime = demandLifetime
	}
	c.table.enqueue(p, demand, time.Now().Add(lifetime))
	c.loader.schedule()
}

// acquire returns the piece at which a read begins. After ErrPending it wakes waker.
// Any other failure comes with the offsets that it concerns.
func (c *pieceCache) acquire(at cursor, waker Waker) (held lease, failed Span, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.consumeBefore(at)
	p := c.table.find(at.log, at.offset)
	switch {
	case p == nil:
		return held, failed, errNotLocated
	case p.loaded() && p.damagedAt(at.offset):
		failed, _ = p.content.next(at.offset)
		return held, failed, c.damageOf(p)
	case p.loaded():
		return c.pin(p, at.offset), failed, nil
	case p.state == stateFailed && p.needsSearch(at.manifest):
		c.markOutdated(p.log, at.manifest)
	case p.state == stateFailed:
		return held, p.Span, c.failureOf(p, at)
	}
	c.request(p, true)
	if p.wakers == nil {
		p.wakers = map[Waker]bool{}
	}
	p.demanded, p.wakers[waker] = true, true
	return held, failed, ErrPending
}

// markOutdated lets the missing pieces of a manifest be loaded again, with a search.
func (c *pieceCache) markOutdated(log *cachedLog, manifest FileID) {
	log.outdated = manifest
	for _, p := range log.pieces {
		if p.state == stateFailed && p.needsSearch(manifest) {
			c.table.move(p, stateLocated)
		}
	}
}

// failureOf returns the error of p, or removes p if another attempt is due. A reader that comes late still
// learns of the failure, or a slow poller never would.
func (c *pieceCache) failureOf(p *cachedPiece, at cursor) error {
	if !p.reported {
		p.reported = true
		c.table.move(p, stateFailed)
	}
	mayHaveMoved := lost(p.err) && p.manifest != at.manifest
	if p.demanded && !mayHaveMoved && time.Since(p.usedAt) < failureLifetime {
		return p.err
	}
	c.table.remove(p)
	return errNotLocated
}

// damageOf is failureOf for a piece that was loaded in part.
func (c *pieceCache) damageOf(p *cachedPiece) error {
	if !p.reported || time.Since(p.loadedAt) < failureLifetime {
		p.reported = true
		return p.content.cause
	}
	c.table.remove(p)
	return errNotLocated
}

// acquireLoaded returns the piece with which a read continues, if it is loaded and no gap precedes it.
func (c *pieceCache) acquireLoaded(at cursor) (lease, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.table.find(at.log, at.offset); p != nil && p.loaded() && p.First <= at.offset && !p.damagedAt(at.offset) {
		return c.pin(p, at.offset), true
	}
	return lease{}, false
}

func (c *pieceCache) pin(p *cachedPiece, from record.Offset) lease {
	p.users++
	end := p.End
	if damaged, ok := p.content.next(from); ok {
		end = damaged.First
	}
	if p.state == stateSpilled {
		c.table.move(p, stateSpilled)
		return lease{piece: p, end: end, onDisk: p.onDisk}
	}
	c.table.move(p, stateUnread)
	return lease{piece: p, end: end, inMemory: p.content.batches}
}

// release ends a lease. delivered says that its reader expects to need no more of the piece.
func (c *pieceCache) release(l lease, delivered bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l.piece.delivered = delivered
	c.table.unpin(l.piece)
}

// discard removes a leased piece that cannot be read from the disk, so that it is downloaded again.
func (c *pieceCache) discard(l lease, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table.remove(l.piece)
	c.loader.pauseSpills(err)
}

// consumeBefore takes a read at the cursor as the acknowledgement of the pieces that were delivered before it.
func (c *pieceCache) consumeBefore(at cursor) {
	log := c.table.logs[at.log]
	if log == nil {
		return
	}
	for i := log.search(at.offset) - 1; i >= 0 && log.pieces[i].delivered; i-- {
		p := log.pieces[i]
		if p.delivered = false; p.state == stateSpilled {
			c.table.remove(p)
		} else {
			c.table.move(p, stateConsumed)
		}
	}
	for c.table.byState[stateConsumed].Len() > maxConsumedPieces {
		c.table.remove(c.table.oldest(stateConsumed))
	}
}

// aborted lists the aborted transactions from the cursor up to to, as far as pieces are loaded: up to end.
func (c *pieceCache) aborted(at cursor, to record.Offset) (list []Aborted, end record.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for end = at.offset; end < to; {
		p := c.table.find(at.log, end)
		if p == nil || !p.loaded() || p.content.abortedLost {
			break
		}
		list, end = appendAborted(list, p.content.aborted, end, to), p.End
	}
	return list, end
}
