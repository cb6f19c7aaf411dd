package persistence

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/segment"
)

// tender gives space back: entries below the start of a log first, then whole
// segments; and what deleted logs have left.
type tender struct {
	opt   *Options
	dir   *dataDir
	kv    *kvStore
	queue *writeQueue

	wake chan struct{}
	quit chan struct{}
	done chan struct{}
	once sync.Once
	one  sync.Mutex // tends at a time

	purger purger
	packer *packer

	mu      sync.Mutex
	trimmed map[*Log]bool
	gone    []uint32   // deleted logs
	copies  []*Scratch // released after the next pass
}

const (
	tendEvery = 250 * time.Millisecond
	tendRetry = 2 * time.Second
	tendKeys  = 1000
	// Each log waits for a commit, which is slow on a saturated node. Up to tendWorkers logs share one.
	tendWorkers = 16
)

func newTender(opt *Options, dir *dataDir, kv *kvStore, q *writeQueue, h *health, gate *space) *tender {
	t := &tender{opt: opt, dir: dir, kv: kv, queue: q, trimmed: map[*Log]bool{}}
	t.wake, t.quit, t.done = make(chan struct{}, 1), make(chan struct{}), make(chan struct{})
	t.purger = purger{opt: opt, dir: dir, kv: kv, queue: q, health: h, space: gate, quit: t.quit}
	t.purger.done = make(chan struct{})
	return t
}

// start also takes up what the last run had not reclaimed when it stopped.
func (t *tender) start(logs []*Log) {
	for _, l := range logs {
		if l.Start() > 0 {
			t.reclaim(l)
		}
	}
	t.purger.start(t.pending())
	t.packer.start()
	task.Go(stopNode, t.run)
}

func (t *tender) stop() {
	t.once.Do(func() {
		close(t.quit)
		<-t.done
		t.packer.loops.Wait()
	})
}

func (t *tender) reclaim(l *Log) {
	t.mu.Lock()
	t.trimmed[l] = true
	t.mu.Unlock()
	t.nudge()
}

// forget has everything of a deleted log removed.
func (t *tender) forget(gid uint32) {
	t.mu.Lock()
	t.gone = append(t.gone, gid)
	t.mu.Unlock()
	t.nudge()
}

// forgets says whether log gid was deleted.
func (t *tender) forgets(gid uint32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Contains(t.gone, gid)
}

func (t *tender) nudge() { notify(t.wake) }

func (t *tender) run() {
	defer close(t.done)
	var retry <-chan time.Time
	failing := false
	for {
		select {
		case <-t.quit:
			return
		case <-t.wake:
		case <-retry:
		}
		// Many trims become one.
		select {
		case <-t.quit:
			return
		case <-time.After(tendEvery):
		}
		err := t.tend()
		if err != nil && !failing && !errors.Is(err, ErrClosed) {
			t.opt.Log.Error("cannot reclaim disk space; retrying", "err", err)
		}
		if failing, retry = err != nil, nil; t.pending() {
			retry = time.After(tendRetry)
		}
	}
}

// pending reports whether the last pass left work for a later one.
func (t *tender) pending() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.trimmed)+len(t.gone) > 0
}

// tend makes one pass. What fails, or is not due yet, stays queued and does not
// hold up other logs.
func (t *tender) tend() (err error) {
	t.one.Lock()
	defer t.one.Unlock()
	t.mu.Lock()
	trimmed, gone := t.trimmed, t.gone
	for _, copied := range t.copies {
		defer copied.Release()
	}
	t.trimmed, t.gone, t.copies = map[*Log]bool{}, nil, nil
	t.mu.Unlock()
	err = inParallel(gone, tendWorkers, func(gid uint32) error {
		failed := t.erase(gid)
		if failed != nil {
			t.mu.Lock()
			t.gone = append(t.gone, gid)
			t.mu.Unlock()
		}
		return failed
	})
	rolls, failed := t.sweepAll(slices.Collect(maps.Keys(trimmed)))
	err = cmp.Or(err, failed, t.roll(rolls))
	again, failed := t.sweepAll(rolls)
	for _, l := range again {
		t.requeue(l)
	}
	return cmp.Or(err, failed)
}

