package persistence

import (
	"cmp"

	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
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
		if b != nil && b.lazy && b.log.Offline() != nil {
			mark := KV{Key: keys.Unsynced(b.log.index.GID), Value: []byte{1}}
			b.entries, b.pos, b.changes = nil, segment.Position{}, layout.AppendMeta(nil, []KV{mark}, nil, 0)
		}
		if w == nil || !items[i].commits() {
			continue
		}
		if err := w.offline(); err != nil {
			q.landed(w)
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
