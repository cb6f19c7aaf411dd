package link

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/record"
)

// follower copies one partition during one of its leader epochs. The log end is all that it stores.
type follower struct {
	partition.MirrorRef
	of       *fetcher
	route    atomic.Pointer[route] // nil while the source has no leader for it
	released atomic.Int64          // see release.End

	// claimed is held by the fetch loop that uses the cursor.
	claimed sync.Mutex
	cursor

	mu     sync.Mutex
	report progress
}

// progress is what a follower tells others.
type progress struct {
	SourceEnd  int64
	Seen       time.Time
	Checked    bool // the source has continued this log
	CheckedAgo time.Duration
	checkedAt  time.Time
	Diverged   bool
	Problem    string
}

func (f *follower) progress() progress {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.report.CheckedAgo = time.Since(f.report.checkedAt)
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
	if f.report.Problem = ""; err != nil {
		f.report.Problem = describe(err)
	}
}

// fail has the log compared with the source again, a little later.
func (f *follower) fail(err error) {
	if !f.failed(time.Now(), err) {
		return
	}
	f.setProblem(err)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.report.Diverged = f.diverged
}

// limit is the offset up to which the follower may copy.
func (f *follower) limit() int64 {
	if holdsPositions(f.ID().Topic) {
		return f.released.Load()
	}
	return math.MaxInt64
}

func (f *follower) rules() followRules {
	m := f.mirror()
	return followRules{
		link: f.of.link, mirror: m, index: f.ID().Index, limit: f.limit(), compacted: m.compacted(f.of.Service),
		tombstones: tombstoneLife(m.config(f.of.Service, "delete.retention.ms")),
	}
}

// tombstoneLife reads a value of delete.retention.ms as compaction does.
func tombstoneLife(config string) time.Duration {
	ms, _ := strconv.ParseInt(config, 10, 64) // it was checked
	return period.Tombstones.Of(time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond)
}

// position says where to fetch. After anything that may have changed the source's log, that is at
// the last records that both sides should have.
func (f *follower) position(ctx context.Context, to route) (at position, err error) {
	if err := f.RaiseEpoch(ctx, to.epoch); err != nil {
		return at, err
	}
	f.start, f.stable, f.next = f.LogStart(), f.LastStable(), f.HighWatermark()
	f.last = nil
	if f.mustCompare(time.Now(), to) {
		f.last, err = lastRecords(f.batchFrom, max(f.start, record.Offset(f.sourceStart)), f.next)
	}
	return position{f.ID(), to, f.fetchOffset()}, err
}

func (f *follower) batchFrom(offset record.Offset) (record.Batch, error) {
	data, err := f.Read(offset, f.next, 1, nil)
	if err != nil {
		return nil, err
	}
	b, _, err := record.Split(data)
	return b, err
}

// take appends what the source has answered.
func (f *follower) take(ctx context.Context, source *cluster, doubts doubts, at position, answer *kmsg.FetchResponseTopicPartition) error {
	batches, err := split(answer.RecordBatches)
	if err != nil {
		return atSource("read a batch", err)
	}
	got := fetched{at.offset, answer.LogStartOffset, answer.HighWatermark, batches}
	step, err := f.answered(time.Now(), f.rules(), got)
	if err != nil || step.again {
		return err
	}
	if step.explain {
		if err := f.explainMissing(ctx, source, doubts); err != nil {
			return err
		}
	}
	if step.flag {
		if err := unverified.record(ctx, f.of.Service, f.ID(), mayHaveMissedDeletes+"; run sluice link verify"); err != nil {
			return err
		}
	}
	if err := f.Copy(ctx, f.next, step.batches, step.end); err != nil {
		return err
	}
	if err := f.FollowStart(ctx, step.start); err != nil {
		return err
	}
	f.appended(time.Now(), at.route, step)
	f.mu.Lock()
	f.report.Checked = true
	f.report.checkedAt = f.report.Seen
	f.report.Diverged = false
	f.mu.Unlock()
	if stable := int64(f.LastStable()); step.caughtUp && stable < min(answer.LastStableOffset, answer.HighWatermark) {
		err = fmt.Errorf("the transaction at offset %d stays open: the source has compacted its marker away; %s", stable, recopy)
	}
	f.setProblem(err)
	return nil
}

// explainMissing returns nil if the source has compacted the log's last batch away.
func (f *follower) explainMissing(ctx context.Context, source *cluster, doubts doubts) error {
	d, err := doubts()
	if err != nil {
		return err
	}
	id := f.ID()
	ends, err := source.admin.OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{id.Topic: {id.Index: f.last.LeaderEpoch()}})
	end := ends[id.Topic][id.Index]
	if err = errors.Join(err, end.Err); err != nil {
		return atSource("look up a leader epoch", err)
	}
	return f.checkMissing(d, end.EndOffset)
}

// outOfRange goes on after the source, which holds [start, end), has refused an offset.
func (f *follower) outOfRange(ctx context.Context, doubts doubts, start, end int64) error {
	d, err := doubts()
	if err != nil {
		return err
	}
	rules := f.rules()
	rules.first = int64(f.of.view().FirstOffset(rules.mirror.ID, rules.index))
	step, err := f.refused(rules, d, start, end)
	if err != nil {
		return err
	}
	if step.gap != "" {
		f.of.Log.Warn("link skips offsets", "link", f.of.link.Name, "partition", f.ID().String(), "reason", step.gap)
		if err := skipped.record(ctx, f.of.Service, f.ID(), step.gap); err != nil {
			return err
		}
	}
	if step.clear {
		if err := f.Clear(ctx); err != nil {
			return err
		}
	}
	f.sourceStart = start
	return nil
}
