package persistence

import (
	"errors"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// ShareForTest has the store count as busy, or measure its load afresh.
func (s *Store) ShareForTest(busy bool) error {
	return s.queue.BetweenCommits(func() {
		if s.queue.committer.early.load = (sharedlog.Load{}); busy {
			s.queue.committer.early.load.Busy(time.Now().Add(time.Hour), 1<<30)
		}
	})
}

// FallBehindForTest has writers paced at the lowest rate until the next drain ends.
func (s *Store) FallBehindForTest() {
	backlog := s.packer.Evictor.Backlog()
	s.dir.Shared.Progress.Wrote(min(512<<20, backlog.Spare/8) - backlog.Waiting)
}

// PackForTest packs what Badger has of l.
func (s *Store) PackForTest(l *Log) error { return l.packing.Pack() }

// EvictSharedForTest empties the shared segments.
func (s *Store) EvictSharedForTest() error { return s.packer.Evictor.Evict() }

// CheckpointForTest has Badger index everything that was acknowledged.
func (s *Store) CheckpointForTest() error {
	return errors.Join(s.queue.FlushLazy(), s.queue.Checkpoint(nil))
}

// IndexForTest measures what Badger has of l.
func (l *Log) IndexForTest() (keys, bytes int, err error) {
	err = l.index.ScanValues(l.Start(), func(x layout.IndexValue, _ record.Offset) error {
		keys, bytes = keys+1, bytes+len(x.Value)
		return nil
	})
	return keys, bytes, err
}

// UnindexedForTest reports whether Badger lacks an acknowledged batch of l.
func (l *Log) UnindexedForTest() bool { return l.bundles.waits() }
