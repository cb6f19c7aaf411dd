package persistence

import (
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Under a lazy policy a write is acknowledged once the operating system has
// its frames; its changes wait here, copied, until those are synced.

// bundle is what a transaction will hold of writes that are already acknowledged.
type bundle struct {
	log     *Log
	number  uint64
	entries []Entry // a cut only at the beginning
	changes []byte  // as in frames, behind each other
	bytes   int     // of a transaction
	pos     segment.Position
	next    *bundle
	also    []*bundle // entries in other logs, of the same write
}

// acknowledge tells the callers of as many parts as may be told after the
// write: those before the first that needs a commit.
func (g *group) acknowledge(q *writeQueue) {
	l := g.log
	if g.strict {
		return
	}
	l.awaitLate(q)
	for _, p := range g.parts {
		w := p.w
		if w.strict() {
			return
		}
		if w.err == nil {
			l.keep(p)
		}
		g.acked++
		q.witness.touch()
		q.mu.Lock()
		l.pop()
		q.mu.Unlock()
		w.landed()
		w.Done(w.err)
	}
}

// awaitLate waits until what came before the group has been acknowledged, which
// the committer has already: acknowledgements keep the order of the log.
func (l *Log) awaitLate(q *writeQueue) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for l.late > 0 {
		q.inTime.Wait()
	}
}

// belated counts the parts that are acknowledged after their commit.
func (g *group) belated(q *writeQueue) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range g.parts[g.acked:] {
		p.late = true
		g.log.late++
	}
}

// keep copies what the write of p changes.
func (l *Log) keep(p *part) {
	w := p.w
	l.lazyMu.Lock()
	defer l.lazyMu.Unlock()
	b := l.bundleLast
	if b == nil || b.bytes+w.size > lazyBytes || len(b.entries) > txnKeys/2 || w.cuts() {
		l.bundles++
		l.queue.unflushed.add(l)
		b = &bundle{log: l, number: l.bundles}
		if l.bundleLast == nil {
			l.bundleFirst = b
		} else {
			l.bundleLast.next = b
		}
		l.bundleLast = b
	}
	b.add(w, w.size)
	b.pos = p.pos
	for i := range w.Appends {
		l.unsyncedBytes += int64(len(w.Appends[i].Payload))
	}
}

// add takes w, which needs size bytes of a transaction, and shows it to readers; lazyMu is held.
func (b *bundle) add(w *Write, size int) {
	l := b.log
	b.bytes += size
	for i := range w.Appends {
		e := w.Appends[i].entry()
		b.entries = append(b.entries, e)
		if e.cut {
			l.cutUnsynced(e.Base)
		}
		if e.Records() {
			l.unsynced, l.unsyncedOf = append(l.unsynced, e), append(l.unsyncedOf, b.number)
		}
		l.ends(e)
		if e.cut {
			l.number.Add(2) // whoever reads meanwhile looks again
		}
	}
	if len(w.Sets)+len(w.Deletes)+len(w.Trims) > 0 {
		b.changes = appendMeta(b.changes, w)
		for _, t := range w.Trims {
			t.Log.trimmed(t.To)
		}
	}
}

// waits says that something was acknowledged that Badger does not have yet.
func (l *Log) waits() bool {
	l.lazyMu.Lock()
	defer l.lazyMu.Unlock()
	return l.bundles > l.indexedUpTo
}

// heavy says that so much waits for its sync that it should not wait longer.
func (l *Log) heavy() bool {
	l.lazyMu.Lock()
	defer l.lazyMu.Unlock()
	return l.unsyncedBytes > lazySyncBytes
}

// takeBundles takes what was synced just now.
func (l *Log) takeBundles() *bundle {
	l.lazyMu.Lock()
	defer l.lazyMu.Unlock()
	b := l.bundleFirst
	l.bundleFirst, l.bundleLast, l.unsyncedBytes = nil, nil, 0
	return b
}

// indexed forgets the entries of b: Badger has them.
func (l *Log) indexed(b *bundle) {
	if l.owed.Load() {
		l.tender.reclaim(l)
	}
	l.lazyMu.Lock()
	defer l.lazyMu.Unlock()
	if l.indexedUpTo = max(l.indexedUpTo, b.number); l.indexedUpTo >= l.bundles {
		l.queue.unflushed.remove(l)
	}
	n, _ := slices.BinarySearch(l.unsyncedOf, b.number+1)
	if n > 0 {
		l.unsynced = append([]Entry(nil), l.unsynced[n:]...)
		l.unsyncedOf = append([]uint64(nil), l.unsyncedOf[n:]...)
	}
}

// memoryFrom returns the first n entries that Badger does not have yet and that
// end at from or behind it.
func (l *Log) memoryFrom(from record.Offset, n int) []Entry {
	l.lazyMu.Lock()
	defer l.lazyMu.Unlock()
	i, _ := slices.BinarySearchFunc(l.unsynced, from, func(e Entry, o record.Offset) int { return cmp.Compare(e.Last, o) })
	rest := l.unsynced[i:]
	return slices.Clip(rest[:min(n, len(rest))]) // elements are never changed
}

// syncBeside sees to the sync of what was acknowledged: now, when it is due or
// heavy, and else in time. The sync runs beside further writes, which would
// otherwise wait for the disk and with them their acknowledgements. While one
// runs the next waits; only when that has become heavy too, the log does.
func (g *group) syncBeside(q *writeQueue) {
	l := g.log
	if !g.flush && !l.heavy() {
		l.arm(q)
		return
	}
	if l.heavy() {
		l.awaitSync(q)
	}
	q.mu.Lock()
	if l.syncing != nil {
		l.flushDue, l.flushed = true, append(g.flushed, l.flushed...)
		g.flushed = nil
		q.mu.Unlock()
		return
	}
	done := make(chan struct{})
	l.syncing = done
	q.mu.Unlock()
	unsynced, bundle, flushed := l.segs.Unsynced(), l.takeBundles(), g.flushed
	g.flushed = nil
	q.pool.beside(func() {
		began := q.health.latency.begin()
		err := unsynced.Sync()
		q.health.latency.end(began)
		q.mu.Lock()
		defer q.dispatch()
		if err != nil {
			q.health.fail(err)
		}
		for b := bundle; b != nil; b = b.next {
			q.commit(item{b: b})
		}
		if len(flushed) > 0 {
			q.commit(item{flushed: flushed})
		}
		l.syncing = nil
		close(done)
		if l.flushDue { // also when the store is being closed: what came meanwhile is due
			q.schedule(l)
		}
	})
}

// awaitSync waits for the sync that runs beside the writes.
func (l *Log) awaitSync(q *writeQueue) {
	q.mu.Lock()
	done := l.syncing
	q.mu.Unlock()
	if done != nil {
		<-done
	}
}

// flushLazy waits until everything that was acknowledged lazily is in Badger.
func (q *writeQueue) flushLazy() error {
	q.mu.Lock()
	var waits []chan error
	for _, l := range q.unflushed.list() {
		if l.waits() && q.health.refusal() == nil {
			done := make(chan error, 1)
			waits = append(waits, done)
			l.flushDue = true
			l.flushed = append(l.flushed, done)
			q.schedule(l)
		}
	}
	q.mu.Unlock()
	for _, done := range waits {
		if err := <-done; err != nil {
			return err
		}
	}
	return nil
}
