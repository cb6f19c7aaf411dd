package partition

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// MirrorMode says what a partition that belongs to a link accepts.
type MirrorMode = mirror.Mode

// The modes. Only NotMirror accepts batches of producers and coordinators.
const (
	NotMirror     = mirror.None
	MirrorCopying = mirror.Copying
	MirrorStopped = mirror.Stopped
)

// MirrorRef is how a link writes to a partition, for one leader epoch. Its methods block, and can
// be repeated after an error.
type MirrorRef struct {
	Ref
	Epoch int32
}

// Copy appends batches unchanged, at their own offsets, to a log that ends at next. Afterwards
// the log reaches at least to end. After an error a prefix of them may be in the log.
func (m MirrorRef) Copy(ctx context.Context, next record.Offset, batches []record.Batch, end record.Offset) error {
	batches, err := mirror.FillGaps(next, batches, end)
	if err != nil {
		return err
	}
	for _, b := range batches {
		if err := m.RaiseEpoch(ctx, b.LeaderEpoch()); err != nil {
			return err
		}
	}
	results := make(chan error, len(batches))
	done := func(a Appended) { results <- a.Err }
	for _, b := range batches {
		m.Append(Append{Batch: b, Origin: partitionlog.Mirror, LeaderEpoch: m.Epoch, MarkerCoordinatorEpoch: -1, Done: done})
	}
	for range batches {
		select {
		case result := <-results:
			err = cmp.Or(err, result)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

// RaiseEpoch returns nil if Epoch is above the source's leader epoch. Otherwise it begins an
// election for one that is, and returns ErrNotLeader.
func (m MirrorRef) RaiseEpoch(ctx context.Context, source int32) error {
	if source < m.Epoch {
		return nil
	}
	return m.await(ctx, func(c *core, done func(error)) { done(cmp.Or(c.mirror.RaiseEpoch(source), mirror.ErrBusy)) })
}

// FollowStart moves the log start to the source's, or to the high watermark if that is lower.
func (m MirrorRef) FollowStart(ctx context.Context, start record.Offset) error {
	if start = min(start, m.HighWatermark()); start <= m.LogStart() {
		return nil
	}
	return m.await(ctx, func(c *core, done func(error)) {
		if c.mirrorMode() != MirrorCopying {
			done(mirror.ErrBusy)
			return
		}
		c.deleteRecords(start, func(_ record.Offset, err error) { done(err) })
	})
}

// Clear deletes all records and forgets open transactions, whose markers the source has deleted.
func (m MirrorRef) Clear(ctx context.Context) error {
	if err := m.FollowStart(ctx, m.HighWatermark()); err != nil {
		return err
	}
	return m.await(ctx, func(c *core, done func(error)) { c.mirror.Forget(mirror.ForgetKind, MirrorCopying, done) })
}

// Stopped returns nil if the mirror is stopped and its high watermark final.
func (m MirrorRef) Stopped(ctx context.Context) error {
	return m.await(ctx, func(c *core, done func(error)) {
		if !c.mirror.SettledAs(MirrorStopped) {
			done(mirror.ErrBusy)
			return
		}
		c.confirms.Confirm(func(_ record.Offset, err error) { done(err) })
	})
}

// Seal prepares a stopped mirror for this cluster's producers: it aborts the source's open
// transactions and forgets its producers.
func (m MirrorRef) Seal(ctx context.Context) error {
	return m.await(ctx, func(c *core, done func(error)) { c.mirror.Forget(mirror.ForgetKind, MirrorStopped, done) })
}

// SealBeforeHiding is Seal for a log whose last batches will not count, so edge hosts must send them again.
func (m MirrorRef) SealBeforeHiding(ctx context.Context) error {
	return m.await(ctx, func(c *core, done func(error)) { c.mirror.Forget(mirror.ForgetHostsKind, MirrorStopped, done) })
}

// SkipTo begins an offset gap that makes a stopped mirror continue at next. It returns nil only
// once the gap is committed, so it has to be repeated.
func (m MirrorRef) SkipTo(ctx context.Context, next record.Offset) error {
	return m.await(ctx, func(c *core, done func(error)) { done(c.mirror.SkipTo(next)) })
}

// CopyGap makes a log that is being copied reach next.
func (m MirrorRef) CopyGap(ctx context.Context, next record.Offset) error {
	end := m.HighWatermark()
	return m.Copy(ctx, end, mirror.GapEnd(end, next, m.Epoch-1), next)
}

// EndRestore aborts the open transactions of a partition that is being restored, whose
// coordinators will not, forgets its producers, and puts the saved state back.
func (m MirrorRef) EndRestore(ctx context.Context, saved SavedState) error {
	if err := m.AbortTransactions(ctx, math.MaxInt64); err != nil {
		return err
	}
	return m.await(ctx, func(c *core, done func(error)) {
		c.mirror.Forget(mirror.ForgetKind, MirrorCopying, done, saved.Entries()...)
	})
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

// EndRefill lets a partition whose Head has Refilling serve clients. It leaves any other alone.
func (m MirrorRef) EndRefill(ctx context.Context) error {
	head := m.Tier().Head()
	if !head.Refilling {
		return nil
	}
	head.Refilling = false
	_, err := m.Tier().Commit(ctx, uint32(m.Epoch)+1, head)
	return err
}

func (m MirrorRef) await(ctx context.Context, step func(c *core, done func(error))) error {
	_, err := askActor(ctx, m.Ref, func(a *Actor, answer func(struct{}, error)) {
		done := func(err error) { answer(struct{}{}, err) }
		if err := cmp.Or(a.full, a.checkLeader(m.Epoch, partitionlog.Mirror)); err != nil {
			done(err)
			return
		}
		step(a.core, done)
		a.drive()
	})
	return err
}

// TopicHiddenRanges has, by partition, what an old primary wrote after its standby had stopped copying. They
// come with the metadata, so they hold alike for every replica, and for tiered records.
type TopicHiddenRanges map[int32]partitionlog.HiddenRanges

// hiddenRanges returns the partition's. It must not be called with producers.Mu held.
func (s *shared) hiddenRanges() partitionlog.HiddenRanges {
	all := s.config.Load().Cuts
	if all == nil {
		return nil
	}
	// A partition that has lost its log may give out those offsets again, in later epochs.
	reused := func(c partitionlog.HiddenRange) bool { return s.producers.EpochAt(c.To-1) > c.Epoch }
	return slices.DeleteFunc(slices.Clone((*all)[s.id.Index]), reused)
}

// appendBlank appends a batch without records that moves a reader towards to.
func appendBlank(buf []byte, from, to record.Offset) []byte {
	return append(buf, record.Blank(from, min(to, from+record.BlankMax), -1)...)
}

// CompactedTo is the offset below which this replica has compacted its log.
func (m MirrorRef) CompactedTo() record.Offset {
	if log := m.p.log.Load(); log != nil {
		return log.Rewritten()
	}
	return 0
}
