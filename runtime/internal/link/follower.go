package link

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/record"
)

// recheckAfter is the pause in fetching after which the source may have restarted unnoticed.
const recheckAfter = 10 * time.Second

const recopy = "delete the topic here to copy it again, or keep it with sluice link failover --topics"

// errDiverged stops a partition: committed records cannot be taken back.
var errDiverged = errors.New("the source was truncated or recreated, or this log was restored; " + recopy)

// follower copies one partition during one of its leader epochs. The log end is its only checkpoint.
type follower struct {
	partition.MirrorRef
	of    *fetcher
	route atomic.Pointer[route] // nil while the source has no leader for it

	// claimed is held by the fetch loop that uses the fields below.
	claimed sync.Mutex
	next    record.Offset // the log end when the fetch was sent
	// last is the log's last batch, while it has to be compared with the source's.
	last        record.Batch
	checked     time.Time // when the source last continued this log; zero after an error
	checkedAt   route
	sourceStart int64 // to fetch from, after the source has refused a lower offset
	diverged    bool
	retryAt     time.Time
	caughtUp    time.Time
	flagged     bool // as unverified, since it last caught up

	mu     sync.Mutex
	report progress
}

// progress is what a follower tells others.
type progress struct {
	SourceEnd int64
	Seen      time.Time
	Checked   bool // the source has continued this log
	Problem   string
	Since     time.Time // of Problem
}

func (f *follower) progress() progress {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.report
}

func (f *follower) sawEnd(sourceEnd int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.report.SourceEnd, f.report.Seen = sourceEnd, time.Now()
}

func (f *follower) mirror() mirror { return f.of.view().mirrors[f.ID().Topic] }

func (f *follower) setProblem(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.report.Problem == "" {
		f.report.Since = time.Now()
	}
	if f.report.Problem = ""; err != nil {
		f.report.Problem = describe(err)
	}
}

// fail has the log compared with the source again, a little later.
func (f *follower) fail(err error) {
	f.checked, f.retryAt = time.Time{}, time.Now().Add(reconcileEvery)
	if errors.Is(err, partition.ErrNotLeader) || errors.Is(err, partition.ErrFencedLeaderEpoch) || errors.Is(err, context.Canceled) {
		return
	}
	f.diverged = f.diverged || errors.Is(err, errDiverged)
	f.setProblem(err)
	f.retryAt = f.retryAt.Add(min(time.Since(f.progress().Since)/4, 3*time.Second))
}

// position says where to fetch. After anything that may have changed the source's log, that is at
// the last batch that both sides should have.
func (f *follower) position(ctx context.Context, to route) (position, error) {
	if err := f.RaiseEpoch(ctx, to.epoch); err != nil {
		return position{}, err
	}
	f.next, f.last = f.HighWatermark(), nil
	from := f.next
	if (to != f.checkedAt || time.Since(f.checked) > recheckAfter) && f.next > max(f.LogStart(), record.Offset(f.sourceStart)) {
		data, err := f.Read(f.next-1, f.next, 1, nil)
		if err == nil {
			f.last, _, err = record.Split(data)
		}
		if err != nil {
			return position{}, err
		}
		from = max(f.last.BaseOffset(), f.LogStart())
	}
	return position{f.ID(), to, max(int64(from), f.sourceStart)}, nil
}

// take appends what the source has answered.
func (f *follower) take(ctx context.Context, source *cluster, at position, answer *kmsg.FetchResponseTopicPartition) error {
	batches, err := split(answer.RecordBatches)
	if err != nil {
		return atSource("read a batch", err)
	}
	if answer.LogStartOffset >= 0 && answer.LogStartOffset < f.sourceStart {
		f.sourceStart = 0 // a new leader has more
		return nil
	}
	if f.last != nil {
		if len(batches) == 0 && answer.HighWatermark > at.offset {
			return nil // the response had no room for it
		}
		if err := f.compare(ctx, source, batches, answer.HighWatermark); err != nil {
			return err
		}
		f.diverged = false
	}
	if f.diverged { // and the source has deleted the batch that showed it
		return errDiverged
	}
	batches = slices.DeleteFunc(batches, func(b record.Batch) bool { return b.LastOffset() < f.next })
	end := f.next
	if answer.HighWatermark == at.offset { // an empty log keeps its offsets too
		end = record.Offset(at.offset)
	}
	if err := f.flagMissedDeletes(ctx, batches); err != nil {
		return err
	}
	if err := f.Copy(ctx, f.next, batches, end); err != nil {
		return err
	}
	if err := f.FollowStart(ctx, record.Offset(answer.LogStartOffset)); err != nil {
		return err
	}
	f.checked, f.checkedAt, f.last = time.Now(), at.route, nil
	if int64(f.HighWatermark()) >= answer.HighWatermark {
		f.caughtUp, f.flagged = f.checked, false
	}
	f.mu.Lock()
	f.report.Checked = true
	f.mu.Unlock()
	if stable := int64(f.LastStable()); int64(f.HighWatermark()) >= answer.HighWatermark && stable < min(answer.LastStableOffset, answer.HighWatermark) {
		err = fmt.Errorf("the transaction at offset %d stays open: the source has compacted its marker away; %s", stable, recopy)
	}
	f.setProblem(err)
	return nil
}

