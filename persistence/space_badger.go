package persistence

import (
	"errors"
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
	compactionBytes = 96 << 20
	// deferredLevelZero is the number of level 0 tables that starts a compaction
	// in a Badger that was opened without room for one.
	deferredLevelZero = 14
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
func (s *Store) flushBytes() int64 {
	_, bytes := memtableLogs(s.badgerDir())
	return bytes + openBytes
}

// badgerNeeds is the space for the next flush, and for the compaction that it
// would start. A memtable of tiny entries is full when its log is at about a third.
func (s *Store) badgerNeeds() int64 {
	need := s.flushBytes()
	if !s.live.Load() || need < memtableBytes/4 {
		return need
	}
	levels := s.db.Levels()
	if levels[0].NumTables+1 < s.db.Opts().NumLevelZeroTables {
		return need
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
	return o.WithNumLevelZeroTables(deferredLevelZero).WithNumLevelZeroTablesStall(2 * deferredLevelZero)
}

// setAsideIfRoom is setAside for a start, which has to work on a full volume:
// only a running node can delete topics. Where the copy does not fit, the
// memtable logs, which recovery truncates, go to the temporary directory.
func (s *Store) setAsideIfRoom() error {
	err := s.space.ensure(2*s.flushBytes() + criticalBudget)
	if err == nil {
		return s.setAside()
	}
	if !errors.Is(err, ErrNoSpace) {
		return err
	}
	if err := s.spillMemtables(); err != nil {
		s.opt.Log.Warn("disk is full: recovering without a safety copy of the write-ahead log", "dir", s.dir, "err", err)
	} else {
		s.opt.Log.Warn("disk is full: the safety copy of the write-ahead log is kept elsewhere until recovery succeeds", "dir", s.dir, "copy", s.spillDir())
	}
	return nil
}

func (s *Store) spillDir() string { return filepath.Join(os.TempDir(), "sluice-aside-"+s.id) }

func (s *Store) spillMemtables() error {
	to := s.spillDir()
	if _, err := os.Lstat(to); err == nil {
		return nil // from a start that was refused, and so the older state
	}
	names, bytes := memtableLogs(s.badgerDir())
	if _, free, err := statfs(os.TempDir()); err != nil || free < 2*bytes+compactionBytes { // it may be the same volume
		return errors.Join(errors.New("no room in "+os.TempDir()), err)
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, name := range names {
		if err := copyFile(filepath.Join(s.badgerDir(), name), filepath.Join(to, name)); err != nil {
			return errors.Join(err, os.RemoveAll(to))
		}
	}
	return nil
}

// roomToClose says why Badger cannot flush its memtables now.
func (s *Store) roomToClose() error {
	need := s.flushBytes()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.space.ensure(need); errors.Is(err, ErrNoSpace) {
		return err
	}
	return nil
}
