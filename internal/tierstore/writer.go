package tierstore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// Log is the replica that leads a partition.
type Log interface {
	// Confirm returns its state once a quorum has confirmed that it leads, and no Head is in flight.
	Confirm(ctx context.Context) (Leader, error)
	// Commit makes next the Head if the replica still leads in term. Start never moves back.
	Commit(ctx context.Context, term uint32, next Head) (Head, error)
	// Read and Aborted cover the local log.
	Read(from, to record.Offset, limit int, buf []byte) ([]byte, error)
	Aborted(from, to record.Offset) []Aborted
}

// DatedLog is a Log that knows when it stored an offset, in ms since the epoch.
type DatedLog interface {
	StoredAt(record.Offset) int64
}

// Leader is the state of a Log.
type Leader struct {
	Term                      uint32
	Head                      Head
	LocalStart, HighWatermark record.Offset
	Peak                      lineage.Peak
	// HeadMayBeStale says that a repair may have lost a later Head. Dropped are offsets that it has dropped.
	HeadMayBeStale bool
	Dropped        []Range
}

var (
	// ErrNotProposed matches the errors of Log.Commit after which the Head will never be committed.
	ErrNotProposed = errors.New("not proposed")
	// ErrForked says that the log is an old copy. It must continue from the store, or write to a new Incarnation.
	ErrForked = errors.New("the tier has records that the partition's log lacks")

	errLeaderChanged = errors.New("the leader has changed")
)

// cleanupTimeout bounds the deletions of a leader that was deposed.
const cleanupTimeout = 5 * time.Second

// Writer changes the tier of a partition. A node has at most one for each, and drops it after
// an error: Sweep on the next one deletes what that has left.
//
// Every change is: write new files, commit the Head, delete what it no longer needs.
type Writer struct {
	Reader
	log    Log
	leader Leader
	// current is the manifest of head; nil until it is loaded.
	current *Manifest
	// checked says that the store has nothing newer than head.
	checked bool
}

// Writer returns a Writer that works until ctx ends. It makes no request to the store.
func (t *Tier) Writer(ctx context.Context, p Partition, log Log) (*Writer, error) {
	leader, err := log.Confirm(ctx)
	if err != nil {
		return nil, err
	}
	w := &Writer{Reader: t.Reader(ctx, p, leader.Head, nil), log: log, leader: leader}
	if w.lineage == 0 { // committed before any upload, so that the next leader knows what to sweep
		w.lineage, w.checked = newLineage(), true
		err = w.commit(Head{Lineage: w.lineage})
	}
	return w, err
}

// Head is the last that w has seen.
func (w *Writer) Head() Head { return w.head }

func (w *Writer) commit(next Head) error {
	head, err := w.log.Commit(w.ctx, w.leader.Term, next)
	if err == nil {
		w.head = head
	}
	return err
}

// load sets current.
func (w *Writer) load() error {
	switch {
	case w.head.Empty():
		start := max(w.head.Start, w.leader.LocalStart)
		w.current = &Manifest{Start: start, End: start}
		return w.checkEmpty()
	case w.current != nil:
		return nil
	}
	found, err := w.manifestOf(w.ctx, w.head) // not from the cache, which may hide a lost file
	if err != nil {
		return w.unavailable(Span{First: w.head.Start, End: w.head.End}, err)
	}
	if found.id != w.head.Manifest || found.End > w.head.End {
		return w.adopt(found)
	}
	w.current, w.checked = found.Manifest, true
	if found.onlyInFooter {
		return w.publish(*found.Manifest) // so that there are two copies again
	}
	return nil
}

// Checked reports that the store is known to have nothing newer than the Head. That holds for the rest of the term.
func (w *Writer) Checked() bool { return w.checked }

// SetChecked saves w the listing that finds this out for an empty tier.
func (w *Writer) SetChecked() { w.checked = true }

// checkEmpty fails if the tier is empty only because the log has lost the entries that filled it.
func (w *Writer) checkEmpty() error {
	if w.checked {
		return nil
	}
	found, err := w.newestManifest(w.ctx, w.tier.Settings().Incarnations[0].ID)
	switch {
	case err != nil && !lost(err):
		return err
	case found.id == w.head.Manifest:
	case found.Manifest != nil && (found.Sequence > w.head.Sequence+1 || found.End > w.leader.HighWatermark):
		return w.forked() // more than an upload that was not committed
	}
	w.checked = true
	return nil
}

// forked is the error for a store that is ahead of the Head, unless a later leader explains that.
func (w *Writer) forked() error {
	now, err := w.log.Confirm(w.ctx)
	if err == nil && now.Term != w.leader.Term {
		err = errLeaderChanged
	}
	return cmp.Or(err, ErrForked)
}

