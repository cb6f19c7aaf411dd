package persistence

import (
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/purge"
	"github.com/sluicehq/sluice/persistence/record"
)

// DropSequenceForTest takes the key of the n-th transaction before the last
// away, as a Badger that lost it would.
func (s *Store) DropSequenceForTest(n uint64) error {
	return s.Do(&Write{Deletes: [][]byte{keys.AppendSequence(nil, s.kv.Sequence()-n)}})
}

// TendForTest gives back now what the tender would in a moment.
func (s *Store) TendForTest() error { return s.tender.RunPass() }

// DropLastEntryForTest takes the newest entry of l away, as a compaction of
// Badger that cannot read a block does.
func (s *Store) DropLastEntryForTest(l *Log) error {
	return s.Do(&Write{Deletes: [][]byte{keys.AppendEntry(nil, l.index.GID, l.Next()-1)}})
}

// CutKeysForTest has a transaction take fewer entries from the end of a log.
func (s *Store) CutKeysForTest(n int) { s.queue.committer.cutKeys = n }

// Waiting says whether a write of l waits for its sync or for another.
func (s *Store) Waiting(l *Log) bool {
	s.queue.mu.Lock()
	defer s.queue.mu.Unlock()
	return l.appends.first != nil
}

// ReclaimForTest gives back now what the tender would once all its delays are over.
func (s *Store) ReclaimForTest() error {
	for range 4 {
		if err := s.queue.FlushLazy(); err != nil {
			return err
		}
		for _, l := range s.catalogue.sortedLogs() {
			l.reclaim.SkipDelays()
		}
		if err := s.tender.RunPass(); err != nil {
			return err
		}
	}
	return nil
}

// PurgeForTest purges Badger now.
func (s *Store) PurgeForTest() error { return s.purger.Purge() }

// GarbageForTest is the bytes that wait for a purge.
func (s *Store) GarbageForTest() int64 {
	garbage, _ := s.purger.Pending()
	return garbage
}

// ForgetGarbageForTest makes the store one of a version that did not count garbage.
func (s *Store) ForgetGarbageForTest() error { return s.Do(&Write{Deletes: [][]byte{keys.Garbage}}) }

// HoldSnapshotForTest opens a read transaction, as a slow reader would.
func (s *Store) HoldSnapshotForTest() (release func()) {
	txn := s.kv.View()
	return txn.Close
}

// SetHomeForTest sends the next segments of l to the disk with this index, and moves none.
func (l *Log) SetHomeForTest(disk int) { l.index.Placement.SetHome(l.index.Dir.Disks.All()[disk]) }

// FillDiskForTest has the disk that l writes to count as full until it is measured again.
func (l *Log) FillDiskForTest() { l.index.Placement.Take(1 << 50) }

// CrowdForTest has Badger count as full until it is measured again.
func (s *Store) CrowdForTest() { s.purger.Crowded.Store(true) }

var PurgeDueForTest = purge.Due

// CreationsForTest counts the calls of OpenLog that wait for their turn.
func (s *Store) CreationsForTest() int {
	s.catalogue.creations.mu.Lock()
	defer s.catalogue.creations.mu.Unlock()
	return len(s.catalogue.creations.waiting)
}

// MoveForTest makes one pass of the mover.
func (s *Store) MoveForTest() error { return s.mover.Pass() }

// Unclean is a log that may lack what it has acknowledged.
type Unclean struct{ Log, Why string }

// Unclean returns the Raft logs that are marked unclean.
func (s *Store) Unclean() (all []Unclean, err error) {
	for _, l := range s.RaftLogs() {
		why, err := l.Unclean()
		if err != nil {
			return nil, err
		}
		if why != "" {
			all = append(all, Unclean{l.index.Name, why})
		}
	}
	return all, nil
}

// AddGapForTest stores an offset gap of l, which shows at the next opening.
func (s *Store) AddGapForTest(l *Log, first, next record.Offset, why string) error {
	return s.Do(&Write{Sets: []KV{layout.EncodeOffsetGap(l.index.GID, layout.Span{First: first, Next: next}, why)}})
}
