package partition

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// TierLog is a replica as the uploader and monitoring see it. It implements tiered.Log.
type TierLog struct{ ref Ref }

// Tier returns the replica's TierLog.
func (r Ref) Tier() TierLog { return TierLog{r} }

// Partition identifies the partition in the store.
func (l TierLog) Partition() tiered.Partition {
	return tiered.Partition{Name: l.ref.ID().String(), TopicID: l.ref.TopicID(), Index: l.ref.ID().Index}
}

// Head is the committed state of the tier.
func (l TierLog) Head() tiered.Head { return l.ref.p.tierHead() }

// Enabled is remote.storage.enable.
func (l TierLog) Enabled() bool { return l.ref.p.config.Load().Tiering.Enabled }

// Uploads coordinates the replica's uploads with leadership transfers.
func (l TierLog) Uploads() *tiered.UploadGate { return &l.ref.p.uploads }

// Next is the first offset that is not tiered yet.
func (l TierLog) Next() record.Offset { return max(l.Head().End, l.ref.LocalStart()) }

// PendingBytes estimates the size of the batches from Next up to to.
func (l TierLog) PendingBytes(to record.Offset) int64 {
	from, index := l.Next(), l.ref.p.index.Load()
	if from >= to {
		return 0
	}
	return max(index.Below(to)-index.Below(from), 1)
}

// Usage is zero unless the topic is tiered.
func (l TierLog) Usage() (u tiered.Usage) {
	if c, h := l.ref.p.config.Load(), l.Head(); c.Tiering.Enabled {
		u = tiered.Usage{LocalStart: int64(l.ref.LocalStart()), TieredEnd: int64(h.End), LocalBytes: l.ref.DiskBytes(), TieredBytes: h.Bytes}
		if !c.Tiering.CopyDisabled {
			u.UploadLagBytes = l.PendingBytes(l.ref.HighWatermark())
		}
	}
	return u
}

// Uploadable is the offset below which the copy lag and open transactions allow uploads. It may wait for the disk.
func (l TierLog) Uploadable(now time.Time) (record.Offset, error) {
	p, stable := l.ref.p, l.ref.LastStable()
	if !l.Delayed() {
		return stable, nil
	}
	return p.index.Load().RetainLocal(p.log.Load(), p.config.Load().copyLag(), stable, now.UnixMilli())
}

// Retention is the tier's share of the topic's retention.
func (l TierLog) Retention(now time.Time) tiered.Retention {
	config := l.ref.p.config.Load()
	total, r := config.retention(), tiered.Retention{Bytes: math.MaxInt64}
	hold := l.ref.p.copiedHold(config, now)
	total.Bytes = hold.retentionBytes(total.Bytes)
	if total.Age >= 0 && !hold.keepsTier() {
		r.Before = now.UnixMilli() - total.Age.Milliseconds()
		r.ExpirableTo = l.ref.p.agingIndex().ExpirableTo(now.UnixMilli())
	}
	if total.Bytes >= 0 {
		r.Bytes = total.Bytes - l.PendingBytes(l.ref.HighWatermark())
	}
	return r
}

// StoredAt implements tiered.DatedLog.
func (l TierLog) StoredAt(o record.Offset) int64 { return l.ref.p.index.Load().StoredAt(o) }

// ArrivedAt estimates when the partition got a committed local offset, also before a restart or an election.
func (l TierLog) ArrivedAt(o record.Offset) time.Time {
	if log := l.ref.p.log.Load(); log != nil {
		if ms := l.ref.p.index.Load().ArrivedAt(log, o); ms > 0 {
			return time.UnixMilli(ms)
		}
	}
	return time.Now()
}

// Read implements tiered.Log.
func (l TierLog) Read(from, to record.Offset, limit int, buf []byte) ([]byte, error) {
	return l.ref.Read(from, to, limit, buf)
}

// Aborted implements tiered.Log.
func (l TierLog) Aborted(from, to record.Offset) (list []tiered.Aborted) {
	for _, a := range l.ref.Aborted(from, to) {
		list = append(list, tiered.Aborted{Producer: a.Producer, First: a.First, Last: a.Last})
	}
	return list
}

// Confirm implements tiered.Log.
func (l TierLog) Confirm(ctx context.Context) (tiered.Leader, error) {
	return askActor(ctx, l.ref, func(a *Actor, done func(tiered.Leader, error)) {
		a.core.confirm(func(_ record.Offset, err error) {
			if err != nil {
				done(tiered.Leader{}, err)
				return
			}
			done(a.core.tierLeader())
		})
	})
}

// Commit implements tiered.Log.
func (l TierLog) Commit(ctx context.Context, term uint32, next tiered.Head) (tiered.Head, error) {
	if !l.ref.Leading() {
		return next, fmt.Errorf("%s: %w: %w", l.ref.ID(), tiered.ErrNotProposed, ErrNotLeader)
	}
	head, err := askActor(ctx, l.ref, func(a *Actor, done func(tiered.Head, error)) { a.core.proposeHead(term, next, done) })
	if err == nil { // a busy partition fills its disk before the next regular check
		l.ref.call(call{do: func(a *Actor) { a.evict(a.clock.Wall()) }, fail: func(error) {}})
	}
	return head, err
}

// askActor runs do in the actor, and waits for its first answer.
func askActor[T any](ctx context.Context, r Ref, do func(*Actor, func(T, error))) (T, error) {
	type result struct {
		value T
		err   error
	}
	var zero T
	answer := make(chan result, 2) // a call that panics after it has answered also fails
	r.call(call{
		do:   func(a *Actor) { do(a, func(v T, err error) { answer <- result{v, err} }) },
		fail: func(err error) { answer <- result{zero, err} },
	})
	got, err := task.Receive(ctx, answer)
	return got.value, cmp.Or(err, got.err)
}

// clockSkew is how far a timestamp may be ahead before it counts as one in the future.
const clockSkew = time.Minute

// evict applies local.retention.*, in a goroutine: that may read.
func (a *Actor) evict(now time.Time) {
	if a.evicting {
		return
	}
	eviction := a.health.Load().eviction
	c, end := a.config.Load(), min(a.tierHead().End, a.core.view.hw)
	if !c.Tiering.Enabled || end <= a.core.view.start || !a.core.view.leading {
		eviction.Done()
		return
	}
	r, index, log, ref := c.localRetention(), a.index.Load(), a.log.Load(), Ref{a.part}
	// A timestamp in the future stops the total retention, which otherwise frees the disk too.
	future := !c.Tiering.CopyDisabled && !a.tierHead().OlderThan(now.Add(clockSkew).UnixMilli())
	if r == c.retention() && !future && !a.copiedHold(c, now).keepsTier() || !index.DueLocal(r, log.Start(), now.UnixMilli()) {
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
				a.core.evict(to)
			}
		}})
	})
}

// totalRetention is the retention that the local log alone can decide on, so that it works while the
// store is down. Deleting a local batch deletes all before it, which must have expired too.
func (a *Actor) totalRetention(now time.Time) partitionlog.Retention {
	r, h := a.config.Load().retention(), a.tierHead()
	if !h.Empty() && !h.OlderThan(now.UnixMilli()-r.Age.Milliseconds()) {
		r.Age = partitionlog.Unlimited
	}
	return r
}
