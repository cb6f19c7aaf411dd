package tiering

import (
	"cmp"
	"errors"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/record"
)

// tierBacklog describes the tier, if it may take the records below to.
func (j *job) tierBacklog(way route, to record.Offset) backlog {
	b := backlog{upkeep: j.log.Lost() || j.trimDue(), mayUpload: j.uploads.due() && j.log.Uploads().Open(), mayMaintain: j.upkeep.due()}
	if b.records = way.tier && j.log.Next() < to; b.records {
		b.urgent = j.log.PendingBytes(to) > j.objectBytes() || !way.delayed && j.demanded.Load().To > j.log.Next()
	}
	return b
}

func (j *job) trimDue() bool {
	h := j.log.Head()
	return h.Bytes > 0 && (h.Start > j.start || j.oldest.Bytes == 0 || j.log.Retention(time.Now()).Expires(j.oldest, h.Bytes))
}

// try runs a step with a new Writer. A log that is behind its tier continues from that first.
func (j *job) try(r *retry, step func(*tiered.Writer) error) {
	in := j.u.view().state.current().ID
	var w *tiered.Writer
	var err error
	if j.log.Lost() {
		err = j.catchUp()
	}
	if err == nil {
		w, err = j.u.tier.Writer(j.ctx, j.log.Partition(), j.log)
	}
	if err == nil {
		err = step(w)
	}
	if errors.Is(err, tiered.ErrForked) {
		err = j.catchUp()
	}
	if err != nil {
		j.schedule.tier.needSweep(time.Now())
	}
	j.conclude(r, in, err)
}

// catchUp continues from the tier. It fails with tiered.ErrForked if the log has records that the tier has not.
func (j *job) catchUp() error {
	leader, err := j.log.Confirm(j.ctx)
	if err != nil || leader.Head.Refilling { // that has begun since the step was chosen
		return cmp.Or(err, partition.ErrInterrupted)
	}
	found, err := j.u.tier.Find(j.ctx, j.log.Partition(), idsOf(j.u.view().state.Incarnations))
	if err != nil || !found.Found() && j.log.Lost() {
		return err
	}
	last, err := j.log.LastRecords()
	if err != nil {
		return err
	}
	if has, err := found.Has(j.ctx, last, false); !has || !found.Found() || found.Next < leader.LocalStart || j.ref.Config().Mirror != partition.NotMirror {
		return cmp.Or(err, tiered.ErrForked)
	}
	if term := max(found.Term+uint32(lineage.TermGap(0)), leader.Head.Term+1); leader.Term < term {
		return j.log.RaiseTerm(j.ctx, term)
	}
	peak := max(found.Peak, leader.Peak)
	if err := j.log.SetPeak(j.ctx, peak); err != nil {
		return err
	}
	head, next := found.Head(), found.Reached+offsetGap(j.ref.ID().Topic, time.Since(found.Written), peak, true)
	head.Term = leader.Term
	if err := j.log.ContinueFrom(j.ctx, leader.HighWatermark, head, next); err != nil {
		return err
	}
	j.schedule.tier.needSweep(time.Now())
	j.u.Log.Warn("the partition continues from the tier; records that were not uploaded are lost", "partition", j.ref.ID(), "first", found.First, "last", found.End-1, "next", next)
	return nil
}

func (j *job) uploadIfAllowed() {
	to, err := j.log.Uploadable(time.Now())
	switch {
	case err != nil:
		j.uploads.note(j.ctx, err, j.u.Log, j.ref.ID().String())
	case !j.schedule.tier.uploadDue(j.tierBacklog(routeOf(j.ref, false), to), j.wait(), time.Now()):
		j.uploads.at = time.Now().Add(copyLagCheck)
	default:
		j.try(&j.uploads, func(w *tiered.Writer) error { return j.upload(w, to) })
	}
}

func (j *job) upload(w *tiered.Writer, to record.Offset) error {
	limit := j.objectBytes()
	size := min(j.log.PendingBytes(to), limit)
	return j.withBuffer(size, func(buf []byte) error {
		j.log.Uploads().Begin()
		defer j.log.Uploads().End()
		w.Continue(j.lastUpload)
		if err := w.Upload(to, limit, buf); err != nil {
			return err
		}
		j.lastUpload = w
		period.TierUpload.FiredIf(size < limit)
		j.schedule.tier.uploaded(time.Now())
		return nil
	})
}

func (j *job) maintain(w *tiered.Writer) (err error) {
	start, unchanged := w.Head().Start, j.log.WatchConfig()
	if j.oldest, err = w.TrimIf(j.log.Retention(time.Now()), unchanged); err != nil {
		return err
	}
	j.start = max(start, j.oldest.First) // not the Head's start now: records may have been deleted meanwhile
	timers, began := &j.schedule.tier, time.Now()
	if !timers.sweepDue(began) && j.missing.Load() == nil {
		return nil
	}
	found, err := w.Sweep()
	if err == nil {
		err = j.dropBackup()
	}
	if err != nil {
		return err
	}
	period.TierSweep.FiredIf(timers.sweepAt.After(timers.settledAt))
	timers.swept(began, len(found.Missing) > 0)
	if text := found.String(); text == "" {
		j.missing.Store(nil)
	} else if j.missing.Swap(&text) == nil {
		j.u.Log.Error("the tier has lost records", "partition", j.ref.ID(), "problem", text)
	}
	return nil
}

// switchOff deletes the tier of a topic without remote.storage.enable.
func (j *job) switchOff(w *tiered.Writer) error {
	// This node may not have heard yet that it was switched on.
	if err := j.u.controller().CatchUp(j.ctx); err != nil {
		return err
	}
	if t, ok := j.u.controller().Image().TopicByID(j.ref.TopicID()); !ok || t.Tiered() {
		return partition.ErrInterrupted
	}
	j.schedule.tier.needSweep(time.Now())
	j.oldest = tiered.Extent{}
	return w.Clear()
}
