package persistence

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/internal/writes"
)

// writeEnv is all that the writeQueue and the committer know of the store, besides its logs.
// Its functions may be called under writeQueue.mu, and must not write.
type writeEnv struct {
	opt    *Options
	dir    *datadir.Dir
	kv     *badgerdb.DB
	health *health.State

	admit   func(p Priority, bytes int) error // takes disk space
	byGID   func(gid uint32) *Log
	crowded func() bool              // Badger is too large for more small batches
	backlog func() sharedlog.Backlog // of the shared segments

	advanced  func()          // the durability checkpoint is out of date
	committed func(bytes int) // told the size of each item after its commit
	shared    func()          // a shared segment was written
	paced     func()          // writers are delayed by the backlog
}

// writeQueue orders writes. It assigns their offsets, keeps them in a queue per log, has the
// sync pool write and fsync their payloads, passes them to the committer in log order, and
// acknowledges them. write.go accepts a write; worker.go and lazy.go do the work on one log.
//
// The invariants:
//
//   - The writes of one log reach the committer, and are acknowledged, in the order of Submit.
//     A refused write keeps its place too, so its error does not overtake an earlier answer.
//   - A write with frames in its log's own segment reaches the committer only after their fsync.
//     Otherwise a crash could leave Badger pointing at bytes that the disk never had.
//   - Payloads are written and fsynced without mu, which every writer of every log needs.
type writeQueue struct {
	*writeEnv
	committer *committer
	// pools has one entry per disk, so that a slow disk takes no workers from the others.
	// It does not change after the first write.
	pools []*syncPool
	// workers counts the goroutines of all pools, since a log may pass from one pool to another,
	// and the interval fsyncs that run beside them.
	workers sync.WaitGroup

	// writing is the number of logs whose appendQueue.inFlight is above zero.
	writing atomic.Int32
	// high is at least every offset assigned in any log. It is raised under mu, and the durability
	// checkpoint stores it, so that a start after a crash can skip offsets that clients may have seen.
	high atomic.Int64
	// highBefore is high as the checkpoint had it when the store was opened.
	highBefore int64

	// unflushed has the logs with acknowledged writes that Badger lacks. It has its own lock.
	unflushed unflushedSet

	// mu guards the fields below, and the appendQueue of each Log. Code that may add to
	// the outbox unlocks it with dispatch.
	mu sync.Mutex
	// inTime is broadcast when the late count of a log has fallen. Its lock is mu.
	inTime sync.Cond
	// intervalLogs has every log with an interval policy, and those that are leaving one.
	intervalLogs intervalSet
	pacer        pacer
	// writes is the number of the newest write. Frames store these numbers, so they
	// continue after a restart (resumeAfter).
	writes uint64
	// spread remembers whether many logs were written at once lately.
	spread sharedlog.Spread
	// outbox collects items for the committer. It is empty whenever mu is free.
	outbox []item
}

func newWriteQueue(env *writeEnv) *writeQueue {
	q := &writeQueue{writeEnv: env}
	q.inTime.L, q.pacer.q = &q.mu, q
	q.addPool()
	q.committer = newCommitter(env, q.pools[0], q.finish, q.dropOffline)
	return q
}

// addPool adds the sync workers of the next disk, before the first write.
func (q *writeQueue) addPool() {
	q.pools = append(q.pools, newSyncPool(q.opt.SyncWorkers, &q.workers, q.work))
}

// commit queues an item behind all that waits for the committer. The caller holds q.mu, and
// must release it with dispatch, or the item would stay in the outbox.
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
	if q.health.Closed.Swap(true) {
		q.mu.Unlock()
		return false
	}
	// Interval logs have acknowledged writes that are not fsynced, and their timers do nothing
	// in a closed store.
	for _, l := range q.intervalLogs.all {
		l.appends.flushDue = true
		q.schedule(l)
	}
	// Delayed writes have their offsets, and their callers wait for an answer.
	q.pacer.releaseAll()
	q.dispatch()
	for _, pool := range q.pools {
		pool.stop()
	}
	q.workers.Wait()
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

// Apply implements writes.Queue.
func (q *writeQueue) Apply(c writes.Changes) error {
	return q.Do(&Write{Sets: c.Sets, Deletes: c.Deletes, internal: true})
}

// Maintain implements writes.Queue.
func (q *writeQueue) Maintain(c writes.Changes, stale func() bool, done func(error)) error {
	return q.Try(&Write{Sets: c.Sets, Deletes: c.Deletes, Done: done, stale: stale, maintenance: true})
}

// roll starts a new segment of l. The write goes through the log's own order and leaves a frame,
// which moves the position to the new segment.
func (q *writeQueue) roll(l *Log, done func(error)) {
	// The empty trim has the write refused if the log is deleted.
	q.Submit(&Write{Trims: []Trim{{Log: l}}, behind: l, roll: true, Done: done})
}

// rollDurably is roll, and returns after the fsync under every policy.
func (q *writeQueue) rollDurably(gid uint32) error {
	l := q.byGID(gid)
	if l == nil {
		return ErrDeleted
	}
	return q.Do(&Write{Trims: []Trim{{Log: l}}, behind: l, roll: true, Strict: true})
}

// registration returns how l is registered now, and the number of the newest write.
func (q *writeQueue) registration(l *Log) (layout.Registration, uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return layout.Registration{Name: l.index.Name, Flush: l.appends.flush, State: l.appends.state}, q.writes
}

