package tierstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// Incarnation is the directory that has r.
func (r Recoverable) Incarnation() IncarnationID { return r.manifest.id.Incarnation }

// CompleteBackup adds the newer batches of a repaired log to its backup, so that a refill loses nothing that
// either has. It first reads the whole backup, and fails with ErrForked if the two cannot be joined.
func (t *Tier) CompleteBackup(ctx context.Context, backup Recoverable, identity string, log BackupLog, leader Leader, limit int64) error {
	f := t.backupFiles(backup.files.Partition, identity)
	switch {
	case backup.Incarnation() != t.Settings().Incarnations[0].ID || backup.files.lineage != f.lineage:
		return fmt.Errorf("%w: the backup is from before a restore or a fork", ErrForked)
	case backup.Next > leader.HighWatermark:
		return fmt.Errorf("%w: the backup reaches beyond the log", ErrForked)
	}
	c := backupComparison{log: log, leader: leader, next: max(leader.LocalStart, leader.Head.End), open: map[int64]record.Offset{}}
	if _, err := backup.Replay(ctx, c.next, backup.Next, c.add); err != nil { // an unreadable object shows as a hole
		return err
	}
	if err := c.finish(ctx, backup.Next); err != nil || backup.Next == leader.HighWatermark {
		return err
	}
	return f.putExtended(ctx, max(leader.Term, backup.Term), *backup.manifest.Manifest, log, leader.HighWatermark, limit)
}

// backupComparison takes the batches of a backup in order, and finds out whether they can replace those of a repaired log.
type backupComparison struct {
	log    BackupLog
	leader Leader
	// next is the offset below which the backup has all records of the log.
	next record.Offset
	// shared is the last batch with records that the log should have too.
	shared BatchID
	// open has the last offset of each producer's open transaction.
	open map[int64]record.Offset
}

func (c *backupComparison) add(list []record.Batch) error {
	for _, b := range list {
		if err := c.checkHole(b.BaseOffset()); err != nil {
			return err
		}
		c.next = b.LastOffset() + 1
		if b.Control() {
			delete(c.open, b.ProducerID())
			continue
		}
		if b.Transactional() {
			c.open[b.ProducerID()] = b.LastOffset()
		}
		if !c.dropped(b.LastOffset()) {
			c.shared = IDOf(b)
		}
	}
	return nil
}

func (c *backupComparison) dropped(offset record.Offset) bool {
	return slices.ContainsFunc(c.leader.Dropped, func(r Range) bool { return r.First <= offset && offset < r.End })
}

// checkHole fails if the log has records between the backup's last batch and end.
func (c *backupComparison) checkHole(end record.Offset) error {
	has, err := hasRecords(c.log.Read, c.next, end)
	if has {
		return fmt.Errorf("%w: the backup lacks records at offsets %d to %d", ErrForked, c.next, end-1)
	}
	return err
}

// finish checks the backup's end, where the log's batches will follow.
func (c *backupComparison) finish(ctx context.Context, end record.Offset) error {
	if err := c.checkHole(end); err != nil {
		return err
	}
	if same, err := c.log.Has(c.shared); !same {
		return cmp.Or(err, fmt.Errorf("%w: the backup has other records below offset %d", ErrForked, c.shared.End))
	}
	if missed, err := c.log.LostDeletes(ctx, end); missed || err != nil {
		return cmp.Or(err, fmt.Errorf("%w: compaction has removed deletes that the backup lacks", ErrForked))
	}
	for producer, last := range c.open {
		if !c.dropped(last) { // the repair has seen it, and has decided on it
			continue
		}
		if unsure, err := c.mayCommitWrongly(producer, end); unsure || err != nil {
			return cmp.Or(err, fmt.Errorf("%w: the transaction at offset %d may have lost its marker", ErrForked, last))
		}
	}
	return nil
}

// mayCommitWrongly reports that the log has lost offsets between from and the producer's next marker. One
// of them may have been an abort marker, and the next marker is then another transaction's.
func (c *backupComparison) mayCommitWrongly(producer int64, from record.Offset) (bool, error) {
	for next := from; next < c.leader.HighWatermark; {
		data, err := c.log.Read(next, c.leader.HighWatermark, blockBytes, nil)
		if err != nil || len(data) == 0 {
			return false, cmp.Or(err, errors.New("the log has no batch below its end"))
		}
		for b := range batches(data).all {
			if b.Control() && b.ProducerID() == producer {
				return slices.ContainsFunc(c.leader.Dropped, func(r Range) bool { return r.First < b.BaseOffset() && r.End > from }), nil
			}
			next = b.LastOffset() + 1
		}
	}
	return false, nil // the refill aborts it
}

// Range is the offsets [First, End).
type Range struct{ First, End record.Offset }

// checkDropped fails with ErrForked if the backup has records that a repair has dropped from the
// log. They would be deleted when the backup is next replaced.
func (b *Backup) checkDropped(ctx context.Context, leader Leader) error {
	stored := Reader{files: b.files, head: b.head, ctx: ctx}
	for _, r := range leader.Dropped {
		from, to := max(r.First, b.head.Start, leader.LocalStart, leader.Head.End), min(r.End, b.head.End)
		inBackup, err := hasRecords(stored.Read, from, to)
		if err != nil && !lost(err) {
			return err
		}
		if !inBackup {
			continue
		}
		if inLog, err := hasRecords(b.log.Read, from, to); !inLog { // a later repair may have found them
			return cmp.Or(err, ErrForked)
		}
	}
	return nil
}

// hasRecords reports whether [from, to) has more than gaps and transaction markers.
func hasRecords(read ReadFunc, from, to record.Offset) (bool, error) {
	for from < to {
		data, err := read(from, to, 1, nil)
		if errors.Is(err, ErrGap) {
			return false, nil
		}
		if err != nil || len(data) == 0 {
			return false, err
		}
		b := record.Batch(data)
		if b.Count() > 0 && !b.Control() {
			return b.BaseOffset() < to, nil
		}
		from = b.LastOffset() + 1
	}
	return false, nil
}

// HasAny reports whether r has records in one of the ranges, at or after an offset.
func (r Recoverable) HasAny(ctx context.Context, ranges []Range, from record.Offset) (bool, error) {
	for _, within := range ranges {
		stored := Reader{files: r.files, head: r.Head(), ctx: ctx}
		has, err := hasRecords(stored.Read, max(within.First, r.First, from), min(within.End, r.End))
		if has || err != nil && !lost(err) {
			return has, err
		}
	}
	return false, nil
}
