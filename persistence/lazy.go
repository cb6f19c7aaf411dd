package persistence

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/keys"
)

// Under a lazy policy a write is acknowledged once the operating system has
// its frames; its changes wait in the log's bundleList until those are synced.

// indexFsyncedAfter is short under every interval, for the reason of indexOwnAfter.
const indexFsyncedAfter = 50 * time.Millisecond

// fsyncIfAsked makes the log durable if the group has a write with Fsync, which acknowledge may then answer.
func (g *group) fsyncIfAsked(q *writeQueue) error {
	l := g.log
	if g.strict || !slices.ContainsFunc(g.parts, func(p *part) bool { return p.w.Fsync }) {
		return nil
	}
	// That sync has the earlier frames. If it has failed, another one could succeed without them.
	q.awaitSync(l)
	if err := cmp.Or(q.health.Failure(), l.Offline()); err != nil {
		return err
	}
	if err := l.index.Segs.Sync(); err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.flushAfter(l, indexFsyncedAfter, &l.appends.armedSoon)
	return nil
}

// acknowledge tells the callers of as many parts as may be told after the
// write: those before the first that needs a commit.
func (g *group) acknowledge(q *writeQueue) {
	l := g.log
	if g.strict {
		return
	}
	q.awaitLate(l)
	for _, p := range g.parts {
		w := p.w
		if w.strict() {
			return
		}
		if w.err == nil {
			l.bundles.keep(p, &q.unflushed)
		}
		g.acked++
		q.advanced()
		q.mu.Lock()
		q.pop(l)
		q.mu.Unlock()
		q.endInFlight(w)
		w.Done(w.err)
	}
}

// awaitLate waits until what came before the group has been acknowledged, which
// the committer has already: acknowledgements keep the order of the log.
func (q *writeQueue) awaitLate(l *Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for l.appends.late > 0 {
		q.inTime.Wait()
	}
}

// belated counts the parts that are acknowledged after their commit.
func (g *group) belated(q *writeQueue) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range g.parts[g.acked:] {
		p.late = true
		g.log.appends.late++
	}
}

// syncBeside sees to the sync of what was acknowledged: now, when it is due or
// heavy, and else in time. The sync runs beside further writes, which would
// otherwise wait for the disk and with them their acknowledgements. While one
// runs the next waits; only when that has become heavy too, the log does.
func (g *group) syncBeside(q *writeQueue) {
	l := g.log
	if !g.flush && !l.bundles.heavy() {
		q.arm(l)
		return
	}
	if l.bundles.heavy() {
		q.awaitSync(l)
	}
	q.mu.Lock()
	if l.appends.syncing != nil {
		l.appends.flushDue, l.appends.flushed = true, append(g.flushed, l.appends.flushed...)
		g.flushed = nil
		q.mu.Unlock()
		return
	}
	done := make(chan struct{})
	l.appends.syncing = done
	q.mu.Unlock()
	unsynced, bundle, flushed := l.index.Segs.Unsynced(), l.bundles.take(), g.flushed
	g.flushed = nil
	q.workers.Go(task.Guard(health.StopNode, func() {
		err := q.timed(l, unsynced.Sync)
		q.mu.Lock()
		defer q.dispatch()
		q.failUnlessOffline(l, err)
		q.commitSynced(bundle, flushed)
		l.appends.syncing = nil
		close(done)
		if l.appends.flushDue { // also when the store is being closed: what came meanwhile is due
			q.schedule(l)
		}
	}))
}

// commitSynced commits the bundles from first on, and then answers flushed; q.mu is held.
func (q *writeQueue) commitSynced(first *bundle, flushed []chan error) {
	for b := first; b != nil; b = b.next {
		q.commit(item{b: b})
	}
	if len(flushed) > 0 {
		q.commit(item{flushed: flushed})
	}
}

// awaitSync waits for the sync that runs beside the writes.
func (q *writeQueue) awaitSync(l *Log) {
	q.mu.Lock()
	done := l.appends.syncing
	q.mu.Unlock()
	if done != nil {
		<-done
	}
}

// FlushLazy waits until everything that was acknowledged lazily is in Badger.
func (q *writeQueue) FlushLazy() error { return q.flushLazy(func(*Log) bool { return true }) }

// FlushLazyOf implements writes.Queue.
func (q *writeQueue) FlushLazyOf(prefix []byte) error {
	prefix = prefix[:min(len(prefix), keys.LogPrefixBytes)]
	return q.flushLazy(func(l *Log) bool {
		return l.index.Placement == nil || bytes.HasPrefix(keys.Log(l.index.GID, 0), prefix) || slices.Contains(q.intervalLogs.foreign, l)
	})
}

// flushLazy asks wanted under q.mu.
func (q *writeQueue) flushLazy(wanted func(*Log) bool) error {
	q.mu.Lock()
	var waits []chan error
	for _, l := range q.unflushed.list() {
		if wanted(l) && l.bundles.waits() && q.health.Refusal() == nil {
			done := make(chan error, 1)
			waits = append(waits, done)
			l.appends.flushDue = true
			l.appends.flushed = append(l.appends.flushed, done)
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

// arm makes sure that what was written is synced in time. Half of the
// interval is left for the sync itself. All logs of an interval are synced at
// the same moments: a journaling file system writes out the new data of every
// file with the first sync of any, and a sync each at its own time would have it
// do so without end.
func (q *writeQueue) arm(l *Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.health.Closed.Load() {
		l.appends.flushDue = true
		return
	}
	if !l.appends.armed {
		half := max(l.appends.flush.Every()/2, 1)
		q.flushAfter(l, half-time.Duration(time.Now().UnixNano())%half, &l.appends.armed)
	}
}

// flushAfter starts the timer that armed stands for, unless it runs; q.mu is held.
func (q *writeQueue) flushAfter(l *Log, wait time.Duration, armed *bool) {
	if *armed {
		return
	}
	*armed = true
	time.AfterFunc(wait, task.Guard(health.StopNode, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		*armed = false
		if q.health.Refusal() == nil {
			l.appends.flushDue = true
			q.schedule(l)
		}
	}))
}