// adopt continues from a successor of the Head's manifest. What that has added is not in this log.
func (w *Writer) adopt(found located) error {
	switch local := w.leader.LocalStart; {
	case found.End > w.head.End && found.id.Incarnation == w.tier.Settings().Incarnations[0].ID:
		return w.forked()
	case found.Start > local: // it has deleted all that is not local
		return w.publish(Manifest{Start: local, End: local})
	}
	return w.truncate(*found.Manifest, w.head.End)
}

// truncate publishes m without the objects that reach beyond end. Of a merged one it keeps the part
// below end, whose records have long left the disks.
func (w *Writer) truncate(m Manifest, end record.Offset) error {
	m.End, m.Bytes, m.Last = end, 0, nil
	var last Extent
	err := w.walk(&m, selection{from: m.Start, to: end}, func(o Extent) error {
		if o.End > end {
			m.End, last = o.First, o
		} else {
			m.Bytes += o.Bytes
		}
		return nil
	})
	if err != nil {
		return err
	}
	m.Pages, m.Objects = slices.Clone(within(m.Pages, 0, m.End)), within(m.Objects, 0, m.End)
	for i := range m.Pages {
		m.Pages[i].End = min(m.Pages[i].End, m.End)
	}
	if last.Level == uploaded || end <= m.Start {
		return w.publish(m)
	}
	whole, err := w.loadObject(w.ctx, last)
	if err != nil {
		return err
	}
	part, err := w.snapshot().rewrite(whole.clip(m.Start, end))
	if err != nil {
		return err
	}
	return w.publish(m.with(part), w.objectName(part))
}

// remember caches what was just written, so that lookups of recent times need no store.
func (w *Writer) remember(id FileID, suffix string, value cached) {
	w.tier.indexes.add(cacheKey{w.TopicID, w.Index, id, 0, suffix}, value)
}

// publish stores and commits m, and deletes its predecessor. added are the files that only m names.
func (w *Writer) publish(m Manifest, added ...string) error {
	w.stamp(&m)
	return w.publishAs(w.newID(w.leader.Term), m, added...)
}

// stamp makes m the successor of the Head's manifest.
func (w *Writer) stamp(m *Manifest) {
	m.Sequence, m.Written, m.HighWatermark = w.head.Sequence+1, time.Now().UnixMilli(), max(w.leader.HighWatermark, m.End)
	m.Peak, m.onlyInFooter = w.leader.Peak, false
}

// publishAs is publish for a manifest that is stamped.
func (w *Writer) publishAs(id FileID, m Manifest, added ...string) error {
	previous := w.head.Manifest
	superseded := w.manifestFiles(previous, w.current)
	err := w.putManifest(w.ctx, id, manifestSuffix, &m)
	if err == nil {
		if err = w.commit(w.head.with(id, &m)); err != nil && !errors.Is(err, ErrNotProposed) {
			return err // it may yet be committed
		}
	}
	if err != nil {
		w.discard(append(w.manifestFiles(id, &m), added...)...)
		return err
	}
	w.current, w.checked = &m, true
	w.tier.indexes.forget(cacheKey{w.TopicID, w.Index, previous, 0, manifestSuffix})
	if !w.Backup { // which has no readers
		w.remember(id, manifestSuffix, located{&m, id, w.lineage})
	}
	if in, _ := w.tier.incarnation(previous.Incarnation); !in.Owned {
		return nil
	}
	// This cannot wait: an old copy of the log learns that it is old by missing its manifest.
	return task.Each(superseded, len(superseded), func(_ int, name string) error { return w.tier.Delete(w.ctx, name) })
}

// discard tries to delete files that no Head will name. The next leader may have swept before they appeared.
func (w *Writer) discard(names ...string) {
	if w.Backup && w.ctx.Err() != nil { // the next leader may have continued from the manifest in the footer
		return
	}
	ctx, cancel := context.WithTimeout(w.tier.ctx, cleanupTimeout)
	defer cancel()
	for _, name := range names {
		if w.tier.Delete(ctx, name) != nil {
			return
		}
	}
}

// delete deletes the files of id, unless they are another cluster's.
func (w *Writer) delete(id FileID, names ...string) error {
	if in, _ := w.tier.incarnation(id.Incarnation); !in.Owned {
		return nil
	}
	for _, name := range names {
		if err := w.tier.Delete(w.ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// Clear empties the tier, so that the log starts at its local start. Sweep then deletes the files.
func (w *Writer) Clear() error {
	if w.head.Manifest == (FileID{}) {
		return nil
	}
	return w.commit(Head{Lineage: w.lineage})
}
