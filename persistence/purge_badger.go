package persistence

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	badger "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"
)

// The steps of a purge. A stop at any point is a stop during Badger's own flush or compaction.

const (
	// purgeMargin stays free for the writes that go on during a purge.
	purgeMargin = 2 * memtableBytes
	flushPoll   = 20 * time.Millisecond
	flushWait   = 30 * time.Second
)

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
	if err := p.verify(); err != nil {
		return err
	}
	if err := p.compact(); err != nil {
		return err
	}
	return p.commit(&Write{}, p.staleBytes()-garbage)
}

func (p *purger) compact() error {
	// Reads and writes go on beside Flatten, but wait for flush, so that gets little to do.
	if p.kv.db.Levels()[0].Size > memtableBytes {
		if err := p.flatten(); err != nil {
			return err
		}
	}
	// This write also puts every deletion that was counted before it into a memtable.
	if err := p.queue.Do(&Write{Sets: []KV{{Key: keyFlush}}, Deletes: p.staleProbes()}); err != nil {
		return err
	}
	for deadline := time.Now().Add(flushWait); time.Now().Before(deadline); {
		var flushed bool
		if err := p.queue.index(indexNone, func() { flushed = p.kv.flush() }); err != nil {
			return err
		}
		if flushed {
			return p.flatten()
		}
		if !sleep(p.quit, flushPoll) {
			return ErrClosed
		}
	}
	return fmt.Errorf("an earlier memtable was not flushed and released within %s", flushWait)
}

func (p *purger) flatten() error {
	if isClosed(p.quit) {
		return ErrClosed
	}
	return p.kv.db.Flatten(1)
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
	room := free - purgeMargin - 2*memtableBytes
	if room >= upper+levels[len(levels)-1].Size {
		return nil
	}
	if last := levels[len(levels)-1]; upper == levels[0].Size && (last.IsBaseLevel || last.NumTables == 0) {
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
