package fetcher

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// follower copies one partition during one of its leader epochs. The log end is all that it stores.
type follower struct {
	partition.MirrorRef
	of       *Fetcher
	route    atomic.Pointer[cluster.Route] // nil while the source has no leader for it
	released atomic.Int64                  // see session.Release.End

	// claimed is held by the fetch loop that uses the cursor.
	claimed sync.Mutex
	cursor

	mu          sync.Mutex
	report      session.Progress
	continuedAt time.Time // from when report.CheckedAgo counts
}

func (f *follower) progress() session.Progress {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.report.CheckedAgo = time.Since(f.continuedAt)
	return f.report
}

func (f *follower) sawEnd(sourceEnd int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.report.SourceEnd, f.report.Seen = sourceEnd, time.Now()
}

func (f *follower) mirror() mirror.Topic { return f.of.View().Mirrors[f.ID().Topic] }

func (f *follower) setProblem(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.report.Problem = ""; err != nil {
		f.report.Problem = finding.Describe(err)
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
	if consistent.HoldsPositions(f.ID().Topic) {
		return f.released.Load()
	}
	return math.MaxInt64
}

func (f *follower) rules() followRules {
	m := f.mirror()
	return followRules{
		link: f.of.link, mirror: m, index: f.ID().Index, limit: f.limit(), compacted: f.of.Compacted(m),
		tombstones: session.TombstoneRetention(f.of.SourceConfig(m, "delete.retention.ms")),
	}
}

// position says where to fetch. After anything that may have changed the source's log, that is at
// the last records that both sides should have.
func (f *follower) position(ctx context.Context, to cluster.Route) (at cluster.Position, err error) {
	if err := f.RaiseEpoch(ctx, to.Epoch); err != nil {
		return at, err
	}
	f.start, f.stable, f.next = f.LogStart(), f.LastStable(), f.HighWatermark()
	f.last = nil
	if f.mustCompare(time.Now(), to) {
		f.last, err = lastRecords(f.batchFrom, max(f.start, record.Offset(f.sourceStart)), f.next)
	}
	return cluster.Position{Id: f.ID(), Route: to, Offset: f.fetchOffset()}, err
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
func (f *follower) take(ctx context.Context, source *cluster.Cluster, staleness stalenessFunc, at cluster.Position, answer *kmsg.FetchResponseTopicPartition) error {
	batches, err := cluster.Split(answer.RecordBatches)
	if err != nil {
		return finding.AtSource("read a batch", err)
	}
	got := fetched{at.Offset, answer.LogStartOffset, answer.HighWatermark, batches}
	step, err := f.answered(time.Now(), f.rules(), got)
	if err != nil || step.again {
		return err
	}
	if step.explain {
		if err := f.explainMissing(ctx, source, staleness); err != nil {
			return err
		}
	}
	if step.flag {
		if err := session.Unverified.Record(ctx, f.of.Node, f.ID(), session.MayHaveMissedDeletes+"; run sluice link verify"); err != nil {
			return err
		}
	}
	if err := f.Copy(ctx, f.next, step.batches, step.end); err != nil {
		return err
	}
	if err := f.FollowStart(ctx, step.start); err != nil {
		return err
	}
	f.appended(time.Now(), at.Route, step)
	f.mu.Lock()
	f.report.Checked = true
	f.continuedAt = f.report.Seen
	f.report.Diverged = false
	f.mu.Unlock()
	if stable := int64(f.LastStable()); step.caughtUp && stable < min(answer.LastStableOffset, answer.HighWatermark) {
		err = fmt.Errorf("the transaction at offset %d stays open: the source has compacted its marker away; %s", stable, mirror.Recopy)
	}
	f.setProblem(err)
	return nil
}

// explainMissing returns nil if the source has compacted the log's last batch away.
func (f *follower) explainMissing(ctx context.Context, source *cluster.Cluster, staleness stalenessFunc) error {
	d, err := staleness()
	if err != nil {
		return err
	}
	id := f.ID()
	ends, err := source.Admin.OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{id.Topic: {id.Index: f.last.LeaderEpoch()}})
	end := ends[id.Topic][id.Index]
	if err = errors.Join(err, end.Err); err != nil {
		return finding.AtSource("look up a leader epoch", err)
	}
	return f.checkMissing(d, end.EndOffset)
}

// outOfRange goes on after the source, which holds [start, end), has refused an offset.
func (f *follower) outOfRange(ctx context.Context, staleness stalenessFunc, start, end int64) error {
	d, err := staleness()
	if err != nil {
		return err
	}
	rules := f.rules()
	rules.first = int64(f.of.View().FirstOffset(rules.mirror.ID, rules.index))
	step, err := f.refused(rules, d, start, end)
	if err != nil {
		return err
	}
	if step.gap != "" {
		f.of.Log.Warn("link skips offsets", "link", f.of.link.Name, "partition", f.ID().String(), "reason", step.gap)
		if err := session.Skipped.Record(ctx, f.of.Node, f.ID(), step.gap); err != nil {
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

// gapBatchesMax is how many batches without records a follower looks back over: those of a few restores.
const gapBatchesMax = 2048

// batchReader returns the first batch of a log that ends at or after an offset.
type batchReader func(record.Offset) (record.Batch, error)

// lastRecords returns the last batch in [floor, end) that the source should have too, and a gap
// only if there is no other.
func lastRecords(read batchReader, floor, end record.Offset) (record.Batch, error) {
	if end <= floor {
		return nil, nil
	}
	last, err := read(end - 1)
	for b, n := last, 0; err == nil && b != nil && n < gapBatchesMax; n++ {
		if !cluster.IsGap(b) {
			return b, nil
		}
		b, err = batchBefore(read, floor, b)
	}
	return last, err
}

// batchBefore returns nil if gap is the first from floor on. It has to search: offsets before a gap
// may have no batch, and records from the tier may have replaced its beginning.
func batchBefore(read batchReader, floor record.Offset, gap record.Batch) (before record.Batch, err error) {
	guesses := []record.Offset{gap.BaseOffset(), gap.BaseOffset() - 1}
	// Invariant: a read below low returns an earlier batch, and one at high returns gap.
	for low, high := floor, gap.LastOffset(); low < high; {
		at := low + (high-low)/2
		if len(guesses) > 0 {
			at = min(max(guesses[0], low), high-1)
			guesses = guesses[1:]
		}
		switch b, err := read(at); {
		case err != nil:
			return nil, err
		case b.LastOffset() >= gap.LastOffset():
			high = at
		default:
			before = b
			low = max(at, b.LastOffset()) + 1
		}
	}
	return before, nil
}

// lagMax is how far a mirror partition may be behind its source, and lagEvery how often that is checked.
const lagMax, lagEvery = 10 * time.Second, time.Second

// followerState is one follower at one moment.
type followerState struct {
	id  partition.ID
	end int64
	session.Progress
}

// lags has an entry for each partition of the last step.
type lags map[partition.ID]session.Lag

// step returns the first partition that fails or lags.
func (known *lags) step(now time.Time, followers []followerState) error {
	var found finding.Findings
	next := lags{}
	for _, f := range followers {
		l, ok := (*known)[f.id]
		if !ok {
			l.CaughtUp = now
		}
		l.Observe(f.Progress, f.end)
		next[f.id] = l
		switch behind := now.Sub(l.CaughtUp); {
		case f.Problem != "":
			found.Problems = append(found.Problems, finding.Problem{Topic: f.id.String(), Text: f.Problem})
		case behind > lagMax:
			found.Fail(f.id.String(), fmt.Errorf("it is %v behind the source; check the source, the network and the link's throttle", behind.Round(time.Second)))
		}
	}
	*known = next
	return found.Err()
}

// watch reports the partitions that fail or lag as stalled work, until ctx ends.
func (f *Fetcher) watch(ctx context.Context) {
	copying := session.NewWork(f.run, "copying the records", f.link.Name)
	defer copying.Done()
	var known lags
	for ; ctx.Err() == nil; backoff.Sleep(ctx, lagEvery) {
		var followers []followerState
		for _, p := range f.all() {
			state := followerState{p.ID(), int64(p.HighWatermark()), p.progress()}
			state.SourceEnd = min(state.SourceEnd, p.limit()) // link-sync tells of late checkpoints
			followers = append(followers, state)
		}
		copying.Attempted(known.step(time.Now(), followers))
	}
}
