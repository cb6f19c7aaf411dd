package tierstore

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"math"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

// BackupLog is a Log as its backup sees it. Its Commit is not used.
type BackupLog interface {
	Log
	// Has is BatchID.In, and true below the log's start.
	Has(BatchID) (bool, error)
	// LostDeletes reports whether compaction has removed a tombstone or marker at or after an offset.
	LostDeletes(ctx context.Context, from record.Offset) (bool, error)
	// Size is that of the local batches.
	Size() int64
}

// Backup keeps a copy of a partition's local log in the store, for one leader's term. It has the
// files of a tier, but no replica reads them, so their Head is not Raft state: a new leader looks
// for the newest manifest. That is safe since all leaders upload the same committed batches, and a
// leader confirms its term between writing a manifest and deleting anything.
//
// Invariant: each manifest in the store describes a whole copy. So a copy that starts over, as after
// compaction, has no manifest until it is complete.
type Backup struct {
	files
	log  BackupLog
	term uint32
	head Head
	// replacement is the copy that will replace that of head, or nil. It is complete at replacementEnd.
	replacement    *Manifest
	replacementEnd record.Offset
	// lastUpload has the manifest that the next upload extends, or is nil.
	lastUpload *Writer
	// replacements counts the copies that were completed.
	replacements int
	closed       bool
}

func (t *Tier) backupFiles(p Partition, identity string) files {
	p.Backup = true
	return files{t, p, crc32.ChecksumIEEE([]byte(identity)) | 1}
}

// OpenBackup finds the backup of p. identity must differ between logs that may have other records
// at the same offsets. It fails with ErrForked if the backup has records that the log lacks.
func (t *Tier) OpenBackup(ctx context.Context, p Partition, identity string, log BackupLog) (*Backup, error) {
	leader, err := log.Confirm(ctx)
	if err != nil {
		return nil, err
	}
	b := &Backup{files: t.backupFiles(p, identity), log: log, term: leader.Term}
	found, err := b.newestManifest(ctx, t.Settings().Incarnations[0].ID)
	switch {
	case err != nil && !lost(err):
		return nil, err
	case found.Manifest == nil:
		return b, nil
	}
	if leader, err = b.confirm(ctx); err != nil { // else a later leader may have written it
		return nil, err
	}
	continues := found.End <= leader.HighWatermark && found.id.Term <= b.term
	if continues && found.last().End == found.End {
		continues, err = log.Has(found.last())
	}
	if !continues {
		return nil, cmp.Or(err, ErrForked)
	}
	b.head = Head{Sequence: found.Sequence, Lineage: b.lineage}.with(found.id, found.Manifest)
	if err := b.checkDropped(ctx, leader); err != nil {
		return nil, err
	}
	return b, nil
}

// Head has the offsets that the store holds.
func (b *Backup) Head() Head { return b.head }

func (b *Backup) confirm(ctx context.Context) (Leader, error) {
	leader, err := b.log.Confirm(ctx)
	if err == nil && leader.Term != b.term {
		err = errLeaderChanged
	}
	return leader, err
}

// headInMemory is the Log of a backup's Writer.
type headInMemory struct {
	BackupLog
	backup *Backup
}

// Commit never fails with ErrNotProposed: the next leader may have found the manifest already.
func (l headInMemory) Commit(ctx context.Context, _ uint32, next Head) (Head, error) {
	_, err := l.backup.confirm(ctx)
	if err == nil {
		next.Sequence = l.backup.head.Sequence + 1
		l.backup.head = next
	}
	return next, err
}

func (b *Backup) writer(ctx context.Context) (*Writer, error) { return b.writerAfter(ctx, nil) }

