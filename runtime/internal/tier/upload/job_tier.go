package upload

import (
	"cmp"
	"errors"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/restore"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// tierBacklog describes the tier, if it may take the records below to. It is called with mu held.
func (j *job) tierBacklog(way route, to record.Offset) backlog {
	b := backlog{trim: j.trimDue(), mayUpload: j.uploads.Due() && j.log.Uploads().Open(), mayMaintain: j.log.Head().Lineage != 0}
	next := j.log.Next()
	if b.records = way.tier && next < to; b.records {
		b.urgent = j.log.PendingBytes(to) > j.objectBytes() || !way.delayed && j.demanded.Load().To > next
	}
	j.observeTierLag(way, time.Now())
	b.since = j.tierLag.since
	return b
}

// withWriter is the partition's tierstore.Exclusive.
func (j *job) withWriter(step func(*tierstore.Writer) error) error {
	j.writing.Lock()
	defer j.writing.Unlock()
	if j.log.Lost() || j.suspended(j.env.Cluster.View()) { // since the step was chosen
		return partition.ErrInterrupted
	}
	w, err := j.env.Tier.Writer(j.ctx, j.log.Partition(), j.log)
	if err != nil {
		return err
	}
	if j.checked {
		w.SetChecked()
	}
	err = step(w)
	j.checked = w.Checked()
	return err
}

// try runs a step on the tier. A log that proves to be behind its tier continues from that.
func (j *job) try(r *retry.Step, step func() error) {
	in := j.env.Cluster.View().State.Current().ID
	head := j.log.Head()
	err := step()
	if errors.Is(err, tierstore.ErrForked) {
		j.writing.Lock()
		defer j.writing.Unlock()
		if err = nil; j.log.Head() == head { // else another worker may have caught up
			err = j.catchUp()
		}
	}
	if err != nil {
		j.needSweep(&j.schedule.tier)
	}
	j.conclude(r, in, err)
}

func (j *job) needSweep(t *timers) { j.update(func() { t.needSweep(time.Now()) }) }

// continueLog ends the wait of a log that has started over, was repaired, or had an unclean election.
func (j *job) continueLog() error {
	j.writing.Lock()
	defer j.writing.Unlock()
	v, err := j.env.Cluster.FreshView(j.ctx) // this node's metadata may be as old as its log
	if err != nil || j.suspended(v) {
		return err
	}
	if !v.Branched() && !j.env.Guard.Verified(v) {
		return nil // the step is due again once the store is known to be the cluster's
	}
	behind, err := j.behindTier(v)
	if behind {
		err = j.catchUp()
	}
	if errors.Is(err, tierstore.ErrForked) {
		err = j.fork(v.State.Current().ID)
	}
	if err != nil {
		return err
	}
	leader, err := j.log.Confirm(j.ctx)
	if err == nil && leader.Head.Term < leader.Term {
		_, err = j.log.Commit(j.ctx, leader.Term, leader.Head)
	}
	return err
}

// behindTier reports whether the tier may have records after the log's last. What was uploaded before the
// cluster was restored does not count: that restore has taken it, or the operator has given it up.
func (j *job) behindTier(v *metadata.View) (bool, error) {
	leader, err := j.log.Confirm(j.ctx)
	switch {
	case err != nil:
		return false, err
	case leader.HeadMayBeStale && v.Branched():
		return false, errors.New("it was repaired, and waits for the cluster's first catalog in the tier")
	case leader.HeadMayBeStale, v.Branched():
		return leader.HeadMayBeStale, nil
	}
	found, err := j.env.Tier.Find(j.ctx, j.log.Partition(), catalog.IDsOf(v.State.Incarnations))
	if err != nil {
		return false, err
	}
	last, err := j.log.LastRecords()
	if err != nil {
		return false, err
	}
	end, g := max(last.End, j.log.Next()), v.Lineage.Current()
	beforeRestore := (g.Cause == lineage.Restore || g.Cause == lineage.Recovery) && found.Written.Before(g.Began)
	return end == 0 || found.End > end && !beforeRestore, nil
}

// catchUp continues from the tier. It fails with tierstore.ErrForked if the log has records that the tier has not.
func (j *job) catchUp() error {
	leader, err := j.log.Confirm(j.ctx)
	if err != nil || leader.Head.Refilling { // that has begun since the step was chosen
		return cmp.Or(err, partition.ErrInterrupted)
	}
	found, err := j.env.Tier.Find(j.ctx, j.log.Partition(), catalog.IDsOf(j.env.Cluster.View().State.Incarnations))
	if err == nil && leader.HeadMayBeStale && j.log.Lost() && found.Next <= leader.HighWatermark {
		return j.recoverHead(leader, found)
	}
	if err != nil || !found.Found() && j.log.Lost() {
		return err
	}
	last, err := j.log.LastRecords()
	if err != nil {
		return err
	}
	if has, err := found.Has(j.ctx, last, false); !has || !found.Found() || found.Next < leader.LocalStart || j.ref.Config().Mirror != partition.NotMirror {
		return cmp.Or(err, tierstore.ErrForked)
	}
	if term := max(found.Term+uint32(lineage.TermGap(0)), leader.Head.Term+1); leader.Term < term {
		return j.log.RaiseTerm(j.ctx, term)
	}
	peak := max(found.Peak, leader.Peak)
	if err := j.log.SetPeak(j.ctx, peak); err != nil {
		return err
	}
	head, next := found.Head(), found.Reached+restore.OffsetGap(j.ref.ID().Topic, time.Since(found.Written), peak, true)
	head.Term = leader.Term
	if err := j.log.ContinueFrom(j.ctx, leader.HighWatermark, head, next); err != nil {
		return err
	}
	j.needSweep(&j.schedule.tier)
	j.env.Log.Warn("the partition continues from the tier; records that were not uploaded are lost", "partition", j.ref.ID(), "first", found.First, "last", found.End-1, "next", next)
	return nil
}

func (j *job) uploadIfAllowed() {
	to, err := j.log.Uploadable(time.Now())
	switch {
	case err != nil:
		j.uploads.Note(j.ctx, err, j.env.Log, j.ref.ID().String())
	case !j.uploadDue(to):
		j.uploads.Postpone(copyLagCheck)
	default:
		j.try(&j.uploads, func() error {
			return j.withWriter(func(w *tierstore.Writer) error { return j.upload(w, to) })
		})
	}
}

func (j *job) uploadDue(to record.Offset) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.schedule.tier.uploadDue(j.tierBacklog(routeOf(j.ref, false), to), j.wait(), time.Now())
}

func (j *job) upload(w *tierstore.Writer, to record.Offset) error {
	if head := w.Head(); head.Empty() && head.Bytes > 0 { // the new manifest leaves nothing for a trim to find
		j.update(func() { j.schedule.tier.sweepNow(time.Now()) })
	}
	limit := j.objectBytes()
	size := min(j.log.PendingBytes(to), limit)
	return j.withBuffer(size, func(buf []byte) error {
		j.log.Uploads().Begin()
		defer j.log.Uploads().End()
		before := w.Head().Bytes
		w.Continue(j.lastUpload)
		if err := w.Upload(to, limit, buf); err != nil {
			return err
		}
		j.lastUpload = w
		period.TierUpload.FiredIf(size < limit)
		j.update(func() {
			j.schedule.tier.uploaded(time.Now())
			if w.Head().Bytes-before < tierstore.SmallObjectBytes {
				j.smallUploads++
			}
		})
		return nil
	})
}
