package persistence

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// When a log goes offline, what is in flight to it still passes through the queue in order, and the
// committer refuses it. So Badger keeps a whole beginning of the log, and a start with the disk
// continues from there as after a crash.

// offline returns the error of an offline log that w changes.
func (w *Write) offline() (err error) {
	for i := range w.Appends {
		err = cmp.Or(err, w.Appends[i].Log.Offline())
	}
	for _, t := range w.Trims {
		err = cmp.Or(err, t.Log.Offline())
	}
	for i := 0; i < len(w.parts) && !w.internal; i++ {
		err = cmp.Or(err, w.parts[i].log.Offline())
	}
	return err
}

// dropOffline keeps what may not have reached an offline log's segments out of Badger.
func (q *writeQueue) dropOffline(items []item) {
	if !q.dir.Disks.Several() {
		return
	}
	for i := range items {
		w, b := items[i].w, items[i].b
		if b != nil && b.unsynced && b.log.Offline() != nil {
			mark := KV{Key: keys.Unsynced(b.log.index.GID), Value: []byte{1}}
			b.entries, b.pos, b.changes = nil, segment.Position{}, layout.AppendMeta(nil, []KV{mark}, nil, 0)
		}
		if w == nil || !items[i].commits() {
			continue
		}
		if err := w.offline(); err != nil {
			q.endInFlight(w)
			w.err = err
		}
		for j := range w.parts { // of an internal write, which is committed
			if w.parts[j].log.Offline() != nil {
				w.parts[j].pos = segment.Position{}
			}
		}
	}
}

// failUnlessOffline stops the store for an error of the main disk in writing l.
func (q *writeQueue) failUnlessOffline(l *Log, err error) {
	if err != nil && l.Offline() == nil {
		q.health.Fail(err)
	}
}

// timed runs a write or an fsync of l. It counts towards the main disk's latency unless a data disk
// may be what it waits for.
func (q *writeQueue) timed(l *Log, write func() error) error {
	if l.homeIndex() == 0 && len(l.index.Placement.DataDisks()) == 0 {
		defer q.health.Latency.End(q.health.Latency.Begin())
	}
	return write()
}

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
	if err := s.queue.flushOffline(l); err != nil {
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

// flushOffline returns nil once no write of the offline log l is on its way, and Badger has those that count.
func (q *writeQueue) flushOffline(l *Log) error {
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
