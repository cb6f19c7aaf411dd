// Package reclaim frees the space of trimmed, compacted and deleted logs.
package reclaim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/compaction"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/packer"
	"github.com/sluicehq/sluice/persistence/internal/purge"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Reclaimer frees space: entries below the start of a log first, then whole
// segments; and what deleted logs have left.
type Reclaimer struct {
	ctx    context.Context // ends when the store stops
	dir    *datadir.Dir
	kv     *badgerdb.DB
	purger *purge.Purger

	wake chan struct{}
	done chan struct{}
	one  sync.Mutex // one pass at a time

	mu      sync.Mutex
	trimmed map[*Log]bool
	gone    []uint32         // deleted logs
	copies  []*space.Scratch // released after the next pass
}

const (
	passEvery = 250 * time.Millisecond
	passRetry = 2 * time.Second
	// Each log waits for a commit, which is slow on a saturated node. Up to passWorkers logs share one.
	passWorkers = 16
)

// New returns a reclaimer that works from Start until ctx ends.
func New(ctx context.Context, dir *datadir.Dir, kv *badgerdb.DB, p *purge.Purger) *Reclaimer {
	return &Reclaimer{ctx: ctx, dir: dir, kv: kv, purger: p, trimmed: map[*Log]bool{}, wake: make(chan struct{}, 1), done: make(chan struct{})}
}

func (t *Reclaimer) Start() { task.Go(health.StopNode, t.run) }

// Wait returns when the reclaimer has stopped.
func (t *Reclaimer) Wait() { <-t.done }

// Pause waits for a running pass, and has no file freed until resume is called.
func (t *Reclaimer) Pause() (resume func()) {
	t.one.Lock()
	return t.one.Unlock
}

// Forget has everything of a deleted log removed.
func (t *Reclaimer) Forget(gid uint32) {
	t.mu.Lock()
	t.gone = append(t.gone, gid)
	t.mu.Unlock()
	t.nudge()
}

// Forgets says whether log gid was deleted.
func (t *Reclaimer) Forgets(gid uint32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Contains(t.gone, gid)
}

func (t *Reclaimer) nudge() { task.Notify(t.wake) }

func (t *Reclaimer) run() {
	defer close(t.done)
	var retry <-chan time.Time
	failing := false
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-t.wake:
		case <-retry:
		}
		// Many trims become one.
		if !backoff.Sleep(t.ctx, passEvery) {
			return
		}
		err := t.RunPass()
		if err != nil && !failing && !errors.Is(err, health.ErrClosed) {
			t.dir.Log.Error("cannot reclaim disk space; retrying", "err", err)
		}
		if failing, retry = err != nil, nil; t.Pending() {
			retry = time.After(passRetry)
		}
	}
}

// Pending reports whether the last pass left work for a later one.
func (t *Reclaimer) Pending() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.trimmed)+len(t.gone) > 0
}

