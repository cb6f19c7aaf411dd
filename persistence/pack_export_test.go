package persistence

import (
	"errors"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// ShareForTest has the store count as busy, or measure its load afresh.
func (s *Store) ShareForTest(busy bool) error {
	return s.queue.index(indexNone, func() {
		if s.committer.early.load = (sharedlog.Load{}); busy {
			s.committer.early.load.Busy(time.Now().Add(time.Hour), 1<<30)
		}
	})
}

// FallBehindForTest has writers paced at the lowest rate until the next drain ends.
func (s *Store) FallBehindForTest() {
	backlog := s.space.backlog(s.dir.shared)
	s.dir.shared.Progress.Wrote(min(512<<20, backlog.Spare/8) - backlog.Waiting)
}

// PackForTest packs what Badger has of l.
func (s *Store) PackForTest(l *Log) error {
	_, err := s.tender.packer.pack(newPackJob(l), -1)
	return err
}

// DrainForTest empties the shared segments.
func (s *Store) DrainForTest() error { return s.tender.packer.drainer.drain() }

// CheckpointForTest has Badger index everything that was acknowledged.
func (s *Store) CheckpointForTest() error {
	return errors.Join(s.queue.flushLazy(), s.queue.checkpoint(nil))
}

// IndexForTest measures what Badger has of l.
func (l *Log) IndexForTest() (keys, bytes int, err error) {
	err = l.scanValues(l.Start(), func(x indexValue, _ record.Offset) error {
		keys, bytes = keys+1, bytes+len(x.Value)
		return nil
	})
	return keys, bytes, err
}

// UnindexedForTest reports whether Badger lacks an acknowledged batch of l.
func (l *Log) UnindexedForTest() bool { return l.waits() }
