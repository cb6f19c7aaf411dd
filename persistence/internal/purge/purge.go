// Package purge deletes keys, and decides when Badger is compacted to be rid of them.
package purge

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/packing"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/internal/writes"
)

// Deleting a key from Badger writes a tombstone; the value stays in the write-ahead
// log or a table until a compaction meets both, and only further writes cause one.
// The purger counts deleted bytes and forces the flush and the compaction, so that
// small batches leave an idle node too. A purge may rewrite all of Badger, so its
// schedule weighs the garbage against the size of the tables.

const (
	// purgeTick is how often a purge is considered while there is garbage.
	purgeTick = 5 * time.Second
	// A purge of little garbage waits until deletions have paused for purgeQuiet,
	// but no longer than period.PurgePatience.
	purgeQuiet = 20 * time.Second
	// Purges of little garbage are at least period.Purge apart. While the garbage is
	// under a tenth of the tables, they are also rewritten no faster than purgeRate.
	purgeRate = 1 << 20 // bytes per second
	// purgeBytes of garbage, if also a quarter of the tables, are much.
	purgeBytes = 16 << 20
	// purgeRest times its duration passes after a purge before the next.
	purgeRest = 4

	// A purge holds up reads and writes for a moment. A store with more than purgeIdle commits
	// in a tick is purged at most once in period.Purge, unless its disk is full.
	purgeIdle = 100
	// A stop purges stopGarbage or more, so that the next start need not read it. With more than
	// stopTables that would take over a second or two.
	stopGarbage = 1 << 20
	stopTables  = 128 << 20
	// purgePostponed times period.Purge is the longest wait for the packer.
	purgePostponed = 12
	// Badger's tables are verified at verifyRate, and at most every verifyEvery.
	verifyEvery = 15 * time.Second
	verifyRate  = 1 << 20 // bytes per second

	// Badger holds small batches up to a twentieth of the volume, or minInlineBytes.
	// A compaction needs as much free space as it has live data, and only a Badger
	// that fits into the reserve can be purged on a full disk.
	inlineShare    = 20
	minInlineBytes = 64 << 20
	measureBytes   = 4 << 20 // committed between two looks at Badger's size
)

// Env is what a Purger knows of the store.
type Env struct {
	Dir     *datadir.Dir
	KV      *badgerdb.DB
	Queue   writes.Queue
	Health  *health.State
	Space   *space.Gate
	Packing func() bool // the packer is about to delete much more
}

// Purger deletes keys, and removes deleted data from Badger's files. The count of garbage is
// stored in the transaction that changes it.
type Purger struct {
	Env
	ctx  context.Context // ends when the store stops
	done chan struct{}

	// Crowded sends small batches to segments: Badger has reached its share.
	Crowded    atomic.Bool
	unmeasured int // the committer's own

	mu             sync.Mutex
	garbage        int64     // deleted since the last purge; Badger may have dropped some itself
	oldest, newest time.Time // of those deletions

	one sync.Mutex // purges at a time
}

// New returns a purger that works from Start until ctx ends.
func New(ctx context.Context, env Env) *Purger {
	return &Purger{Env: env, ctx: ctx, done: make(chan struct{})}
}

// Start takes up the count of the last run. Without one the garbage is unknown, and a store
// that has ever deleted is purged once.
func (p *Purger) Start(hasDeleted bool) {
	p.measure()
	v, _, err := p.KV.Get(keys.Garbage)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil && len(v) == 8:
		p.add(int64(binary.BigEndian.Uint64(v)))
	case hasDeleted:
		p.add(p.KV.TableBytes()/10 + 1)
	}
	owner := task.Logged(p.Dir.Log, "purge of deleted records")
	task.Go(owner, func() {
		defer close(p.done)
		task.Retry(p.ctx.Done(), owner, p.run)
	})
}

// add changes the count of garbage; p.mu is held.
func (p *Purger) add(bytes int64) {
	if p.newest = time.Now(); p.garbage == 0 {
		p.oldest = p.newest
	}
	p.garbage = max(p.garbage+bytes, 0)
}

