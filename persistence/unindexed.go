package persistence

import (
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/segment"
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
		size = len(w.Appends) * changeBytes
		u.batches, u.bytes = u.batches+len(w.Appends), u.bytes+w.size
		u.arm(indexAll, indexSharedAfter)
	}
	if len(w.Sets)+len(w.Deletes) > 0 {
		u.changes.Store(true)
	}
	l.lazyMu.Lock()
	defer l.lazyMu.Unlock()
	list := u.bundles[l]
	if len(list) == 0 || list[len(list)-1].bytes+size > lazyBytes {
		l.bundles++
		list = append(list, &bundle{log: l, number: l.bundles})
		u.bundles[l] = list
	}
	b := list[len(list)-1]
	b.add(w, size)
	if w.early = true; w.segs {
		b.pos = w.parts[0].pos
	}
}

func (u *unindexed) arm(scope indexScope, after time.Duration) {
	if u.timers[scope] == nil {
		u.timers[scope] = time.AfterFunc(after, task.Guard(stopNode, func() { u.c.indexSoon(scope) }))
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
		due = append(due, item{w: sharedPosition(u.c.dir.shared.Segments.End())})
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
	case it.cut() != nil:
		return indexAll
	case it.commits():
		return indexOwn
	}
	return it.index
}

// sharedPosition is the write that says up to where Badger has the frames of the shared segments.
func sharedPosition(p segment.Position) *Write {
	return &Write{Sets: []KV{{logKey(sharedlog.GID, 'p'), appendPosition(nil, p)}}, size: entryBytes, Done: func(error) {}}
}

// checkpoint returns when Badger has every write that was acknowledged early. then, unless nil, is
// called at that moment: no write is acknowledged early or shared until it returns.
func (q *writeQueue) checkpoint(then func()) error { return q.index(indexAll, then) }

func (q *writeQueue) index(scope indexScope, then func()) error {
	q.mu.Lock()
	if err := q.health.refusal(); err != nil {
		q.mu.Unlock()
		return err
	}
	done := make(chan error, 1)
	q.commit(item{index: scope, then: then, flushed: []chan error{done}})
	q.dispatch()
	return <-done
}

// flushState waits until Badger has every change of state that was acknowledged.
func (q *writeQueue) flushState() error {
	if q.committer.unindexed.changes.Load() && q.health.refusal() == nil {
		if err := q.index(indexOwn, nil); err != nil {
			return err
		}
	}
	return q.flushLazy()
}

// flushLog waits until Badger has every entry of l that was acknowledged.
func (q *writeQueue) flushLog(l *Log) error {
	if err := q.flushLazy(); err != nil || !l.waits() {
		return err
	}
	return q.checkpoint(nil)
}
