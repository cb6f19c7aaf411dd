package partition

import (
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Ref is the address of a partition on this node. It is small and may be
// compared; everyone may use it at any time.
type Ref struct{ p *part }

// ID of the partition.
func (r Ref) ID() ID { return r.p.ID }

// TopicID is that of its topic.
func (r Ref) TopicID() [16]byte { return r.p.TopicID }

// PID of its actor, for its parent.
func (r Ref) PID() *actor.PID { return r.p.pid.Load() }

// Append hands a batch over; Done is called when it is committed.
func (r Ref) Append(a Append) {
	p, x := r.p, pendings.Get().(*pending)
	x.Append = a
	if p.down.Load() {
		p.refuse(x, errDown)
		return
	}
	if err := p.judge(&x.Append); err != nil {
		p.refuse(x, err)
		return
	}
	wake, err := p.inbox.append(x)
	if err != nil {
		p.refuse(x, err)
		return
	}
	p.wake(wake)
}

// call has the actor do something.
func (r Ref) call(c call) {
	wake, err := r.p.inbox.call(c)
	if err != nil {
		c.fail(err)
		return
	}
	r.p.wake(wake)
}

// LogStart is the first offset kept.
func (r Ref) LogStart() record.Offset { return record.Offset(r.p.logStart.Load()) }

// HighWatermark is the first offset that is not committed.
func (r Ref) HighWatermark() record.Offset { return record.Offset(r.p.highWatermark.Load()) }

// LastStable is the first offset that a transaction may yet decide about, at
// most the high watermark.
func (r Ref) LastStable() record.Offset { return record.Offset(r.p.lastStable.Load()) }

// LogEnd is one past the last record, committed or not.
func (r Ref) LogEnd() record.Offset { return record.Offset(r.p.logEnd.Load()) }

// LeaderEpoch is the epoch of the leader; -1 before there is one.
func (r Ref) LeaderEpoch() int32 { return r.p.epoch.Load() }

// Leading says whether this node leads the partition.
func (r Ref) Leading() bool { return r.p.leading.Load() && !r.p.down.Load() }

// Size is the number of bytes of its batches.
func (r Ref) Size() int64 { return r.p.index.Load().Size() }

// Config is what the partition goes by now.
func (r Ref) Config() Config { return *r.p.config.Load() }

// Read appends to buf the whole batches from the one that holds from on, all
// of them below to, which is at most the high watermark: at most max bytes,
// except that the first one is whole however large it is. At the end there is
// nothing to read and no error. Where all between from and to was given up, a
// marker right before to gets readers past it, as that of a transaction does. It
// reads the log itself and may wait for the disk, or for the tier. It ends before a
// damaged batch, and fails if that is the first.
func (r Ref) Read(from, to record.Offset, max int, buf []byte) ([]byte, error) {
	return r.ReadZeroCopy(from, to, max, buf, nil)
}

// ReadZeroCopy is Read, but adds large batches to files instead of copying them to buf.
func (r Ref) ReadZeroCopy(from, to record.Offset, limit int, buf []byte, files *persistence.FileBatches) ([]byte, error) {
	return r.read(from, to, limit, buf, files, true)
}

func (r Ref) read(from, to record.Offset, limit int, buf []byte, files *persistence.FileBatches, waitForTier bool) ([]byte, error) {
	if r.p.tier.AwaitsTier() {
		return buf, fmt.Errorf("read %s: %w", r.p.ID, r.p.notServing())
	}
	return r.readCommitted(from, to, limit, buf, files, waitForTier)
}

func (r Ref) readCommitted(from, to record.Offset, limit int, buf []byte, files *persistence.FileBatches, waitForTier bool) ([]byte, error) {
	p := r.p
	log := p.log.Load()
	if log == nil || !p.serving.Load() {
		return buf, fmt.Errorf("read %s: %w", p.ID, p.notServing())
	}
	start, hw := r.LogStart(), r.HighWatermark()
	if from > hw && !r.Leading() {
		return buf, fmt.Errorf("read %s at %d: %w: the high watermark is %d", p.ID, from, ErrOffsetNotAvailable, hw)
	}
	if from < start || from > r.LogEnd() {
		return buf, fmt.Errorf("read %s at %d: %w: the log holds offsets %d to %d", p.ID, from, ErrOffsetOutOfRange, start, r.LogEnd())
	}
	if to = min(to, hw); from >= to {
		return buf, nil
	}
	cut, hasCut := p.hiddenRanges().Next(from)
	if hasCut && from >= cut.From {
		return appendBlank(buf, from, min(to, cut.To)), nil
	}
	if hasCut {
		to = min(to, cut.From)
	}
	if r.remote(from) {
		return r.readTier(from, to, limit, buf, waitForTier)
	}
	before := files.Len()
	out, err := log.ReadZeroCopy(from, to, limit, buf, files)
	found := len(out) > len(buf) || files.Len() > before
	if errors.Is(err, persistence.ErrTrimmed) {
		if found {
			return out, nil // what was read before is good
		}
		if h := p.tier.Head(); !h.Empty() && from >= h.Start { // evicted meanwhile
			return r.readTier(from, to, limit, buf, waitForTier)
		}
		return buf, fmt.Errorf("read %s at %d: %w: the log start offset is %d", p.ID, from, ErrOffsetOutOfRange, r.LogStart())
	}
	if _, damaged := errors.AsType[*persistence.ErrDamaged](err); damaged && found {
		return out, nil // the log has reported the damage, and the next read begins with it
	}
	if err != nil {
		return out, fmt.Errorf("read %s at %d: %w", p.ID, from, p.retriable(err))
	}
	if !found && hasCut && to == cut.From { // compaction has removed the rest before it
		return appendBlank(out, from, to), nil
	}
	if !found && log.Void(from, to) {
		out = mirror.AppendGapMarker(out, to)
	}
	return out, nil
}

// Aborted lists the aborted transactions of the local log that overlap [from, to); see AbortedIn.
func (r Ref) Aborted(from, to record.Offset) []partitionlog.Aborted {
	return r.p.producers.Aborted(from, to)
}

// Watch has w told of changes from now on. Who waits for something looks once
// more after it.
func (r Ref) Watch(w *Watcher) { r.p.watch.add(w) }

// Unwatch ends Watch. Wake may be called once more while it returns.
func (r Ref) Unwatch(w *Watcher) { r.p.watch.remove(w) }

// OffsetAt finds the first committed record whose time is ts or later; without
// one o and at are -1. It may wait for the disk.
func (r Ref) OffsetAt(ts int64) (o record.Offset, at int64, epoch int32, err error) {
	return r.find(func(log *persistence.Log, x *partitionlog.Index, end record.Offset) (partitionlog.Found, bool, error) {
		return r.findInBothTiers(log, max(ts, -1), func() (partitionlog.Found, bool, error) { return x.OffsetAt(r.p.hiddenRanges().Visible(log), ts, end) })
	})
}

// MaxTimestamp finds the committed record with the greatest time; without one o
// and ts are -1. It may wait for the disk.
func (r Ref) MaxTimestamp() (o record.Offset, ts int64, epoch int32, err error) {
	return r.find(func(log *persistence.Log, x *partitionlog.Index, end record.Offset) (partitionlog.Found, bool, error) {
		return r.findInBothTiers(log, maxTimestamp, func() (partitionlog.Found, bool, error) { return x.MaxTime(r.p.hiddenRanges().Visible(log), end) })
	})
}

// TimeAt is the greatest time in the batch of the first committed record from
// offset on, in ms since the epoch; -1 where there is none or it cannot be read.
func (r Ref) TimeAt(from record.Offset) int64 {
	if r.remote(from) {
		return r.tierTimeAt(from)
	}
	_, ts, _, _ := r.find(func(log *persistence.Log, _ *partitionlog.Index, end record.Offset) (f partitionlog.Found, ok bool, err error) {
		err = r.p.hiddenRanges().Visible(log).Entries(from, func(e persistence.Entry) bool {
			filled := e.Records() && e.Bytes > record.HeaderSize
			if filled {
				f.Offset, f.Time, ok = e.Base, e.MaxTime, e.Base < end
			}
			return !filled
		})
		return f, ok, err
	})
	return ts
}

func (r Ref) find(look func(*persistence.Log, *partitionlog.Index, record.Offset) (partitionlog.Found, bool, error)) (record.Offset, int64, int32, error) {
	log := r.p.log.Load()
	if log == nil || !r.p.serving.Load() {
		return -1, -1, -1, fmt.Errorf("look up an offset in %s: %w", r.p.ID, r.p.notServing())
	}
	f, ok, err := look(log, r.p.index.Load(), r.HighWatermark())
	switch {
	case err != nil:
		return -1, -1, -1, fmt.Errorf("look up an offset in %s: %w", r.p.ID, r.p.retriable(err))
	case !ok:
		return -1, -1, -1, nil
	case f.Unreadable != nil:
		r.p.Log.Warn("time lookup cannot read a batch and answers with its first offset", "partition", r.p.ID.String(), "err", f.Unreadable)
	}
	return f.Offset, f.Time, f.Epoch, nil
}

// EpochAt is the epoch of the record at offset, -1 where it is not known.
func (r Ref) EpochAt(o record.Offset) int32 { return r.p.producers.EpochAt(o) }

// EpochEnd finds the greatest epoch up to asked and where it ends, -1 and -1
// where that is not known. current is as in CheckEpoch.
func (r Ref) EpochEnd(current, asked int32) (epoch int32, end record.Offset, err error) {
	if err := r.CheckEpoch(current); err != nil {
		return -1, -1, err
	}
	r.p.producers.Mu.RLock()
	defer r.p.producers.Mu.RUnlock()
	if asked <= r.LeaderEpoch() { // a mirror's own epochs have no batches
		asked = min(asked, r.p.producers.State.LastEpoch())
	}
	epoch, end = r.p.producers.State.EpochEnd(asked, r.LogEnd())
	return epoch, end, nil
}

// CheckEpoch says whether this node leads the partition, with the epoch that
// the client takes for the current one; -1: it does not say.
func (r Ref) CheckEpoch(current int32) error { return r.p.checkEpoch(current) }

// describedMax bounds the producers that are listed for a partition.
const describedMax = 10_000

// Producers lists what is known of the partition's 10,000 newest producers, and of all with
// an open transaction.
func (r Ref) Producers(done func([]partitionlog.Producer)) {
	r.p.producers.Mu.RLock()
	list := r.p.producers.State.NewestProducers(describedMax)
	r.p.producers.Mu.RUnlock()
	done(list)
}

// Fed is the position of the last record that a sink of this node, by the id of
// its feeder, has in the partition; -1 for none. With whole false something of
// it is on its way, and a Watcher is told when that is committed.
func (r Ref) Fed(feeder int64) (position int64, whole bool, err error) {
	if err := r.CheckEpoch(-1); err != nil {
		return -1, false, err
	}
	if r.p.config.Load().Mirror != NotMirror { // its positions are those of the source's sinks
		return -1, false, ErrMirror
	}
	r.p.producers.Mu.RLock()
	defer r.p.producers.Mu.RUnlock()
	committed, proposed := r.p.producers.State.Fed(feeder)
	return committed, committed == proposed, nil
}

// OngoingTxn says whether the producer has a transaction open in the partition.
func (r Ref) OngoingTxn(producer int64, epoch int16) bool {
	r.p.producers.Mu.RLock()
	defer r.p.producers.Mu.RUnlock()
	return r.p.producers.State.Ongoing(producer, epoch)
}

// TxnGuard is taken before the coordinator is asked about a batch of a producer
// that keeps its epoch; see partitionlog.
func (r Ref) TxnGuard(producer int64) partitionlog.Guard {
	r.p.producers.Mu.RLock()
	defer r.p.producers.Mu.RUnlock()
	return r.p.producers.State.Guard(producer)
}

// DeleteRecords gives back what lies below to; partitionlog.HighWatermark is
// all there is. done is told where the log begins then, when that is on disk.
func (r Ref) DeleteRecords(to record.Offset, done func(low record.Offset, err error)) {
	if r.p.config.Load().Mirror != NotMirror {
		done(-1, fmt.Errorf("delete records of %s: %w", r.p.ID, ErrMirror))
		return
	}
	r.call(call{
		do:   func(a *Actor) { a.core.deleteRecords(to, done) },
		fail: func(err error) { done(-1, fmt.Errorf("delete records of %s: %w", r.p.ID, err)) },
	})
}

// Configure changes what the partition goes by: when it returns, the next batch
// is judged by c.
func (r Ref) Configure(c Config) {
	before := r.p.config.Swap(&c)
	if !before.compactsLike(&c) {
		r.p.interruptPass()
	}
	r.p.limitSegments()
	if before.Flush == c.Flush {
		return
	}
	r.call(call{
		do:   func(a *Actor) { a.flushBy(c.Flush) },
		fail: func(error) {}, // it has stopped
	})
}

// Confirm tells done of a high watermark that is not below anything that was
// acknowledged before the call; ErrNotLeader where this node does not lead. What
// the Ref says of the partition from then on is not older either. In a group of
// one done is called at once; else a majority is asked, and it must not block.
//
// There is no lease that would spare the question: a follower votes as soon as
// the leader's node is not heard, and a machine that was paused does not know for
// how long.
func (r Ref) Confirm(done func(hw record.Offset, err error)) {
	if r.p.alone.Load() {
		done(r.HighWatermark(), nil)
		return
	}
	if r.p.down.Load() {
		done(-1, fmt.Errorf("confirm %s: %w", r.p.id, errDown))
		return
	}
	r.call(call{
		do:   func(a *Actor) { a.core.confirms.Confirm(done) },
		fail: func(err error) { done(-1, fmt.Errorf("confirm %s: %w", r.p.id, err)) },
	})
}

// limitSegments gives the log, once it is open, the topic's segment settings.
func (p *part) limitSegments() {
	for log := p.log.Load(); log != nil; {
		c := p.config.Load()
		log.SetSegmentLimits(segment.Limits{Bytes: c.SegmentBytes, Age: c.SegmentAge, Jitter: c.SegmentJitter})
		if p.config.Load() == c { // else a newer Configure may have been overwritten
			return
		}
	}
}

// DiskBytes is what this replica takes on disk. Unlike Size it includes frame
// headers, and deleted records in segments that are not released yet.
func (r Ref) DiskBytes() int64 {
	if log := r.p.log.Load(); log != nil {
		return log.DiskBytes(r.Size())
	}
	return r.Size()
}

// batchUsual is up to where max.message.bytes is a good enough bound.
const batchUsual = 2 << 20

// FirstBatchBound is the memory to reserve for the batch that a Read at from
// begins with. It may wait for the disk.
func (r Ref) FirstBatchBound(from record.Offset) int {
	if r.remote(from) {
		return min(r.p.config.Load().MaxMessageBytes, tierstore.MaxObjectBytes)
	}
	bound := int(min(int64(r.p.config.Load().MaxMessageBytes), r.Size()))
	if log := r.p.log.Load(); bound > batchUsual && log != nil && r.p.serving.Load() {
		bound = 0
		_ = log.Entries(from, func(e persistence.Entry) bool { // the Read reports errors
			bound = e.Bytes
			return !e.Records()
		})
	}
	return max(bound, record.HeaderSize)
}