// finish publishes and acknowledges items that the committer is done with, in order. failed is
// the store's failure, or nil. q.mu is not held, so a callback may submit another write.
func (q *writeQueue) finish(items []item, failed error) {
	for i := range items {
		switch it := &items[i]; {
		case it.w != nil:
			q.finishWrite(it.w, failed)
			// The writes of a bundle were acknowledged before. After a failure its entries stay in
			// memory, since Badger may lack them.
		case it.b != nil && failed == nil:
			it.b.log.reclaim.Committed()
			it.b.log.bundles.indexed(it.b, &q.unflushed)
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
	// The new end is published before Done, so that a caller can read what was acknowledged.
	// An early write was published when it entered its bundle.
	if err == nil && !w.early {
		for i := range w.Appends {
			a := &w.Appends[i]
			a.Log.index.Ends(a.entry())
		}
		for _, t := range w.Trims {
			if w.resets() && t.Log == w.Appends[0].Log {
				t.Log.index.StartAt(t.To)
				t.Log.reclaim.Schedule()
			}
			t.Log.reclaim.Trim(t.To)
		}
	}
	w.endTruncation()
	// The caller may reuse w once Done is called, so its parts are read first. The counts fall
	// only after Done, or a worker could acknowledge a later write of an interval log before w.
	var strict, late []*Log
	for i := range w.parts {
		if w.parts[i].strict {
			strict = append(strict, w.parts[i].log)
		}
		if w.parts[i].late {
			late = append(late, w.parts[i].log)
		}
	}
	q.endInFlight(w)
	w.Done(err)
	if len(strict)+len(late) > 0 {
		q.mu.Lock()
		for _, l := range strict {
			l.appends.strict--
		}
		for _, l := range late {
			l.appends.late--
		}
		q.inTime.Broadcast()
		q.mu.Unlock()
	}
}

// register prepares q for writes to l.
func (q *writeQueue) register(l *Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	l.appends.stored = l.Start()
	q.addIntervalLog(l)
}

// resume has appends continue where recovery has left the ends of logs.
func (q *writeQueue) resume(logs []*Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range logs {
		l.appends.handed = l.Next()
	}
}

// refuse has further writes to l fail with ErrDeleted.
func (q *writeQueue) refuse(l *Log) {
	q.mu.Lock()
	defer q.dispatch()
	q.pacer.releaseLog(l, false)
	l.index.MarkDeleted()
}

// unregister forgets a deleted log.
func (q *writeQueue) unregister(l *Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.intervalLogs.remove(l)
}

// change gives l another flush policy and other state prefixes while it may be written to.
// Until Badger has every write made under the old policy, all writes of l are acknowledged
// only after their commit. So a write under the new policy cannot become durable, or be
// acknowledged, before one under the old.
func (q *writeQueue) change(l *Log, to layout.Registration) error {
	q.mu.Lock()
	q.pacer.releaseLog(l, false)
	was := l.appends.flush
	l.appends.strict++
	if to.Flush.IsInterval() {
		l.appends.flush, l.appends.leaving = to.Flush, false
		q.addIntervalLog(l)
	}
	busy := l.appends.first != nil || l.appends.working || l.bundles.waits()
	q.dispatch()
	var err error
	if busy {
		// This trim changes nothing. It is a barrier: it commits after every earlier write of l.
		err = q.Do(&Write{Trims: []Trim{{l, l.Start()}}, Strict: true, behind: l})
	}
	if err == nil {
		err = q.Checkpoint(nil) // an interval log has no shared frame to replay
	}
	if err == nil {
		err = q.Do(&Write{Sets: []KV{{Key: keys.Registry(l.index.GID), Value: to.Encode()}}})
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	l.appends.strict--
	if err != nil {
		l.appends.flush = was
	} else {
		l.appends.flush, l.appends.state = to.Flush, to.State
		l.index.Reregister(to)
		if q.intervalLogs.byGID[l.index.GID] == l {
			q.intervalLogs.add(l)
		}
	}
	l.appends.leaving = !l.appends.flush.IsInterval()
	q.settle(l)
	return err
}

// settle removes a log that has left its interval policy from intervalLogs, once its queue is
// empty. Any sooner, a change of its state could overtake one that is still queued with its
// appends. q.mu is held.
func (q *writeQueue) settle(l *Log) {
	if l.appends.leaving && l.appends.first == nil {
		l.appends.leaving = false
		q.intervalLogs.remove(l)
	}
}

// addIntervalLog lists l if it has an interval policy; q.mu is held.
func (q *writeQueue) addIntervalLog(l *Log) {
	if l.appends.flush.IsInterval() {
		q.intervalLogs.add(l)
	}
}

// intervalEnds returns the next offsets of as many interval logs as the durability checkpoint has room for.
func (q *writeQueue) intervalEnds() (ends []durability.LogEnd) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range q.intervalLogs.all[:min(len(q.intervalLogs.all), durability.EndsMax)] {
		ends = append(ends, durability.LogEnd{GID: l.index.GID, Next: l.appends.handed})
	}
	return ends
}

// whileFlushed calls fn at a time when Badger has every acknowledged write. Interval logs
// acknowledge only after the commit until fn has returned.
func (q *writeQueue) whileFlushed(fn func()) error {
	q.mu.Lock()
	if err := q.health.Failure(); err != nil {
		q.mu.Unlock()
		return err
	}
	intervalLogs := slices.Clone(q.intervalLogs.all)
	// The buffer has room for every answer, so the committer never blocks on it.
	flushed := make(chan error, len(intervalLogs))
	for _, l := range intervalLogs {
		l.appends.strict++
		l.appends.flushDue, l.appends.flushed = true, append(l.appends.flushed, flushed)
		q.schedule(l)
	}
	q.mu.Unlock()

	var err error
	for range intervalLogs {
		if e := <-flushed; e != nil {
			err = e
		}
	}
	if err == nil {
		err = q.Checkpoint(fn)
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range intervalLogs {
		l.appends.strict--
	}
	return err
}