// Commit writes w, which changes the garbage by bytes, together with the new count.
// stale may be nil; see writes.Queue.Maintain.
func (p *Purger) Commit(w writes.Changes, bytes int64, stale func() bool) error {
	done := make(chan error, 1)
	p.mu.Lock() // counts reach the disk in the order in which they were made
	if p.Health.Live.Load() {
		count := binary.BigEndian.AppendUint64(nil, uint64(max(p.garbage+bytes, 0)))
		w.Sets = append(w.Sets, layout.KV{Key: keys.Garbage, Value: count})
	}
	err := p.Queue.Maintain(w, stale, func(err error) { done <- err })
	if err == nil {
		p.add(bytes)
	}
	p.mu.Unlock()
	if err != nil {
		return err
	}
	return <-done
}

// Count is about the garbage that is still in Badger's files.
func (p *Purger) Count() int64 {
	size := p.KV.TableBytes() + layout.MemtableBytes
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(p.garbage, size)
}

// Verify checks Badger's tables. Badger hides the keys of a damaged block, so no replica can heal
// that, and the next start refuses it: the node's health must tell.
func (p *Purger) Verify() error {
	if err := p.KV.VerifyTables(); err != nil {
		damage := &health.ErrDamaged{Dir: p.Dir.Path, Doubts: []health.Doubt{{What: "a Badger table fails its checksum, and the node will not start with it; once the node is stopped, run sluice check and sluice repair"}}}
		if p.Health.NoteTableDamage(damage) {
			p.Dir.Log.Error(damage.Doubts[0].What, "err", badgerdb.FirstLines(err.Error()))
		}
	}
	return p.Health.TableDamage()
}

// BeforeStop purges if that is quick and shortens the next start.
func (p *Purger) BeforeStop() {
	if p.Dir.Offline || p.Health.Refusal() != nil || p.Health.SawDamage.Load() {
		return
	}
	if tables := p.KV.TableBytes(); tables <= stopTables && p.Count() >= max(stopGarbage, tables/4) {
		_ = p.Purge() // the garbage can wait, and the stop reports damage and disk errors itself
	}
}

// stopWait bounds how long a stop waits for a compaction, which cannot be cancelled.
const stopWait = 20 * time.Second

// Await returns nil once Badger may be closed.
func (p *Purger) Await() error {
	select {
	case <-p.done:
		return nil
	case <-time.After(stopWait):
		return errors.New("stopped during a compaction of Badger; nothing is lost, and the next start recovers")
	}
}

// Pending returns the garbage, and whether it has waited long enough for more.
func (p *Purger) Pending() (garbage int64, settled bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	overdue := time.Since(p.oldest) >= period.PurgePatience.Duration()
	period.PurgePatience.FiredOnceIf(overdue && p.garbage > 0, p.oldest)
	return p.garbage, time.Since(p.newest) >= purgeQuiet || overdue
}

func (p *Purger) run() {
	purgeEvery := period.Purge.Duration()
	last, verified, failing := time.Now().Add(-2*purgeEvery), time.Now(), false
	for {
		commits := p.KV.Sequence()
		if !backoff.Sleep(p.ctx, purgeTick) {
			return
		}
		if time.Since(verified) >= max(verifyEvery, time.Duration(p.KV.TableBytes()/verifyRate)*time.Second) {
			if verified = time.Now(); p.Verify() != nil {
				return
			}
		}
		garbage, settled := p.Pending()
		if garbage == 0 {
			continue
		}
		full := errors.Is(p.Space.Writable(), space.ErrNoSpace) || !packing.Room(p.Space.Spare(), p.Count())
		busy := p.KV.Sequence()-commits > purgeIdle
		if !full && purgeWaits(p.Packing(), busy, settled, time.Since(last)) || !Due(garbage, p.KV.TableBytes(), full, settled, time.Since(last)) {
			continue
		}
		began := time.Now()
		err := p.Purge()
		period.Purge.FiredIf(err == nil)
		if errors.Is(err, health.ErrClosed) || p.Health.TableDamage() != nil {
			return
		}
		if err != nil && !failing {
			p.Dir.Log.Warn("cannot purge deleted records from Badger; retrying", "err", err)
		}
		if failing = err != nil; !errors.Is(err, space.ErrNoSpace) {
			// After a long rest a second purge may follow soon, for what the first just missed.
			rested := min(max(time.Since(last)-purgeEvery, 0), purgeEvery)
			last = time.Now().Add(-rested)
		}
		if !backoff.Sleep(p.ctx, min(purgeRest*time.Since(began), purgeEvery)) {
			return
		}
	}
}

