package badgerdb

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/space"
)

const (
	// purgeMargin stays free for the writes that go on during a purge.
	purgeMargin = 2 * layout.MemtableBytes
	// keyOverhead is about what a key and its tombstone take besides key and value.
	keyOverhead = 48
)

// Flatten compacts all levels into one. Reads and writes go on meanwhile.
func (s *DB) Flatten() error { return s.db.Flatten(1) }

// SlowToFlush reports whether Flush would have much to compact.
func (s *DB) SlowToFlush() bool { return s.db.Levels()[0].Size > layout.MemtableBytes }

func (s *DB) TableBytes() (bytes int64) {
	for _, level := range s.db.Levels() {
		bytes += level.Size
	}
	return bytes
}

// VerifyTables says whether a table of Badger was damaged since it was opened:
// its checksum in sums must not be that of the damage. Badger's own check of one
// panics where it finds something.
func (s *DB) VerifyTables() (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("corrupt Badger table: %v", r)
		}
	}()
	return s.db.VerifyChecksum()
}

// staleTables are those of the lowest level that still have tombstones, and the
// values below them, because a reader was open when they were compacted.
func (s *DB) staleTables() []badger.TableInfo {
	tables := s.db.Tables() // by level
	if len(tables) == 0 {
		return nil
	}
	lowest := tables[len(tables)-1].Level
	return slices.DeleteFunc(tables, func(t badger.TableInfo) bool { return t.Level < lowest || t.StaleDataSize == 0 })
}

func (s *DB) StaleBytes() (n int64) {
	for _, t := range s.staleTables() {
		n += int64(t.StaleDataSize)
	}
	return n
}

// StaleProbes returns, for each stale table, a key in its range that never exists.
// Deleting it has the next compaction rewrite the table.
func (s *DB) StaleProbes() (probes [][]byte) {
	for _, t := range s.staleTables() {
		if first := y.ParseKey(t.Left); len(first) < 1<<10 && len(probes) < layout.MaintenanceKeys/2 {
			probes = append(probes, append(bytes.Clone(first), "\x00\x00purge\x00"...))
		}
	}
	return probes
}

// CheckRoom refuses a purge that might fill the volume. A compaction writes its
// output before it deletes its input, and one may span all live keys.
func (s *DB) CheckRoom() error {
	_, free, err := space.Statfs(s.dir.Path)
	if err != nil {
		return err
	}
	levels := s.db.Levels()
	upper := int64(0)
	for _, l := range levels[:len(levels)-1] {
		upper += l.Size
	}
	room := free - purgeMargin - 2*layout.MemtableBytes
	if room >= upper+levels[len(levels)-1].Size {
		return nil
	}
	if last := levels[len(levels)-1]; upper == levels[0].Size && (last.IsBaseLevel || last.NumTables == 0) {
		upper = 0 // level 0 goes straight to the last level, where its garbage is dropped
	}
	need := upper
	if need <= room {
		need = s.liveBytes(room)
	}
	if need <= room {
		return nil
	}
	return fmt.Errorf("%w: %s has %s free, too little to compact Badger; free space on that volume", space.ErrNoSpace, s.dir.Path, space.FormatBytes(free))
}

// liveBytes is the size of Badger's live keys and values, counted up to just above limit.
func (s *DB) liveBytes(limit int64) (n int64) {
	_ = s.Scan(nil, nil, func(k, v []byte) error { // VerifyTables reports damage
		if n += int64(len(k)+len(v)) + keyOverhead/2; n > limit {
			return ErrStop
		}
		return nil
	})
	return n
}

// GarbageOf is what deleting a key adds.
func GarbageOf(key, value []byte) int { return 2*len(key) + len(value) + keyOverhead }
