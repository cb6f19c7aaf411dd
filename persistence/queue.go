package persistence

import (
	"slices"
	"sync"
	"sync/atomic"
)

// writeQueue orders writes. It assigns their offsets, keeps them in a queue per log, has the
// sync pool write and fsync their payloads, passes them to the committer in log order, and
// acknowledges them. write.go has the way in, worker.go and lazy.go the work on one log.
type writeQueue struct {
	opt       *Options
	health    *health
	space     *space
	committer *committer
	witness   *witness
	pool      *syncPool
	crowded   func() bool // Badger is too large for more small batches

	writing atomic.Int32 // logs with appends in flight
	high    atomic.Int64 // no offset above was handed out
	// highBefore is high as the checkpoint had it when the store was opened.
	highBefore int64

	unflushed unflushedSet

	// mu also guards the queue in each Log.
	mu        sync.Mutex
	inTime    sync.Cond // a log's late count is less; its lock is mu
	lazies    lazySet
	pacer     pacer
	writes    uint64 // handed over so far, in all runs
	wideUntil uint64 // see wideLogs
	outbox    []item // for the committer; empty whenever mu is free
}

func newWriteQueue(opt *Options, h *health, gate *space, c *committer, w *witness) *writeQueue {
	q := &writeQueue{opt: opt, health: h, space: gate, committer: c, witness: w}
	q.inTime.L, q.pacer.q = &q.mu, q
	q.pool = newSyncPool(opt.SyncWorkers, q.work)
	return q
}

// commit puts it behind all that waits for the committer; q.mu is held, and is
// released with dispatch.
func (q *writeQueue) commit(it item) { q.outbox = append(q.outbox, it) }

// dispatch passes the outbox to the committer and unlocks q.mu. Items that became ready
// together thus share a transaction, and none is acknowledged while q still reads it.
func (q *writeQueue) dispatch() {
	if len(q.outbox) > 0 {
		q.committer.add(q.outbox)
		clear(q.outbox)
		q.outbox = q.outbox[:0]
	}
	q.mu.Unlock()
}

// close refuses further writes and returns when the committer has all earlier ones.
// It returns false if q was closed before.
func (q *writeQueue) close() bool {
	q.mu.Lock()
	if q.health.closed.Swap(true) {
		q.mu.Unlock()
		return false
	}
	for _, l := range q.lazies.all {
		l.flushDue = true
		q.schedule(l)
	}
	q.pacer.releaseAll()
	q.dispatch()
	q.pool.stop()
	return true
}

// resumeAfter makes the numbers of new writes higher than one of an earlier run.
func (q *writeQueue) resumeAfter(write uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.writes = max(q.writes, write)
}

// Do implements Store.Do.
func (q *writeQueue) Do(w *Write) error {
	done := make(chan error, 1)
	w.Done = func(err error) { done <- err }
	q.Submit(w)
	return <-done
}

// finish moves the ends of the logs on and calls back, in order.
func (q *writeQueue) finish(items []item, failed error) {
	for i := range items {
		switch it := &items[i]; {
		case it.w != nil:
			q.finishWrite(it.w, failed)
		case it.b != nil && failed == nil:
			it.b.log.indexed(it.b)
		default:
			if it.then != nil && failed == nil {
				it.then()
			}
			for _, done := range it.flushed {
				done <- failed
			}
		}
	}
}

func (q *writeQueue) finishWrite(w *Write, failed error) {
	err := w.err
	if err == nil {
		err = failed
	}
	if err == nil && !w.early {
		for i := range w.Appends {
			a := &w.Appends[i]
			a.Log.ends(a.entry())
		}
		for _, t := range w.Trims {
			if w.anew() && t.Log == w.Appends[0].Log {
				t.Log.startAt(t.To)
			}
			t.Log.trimmed(t.To)
		}
	}
	w.cutOver()
	var strict, late []*Log
	for i := range w.parts {
		if w.parts[i].strict {
			strict = append(strict, w.parts[i].log)
		}
		if w.parts[i].late {
			late = append(late, w.parts[i].log)
		}
	}
	w.landed()
	w.Done(err)
	if len(strict)+len(late) > 0 {
		q.mu.Lock()
		for _, l := range strict {
			l.strict--
		}
		for _, l := range late {
			l.late--
		}
		q.inTime.Broadcast()
		q.mu.Unlock()
	}
}

// register prepares q for writes to l.
func (q *writeQueue) register(l *Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.addLazy(l)
}

// refuse has further writes to l fail with ErrDeleted.
func (q *writeQueue) refuse(l *Log) {
	q.mu.Lock()
	defer q.dispatch()
	q.pacer.releaseLog(l, false)
	l.deleted = true
}

// unregister forgets a deleted log.
func (q *writeQueue) unregister(l *Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lazies.remove(l)
}

// change has l go by another flush policy and other prefixes of state, while it may
// be written to. Until all of the old policy is in Badger every write is
// acknowledged after its commit: none of the new one then overtakes one of the old,
// on its way to the disk or back.
func (q *writeQueue) change(l *Log, to registration) error {
	q.mu.Lock()
	q.pacer.releaseLog(l, false)
	was := l.flush
	l.strict++
	if to.flush.lazy() {
		l.flush, l.leaving = to.flush, false
		q.addLazy(l)
	}
	busy := l.first != nil || l.working || l.waits()
	q.dispatch()
	var err error
	if busy {
		err = q.Do(&Write{Trims: []Trim{{l, l.Start()}}, Strict: true, behind: l})
	}
	if err == nil {
		err = q.checkpoint(nil) // a lazy log has no shared frame to replay
	}
	if err == nil {
		err = q.Do(&Write{Sets: []KV{{registryKey(l.gid), to.encode()}}})
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	l.strict--
	if err != nil {
		l.flush = was
	} else {
		l.flush, l.state = to.flush, to.state
		l.raft.Store(isRaft(l.gid, to.state))
		if q.lazies.byGID[l.gid] == l {
			q.lazies.add(l)
		}
	}
	l.leaving = !l.flush.lazy()
	q.settle(l)
	return err
}

// settle lets the state of a log that is not lazy any more be written without its
// appends again, once none is left that was not; q.mu is held.
func (q *writeQueue) settle(l *Log) {
	if l.leaving && l.first == nil {
		l.leaving = false
		q.lazies.remove(l)
	}
}

// addLazy lists l if its policy is lazy; q.mu is held.
func (q *writeQueue) addLazy(l *Log) {
	if l.flush.lazy() {
		q.lazies.add(l)
	}
}

// lazyEnds returns the next offsets of as many lazy logs as the witness has room for.
func (q *writeQueue) lazyEnds() (ends []logEnd) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range q.lazies.all[:min(len(q.lazies.all), endsMax)] {
		ends = append(ends, logEnd{l.gid, l.handed})
	}
	return ends
}

// whileFlushed calls fn at a time when Badger has every acknowledged write. Lazy logs
// acknowledge only after the commit until fn has returned.
func (q *writeQueue) whileFlushed(fn func()) error {
	q.mu.Lock()
	if err := q.health.failure(); err != nil {
		q.mu.Unlock()
		return err
	}
	lazies := slices.Clone(q.lazies.all)
	flushed := make(chan error, len(lazies))
	for _, l := range lazies {
		l.strict++
		l.flushDue, l.flushed = true, append(l.flushed, flushed)
		q.schedule(l)
	}
	q.mu.Unlock()

	var err error
	for range lazies {
		if e := <-flushed; e != nil {
			err = e
		}
	}
	if err == nil {
		err = q.checkpoint(fn)
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range lazies {
		l.strict--
	}
	return err
}