// sweepAll sweeps logs, and returns those whose active segment should be rolled.
func (t *tender) sweepAll(logs []*Log) (rolls []*Log, err error) {
	var mu sync.Mutex
	err = inParallel(logs, tendWorkers, func(l *Log) error {
		if t.stopping() || l.isDeleted() {
			return nil
		}
		next, failed := t.sweep(l)
		switch {
		case next == rollNow:
			mu.Lock()
			rolls = append(rolls, l)
			mu.Unlock()
		case next == lookAgain || failed != nil:
			t.requeue(l)
		}
		if failed != nil && !errors.Is(failed, errStaleEdit) {
			return fmt.Errorf("log %s: %w", l.name, failed)
		}
		return nil
	})
	if len(logs) > 0 && t.stopping() {
		return nil, ErrClosed
	}
	return rolls, err
}

func (t *tender) requeue(l *Log) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trimmed[l] = true
}

func (t *tender) stopping() bool { return isClosed(t.quit) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// sweep deletes the entries below the start of l, and then the segments that
// hold nothing else. Only what Badger knows of the start counts: a lazy log may have
// acknowledged a later one, and a killed process would find a gap before its frames.
func (t *tender) sweep(l *Log) (nextStep, error) {
	l.editor.mu.Lock()
	defer l.editor.mu.Unlock()
	l.owed.Store(true)
	start, err := l.durableStart()
	if err != nil {
		return lookAgain, err
	}
	if start >= l.Start() {
		l.owed.Store(false)
	}
	to := max(start, l.Rewritten())
	if to > l.swept {
		err = t.deleteKeys(logKey(l.gid, 'o'), entryKey(l.gid, l.swept), func(k []byte) bool { return offsetOf(k) < to })
	}
	switch {
	case err == nil:
		l.swept = to
	case !errors.Is(err, ErrNoSpace):
		return lookAgain, err
	}
	// Without room for tombstones the segments go first: the start is durable, and
	// nothing reads an entry below it.
	next, failed := t.releaseSegments(l, to)
	afterRuns, failedRuns := l.releaseRuns(start, to)
	if next, err = max(next, afterRuns), cmp.Or(err, failed, failedRuns); err != nil {
		return next, err
	}
	if isRaft(l.gid, l.state) {
		m, err := l.Mark()
		if err == nil {
			prefix := logKey(l.gid, 'n')
			err = t.deleteKeys(prefix, prefix, func(k []byte) bool { return uint64(offsetOf(k)) <= m.Index })
		}
		if err != nil {
			return next, err
		}
	}
	return next, t.sweepGenerations(l, start)
}

// erase deletes the segments of a log that is no more, which takes no free space,
// and then its keys. The registration stays: a gid is never used again.
func (t *tender) erase(gid uint32) error {
	err := os.RemoveAll(segment.Dir(t.dir.segmentDir(), gid))
	t.dir.files.Forget(gid) // or their space stays taken
	if err != nil {
		return err
	}
	prefix := logKey(gid, 0)[:5]
	return t.deleteKeys(prefix, prefix, func([]byte) bool { return true })
}

// deleteKeys deletes from from on the keys with the prefix, in small
// transactions, until one is not wanted.
func (t *tender) deleteKeys(prefix, from []byte, wanted func(k []byte) bool) error {
	for {
		var w Write
		var keys []byte // those of w, one behind the other
		garbage := 0
		err := t.kv.scan(prefix, from, func(k, v []byte) error {
			if !wanted(k) || len(w.Deletes) == tendKeys {
				return errStop
			}
			garbage += garbageOf(k, v)
			at := len(keys)
			keys = append(keys, k...)
			w.Deletes = append(w.Deletes, keys[at:len(keys):len(keys)])
			return nil
		})
		if err != nil && !errors.Is(err, errStop) {
			return err
		}
		if len(w.Deletes) == 0 {
			return nil
		}
		from = w.Deletes[len(w.Deletes)-1]
		if err := t.purger.commit(&w, int64(garbage)); err != nil {
			return err
		}
		if t.stopping() {
			return ErrClosed
		}
	}
}
