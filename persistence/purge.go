package persistence

import (
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/packing"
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
	// keyOverhead is about what a key and its tombstone take besides key and value.
	keyOverhead = 48

	// Badger holds small batches up to a twentieth of the volume, or minInlineBytes.
	// A compaction needs as much free space as it has live data, and only a Badger
	// that fits into the reserve can be purged on a full disk.
	inlineShare    = 20
	minInlineBytes = 64 << 20
	measureBytes   = 4 << 20 // committed between two looks at Badger's size
)

// purger removes deleted data from Badger's files.
type purger struct {
	opt     *Options
	dir     *dataDir
	kv      *kvStore
	queue   *writeQueue
	health  *health
	space   *space
	packing func() bool // the packer is about to delete much more

	quit <-chan struct{}
	done chan struct{}

	// crowded sends small batches to segments: Badger has reached its share.
	crowded    atomic.Bool
	unmeasured int // the committer's own

	mu             sync.Mutex
	garbage        int64     // deleted since the last purge; Badger may have dropped some itself
	oldest, newest time.Time // of those deletions

	one sync.Mutex // purges at a time
}

// start takes up the count of the last run. Without one, the store is from a
// version that never purged, and may hold garbage if it has ever deleted.
func (p *purger) start(hasDeleted bool) {
	p.measure()
	v, _, err := p.kv.get(keyGarbage)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil && len(v) == 8:
		p.add(int64(binary.BigEndian.Uint64(v)))
	case hasDeleted:
		p.add(p.tableBytes()/10 + 1)
	}
	owner := task.Logged(p.opt.Log, "purge of deleted records")
	task.Go(owner, func() {
		defer close(p.done)
		task.Retry(p.quit, owner, p.run)
	})
}

// add changes the count of garbage; p.mu is held.
func (p *purger) add(bytes int64) {
	if p.newest = time.Now(); p.garbage == 0 {
		p.oldest = p.newest
	}
	p.garbage = max(p.garbage+bytes, 0)
}

// commit writes w, which changes the garbage by bytes, together with the new count.
func (p *purger) commit(w *Write, bytes int64) error {
	done := make(chan error, 1)
	w.Done, w.maintenance = func(err error) { done <- err }, true
	p.mu.Lock() // counts reach the disk in the order in which they were made
	if p.health.live.Load() {
		count := binary.BigEndian.AppendUint64(nil, uint64(max(p.garbage+bytes, 0)))
		w.Sets = append(w.Sets, KV{keyGarbage, count})
	}
	err := p.queue.Try(w)
	if err == nil {
		p.add(bytes)
	}
	p.mu.Unlock()
	if err != nil {
		return err
	}
	return <-done
}

// garbageOf is what deleting a key adds.
func garbageOf(key, value []byte) int { return 2*len(key) + len(value) + keyOverhead }

// count is about the garbage that is still in Badger's files.
func (p *purger) count() int64 {
	size := p.tableBytes() + memtableBytes
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(p.garbage, size)
}

// verify checks Badger's tables. Badger hides the keys of a damaged block, so no replica can heal
// that, and the next start refuses it: the node's health must tell.
func (p *purger) verify() error {
	if err := verifyTables(p.kv.db); err != nil {
		damage := &ErrDamaged{Dir: p.dir.path, Doubts: []Doubt{{What: "a Badger table fails its checksum, and the node will not start with it; once the node is stopped, run sluice check and sluice repair"}}}
		if p.health.doubted.Store(true); p.health.table.CompareAndSwap(nil, damage) {
			p.opt.Log.Error(damage.Doubts[0].What, "err", firstLines(err.Error()))
		}
	}
	return p.health.tableDamage()
}

// beforeStop purges if that is quick and shortens the next start.
func (p *purger) beforeStop() {
	if p.opt.Offline || p.health.refusal() != nil || p.health.doubted.Load() {
		return
	}
	if tables := p.tableBytes(); tables <= stopTables && p.count() >= max(stopGarbage, tables/4) {
		_ = p.purge() // the garbage can wait, and the stop reports damage and disk errors itself
	}
}

// stopWait bounds how long a stop waits for a compaction, which cannot be cancelled.
const stopWait = 20 * time.Second

// await returns nil once Badger may be closed.
func (p *purger) await() error {
	if sleep(p.done, stopWait) {
		return errors.New("stopped during a compaction of Badger; nothing is lost, and the next start recovers")
	}
	return nil
}

// pending returns the garbage, and whether it has waited long enough for more.
func (p *purger) pending() (garbage int64, settled bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	overdue := time.Since(p.oldest) >= period.PurgePatience.Duration()
	period.PurgePatience.FiredOnceIf(overdue && p.garbage > 0, p.oldest)
	return p.garbage, time.Since(p.newest) >= purgeQuiet || overdue
}

func (p *purger) run() {
	purgeEvery := period.Purge.Duration()
	last, verified, failing := time.Now().Add(-2*purgeEvery), time.Now(), false
	for {
		commits := p.queue.committer.sequence.Load()
		if !sleep(p.quit, purgeTick) {
			return
		}
		if time.Since(verified) >= max(verifyEvery, time.Duration(p.tableBytes()/verifyRate)*time.Second) {
			if verified = time.Now(); p.verify() != nil {
				return
			}
		}
		garbage, settled := p.pending()
		if garbage == 0 {
			continue
		}
		full := errors.Is(p.space.writable(), ErrNoSpace) || !packing.Room(p.space.spare(), p.count())
		busy := p.queue.committer.sequence.Load()-commits > purgeIdle
		if !full && purgeWaits(p.packing(), busy, settled, time.Since(last)) || !purgeDue(garbage, p.tableBytes(), full, settled, time.Since(last)) {
			continue
		}
		began := time.Now()
		err := p.purge()
		period.Purge.FiredIf(err == nil)
		if errors.Is(err, ErrClosed) || p.health.tableDamage() != nil {
			return
		}
		if err != nil && !failing {
			p.opt.Log.Warn("cannot purge deleted records from Badger; retrying", "err", err)
		}
		if failing = err != nil; !errors.Is(err, ErrNoSpace) {
			// After a long rest a second purge may follow soon, for what the first just missed.
			rested := min(max(time.Since(last)-purgeEvery, 0), purgeEvery)
			last = time.Now().Add(-rested)
		}
		if !sleep(p.quit, min(purgeRest*time.Since(began), purgeEvery)) {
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

// purgeDue decides by the bytes of garbage and of tables, and the time since the
// last purge.
func purgeDue(garbage, tables int64, diskFull, settled bool, rested time.Duration) bool {
	switch {
	case garbage >= max(purgeBytes, tables/4), diskFull && garbage >= max(1<<20, tables/100):
		return true
	case garbage == 0 || !settled || rested < period.Purge.Duration():
		return false
	}
	return garbage > tables/10 || rested >= time.Duration(tables/purgeRate)*time.Second
}

// sleep returns false if quit is closed first.
func sleep(quit <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-quit:
		return false
	case <-timer.C:
		return true
	}
}

func (p *purger) tableBytes() (bytes int64) {
	for _, level := range p.kv.db.Levels() {
		bytes += level.Size
	}
	return bytes
}

// committed is told by the committer how many bytes it has written.
func (p *purger) committed(bytes int) {
	if p.unmeasured += bytes; p.unmeasured >= measureBytes {
		p.unmeasured = 0
		p.measure()
	}
}

func (p *purger) measure() {
	if volume, _, err := statfs(p.dir.path); err == nil {
		p.crowded.Store(p.tableBytes() > max(volume/inlineShare, minInlineBytes))
	}
}
