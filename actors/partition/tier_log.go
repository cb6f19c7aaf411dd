package partition

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/sluicehq/sluice/actors/partition/internal/tierstate"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// TierLog is a replica as the uploader and monitoring see it. It implements tierstore.Log.
type TierLog struct{ ref Ref }

// Tier returns the replica's TierLog.
func (r Ref) Tier() TierLog { return TierLog{r} }

// Partition identifies the partition in the tier.
func (l TierLog) Partition() tierstore.Partition {
	return tierstore.Partition{Name: l.ref.ID().String(), TopicID: l.ref.TopicID(), Index: l.ref.ID().Index}
}

// Head is the committed state of the tier.
func (l TierLog) Head() tierstore.Head { return l.ref.p.tier.Head() }

// Enabled is remote.storage.enable.
func (l TierLog) Enabled() bool { return l.ref.p.config.Load().Tiering.Enabled }

// Uploads coordinates the replica's uploads with leadership transfers.
func (l TierLog) Uploads() *tierstore.UploadGate { return &l.ref.p.uploads }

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
func (l TierLog) Usage() (u tierstore.Usage) {
	if c, h := l.ref.p.config.Load(), l.Head(); c.Tiering.Enabled {
		u = tierstore.Usage{LocalStart: int64(l.ref.LocalStart()), TieredEnd: int64(h.End), LocalBytes: l.ref.DiskBytes(), TieredBytes: h.Bytes}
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
func (l TierLog) Retention(now time.Time) tierstore.Retention {
	config := l.ref.p.config.Load()
	total, r := config.retention(), tierstore.Retention{Bytes: math.MaxInt64}
	hold := l.ref.p.copiedHold(config, now)
	total.Bytes = hold.RetentionBytes(total.Bytes)
	if total.Age >= 0 && !hold.KeepsTier() {
		r.Before = now.UnixMilli() - total.Age.Milliseconds()
		r.ExpirableTo = l.ref.p.agingIndex().ExpirableTo(now.UnixMilli())
	}
	if total.Bytes >= 0 {
		r.Bytes = total.Bytes - l.PendingBytes(l.ref.HighWatermark())
	}
	return r
}

// StoredAt implements tierstore.DatedLog.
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

// Read implements tierstore.Log.
func (l TierLog) Read(from, to record.Offset, limit int, buf []byte) ([]byte, error) {
	return l.ref.Read(from, to, limit, buf)
}

// Aborted implements tierstore.Log.
func (l TierLog) Aborted(from, to record.Offset) (list []tierstore.Aborted) {
	for _, a := range l.ref.Aborted(from, to) {
		list = append(list, tierstore.Aborted{Producer: a.Producer, First: a.First, Last: a.Last})
	}
	return list
}

// Confirm implements tierstore.Log.
func (l TierLog) Confirm(ctx context.Context) (tierstore.Leader, error) {
	return askActor(ctx, l.ref, func(a *Actor, done func(tierstore.Leader, error)) {
		a.core.confirms.Confirm(func(_ record.Offset, err error) {
			if err != nil {
				done(tierstore.Leader{}, err)
				return
			}
			done(a.core.heads.Leader(a.meter.peak()))
		})
	})
}

// Commit implements tierstore.Log.
func (l TierLog) Commit(ctx context.Context, term uint32, next tierstore.Head) (tierstore.Head, error) {
	if !l.ref.Leading() {
		return next, fmt.Errorf("%s: %w: %w", l.ref.ID(), tierstore.ErrNotProposed, ErrNotLeader)
	}
	head, err := askActor(ctx, l.ref, func(a *Actor, done func(tierstore.Head, error)) { a.core.heads.Propose(term, next, done) })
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

// Dropped returns the offsets that repairs have dropped from this replica.
func (l TierLog) Dropped() []tierstore.Range {
	if log := l.ref.p.log.Load(); log != nil {
		return tierstate.DroppedByRepairs(log)
	}
	return nil
}

// Lost reports that the partition may lack records of the tier, and waits for ContinueFrom, Commit or EndRefill.
func (l TierLog) Lost() bool { return l.ref.p.tier.AwaitsTier() }

// ContinueFrom makes a log that ends at end continue a tier that has all its records, at offset
// next. head.Term must be the current term, and above that of the log's own Head.
func (l TierLog) ContinueFrom(ctx context.Context, end record.Offset, head tierstore.Head, next record.Offset) error {
	_, err := askActor(ctx, l.ref, func(a *Actor, done func(tierstore.Head, error)) { a.core.heads.Resume(end, head, next, done) })
	return err
}

// Resume is ContinueFrom without a gap.
func (l TierLog) Resume(ctx context.Context, head tierstore.Head) error {
	return l.ContinueFrom(ctx, l.ref.HighWatermark(), head, head.End)
}

// RaiseTerm begins an election above term. It always fails, as the caller no longer leads.
func (l TierLog) RaiseTerm(ctx context.Context, term uint32) error {
	_, err := askActor(ctx, l.ref, func(a *Actor, done func(struct{}, error)) {
		done(struct{}{}, a.core.member.RaiseTerm(uint64(term)))
		a.drive()
	})
	if err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", l.ref.ID(), ErrNotLeader)
}

// Size implements tierstore.BackupLog.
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

// Has implements tierstore.BackupLog.
func (l TierLog) Has(id tierstore.BatchID) (bool, error) {
	log := l.ref.p.log.Load()
	switch {
	case id.End <= l.Next():
		return true, nil
	case log == nil:
		return false, fmt.Errorf("%s: %w", l.ref.ID(), ErrNotLeader)
	case l.Lost(): // it serves no reads, but may have records after a repair
		if l.ref.p.tier.Refilling() || id.CRC == 0 {
			return false, nil
		}
		return id.In(log.ReadBatches, l.ref.HighWatermark(), false)
	}
	return id.In(l.ref.Read, l.ref.HighWatermark(), l.ref.Config().Compact || log.Rewritten() > 0)
}

// LastRecords identifies the last committed local batch that has records; zero if there is none.
// It may wait for the disk.
func (l TierLog) LastRecords() (tierstore.BatchID, error) {
	log := l.ref.p.log.Load()
	if log == nil {
		return tierstore.BatchID{}, fmt.Errorf("%s: %w", l.ref.ID(), ErrNotLeader)
	}
	for end := l.ref.HighWatermark(); end > l.ref.LocalStart(); {
		e, ok, err := log.Before(end)
		if !ok || e.Last < l.ref.LocalStart() {
			return tierstore.BatchID{}, err
		}
		end = e.Base
		if e.Bytes <= record.HeaderSize {
			continue
		}
		data, err := log.Read(e, nil)
		if err != nil {
			return tierstore.BatchID{}, err
		}
		if b := record.Batch(data); !b.Control() {
			return tierstore.IDOf(b), nil
		}
	}
	return tierstore.BatchID{}, nil
}

// LostDeletes implements tierstore.BackupLog.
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

// StoppedLog is the TierLog of a replica that no longer runs, for tierstore.Tier.ExtendBackup. It takes
// every entry for committed. It has no actor, so it must not be asked to confirm or commit.
type StoppedLog struct{ TierLog }

// Stopped returns the StoppedLog of a log that nothing writes to.
func Stopped(log *persistence.Log, id ID, topic [16]byte) StoppedLog {
	// A replica may have copied a compacted log without ever compacting its own.
	p := newPart(Env{ID: id, TopicID: topic, Log: slog.New(slog.DiscardHandler), Config: Config{Compact: true}})
	p.log.Store(log)
	p.serving.Store(true)
	p.publish(&view.View{Start: log.Start(), Stable: log.Next(), HW: log.Next(), End: log.Next()})
	return StoppedLog{Ref{p}.Tier()}
}

// LostDeletes implements tierstore.BackupLog.
func (l StoppedLog) LostDeletes(_ context.Context, from record.Offset) (bool, error) {
	c := core{shared: &l.ref.p.shared, log: l.ref.p.log.Load()}
	if err := c.loadCleaned(nil, 0); err != nil {
		return false, err
	}
	return l.precedes(from, c.cleaned.index)
}

// loadStopped is load for a log without a core.
func loadStopped[T any](log journal, family byte, decode func([]byte) (*T, error), begin func() *T) (*T, error) {
	return load(&core{log: log, kept: kept{generations: map[byte]uint32{}, chunks: map[byte]uint16{}}}, family, decode, begin)
}

// StoredHead returns the last Head in the log of a replica that does not run.
func StoredHead(log *persistence.Log) (tierstore.Head, error) {
	var snapshot tierstate.State
	if _, err := loadStopped(log, persistence.KeySnapshot, snapshot.DecodeSnapshot, snapshot.EmptyState); err != nil {
		return tierstore.Head{}, err
	}
	var last persistence.Entry
	err := log.Recordless(func(e persistence.Entry) error {
		if tierstate.MayBeHead(e) {
			last = e
		}
		return nil
	})
	if err != nil || last.Index == 0 {
		return snapshot.Head(), err
	}
	data, err := log.Read(last, nil)
	if head := tierstore.ParseHead(data); head.After(snapshot.Head()) {
		return head, err
	}
	return snapshot.Head(), err
}
