package partition

import (
	"cmp"
	"time"

	"github.com/sluicehq/sluice/actors/partition/internal/retention"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// tend looks after the log: producers that have been silent for long are
// forgotten, what retention does not want is given back, and what was superseded
// is left out.
func (a *Actor) tend() {
	if a.offline() {
		a.turn()
		return
	}
	a.scheduleTend()
	now := a.clock.Wall()
	if a.full != nil {
		_ = a.admit(a.Priority, 0) // restarts the replica if there is room
		return
	}
	a.core.view.Now = now.UnixMilli()
	a.expire()
	a.core.keepAged()
	// An injected clock shift may postpone deletions, but must never cause one.
	a.retain(now.Add(min(0, a.Tree.Faults().ClockOffset())))
	a.evict(now)
	a.compact()
}

// scheduleTend sets the timer. A follower that does not compact has only producers to expire,
// and looks less often.
func (a *Actor) scheduleTend() {
	every := a.tendEvery()
	if a.following && a.full == nil && !a.config.Load().Compact {
		every *= 4
	}
	a.timer.Reset(aligned(every))
}

// aligned shortens every by up to a fortieth, so that the timers of many partitions fire together.
// Waking a thread for each costs an idle node more than the checks do.
func aligned(every time.Duration) time.Duration {
	return every - time.Duration(time.Now().Add(every).UnixNano())%max(every/40, 1)
}

// setMin is by how much the clock must have been set to matter for producers.
const setMin = time.Minute

// expire forgets producers that have been silent for long. When the clock was set
// since the last look, nobody knows for how long that is: it begins anew.
func (a *Actor) expire() {
	_, ahead := a.clock.Read()
	set := time.Duration(ahead-a.ahead) * time.Millisecond
	a.ahead = ahead
	if set.Abs() >= setMin {
		a.producers.Pardon(a.core.view.Now)
		return
	}
	a.producers.Expire(a.core.view.Now, a.producerExpiry())
}

// retain finds out in a goroutine where the log should begin: that may read. It
// is the leader's to decide.
func (a *Actor) retain(now time.Time) {
	planned := a.config.Load()
	r := a.totalRetention(now)
	index, log, hw := a.agingIndex(), a.log.Load(), a.core.view.HW
	hold := a.copiedHold(planned, now)
	r.Bytes = hold.RetentionBytes(r.Bytes)
	expirable := min(hw, index.ExpirableTo(now.UnixMilli()), hold.ExpirableTo())
	if expirable <= log.Start() {
		r.Age = partitionlog.Unlimited
	}
	unlimited := r.Bytes == partitionlog.Unlimited && r.Age == partitionlog.Unlimited
	if a.tending {
		return
	}
	if unlimited || index.Size() == 0 || !a.core.view.Leading || !index.Due(r, log.Start(), now.UnixMilli()) {
		a.health.Load().retention.Done()
		return
	}
	a.tending = true
	a.health.Load().retention.Begin()
	ref := Ref{a.part}
	a.inBackground(func() {
		to, err := index.Retain(log, r, expirable, now.UnixMilli())
		if err == nil && r.Bytes >= 0 { // the size limit waits for nothing
			var bySize record.Offset
			bySize, err = index.Retain(log, partitionlog.Retention{Bytes: r.Bytes, Age: partitionlog.Unlimited}, hw, now.UnixMilli())
			to = max(to, bySize)
		}
		if err == nil && to > log.Start() {
			err = ref.p.syncConfig(ref.p.life)
		}
		ref.call(call{do: func(a *Actor) { a.retained(planned, to, err) }, fail: func(error) {}})
	})
}

func (a *Actor) retained(planned *Config, to record.Offset, err error) {
	a.tending = false
	a.health.Load().retention.Attempted(unlessOvertaken(err))
	if err != nil || a.config.Load() != planned {
		if unlessOvertaken(err) != nil {
			a.Log.Warn("retention", "partition", a.ID.String(), "err", err)
		}
		return
	}
	index := a.index.Load()
	a.core.retained(to, index.Size(), index.Below(to))
}

// clockSkew is how far a timestamp may be ahead before it counts as one in the future.
const clockSkew = time.Minute

// evict applies local.retention.*, in a goroutine: that may read.
func (a *Actor) evict(now time.Time) {
	if a.evicting {
		return
	}
	eviction := a.health.Load().eviction
	c, end := a.config.Load(), min(a.tier.Head().End, a.core.view.HW)
	if !c.Tiering.Enabled || end <= a.core.view.Start || !a.core.view.Leading {
		eviction.Done()
		return
	}
	r, index, log, ref := c.localRetention(), a.index.Load(), a.log.Load(), Ref{a.part}
	// A timestamp in the future stops the total retention, which otherwise frees the disk too.
	future := !c.Tiering.CopyDisabled && !a.tier.Head().OlderThan(now.Add(clockSkew).UnixMilli())
	if r == c.retention() && !future && !a.copiedHold(c, now).KeepsTier() || !index.DueLocal(r, log.Start(), now.UnixMilli()) {
		eviction.Done()
		return
	}
	eviction.Begin()
	a.evicting = a.whileAlive(func() {
		to, err := index.RetainLocal(log, r, end, now.UnixMilli()) // after an error, as far as it got
		var unconfirmed error
		if to > log.Start() {
			unconfirmed = ref.p.syncConfig(ref.p.life)
		}
		eviction.Attempted(unlessOvertaken(cmp.Or(unconfirmed, err)))
		ref.call(call{fail: func(error) {}, do: func(a *Actor) {
			a.evicting = false
			if unconfirmed == nil && a.config.Load() == c {
				a.core.heads.Evict(to)
			}
		}})
	})
}

// totalRetention is the retention that the local log alone can decide on, so that it works while the
// store is down. Deleting a local batch deletes all before it, which must have expired too.
func (a *Actor) totalRetention(now time.Time) partitionlog.Retention {
	r, h := a.config.Load().retention(), a.tier.Head()
	if !h.Empty() && !h.OlderThan(now.UnixMilli()-r.Age.Milliseconds()) {
		r.Age = partitionlog.Unlimited
	}
	return r
}

func (s *shared) copiedHold(config *Config, now time.Time) retention.Hold {
	c := config.Copied
	if c == nil || int(s.id.Index) >= len(c.Ends) || s.logStart.Load() >= c.Ends[s.id.Index] {
		return retention.Hold{}
	}
	return retention.Hold{Copied: c, Index: s.index.Load(), End: record.Offset(c.Ends[s.id.Index]), Now: now, Config: retention.Config{
		Retention: config.Retention, Compact: config.Compact, SegmentBytes: config.SegmentBytes,
		SegmentAge: config.SegmentAge, MaxCompactionLag: config.MaxCompactionLag, RetentionCheck: config.Timing.RetentionCheck,
	}}
}

// flushBy has the log go by another flush policy.
func (a *Actor) flushBy(policy persistence.Policy) {
	task.Go(a.crashed, func() { // waits for the disk
		_, err := a.Store.OpenLog(a.log.Load().Name(), persistence.LogOptions{Flush: policy, Raft: true})
		if err != nil {
			a.Log.Warn("cannot change the flush policy", "partition", a.ID.String(), "err", err)
		}
	})
}

// Every replica tracks when it stored its batches, because it may lead next. So does a mirror,
// which may be promoted.

// keepAgedMin is the least time between two snapshots of a partition with little traffic.
const keepAgedMin = time.Minute

var kafkaSegmentsKey = stateKey{persistence.KeyTimes, 'k'}

func (c *Config) aging() partitionlog.Aging {
	a := partitionlog.Aging{Retention: Unlimited, SegmentBytes: c.SegmentBytes, SegmentAge: c.SegmentAge, CheckEvery: c.Timing.RetentionCheck}
	a.Tiered = c.Tiering.Enabled
	if c.Delete {
		a.Retention = c.Retention.Age
	}
	return a
}

// agingIndex returns the index, up to date with the configs and the log start.
func (s *shared) agingIndex() *partitionlog.Index {
	index := s.index.Load()
	index.SetAging(s.config.Load().aging(), record.Offset(s.logStart.Load()))
	return index
}

func (c *core) encodeSegments() []byte { return c.index.Load().AppendSegments(nil) }

// restoreAging completes an index that was decoded, of a log that is committed up to hw.
func (c *core) restoreAging(index *partitionlog.Index, hw record.Offset) error {
	stored, _, err := c.log.Get(kafkaSegmentsKey.in(c.log))
	if err != nil {
		return err
	}
	index.SetAging(c.config.Load().aging(), 0)
	if err := index.RestoreSegments(stored, hw); err != nil {
		c.slog.Warn("retention estimates its segments from the time index", "partition", c.id.String(), "err", err)
	}
	return nil
}

// keepAged stores a snapshot of a partition with little traffic. After a crash, the batches that
// came after the last one are replayed, and count as just stored.
func (c *core) keepAged() {
	precision := c.config.Load().aging().Precision()
	age := c.view.Now - c.kept.completeAt
	switch {
	case c.kept.batches == 0:
		c.kept.completeAt = c.view.Now
	case age < keepAgedMin.Milliseconds():
	case precision >= 0 && age >= precision.Milliseconds(), c.snapshotDue(keepBatches/keepAgedDivisor, keepBytes/keepAgedDivisor):
		c.keepLast()
	}
}
