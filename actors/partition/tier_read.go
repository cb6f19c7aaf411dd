package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// ErrTierUnavailable matches the errors of reads that need the remote tier. Clients retry them.
var ErrTierUnavailable = fmt.Errorf("the tier is unavailable: %w", kerr.KafkaStorageError)

// Wake implements tierstore.Waker.
func (w *watchers) Wake() { w.wake() }

// LocalStart is the first offset that this replica has on its disk.
func (r Ref) LocalStart() record.Offset { return record.Offset(r.p.localStart.Load()) }

// remote reports that an offset is only in the tier.
func (r Ref) remote(o record.Offset) bool { return o < r.LocalStart() && o >= r.LogStart() }

// withTier calls read with the tier, which must hold from. Unless wait is set, the partition's
// watchers are woken after a tierstore.ErrPending.
func (r Ref) withTier(ctx context.Context, from record.Offset, wait bool, read func(tierstore.Reader, tierstore.Head) error) error {
	p, h := r.p, r.p.tier.Head()
	var waker tierstore.Waker
	if !wait {
		waker = &p.watch
	}
	var err error
	switch {
	case p.Tier == nil:
		err = errors.New("this node was started without --tier")
	case from < h.Start || from >= h.End:
		err = fmt.Errorf("offset %d is not among the tiered offsets that this replica knows", from)
	default:
		err = read(p.Tier.Reader(ctx, r.Tier().Partition(), h, waker), h)
	}
	if err == nil || errors.Is(err, tierstore.ErrPending) {
		return err
	}
	return fmt.Errorf("read %s: %v: %w", p.ID, err, ErrTierUnavailable) // the cause must not decide the error code
}

func (r Ref) readTier(from, to record.Offset, limit int, buf []byte, wait bool) ([]byte, error) {
	err := r.withTier(r.p.life, from, wait, func(t tierstore.Reader, h tierstore.Head) (err error) {
		if buf, err = t.WithEpochs(r.EpochAt).Read(from, to, limit, buf); errors.Is(err, tierstore.ErrGap) {
			buf, err = mirror.AppendGapMarker(buf, min(to, h.End)), nil
		}
		return err
	})
	if errors.Is(err, tierstore.ErrPending) {
		return buf, nil
	}
	return buf, err
}

// Prefetch reports whether a read at from has its answer without waiting for the tier. If not,
// the records are requested, and watchers are woken when they have come. It does not block.
func (r Ref) Prefetch(from record.Offset) bool {
	ready := true
	if r.remote(from) {
		_ = r.withTier(r.p.life, from, false, func(t tierstore.Reader, _ tierstore.Head) error { // the read reports errors
			ready = t.Ready(from)
			return nil
		})
	}
	return ready
}

// TierWait is the least that a fetch at from should wait: remote.fetch.max.wait.ms, or 0 for local records.
func (r Ref) TierWait(from record.Offset) time.Duration {
	if r.p.Tier == nil || !r.remote(from) {
		return 0
	}
	return r.p.Tier.Settings().FetchWait
}

// ReadCached is ReadZeroCopy that does not wait for the tier: it reads nothing where Prefetch would report false.
func (r Ref) ReadCached(from, to record.Offset, limit int, buf []byte, files *persistence.FileBatches) ([]byte, error) {
	return r.read(from, to, limit, buf, files, false)
}

// AbortedIn is Aborted over both tiers. Unless wait is set, it may fail with tierstore.ErrPending.
func (r Ref) AbortedIn(from, to record.Offset, wait bool) ([]partitionlog.Aborted, error) {
	list, err := r.abortedByMarkers(from, to, wait)
	return r.p.hiddenRanges().Abort(list, from, to), err
}

func (r Ref) abortedByMarkers(from, to record.Offset, wait bool) ([]partitionlog.Aborted, error) {
	// Under one lock: the records may have been evicted since they were read.
	r.p.producers.Mu.RLock()
	list, local := r.p.producers.State.Aborted(from, to), r.p.producers.State.Start()
	r.p.producers.Mu.RUnlock()
	if from >= local || !r.p.tier.Tiered() {
		return list, nil
	}
	// The tier decides about its own records: an old copy of the log may have aborted what was committed.
	for i := range list {
		list[i].First = max(list[i].First, local)
	}
	list = slices.DeleteFunc(list, func(a partitionlog.Aborted) bool { return a.First >= to })
	err := r.withTier(r.p.life, from, wait, func(t tierstore.Reader, _ tierstore.Head) error {
		remote, err := t.Aborted(from, min(to, local))
		for _, a := range remote {
			list = append(list, partitionlog.Aborted{Producer: a.Producer, First: a.First, Last: a.Last})
		}
		return err
	})
	// A replica that began within a transaction knows a later first offset for it.
	slices.SortFunc(list, func(a, b partitionlog.Aborted) int {
		return cmp.Or(cmp.Compare(a.Last, b.Last), cmp.Compare(a.First, b.First))
	})
	return slices.CompactFunc(list, func(a, b partitionlog.Aborted) bool { return a.Last == b.Last }), err
}

// maxTimestamp, as the time of a lookup, is the greatest that a record has.
const maxTimestamp = -3

// findInBothTiers looks up a time. The tier comes second, so that it covers what was evicted meanwhile.
func (r Ref) findInBothTiers(log *persistence.Log, ts int64, findLocal func() (partitionlog.Found, bool, error)) (partitionlog.Found, bool, error) {
	f, ok, err := findLocal()
	if errors.Is(err, persistence.ErrTrimmed) {
		f, ok, err = findLocal()
	}
	if err != nil {
		return f, ok, err
	}
	r.p.producers.Mu.RLock()
	local, head := max(log.Start(), r.p.producers.State.Start()), r.p.tier.Head()
	r.p.producers.Mu.RUnlock()
	if head.Empty() || head.Start >= local || ts == maxTimestamp && ok && head.OlderThan(f.Time) {
		return f, ok, nil
	}
	ctx := r.p.life
	if r.p.Tier != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.p.Tier.Settings().LookupTimeout)
		defer cancel()
	}
	err = r.withTier(ctx, head.End-1, true, func(t tierstore.Reader, h tierstore.Head) (err error) {
		if ts == maxTimestamp {
			if ts, err = t.MaxTime(); err != nil || ts < 0 || ok && ts < f.Time {
				return err
			}
		}
		return t.Since(ts, local, func(b record.Batch) bool {
			if r.p.hiddenRanges().Hide(b.BaseOffset()) {
				return true
			}
			first, found := partitionlog.FirstInBatch(b, ts, h.Start)
			if found {
				f, ok = first, true
			}
			return !found
		})
	})
	return f, ok, err
}

// tierTimeAt is TimeAt for a remote offset. It does not wait for the object store.
func (r Ref) tierTimeAt(from record.Offset) int64 {
	ts := int64(-1)
	_ = r.withTier(r.p.life, from, false, func(t tierstore.Reader, _ tierstore.Head) error {
		ts = t.TimeAt(from)
		return nil
	})
	return ts
}
