package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	badger "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/sluicehq/sluice/internal/task"
)

// The steps of a purge. Badger has no call that flushes or compacts and lets reads
// and writes go on, except Flatten, so the rest is brought about by ordinary writes.
// A stop at any point is a stop during Badger's own flush or compaction.

const (
	fillerBytes = 256 << 10
	flushPoll   = 20 * time.Millisecond
	flushWait   = 30 * time.Second
	// busyFlushes during a Flatten end it. It would chase new tables for as long as
	// the load lasts, and that load keeps Badger's own compaction going.
	busyFlushes = 8
	// purgeMargin stays free for the writes that go on during a purge.
	purgeMargin = 2 * memtableBytes

	// flattenStep begins what Flatten logs before each compaction.
	flattenStep = "Attempting to compact with"
)

var errBusy = errors.New("writes keep adding tables")

// purge removes from Badger's files what was deleted before the call.
func (p *purger) purge() error {
	p.one.Lock()
	defer p.one.Unlock()
	defer p.measure()
	garbage, _ := p.pending()
	if err := p.checkRoom(); err != nil {
		return err
	}
	// A compaction silently drops the rest of a table at a block it cannot read.
	if err := verifyTables(p.kv.db); err != nil {
		p.health.doubted.Store(true)
		p.opt.Log.Error("a Badger table is damaged, so deleted records are not purged; stop the node and run sluice check", "err", err)
		return err
	}
	err := p.compact()
	left := garbage
	switch {
	case err == nil:
		left = p.staleBytes()
	case errors.Is(err, errBusy):
		left, err = garbage-garbage/2, nil
	}
	return errors.Join(err, p.commit(&Write{Deletes: [][]byte{keyFiller}}, left-garbage))
}

func (p *purger) compact() error {
	// This write also puts every deletion that was counted before it into a memtable.
	if err := p.queue.Do(&Write{Deletes: p.staleProbes()}); err != nil {
		return err
	}
	for {
		if err := p.flush(); err != nil {
			return err
		}
		// Flatten leaves level 0 alone while there is no other. The first time,
		// it is filled until Badger compacts it by itself.
		for p.flushesNeeded() == 0 {
			if !p.sleep(flushPoll) {
				return ErrClosed
			}
		}
		if p.hasLowerLevel() {
			return p.flatten()
		}
	}
}

func (p *purger) hasLowerLevel() bool {
	return slices.ContainsFunc(p.kv.db.Levels()[1:], func(l badger.LevelInfo) bool { return l.NumTables > 0 })
}

// flushesNeeded is how many flushes it takes before level 0 can be compacted.
func (p *purger) flushesNeeded() int {
	tables := p.kv.db.Levels()[0].NumTables // first: a compaction adds tables before it removes any
	if p.hasLowerLevel() {
		return 1
	}
	return max(p.kv.db.Opts().NumLevelZeroTables-tables, 0)
}

// flush fills the memtable, and waits until its write-ahead log is deleted.
func (p *purger) flush() error {
	_, current, err := memtables(p.dir.badgerDir())
	if err != nil {
		return err
	}
	filler := &Write{Sets: []KV{{keyFiller, make([]byte, fillerBytes)}}}
	for deadline := time.Now().Add(flushWait); time.Now().Before(deadline); {
		oldest, newest, err := memtables(p.dir.badgerDir())
		switch {
		case err != nil:
			return err
		case oldest > current:
			return nil
		case newest == current:
			if err := p.queue.Do(filler); err != nil {
				return err
			}
		case !p.sleep(flushPoll):
			return ErrClosed
		}
	}
	return fmt.Errorf("memtable %d was not flushed and released within %s", current, flushWait)
}

// flatten compacts all levels into one. Flatten cannot be cancelled, but it logs
// before each compaction, on its caller's goroutine and without holding a lock:
// beforeStep ends that goroutine there, and Flatten's deferred cleanup runs.
func (p *purger) flatten() (err error) {
	_, first, err := memtables(p.dir.badgerDir())
	if err != nil {
		return err
	}
	p.proceed = func() bool {
		if isClosed(p.quit) {
			err = ErrClosed
		} else if _, newest, _ := memtables(p.dir.badgerDir()); newest-first >= busyFlushes {
			err = errBusy
		}
		return err == nil
	}
	var flattening task.Group
	flattening.Start(func() { err = p.kv.db.Flatten(1) })
	flattening.Wait()
	return err
}

func (p *purger) beforeStep() {
	if p.proceed != nil && !p.proceed() {
		runtime.Goexit()
	}
}

// staleTables are those of the lowest level that still have tombstones, and the
// values below them, because a reader was open when they were compacted.
func (p *purger) staleTables() []badger.TableInfo {
	tables := p.kv.db.Tables() // by level
	if len(tables) == 0 {
		return nil
	}
	lowest := tables[len(tables)-1].Level
	return slices.DeleteFunc(tables, func(t badger.TableInfo) bool { return t.Level < lowest || t.StaleDataSize == 0 })
}

func (p *purger) staleBytes() (n int64) {
	for _, t := range p.staleTables() {
		n += int64(t.StaleDataSize)
	}
	return n
}

// staleProbes returns, for each stale table, a key in its range that never exists.
// Deleting it has the next compaction rewrite the table.
func (p *purger) staleProbes() (keys [][]byte) {
	for _, t := range p.staleTables() {
		if first := y.ParseKey(t.Left); len(first) < 1<<10 && len(keys) < tendKeys/2 {
			keys = append(keys, append(bytes.Clone(first), "\x00\x00purge\x00"...))
		}
	}
	return keys
}

// checkRoom refuses a purge that might fill the volume. A compaction writes its
// output before it deletes its input, and one may span all live keys.
func (p *purger) checkRoom() error {
	_, free, err := statfs(p.dir.path)
	if err != nil {
		return err
	}
	levels := p.kv.db.Levels()
	upper := int64(0)
	for _, l := range levels[:len(levels)-1] {
		upper += l.Size
	}
	room := free - purgeMargin - int64(p.flushesNeeded()+1)*memtableBytes
	if room >= upper+levels[len(levels)-1].Size {
		return nil
	}
	if !p.hasLowerLevel() || upper == levels[0].Size && levels[len(levels)-1].IsBaseLevel {
		upper = 0 // level 0 goes straight to the last level, where its garbage is dropped
	}
	need := upper
	if need <= room {
		need = p.liveBytes(room)
	}
	if need <= room {
		return nil
	}
	return fmt.Errorf("%w: %s has %s free, too little to compact Badger; free space on that volume", ErrNoSpace, p.dir.path, formatBytes(free))
}

// liveBytes is the size of Badger's live keys and values, counted up to just above limit.
func (p *purger) liveBytes(limit int64) (n int64) {
	_ = p.kv.scan(nil, nil, func(k, v []byte) error { // verifyTables reports damage
		if n += int64(len(k)+len(v)) + keyOverhead/2; n > limit {
			return errStop
		}
		return nil
	})
	return n
}
