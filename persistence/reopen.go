package persistence

import (
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/record"
)

// ReopenLog brings an offline log back once its disks are, as a restart would. It returns nil if the log is
// online, and is cheap while a disk is away. The log may then end elsewhere than before, as after a crash:
// its owner must reload it, and use it for nothing else meanwhile.
func (s *Store) ReopenLog(l *Log) error {
	if !l.index.Placement.MayResume() {
		return l.Offline()
	}
	s.catalogue.openMu.Lock()
	defer s.catalogue.openMu.Unlock()
	offline := l.Offline()
	if offline == nil || l.index.IsDeleted() {
		return offline
	}
	if err := s.queue.drainOffline(l); err != nil {
		return fmt.Errorf("%w; %w", offline, err)
	}
	l.heldOffline.Store(&offline)
	defer l.heldOffline.Store(nil)
	if err := s.recoverLog(l); err != nil {
		l.index.Placement.Fail(err) // unless a disk has gone again
		return l.index.Placement.Failure()
	}
	l.reclaim.Schedule()
	l.packing.Resume()
	return nil
}

func (s *Store) recoverLog(l *Log) error {
	l.endBeforeOutage = max(l.endBeforeOutage, l.Next())
	if err := s.newLoader().Reload(l.index); err != nil {
		return err
	}
	if err := recovery.ReplayOne(l.index, s.queue.indexTails); err != nil {
		return err
	}
	complete := s.queue.hasAppended(l) && l.Next() >= l.endBeforeOutage
	if err := recovery.SkipUnsynced(l.index, complete, record.Offset(s.queue.high.Load())); err != nil {
		return err
	}
	s.queue.resume([]*Log{l})
	l.endBeforeOutage = 0
	return nil
}

var errWritesInFlight = errors.New("writes from before are still being refused")

// drainOffline returns nil once no write of the offline log l is on its way, and Badger has those that count.
func (q *writeQueue) drainOffline(l *Log) error {
	if err := q.flushLog(l); err != nil {
		return err
	}
	q.mu.Lock()
	q.pacer.releaseLog(l, false)
	busy := l.appends.first != nil || l.appends.working || l.appends.syncing != nil
	q.dispatch()
	if busy {
		return errWritesInFlight
	}
	return q.Checkpoint(nil)
}

// hasAppended reports whether l has had an append in this run.
func (q *writeQueue) hasAppended(l *Log) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return l.appends.begun
}
