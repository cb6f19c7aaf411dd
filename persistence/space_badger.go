package persistence

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	badger "github.com/dgraph-io/badger/v4"
)

// Badger writes through sparse memory maps, so running out of space is a SIGBUS
// and not an error. This file estimates its needs beforehand.

const (
	// openBytes is what opening or closing Badger takes besides a flush.
	openBytes = 256 << 10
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
			var size BadgerFigures
			size.add(dir, f.Name())
			bytes += min(size.MemtableBytes, memtableBytes+txnBytes) // a copied file may have lost its holes
		}
	}
	return names, bytes
}

// flushBytes is what Badger needs to open or to close.
func (dd *dataDir) flushBytes() int64 {
	_, bytes := memtableLogs(dd.badgerDir())
	return bytes + openBytes
}

// badgerNeeds is the space for the next flushes, and for a compaction that they
// would start or that is due.
func (s *kvStore) badgerNeeds() int64 {
	names, bytes := memtableLogs(s.dir.badgerDir())
	need, flushes := bytes+openBytes, len(names)
	if !s.health.live.Load() {
		return need
	}
	if bytes < memtableBytes/4 { // tiny entries fill a memtable when its log is at about a third
		flushes--
	}
	return need + s.compactionAfter(flushes)
}

// compactionAfter is the size of the level 0 compaction that is due after so many flushes.
func (s *kvStore) compactionAfter(flushes int) (need int64) {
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
	if _, free, err := statfs(o.Dir); err != nil || free >= compactionBytes {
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

// setAsideIfRoom is setAside for a start, which has to work on a full volume:
// only a running node can delete topics. Where the copy does not fit, the
// memtable logs, which recovery truncates, go to the temporary directory.
func (rc *recovery) setAsideIfRoom() error {
	err := rc.space.ensure(2*rc.dir.flushBytes() + criticalBudget)
	if err == nil {
		return rc.dir.setAside()
	}
	if !errors.Is(err, ErrNoSpace) {
		return err
	}
	if err := rc.dir.spillMemtables(); err != nil {
		rc.opt.Log.Warn("disk is full: recovering without a safety copy of the write-ahead log", "dir", rc.dir.path, "err", err)
	} else {
		rc.opt.Log.Warn("disk is full: the safety copy of the write-ahead log is kept elsewhere until recovery succeeds", "dir", rc.dir.path, "copy", rc.dir.spillDir())
	}
	return nil
}

func (dd *dataDir) spillDir() string { return filepath.Join(os.TempDir(), "sluice-aside-"+dd.id) }

func (dd *dataDir) spillMemtables() error {
	to := dd.spillDir()
	if _, err := os.Lstat(to); err == nil {
		return nil // from a start that was refused, and so the older state
	}
	names, bytes := memtableLogs(dd.badgerDir())
	if _, free, err := statfs(os.TempDir()); err != nil || free < 2*bytes+compactionBytes { // it may be the same volume
		return errors.Join(errors.New("no room in "+os.TempDir()), err)
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, name := range names {
		if err := copyFile(filepath.Join(dd.badgerDir(), name), filepath.Join(to, name)); err != nil {
			return errors.Join(err, os.RemoveAll(to))
		}
	}
	return nil
}

// roomToClose says why Badger cannot be closed now. Its compactors still run after
// the last flush.
func (s *kvStore) roomToClose(gate *space) error {
	names, bytes := memtableLogs(s.dir.badgerDir())
	need := bytes + openBytes + s.compactionAfter(len(names))
	if err := gate.ensure(need); errors.Is(err, ErrNoSpace) {
		return fmt.Errorf("stopped without a flush; nothing is lost, and the next start recovers: %w", err)
	}
	return nil
}