// purgeWaits puts a purge off while the packer catches up, and makes it rare in a busy store.
func purgeWaits(packing, busy, settled bool, rested time.Duration) bool {
	if packing {
		return rested < purgePostponed*period.Purge.Duration()
	}
	return busy && (!settled || rested < period.Purge.Duration())
}

// Due decides by the bytes of garbage and of tables, and the time since the
// last purge.
func Due(garbage, tables int64, diskFull, settled bool, rested time.Duration) bool {
	switch {
	case garbage >= max(purgeBytes, tables/4), diskFull && garbage >= max(1<<20, tables/100):
		return true
	case garbage == 0 || !settled || rested < period.Purge.Duration():
		return false
	}
	return garbage > tables/10 || rested >= time.Duration(tables/purgeRate)*time.Second
}

// Committed is told by the committer how many bytes it has written.
func (p *Purger) Committed(bytes int) {
	if p.unmeasured += bytes; p.unmeasured >= measureBytes {
		p.unmeasured = 0
		p.measure()
	}
}

func (p *Purger) measure() {
	if volume, _, err := space.Statfs(p.Dir.Path); err == nil {
		p.Crowded.Store(p.KV.TableBytes() > max(volume/inlineShare, minInlineBytes))
	}
}

// DeleteKeys deletes from from on the keys with the prefix, in small
// transactions, until one is not wanted.
func (p *Purger) DeleteKeys(prefix, from []byte, wanted func(k []byte) bool) error {
	for {
		var w writes.Changes
		var keys []byte // those of w, one behind the other
		garbage := 0
		err := p.KV.Scan(prefix, from, func(k, v []byte) error {
			if !wanted(k) || len(w.Deletes) == layout.MaintenanceKeys {
				return badgerdb.ErrStop
			}
			garbage += badgerdb.GarbageOf(k, v)
			at := len(keys)
			keys = append(keys, k...)
			w.Deletes = append(w.Deletes, keys[at:len(keys):len(keys)])
			return nil
		})
		if err := badgerdb.IgnoreStop(err); err != nil || len(w.Deletes) == 0 {
			return err
		}
		from = w.Deletes[len(w.Deletes)-1]
		if err := p.Commit(w, int64(garbage), nil); err != nil {
			return err
		}
		if p.ctx.Err() != nil {
			return health.ErrClosed
		}
	}
}

// The steps of a purge. A stop at any point is a stop during Badger's own flush or compaction.

const (
	flushPoll = 20 * time.Millisecond
	flushWait = 30 * time.Second
)

// Purge removes from Badger's files what was deleted before the call.
func (p *Purger) Purge() error {
	p.one.Lock()
	defer p.one.Unlock()
	defer p.measure()
	garbage, _ := p.Pending()
	if err := p.KV.CheckRoom(); err != nil {
		return err
	}
	// A compaction silently drops the rest of a table at a block it cannot read.
	if err := p.Verify(); err != nil {
		return err
	}
	if err := p.compact(); err != nil {
		return err
	}
	return p.Commit(writes.Changes{}, p.KV.StaleBytes()-garbage, nil)
}

func (p *Purger) compact() error {
	// Reads and writes go on beside Flatten, but wait for Flush, so that gets little to do.
	if p.KV.SlowToFlush() {
		if err := p.flatten(); err != nil {
			return err
		}
	}
	// This write also puts every deletion that was counted before it into a memtable.
	if err := p.Queue.Apply(writes.Changes{Sets: []layout.KV{{Key: keys.Flush}}, Deletes: p.KV.StaleProbes()}); err != nil {
		return err
	}
	for deadline := time.Now().Add(flushWait); time.Now().Before(deadline); {
		var flushed bool
		if err := p.Queue.BetweenCommits(func() { flushed = p.KV.Flush() }); err != nil {
			return err
		}
		if flushed {
			return p.flatten()
		}
		if !backoff.Sleep(p.ctx, flushPoll) {
			return health.ErrClosed
		}
	}
	return fmt.Errorf("an earlier memtable was not flushed and released within %s", flushWait)
}

func (p *Purger) flatten() error {
	if p.ctx.Err() != nil {
		return health.ErrClosed
	}
	return p.KV.Flatten()
}