// flagMissedDeletes asks for a verify if the source may have dropped tombstones or markers that
// belong to records which are here.
func (f *follower) flagMissedDeletes(ctx context.Context, batches []record.Batch) error {
	if f.flagged || f.next == f.LogStart() || !thinned(f.next, batches) {
		return nil
	}
	m := f.mirror()
	kept, _ := strconv.ParseInt(m.config(f.of.Service, "delete.retention.ms"), 10, 64) // it was checked
	kept = period.Tombstones.Of(time.Duration(min(kept, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond).Milliseconds()
	if !m.compacted(f.of.Service) || time.Now().UnixMilli()-max(m.Created, f.caughtUp.UnixMilli()) < kept {
		return nil
	}
	err := unverified.record(ctx, f.of.Service, f.ID(), mayHaveMissedDeletes+"; run sluice link verify")
	f.flagged = err == nil
	return err
}

// compare checks that the source still has the log's last batch, or has compacted it.
func (f *follower) compare(ctx context.Context, source *cluster, batches []record.Batch, sourceEnd int64) error {
	if sourceEnd < int64(f.next) {
		return f.shorter(sourceEnd)
	}
	found := false
	for _, b := range batches {
		if b.BaseOffset() >= f.next || isGap(b) {
			continue
		}
		same, different, extra, err := overlap(f.last, b)
		if err != nil {
			return err
		}
		// Each replica of the source compacts on its own, so a new leader may have more.
		if found = found || same > 0; different > 0 || extra > 0 && !f.mirror().compacted(f.of.Service) {
			return fmt.Errorf("the source has other records at offset %d: %w", b.BaseOffset(), errDiverged)
		}
	}
	if found || f.last.Blank() || f.last.LeaderEpoch() < 0 {
		return nil
	}
	id := f.ID()
	ends, err := source.admin.OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{id.Topic: {id.Index: f.last.LeaderEpoch()}})
	end := ends[id.Topic][id.Index]
	if err = errors.Join(err, end.Err); err != nil {
		return atSource("look up a leader epoch", err)
	}
	if end.EndOffset < int64(f.next) {
		return fmt.Errorf("leader epoch %d ends at offset %d at the source, and at %d here: %w", f.last.LeaderEpoch(), end.EndOffset, f.next, errDiverged)
	}
	return nil
}

func (f *follower) shorter(sourceEnd int64) error {
	return fmt.Errorf("the source ends at offset %d, and the copy at %d: %w", sourceEnd, f.next, errDiverged)
}

// outOfRange goes on after the source, which holds [start, end), has refused an offset.
func (f *follower) outOfRange(ctx context.Context, start, end int64) error {
	if end < int64(f.next) {
		return f.shorter(end)
	}
	if missed := max(int64(f.next), offsetAt(f.mirror().Starts, f.ID().Index)); start > missed {
		if err := f.acceptGap(ctx, missed, start); err != nil {
			return err
		}
	}
	if start > int64(f.next) && f.next > 0 {
		if err := f.Clear(ctx); err != nil {
			return err
		}
	}
	f.sourceStart = start
	return nil
}

// acceptGap decides on the offsets [from, to), which the source has deleted.
func (f *follower) acceptGap(ctx context.Context, from, to int64) error {
	gap, link := fmt.Sprintf("the source deleted offsets %d to %d before they were copied", from, to-1), f.of.link
	switch {
	case f.diverged:
		return errDiverged
	case purgedByOwner(f.ID().Topic):
		return nil
	case !link.SkipGaps && f.next > 0: // an empty log has nothing to lose by going on
		return errors.New(gap + "; go on without them with sluice link update " + link.Name + " --skip-gaps")
	}
	f.of.Log.Warn("link skips offsets", "link", link.Name, "partition", f.ID().String(), "reason", gap)
	return skipped.record(ctx, f.of.Service, f.ID(), gap)
}

// purgedByOwner reports whether the topic's only reader deletes what it no longer needs, as Kafka
// Streams and topic channels do.
func purgedByOwner(topic string) bool {
	return strings.HasSuffix(topic, "-repartition") || strings.HasPrefix(topic, statePrefix)
}
