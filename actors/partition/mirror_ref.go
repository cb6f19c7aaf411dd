package partition

import (
	"cmp"
	"context"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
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
	batches, err := fillGaps(next, batches, end)
	if err != nil {
		return err
	}
	for _, b := range batches {
		if err := m.p.checkReplicable(b); err != nil {
			return err
		}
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
	return m.await(ctx, func(c *core, done func(error)) { done(cmp.Or(c.raiseEpoch(source), errMirrorBusy)) })
}

// FollowStart moves the log start to the source's, or to the high watermark if that is lower.
func (m MirrorRef) FollowStart(ctx context.Context, start record.Offset) error {
	if start = min(start, m.HighWatermark()); start <= m.LogStart() {
		return nil
	}
	return m.await(ctx, func(c *core, done func(error)) {
		if c.mirrorMode() != MirrorCopying {
			done(errMirrorBusy)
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
	return m.await(ctx, func(c *core, done func(error)) { c.forgetProducers(MirrorCopying, done) })
}

// Stopped returns nil if the mirror is stopped and its high watermark final.
func (m MirrorRef) Stopped(ctx context.Context) error {
	return m.await(ctx, func(c *core, done func(error)) {
		if !c.settledAs(MirrorStopped) {
			done(errMirrorBusy)
			return
		}
		c.confirm(func(_ record.Offset, err error) { done(err) })
	})
}

// Seal prepares a stopped mirror for this cluster's producers: it aborts the source's open
// transactions and forgets its producers.
func (m MirrorRef) Seal(ctx context.Context) error {
	return m.await(ctx, func(c *core, done func(error)) { c.forgetProducers(MirrorStopped, done) })
}

// SealForCut is Seal for a log whose last batches will not count, so edge hosts must send them again.
func (m MirrorRef) SealForCut(ctx context.Context) error {
	if err := m.Seal(ctx); err != nil { // at which a replica of an earlier release forgets the hosts
		return err
	}
	return m.await(ctx, func(c *core, done func(error)) { c.proposeForget(forgetHostsEntry, MirrorStopped, done) })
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