// RunPass makes one pass. What fails, or is not due yet, stays queued and does not
// hold up other logs.
func (t *Reclaimer) RunPass() (err error) {
	t.one.Lock()
	defer t.one.Unlock()
	t.mu.Lock()
	trimmed, gone := t.trimmed, t.gone
	for _, copied := range t.copies {
		defer copied.Release()
	}
	t.trimmed, t.gone, t.copies = map[*Log]bool{}, nil, nil
	t.mu.Unlock()
	err = task.All(gone, passWorkers, func(gid uint32) error {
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
func (t *Reclaimer) sweepAll(logs []*Log) (rolls []*Log, err error) {
	var mu sync.Mutex
	err = task.All(logs, passWorkers, func(l *Log) error {
		if t.ctx.Err() != nil || l.index.IsDeleted() || l.index.Placement.Failure() != nil {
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
		if failed != nil && !errors.Is(failed, writes.ErrStale) && l.index.Placement.Failure() == nil {
			return fmt.Errorf("log %s: %w", l.index.Name, failed)
		}
		return nil
	})
	if len(logs) > 0 && t.ctx.Err() != nil {
		return nil, health.ErrClosed
	}
	return rolls, err
}

func (t *Reclaimer) requeue(l *Log) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trimmed[l] = true
}

// sweep deletes the entries below the start of l, and then the segments that
// hold nothing else. Only what Badger knows of the start counts: an interval log may have
// acknowledged a later one, and a killed process would find a gap before its frames.
func (t *Reclaimer) sweep(l *Log) (nextStep, error) {
	l.index.Editor.Lock()
	defer l.index.Editor.Unlock()
	l.owed.Store(true)
	start, err := l.index.DurableStart()
	if err != nil {
		return lookAgain, err
	}
	if start >= l.index.Start() {
		l.owed.Store(false)
	}
	to := max(start, l.index.Rewritten())
	if to > l.swept {
		err = t.purger.DeleteKeys(keys.Log(l.index.GID, keys.Batches), keys.Entry(l.index.GID, l.swept), func(k []byte) bool { return keys.OffsetOf(k) < to })
	}
	switch {
	case err == nil:
		l.swept = to
	case !errors.Is(err, space.ErrNoSpace):
		return lookAgain, err
	}
	// Without room for tombstones the segments go first: the start is durable, and
	// nothing reads an entry below it.
	next, failed := t.releaseSegments(l, to)
	afterRuns, failedRuns := l.releaseRuns(start, to)
	if next, err = max(next, afterRuns), cmp.Or(err, failed, failedRuns); err != nil {
		return next, err
	}
	if l.index.IsRaft() {
		m, err := l.index.Mark()
		if err == nil {
			prefix := keys.Log(l.index.GID, keys.Recordless)
			err = t.purger.DeleteKeys(prefix, prefix, func(k []byte) bool { return uint64(keys.OffsetOf(k)) <= m.Index })
		}
		if err != nil {
			return next, err
		}
	}
	return next, l.compaction.SweepGenerations(start)
}

// erase deletes the segments of a log that is no more, which takes no free space,
// and then its keys. The registration stays: a gid is never used again.
func (t *Reclaimer) erase(gid uint32) error {
	err := t.dir.Disks.Erase(gid, segment.Dir(t.dir.SegmentDir(), gid))
	t.dir.Files.Forget(gid) // or their space stays taken
	if err != nil {
		return err
	}
	prefix := keys.Log(gid, 0)[:keys.LogPrefixBytes]
	return t.purger.DeleteKeys(prefix, prefix, func([]byte) bool { return true })
}

// Log is what the reclaimer keeps of one log. Only a pass touches it, but for the atomics. The invariants:
//
//   - Nothing is freed at or after the start that Badger has, or from the segment on where a replay begins.
//   - Until the log is deleted, its files are freed under the editor's lock.
type Log struct {
	reclaimer  *Reclaimer
	index      *index.Log
	packing    *packer.Log
	compaction *compaction.Log
	roll       func(done func(error))

	swept             record.Offset // entries below are deleted
	owed              atomic.Bool   // the reclaimer wants to be told when Badger knows more of the start
	release           releaseState
	packed, compacted runFiles
}

// Add returns the reclaimer's part of a log. roll has the write queue start a new segment of it.
func (t *Reclaimer) Add(l *index.Log, p *packer.Log, c *compaction.Log, roll func(done func(error))) *Log {
	return &Log{reclaimer: t, index: l, packing: p, compaction: c, roll: roll, packed: runFiles{segs: l.Packs}}
}

// Schedule has the next pass look at the log.
func (l *Log) Schedule() {
	l.reclaimer.requeue(l)
	l.reclaimer.nudge()
}

// Trim moves the start of the log, and has what lies below it freed.
func (l *Log) Trim(to record.Offset) {
	if l.index.Trim(to) {
		l.Schedule()
	}
}

// Committed is told when Badger has taken writes that were acknowledged before.
func (l *Log) Committed() {
	if l.owed.Load() {
		l.Schedule()
	}
}

// Replaced frees what a compaction has replaced. Until then its copy counts as borrowed.
func (l *Log) Replaced(copied *space.Scratch) {
	t := l.reclaimer
	t.mu.Lock()
	t.trimmed[l], t.copies = true, append(t.copies, copied)
	t.mu.Unlock()
	t.nudge()
}

// SkipDelays has the next pass roll, punch and evacuate without waiting, for tests.
func (l *Log) SkipDelays() {
	defer l.reclaimer.Pause()()
	l.release.rolled, l.release.pinned = time.Time{}, time.Time{}
	l.release.punched, l.packed.punched, l.compacted.punched = time.Time{}, time.Time{}, time.Time{}
}

// releaseState is what is known of the log's own segments.
type releaseState struct {
	// pin is the first live entry that lies in an own segment. It holds until the log
	// start passes it or the log is truncated.
	pin            layout.Entry
	pinTruncations uint64
	pinned         time.Time
	rolled         time.Time
	puncher
	dead atomic.Int64 // bytes before pin in its segment
}
