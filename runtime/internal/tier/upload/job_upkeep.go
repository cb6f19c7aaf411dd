package upload

import (
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
)

// trimResult is the tier after the last trim. It tells without a request when the next is due.
type trimResult struct {
	start  record.Offset
	oldest tierstore.Extent // zero: unknown
	// expiredAt is the time of that trim, if records expired in it.
	expiredAt time.Time
}

// trimDue is called with mu held.
func (j *job) trimDue() bool {
	head, last := j.log.Head(), j.trimmed
	if head.Bytes == 0 {
		return false
	}
	now := time.Now()
	return head.Start > last.start || last.oldest.Bytes == 0 || withSlack(j.log.Retention(now), last.expiredAt, now).Expires(last.oldest, head.Bytes)
}

func (j *job) trim() error {
	start, unchanged := j.log.Head().Start, j.log.WatchConfig()
	oldest, err := tierstore.Trim(j.withWriter, func() tierstore.Retention { return j.log.Retention(time.Now()) }, unchanged)
	j.mu.Lock()
	defer j.mu.Unlock()
	if err != nil {
		j.trimmed = trimResult{}
		return err
	}
	if j.missing.Load() != nil && start > j.trimmed.start { // an operator may have trimmed the loss away
		j.schedule.tier.sweepNow(time.Now())
	}
	// Not the Head's start now: records may have been deleted meanwhile.
	j.trimmed = trimResult{start: max(start, oldest.First), oldest: oldest}
	if oldest.First > start {
		j.trimmed.expiredAt = time.Now()
	}
	return nil
}

func (j *job) sweep() error {
	began := time.Now()
	found, err := tierstore.Sweep(j.withWriter)
	if err == nil {
		err = j.dropBackup()
	}
	j.noteSweep(&j.schedule.tier, began, found, err)
	if err != nil {
		return err
	}
	if text := found.String(); text == "" {
		j.missing.Store(nil)
	} else if j.missing.Swap(&text) == nil {
		j.env.Log.Error("the tier has lost records", "partition", j.ref.ID(), "problem", text)
	}
	return nil
}

// noteSweep leaves one that has failed due, so that health recovers with the store.
func (j *job) noteSweep(t *timers, began time.Time, found tierstore.Findings, err error) {
	if err != nil {
		return
	}
	j.update(func() {
		period.TierSweep.FiredIf(t.sweepAt.After(t.settledAt) && t.sweepAt.After(t.neededAt))
		t.swept(began, found)
	})
}

// switchOff deletes the tier of a topic without remote.storage.enable.
func (j *job) switchOff() error {
	return j.withWriter(func(w *tierstore.Writer) error {
		// This node may not have heard yet that it was switched on.
		if err := j.env.Cluster.Controller().CatchUp(j.ctx); err != nil {
			return err
		}
		if t, ok := j.env.Cluster.Controller().Image().TopicByID(j.ref.TopicID()); !ok || t.Tiered() {
			return partition.ErrInterrupted
		}
		j.update(func() {
			j.trimmed, j.schedule.tier = trimResult{}, timers{}
			j.schedule.tier.needSweep(time.Now())
		})
		return w.Clear()
	})
}
