package persistence

import (
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
)

const (
	// indexOwnAfter is short: until Badger has a frame of a log's own segment, a start cannot tell
	// its damage from a torn tail.
	indexOwnAfter = 10 * time.Millisecond
	// indexLagMax keeps such frames few while Badger stalls.
	indexLagMax = 50 * time.Millisecond
	// Shared frames are indexed after any of these, which bound a replay and the entries in memory.
	indexSharedAfter   = time.Second
	indexSharedBatches = 32 << 10
	indexSharedBytes   = 64 << 20
)

// indexScope says which early acknowledgements Badger must have before an item.
type indexScope uint8

const (
	indexNone indexScope = iota
	indexOwn             // of frames in logs' own segments, and so all changes of state
	indexAll
)

// unindexed holds the writes that were acknowledged early until a transaction takes them. Readers
// find their entries in the log's memory meanwhile. It belongs to the committer's goroutine.
//
// A log's bundles are committed before anything later of that log. Those with a frame in the log's
// own segment are committed before any other transaction, since they may change state.
type unindexed struct {
	c       *committer
	bundles map[*Log][]*bundle
	own     map[*Log]bool
	// batches and bytes are in shared segments, beyond their stored position.
	batches, bytes int
	timers         [indexAll + 1]*time.Timer

	// changes tells readers of state that Badger may lack some.
	changes atomic.Bool
}

// add takes a write whose frames are durable, and shows its batches to readers.
func (u *unindexed) add(w *Write) {
	l, size := w.Appends[0].Log, w.size
	if w.segs {
		u.own[l] = true
		u.arm(indexOwn, indexOwnAfter)
	} else {
		size = len(w.Appends) * layout.ChangeBytes
		u.batches, u.bytes = u.batches+len(w.Appends), u.bytes+w.size
		u.arm(indexAll, indexSharedAfter)
	}
	if len(w.Sets)+len(w.Deletes) > 0 {
		u.changes.Store(true)
	}
	u.bundles[l] = l.bundles.keepDurable(u.bundles[l], w, size)
	w.early = true
}

func (u *unindexed) arm(scope indexScope, after time.Duration) {
	if u.timers[scope] == nil {
		u.timers[scope] = time.AfterFunc(after, task.Guard(health.StopNode, func() { u.c.indexSoon(scope) }))
	}
}

func (u *unindexed) disarm(scope indexScope) {
	if t := u.timers[scope]; t != nil {
		t.Stop()
		u.timers[scope] = nil
	}
}

// full reports whether the shared frames must be indexed now.
func (u *unindexed) full() bool {
	return u.batches >= indexSharedBatches || u.bytes >= indexSharedBytes
}

// takeBefore returns what must be committed before items, and all of scope.
func (u *unindexed) takeBefore(items []item, scope indexScope) (due []item) {
	if len(u.bundles) == 0 && u.batches == 0 {
		return nil
	}
	take := func(l *Log) {
		for _, b := range u.bundles[l] {
			due = append(due, item{b: b})
		}
		delete(u.bundles, l)
	}
	for i := range items {
		it := &items[i]
		if scope = max(scope, it.scope()); it.commits() {
			it.eachLog(take)
		}
	}
	if scope >= indexOwn {
		for l := range u.own {
			take(l)
		}
		clear(u.own)
		u.disarm(indexOwn)
	}
	if scope == indexAll && u.batches > 0 {
		for l := range u.bundles {
			take(l)
		}
		u.batches, u.bytes = 0, 0
		u.disarm(indexAll)
		position := layout.SharedPosition(u.c.dir.Shared.Segments.End())
		due = append(due, item{w: &Write{Sets: position, size: layout.EntryBytes, Done: func(error) {}}})
	}
	return due
}

// committed is called once all that takeBefore has returned is in Badger.
func (u *unindexed) committed() {
	if len(u.own) == 0 {
		u.changes.Store(false)
	}
}

func (it *item) scope() indexScope {
	switch {
	case it.truncation() != nil:
		return indexAll
	case it.commits():
		return indexOwn
	}
	return it.index
}

// Checkpoint implements writes.Queue.
func (q *writeQueue) Checkpoint(then func()) error { return q.index(indexAll, then) }

// BetweenCommits implements writes.Queue.
func (q *writeQueue) BetweenCommits(fn func()) error { return q.index(indexNone, fn) }

func (q *writeQueue) index(scope indexScope, then func()) error {
	q.mu.Lock()
	if err := q.health.Refusal(); err != nil {
		q.mu.Unlock()
		return err
	}
	done := make(chan error, 1)
	q.commit(item{index: scope, then: then, flushed: []chan error{done}})
	q.dispatch()
	return <-done
}

// FlushState implements writes.Queue.
func (q *writeQueue) FlushState(prefix []byte) error {
	if q.committer.unindexed.changes.Load() && q.health.Refusal() == nil {
		if err := q.index(indexOwn, nil); err != nil {
			return err
		}
	}
	return q.FlushLazyOf(prefix)
}

// flushLog waits until Badger has every entry of l that was acknowledged.
func (q *writeQueue) flushLog(l *Log) error {
	if err := q.FlushLazyOf(keys.Log(l.index.GID, 0)); err != nil || !l.bundles.waits() {
		return err
	}
	return q.Checkpoint(nil)
}

// get reads key once Badger has every acknowledged change of state.
func (q *writeQueue) get(key []byte) (value []byte, ok bool, err error) {
	if err := q.FlushState(key); err != nil {
		return nil, false, err
	}
	return q.kv.Get(key)
}