// writerAfter returns a Writer that has the backup's manifest, from previous or else from the store.
func (b *Backup) writerAfter(ctx context.Context, previous *Writer) (*Writer, error) {
	leader, err := b.confirm(ctx)
	if err != nil {
		return nil, err
	}
	w := &Writer{Reader: Reader{files: b.files, head: b.head, ctx: ctx}, log: headInMemory{b.log, b}, leader: leader, checked: true}
	w.Continue(previous)
	if w.current != nil || b.head.Manifest == (FileID{}) {
		return w, nil
	}
	if w.current, err = b.findManifest(ctx, b.head.Manifest); lost(err) {
		b.head = Head{Sequence: b.head.Sequence} // so that it is uploaded again
	}
	if err == nil && w.current.onlyInFooter {
		err = w.publish(*w.current) // so that there are two copies again
	}
	return w, err
}

// Upload adds one object with at most limit bytes of what the partition's tier does not have.
// It reports that the backup was replaced, so that Sweep has files to delete.
func (b *Backup) Upload(ctx context.Context, limit int64, buf []byte) (replaced bool, err error) {
	w, err := b.writerAfter(ctx, b.lastUpload)
	if err != nil {
		return false, err
	}
	b.lastUpload = w
	from, to := max(w.leader.LocalStart, w.leader.Head.End), w.leader.HighWatermark
	if b.replacement == nil && (w.current == nil || w.current.Start > from || wasteful(w.current, from, b.log.Size())) {
		b.replacement, b.replacementEnd = &Manifest{Start: from, End: from}, to
	}
	m := *cmp.Or(b.replacement, w.current)
	m.End = max(m.End, from) // what retention has deleted meanwhile becomes a gap
	var next draft
	if m.End < to {
		if next, err = w.buildNext(&m, to, limit, buf); err != nil {
			return false, err
		}
	}
	if b.replacement == nil {
		// Asked after the read. Without a tombstone, a restore would bring back what it has deleted.
		if missed, err := b.log.LostDeletes(ctx, m.End); missed || err != nil {
			b.replacement, b.replacementEnd = &Manifest{Start: from, End: from}, to
			return false, err
		}
		if m.End >= to {
			return false, w.publish(m)
		}
		return false, w.publishWith(m, next)
	}
	if m.End < to {
		if m, _, err = w.attach(m, next); err != nil {
			return false, err
		}
	}
	b.replacement = &m
	if m.End < b.replacementEnd {
		return false, nil
	}
	if err := w.publish(m); err != nil {
		return false, err
	}
	b.replacement = nil
	b.replacements++
	return true, nil
}

// A backup is replaced when it has twice the bytes of its log, or more than an object for each
// SmallObjectBytes. So neither its size nor the time of a restore grows with its age.
const spareBytes = 1 << 20

// wasteful reports whether the objects of m from an offset on are worth replacing by a log of size bytes.
func wasteful(m *Manifest, from record.Offset, size int64) bool {
	var bytes, objects int64
	for _, e := range m.extents() {
		if e.First < from {
			continue
		}
		bytes += e.Bytes
		objects++
		if e.isPage() {
			objects += pageObjects - 1
		}
	}
	return bytes > 2*size+spareBytes || objects > pageObjects+size/SmallObjectBytes
}

// Replacing reports that a new copy is incomplete. Trim and Sweep must wait, as they would delete its objects.
func (b *Backup) Replacing() bool { return b.replacement != nil }

// Close ends a trim or sweep that runs, which would take the files of the partition's next Backup for garbage.
func (b *Backup) Close() { b.closed = true }

// exclusive returns the Exclusive of one trim or sweep. uploads is the lock under which all other methods are called.
func (b *Backup) exclusive(ctx context.Context, uploads sync.Locker) Exclusive {
	began := sync.OnceValue(func() int { return b.replacements })
	return func(step func(*Writer) error) error {
		uploads.Lock()
		defer uploads.Unlock()
		if b.closed || b.Replacing() || b.replacements != began() {
			return ErrReplaced
		}
		w, err := b.writer(ctx)
		if err != nil || w.current == nil {
			return cmp.Or(err, errNoBackup)
		}
		return step(w)
	}
}

var errNoBackup = errors.New("the backup has no manifest")

func ignoreNoBackup(err error) error {
	if errors.Is(err, errNoBackup) {
		return nil
	}
	return err
}

