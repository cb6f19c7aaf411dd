package partition

import (
	"time"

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
	a.core.now = now.UnixMilli()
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
		a.core.pardon()
		return
	}
	a.core.expire(a.producerExpiry())
}

// retain finds out in a goroutine where the log should begin: that may read. It
// is the leader's to decide.
func (a *Actor) retain(now time.Time) {
	planned := a.config.Load()
	r := a.totalRetention(now)
	index, log, hw := a.agingIndex(), a.log.Load(), a.core.view.hw
	hold := a.copiedHold(planned, now)
	r.Bytes = hold.retentionBytes(r.Bytes)
	expirable := min(hw, index.ExpirableTo(now.UnixMilli()), hold.expirableTo())
	if expirable <= log.Start() {
		r.Age = partitionlog.Unlimited
	}
	unlimited := r.Bytes == partitionlog.Unlimited && r.Age == partitionlog.Unlimited
	if a.tending {
		return
	}
	if unlimited || index.Size() == 0 || !a.core.view.leading || !index.Due(r, log.Start(), now.UnixMilli()) {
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

// flushBy has the log go by another flush policy.
func (a *Actor) flushBy(policy persistence.Policy) {
	task.Go(a.crashed, func() { // waits for the disk
		_, err := a.Store.OpenLog(a.log.Load().Name(), persistence.LogOptions{Flush: policy, Raft: true})
		if err != nil {
			a.Log.Warn("cannot change the flush policy", "partition", a.ID.String(), "err", err)
		}
	})
}
