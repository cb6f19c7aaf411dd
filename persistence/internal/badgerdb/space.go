package badgerdb

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/space"
)

// Badger writes through sparse memory maps, so running out of space is a SIGBUS
// and not an error. This file estimates its needs beforehand.

const (
	// OpenBytes is what opening or closing Badger takes besides a flush.
	OpenBytes = 256 << 10
	// compactionBytes is ample for a compaction of level 0.
	compactionBytes = 160 << 20
	// deferredFlushes is by how many flushes a compaction is put off in a Badger that
	// is opened without room for one: up to three memtables are recovered.
	deferredFlushes = 5
)

// memtableLogs are the write-ahead logs in dir, and the bytes that they occupy.
// Flushing them takes no more than that.
func memtableLogs(dir string) (names []string, bytes int64) {
	files, _ := os.ReadDir(dir) // none in a new store
	for _, f := range files {
		if filepath.Ext(f.Name()) == ".mem" {
			names = append(names, f.Name())
			var size Stats
			size.add(dir, f.Name())
			bytes += min(size.MemtableBytes, layout.MemtableBytes+layout.TxnBytes) // a copied file may have lost its holes
		}
	}
	return names, bytes
}

// FlushBytes is what Badger needs to open or to close.
func FlushBytes(dd *datadir.Dir) int64 {
	_, bytes := memtableLogs(dd.BadgerDir())
	return bytes + OpenBytes
}

// SpaceNeeded is the space for the next flushes, and for a compaction that they
// would start or that is due.
func (s *DB) SpaceNeeded() int64 {
	names, bytes := memtableLogs(s.dir.BadgerDir())
	need, flushes := bytes+OpenBytes, len(names)
	if !s.health.Live.Load() {
		return need
	}
	if bytes < layout.MemtableBytes/4 { // tiny entries fill a memtable when its log is at about a third
		flushes--
	}
	return need + s.compactionAfter(flushes)
}

// compactionAfter is the size of the level 0 compaction that is due after so many flushes.
func (s *DB) compactionAfter(flushes int) (need int64) {
	levels := s.db.Levels()
	if levels[0].NumTables+flushes < s.db.Opts().NumLevelZeroTables {
		return 0
	}
	for _, l := range levels {
		if l.Level == 0 || l.IsBaseLevel {
			need += l.Size
		}
	}
	return need
}

// deferCompaction keeps a start on a full volume from compacting level 0. Every
// start adds a table to it, and a compaction that cannot finish would end every
// start from then on.
func deferCompaction(o badger.Options) badger.Options {
	if _, free, err := space.Statfs(o.Dir); err != nil || free >= compactionBytes {
		return o
	}
	more := max(levelZeroTables(o)+deferredFlushes-o.NumLevelZeroTables, 0)
	return o.WithNumLevelZeroTables(o.NumLevelZeroTables + more).WithNumLevelZeroTablesStall(o.NumLevelZeroTablesStall + more)
}

// levelZeroTables is 0 where the manifest cannot be read; opening Badger reports that.
func levelZeroTables(o badger.Options) int {
	f, err := os.Open(filepath.Join(o.Dir, badger.ManifestFilename))
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	m, _, err := badger.ReplayManifestFile(f, o.ExternalMagicVersion, o)
	if err != nil || len(m.Levels) == 0 {
		return 0
	}
	return len(m.Levels[0].Tables)
}

// SetAsideIfRoom is SetAside for a start, which has to work on a full volume:
// only a running node can delete topics. Where the copy does not fit, the
// memtable logs, which recovery truncates, go to the temporary directory.
func SetAsideIfRoom(dd *datadir.Dir, gate *space.Gate) error {
	err := gate.Ensure(2*FlushBytes(dd) + space.CriticalBudget)
	if err == nil {
		return SetAside(dd)
	}
	if !errors.Is(err, space.ErrNoSpace) {
		return err
	}
	if err := spillMemtables(dd); err != nil {
		dd.Log.Warn("disk is full: recovering without a safety copy of the write-ahead log", "dir", dd.Path, "err", err)
	} else {
		dd.Log.Warn("disk is full: the safety copy of the write-ahead log is kept elsewhere until recovery succeeds", "dir", dd.Path, "copy", dd.SpillDir())
	}
	return nil
}

func spillMemtables(dd *datadir.Dir) error {
	to := dd.SpillDir()
	if _, err := os.Lstat(to); err == nil {
		return nil // from a start that was refused, and so the older state
	}
	names, bytes := memtableLogs(dd.BadgerDir())
	if _, free, err := space.Statfs(os.TempDir()); err != nil || free < 2*bytes+compactionBytes { // it may be the same volume
		return errors.Join(errors.New("no room in "+os.TempDir()), err)
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, name := range names {
		if err := copyFile(filepath.Join(dd.BadgerDir(), name), filepath.Join(to, name)); err != nil {
			return errors.Join(err, os.RemoveAll(to))
		}
	}
	return nil
}

// RoomToClose says why Badger cannot be closed now. Its compactors still run after
// the last flush.
func (s *DB) RoomToClose(gate *space.Gate) error {
	names, bytes := memtableLogs(s.dir.BadgerDir())
	need := bytes + OpenBytes + s.compactionAfter(len(names))
	if err := gate.Ensure(need); errors.Is(err, space.ErrNoSpace) {
		return fmt.Errorf("stopped without a flush; nothing is lost, and the next start recovers: %w", err)
	}
	return nil
}