// Trim deletes the objects below start. It holds uploads only for short steps.
func (b *Backup) Trim(ctx context.Context, uploads sync.Locker, start record.Offset) error {
	lock := b.exclusive(ctx, uploads)
	var emptied bool
	var fromStart Exclusive = func(step func(*Writer) error) error {
		return lock(func(w *Writer) error {
			if end := w.head.End; start < end {
				w.head.Start = start
			} else if err := w.publish(Manifest{Start: end, End: end}); err != nil {
				return err
			}
			emptied = w.head.Empty()
			return step(w)
		})
	}
	_, err := fromStart.Trim(Retention{Bytes: math.MaxInt64})
	if err == nil && emptied {
		_, err = Sweep(lock)
	}
	return ignoreNoBackup(err)
}

// Sweep is the package's Sweep. It also deletes the backups of earlier generations that this cluster owns.
func (b *Backup) Sweep(ctx context.Context, uploads sync.Locker) (Findings, error) {
	found, err := Sweep(b.exclusive(ctx, uploads))
	found.Missing = nil // what is not uploaded again has left the log too
	return found, ignoreNoBackup(err)
}

// DropBackup deletes the backups of p that this cluster owns and that end at or below end.
func (t *Tier) DropBackup(ctx context.Context, p Partition, end record.Offset) error {
	p.Backup = true
	for _, in := range t.Settings().Incarnations {
		if !in.Owned {
			continue
		}
		found, err := files{tier: t, Partition: p}.newestManifest(ctx, in.ID)
		if err == nil && found.Manifest != nil && found.End <= end {
			err = t.Purge(ctx, p.dir(in.ID), ctx.Err)
		}
		if err != nil && !lost(err) {
			return err
		}
	}
	return nil
}

// ExtendBackup adds the committed batches in [from, to) that a backup lacks. It deletes nothing,
// so it needs no leader: the last node of a cluster that stops has no majority.
func (t *Tier) ExtendBackup(ctx context.Context, p Partition, identity string, log BackupLog, from, to record.Offset, limit int64) error {
	return t.ExtendBackupIn(ctx, 0, p, identity, log, from, to, limit)
}

// ExtendBackupIn is ExtendBackup in at least a term. Writers of lower terms neither supersede nor sweep its files.
func (t *Tier) ExtendBackupIn(ctx context.Context, term uint32, p Partition, identity string, log BackupLog, from, to record.Offset, limit int64) error {
	f := t.backupFiles(p, identity)
	found, err := f.newestManifest(ctx, t.Settings().Incarnations[0].ID)
	if err != nil {
		return err
	}
	m := *cmp.Or(found.Manifest, &Manifest{Start: from})
	if m.End = max(m.End, from); m.End >= to {
		return nil
	}
	if has, err := log.Has(m.last()); !has {
		return cmp.Or(err, ErrForked)
	}
	if missed, err := log.LostDeletes(ctx, m.End); err != nil {
		return err
	} else if missed {
		m = Manifest{Start: from, End: from, Sequence: m.Sequence}
	}
	if m.Peak > 0 {
		m.Peak = max(m.Peak, lineage.PeakOf(int64(to-m.End)))
	}
	return f.putExtended(ctx, max(term, found.id.Term), m, log, to, limit)
}

// putExtended uploads the batches from the end of m up to to, and then a manifest with them.
func (f files) putExtended(ctx context.Context, term uint32, m Manifest, log Log, to record.Offset, limit int64) (err error) {
	w := &Writer{Reader: Reader{files: f, ctx: ctx}, log: log, leader: Leader{Term: term}}
	for m.End < to {
		if m, _, err = w.extend(m, to, limit, nil); err != nil {
			return err
		}
	}
	m.Sequence, m.Written, m.HighWatermark = m.Sequence+1, time.Now().UnixMilli(), m.End
	return f.putManifest(ctx, f.newID(w.leader.Term), manifestSuffix, &m)
}
