package persistence

import (
	"sync"

	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/segment"
)

// bundle is what a transaction will hold of writes that are already acknowledged.
type bundle struct {
	log      *Log
	number   uint64
	entries  []Entry // only the first may truncate the log
	changes  []byte  // as in frames, behind each other
	bytes    int     // of a transaction
	pos      segment.Position
	unsynced bool // its writes were acknowledged before their fsync
	next     *bundle
	also     []*bundle // entries in other logs, of the same write
}

// add takes w, which needs size bytes of a transaction, and shows it to readers. The lock of
// the log's bundleList is held.
func (b *bundle) add(w *Write, size int) {
	b.bytes += size
	for i := range w.Appends {
		e := w.Appends[i].entry()
		b.entries = append(b.entries, e)
		b.log.index.Acknowledge(e, b.number)
	}
	if len(w.Sets)+len(w.Deletes)+len(w.Trims) > 0 {
		b.changes = w.appendMeta(b.changes)
		for _, t := range w.Trims {
			t.Log.reclaim.Trim(t.To)
		}
	}
}

// bundleList numbers the bundles of one log, and holds those of an interval log until their fsync.
// Badger gets them in the order of their numbers.
type bundleList struct {
	mu              sync.Mutex
	made, committed uint64 // the newest number, and the newest that Badger has
	own             uint64 // the newest durable one with a frame in the log's own segment
	first, last     *bundle
	payloadBytes    int64 // of those
}

// keep copies what the write of p changes in an interval log.
func (s *bundleList) keep(p *part, unflushed *unflushedSet) {
	w := p.w
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.last
	if b == nil || b.bytes+w.size > lazyBytes || len(b.entries) > layout.TxnKeys/2 || w.truncates() {
		s.made++
		unflushed.add(p.log)
		b = &bundle{log: p.log, number: s.made, unsynced: true}
		if s.last == nil {
			s.first = b
		} else {
			s.last.next = b
		}
		s.last = b
	}
	b.add(w, w.size)
	b.pos = p.pos
	s.payloadBytes += int64(w.payloadBytes())
}

// keepDurable adds w, which needs no further fsync, to the caller's list of the log's bundles.
func (s *bundleList) keepDurable(list []*bundle, w *Write, size int) []*bundle {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(list) == 0 || list[len(list)-1].bytes+size > lazyBytes {
		s.made++
		list = append(list, &bundle{log: w.Appends[0].Log, number: s.made})
	}
	b := list[len(list)-1]
	b.add(w, size)
	if w.segs {
		b.pos, s.own = w.parts[0].pos, b.number
	}
	return list
}

// waits says that something was acknowledged that Badger does not have yet.
func (s *bundleList) waits() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.made > s.committed
}

// ownWaits is waits for the durable frames in the log's own segments.
func (s *bundleList) ownWaits() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.own > s.committed
}

// heavy says that so much waits for its sync that it should not wait longer.
func (s *bundleList) heavy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.payloadBytes > lazySyncBytes
}

// take returns what was synced just now.
func (s *bundleList) take() *bundle {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.first
	s.first, s.last, s.payloadBytes = nil, nil, 0
	return b
}

// indexed forgets the entries of b: Badger has them.
func (s *bundleList) indexed(b *bundle, unflushed *unflushedSet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.committed = max(s.committed, b.number); s.committed >= s.made {
		unflushed.remove(b.log)
	}
	b.log.index.Memory.Forget(b.number)
}
