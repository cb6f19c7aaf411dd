package partition

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Size implements tiered.BackupLog.
func (l TierLog) Size() int64 { return l.ref.Size() }

// BytesFrom estimates the size of the committed local batches from an offset on.
func (l TierLog) BytesFrom(from record.Offset) int64 {
	index := l.ref.p.index.Load()
	return max(index.Below(l.ref.HighWatermark())-index.Below(from), 0)
}

// Delayed reports that remote.copy.lag.* holds uploads back.
func (l TierLog) Delayed() bool {
	lag := l.ref.p.config.Load().copyLag()
	return lag.Age != 0 && lag.Bytes != 0
}

// CopyLagAge is remote.copy.lag.ms; negative if only bytes count.
func (l TierLog) CopyLagAge() time.Duration { return l.ref.p.config.Load().copyLag().Age }

// Retained is where the local log would begin under the retention of c. It may wait for the disk.
func (l TierLog) Retained(c Config, now time.Time) (record.Offset, error) {
	log := l.ref.p.log.Load()
	if log == nil || !c.Delete {
		return l.ref.LocalStart(), nil
	}
	return l.ref.p.index.Load().Retain(log, c.Retention, l.ref.HighWatermark(), now.UnixMilli())
}

// Has implements tiered.BackupLog.
func (l TierLog) Has(id tiered.BatchID) (bool, error) {
	log := l.ref.p.log.Load()
	switch {
	case id.End <= l.Next():
		return true, nil
	case log == nil:
		return false, fmt.Errorf("%s: %w", l.ref.ID(), ErrNotLeader)
	case l.Lost(): // it serves no reads, but may have records after a repair
		if l.ref.p.refilling() || id.CRC == 0 {
			return false, nil
		}
		return id.In(log.ReadBatches, l.ref.HighWatermark(), false)
	}
	return id.In(l.ref.Read, l.ref.HighWatermark(), l.ref.Config().Compact || log.Rewritten() > 0)
}

// LastRecords identifies the last committed local batch that has records; zero if there is none.
// It may wait for the disk.
func (l TierLog) LastRecords() (tiered.BatchID, error) {
	log := l.ref.p.log.Load()
	if log == nil {
		return tiered.BatchID{}, fmt.Errorf("%s: %w", l.ref.ID(), ErrNotLeader)
	}
	for end := l.ref.HighWatermark(); end > l.ref.LocalStart(); {
		e, ok, err := log.Before(end)
		if !ok || e.Last < l.ref.LocalStart() {
			return tiered.BatchID{}, err
		}
		end = e.Base
		if e.Bytes <= record.HeaderSize {
			continue
		}
		data, err := log.Read(e, nil)
		if err != nil {
			return tiered.BatchID{}, err
		}
		if b := record.Batch(data); !b.Control() {
			return tiered.IDOf(b), nil
		}
	}
	return tiered.BatchID{}, nil
}

// LostDeletes implements tiered.BackupLog.
func (l TierLog) LostDeletes(ctx context.Context, from record.Offset) (lost bool, err error) {
	index, err := askActor(ctx, l.ref, func(a *Actor, done func(uint64, error)) { done(a.core.cleaned.index, nil) })
	if err != nil || index == 0 {
		return false, err
	}
	return l.precedes(from, index)
}

// precedes reports whether an offset lies in or before the entry with a Raft index.
func (l TierLog) precedes(from record.Offset, index uint64) (bool, error) {
	// A gap that compaction has left has the index of the last entry that it stands for, so this
	// goes by the entry before it.
	before, _, err := l.ref.p.log.Load().Before(from)
	return before.Index < index, err
}

// EndRestore aborts the open transactions of a partition that is being restored, whose
// coordinators will not, forgets its producers, and puts the saved state back.
func (m MirrorRef) EndRestore(ctx context.Context, saved SavedState) error {
	if err := m.AbortTransactions(ctx, math.MaxInt64); err != nil {
		return err
	}
	return m.await(ctx, func(c *core, done func(error)) { c.proposeForget(forgetEntry, MirrorCopying, done, saved.Entries()...) })
}

// AbortTransactions appends a marker for each open transaction, as far as there are offsets below limit.
func (m MirrorRef) AbortTransactions(ctx context.Context, limit record.Offset) error {
	end := m.HighWatermark()
	var markers []record.Batch
	m.Producers(func(list []partitionlog.Producer) {
		for _, p := range list {
			if p.TxnFirst >= 0 && end+record.Offset(len(markers)) < limit {
				marker := partitionlog.AppendMarker(nil, p.ID, p.Epoch, partitionlog.Marker{}, time.Now().UnixMilli())
				record.SetBaseOffset(marker, end+record.Offset(len(markers)))
				markers = append(markers, marker)
			}
		}
	})
	return m.Copy(ctx, end, markers, end)
}
