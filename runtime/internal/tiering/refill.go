package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/internal/repaired"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// parallelRefills is how many partitions of a node download at once, a block each.
	parallelRefills = 8
	// refillsMax keeps a request below the limit of its body.
	refillsMax = 10_000
	// refillTurn is after how long a node answers, although it is not done.
	refillTurn = 20 * time.Second
)

// comparison asks whether a partition has the store's last batch, and the offsets below Reached.
type comparison struct {
	place
	Last    tiered.BatchID
	Reached record.Offset
	// Lowered are retention configs to try on it.
	Lowered map[string]string `json:",omitempty"`
}

// compared answers a comparison.
type compared struct {
	place
	Has, Reached           bool
	Last                   tiered.BatchID // its last records on the disk
	Start, LocalStart, End record.Offset
	Epoch                  int32
	Compacted, Refilling   bool
	Peak                   lineage.Peak
	StoredAt               int64 // of Last, in ms; not positive if that is unknown
	// Retained is where its own retention would begin its local log. WouldExpire says that Lowered would delete more records.
	Retained       record.Offset
	RetentionBytes int64
	WouldExpire    bool
	// UnexpiredEnd is the end of its tier, or 0 if all of that is older than retention.ms.
	UnexpiredEnd record.Offset `json:",omitempty"`
	// Dropped are the offsets that a repair has dropped.
	Dropped []repaired.Range `json:",omitempty"`
	// Gaps are the widest gaps of its local log, of any cause. It is nil from an earlier release, and while it waits for the store.
	Gaps []repaired.Range
}

// tryRetention needs Last.
func (c *compared) tryRetention(ref partition.Ref, lowered map[string]string) (err error) {
	c.RetentionBytes = ref.Config().Retention.Bytes
	head, age := ref.Tier().Head(), ref.Config().Retention.Age
	if !head.Empty() && (age < 0 || !head.OlderThan(time.Now().Add(-age).UnixMilli())) {
		c.UnexpiredEnd = head.End
	}
	if c.Retained, err = ref.Tier().Retained(ref.Config(), time.Now()); err != nil || lowered == nil {
		return err
	}
	config, err := partition.ParseConfig(lowered)
	if err != nil {
		return err
	}
	start, err := ref.Tier().Retained(config, time.Now())
	c.WouldExpire = min(start, c.Last.End) > c.Retained
	return err
}

func (e *env) compare(list []comparison) (answers []compared) {
	for _, q := range list {
		ref, ok := e.leading(q.place)
		if !ok {
			continue
		}
		c := compared{place: q.place, Start: ref.LogStart(), LocalStart: ref.LocalStart(), End: ref.HighWatermark(), Epoch: ref.LeaderEpoch(), Compacted: ref.Config().Compact}
		c.Refilling = ref.Tier().Head().Refilling
		var errs [4]error
		c.Has, errs[0] = ref.Tier().Has(q.Last)
		c.Reached, errs[1] = ref.Tier().Has(tiered.BatchID{End: q.Reached})
		c.Last, errs[2] = ref.Tier().LastRecords()
		c.Peak, c.StoredAt = ref.Peak(), ref.Tier().StoredAt(c.Last.End-1)
		errs[3] = c.tryRetention(ref, q.Lowered)
		c.Dropped, c.Gaps = ref.Tier().Dropped(), localGaps(ref)
		if err := errors.Join(errs[:]...); err != nil {
			e.Log.Warn("cannot compare a partition with the store", "partition", ref.ID(), "err", err)
			continue
		}
		answers = append(answers, c)
	}
	return answers
}

// refill is what the leader of a partition does in a restore, or after losing its log. It goes by
// the log's end, so any leader can repeat or continue it.
type refill struct {
	place
	// Epoch is what its leader epoch must exceed.
	Epoch int32
	// With Tiered, it continues the store's tier, which ends at TierEnd.
	Tiered  bool
	TierEnd record.Offset
	// It copies the backup up to End, skips the offsets up to Next, and then begins at Start.
	Start, End, Next record.Offset
	// Stage has it only upload its own records from Start to End, for the log that will replace it.
	Stage bool `json:",omitempty"`
	// Below StagedEnd it copies those instead of the backup. Hole says that they end before it.
	StagedEnd record.Offset `json:",omitempty"`
	Hole      bool          `json:",omitempty"`
	// Mirror says that its source will end its open transactions.
	Mirror bool
	// Peak is that of the source's log; 0 keeps its own.
	Peak lineage.Peak `json:",omitempty"`
	partition.SavedState
}

// refilled answers a refill, which is done unless it has a Failure.
type refilled struct {
	place
	End              record.Offset
	Problem, Failure string
	// Replaced are the offsets of intact batches that gave way to abort markers.
	Replaced []string `json:",omitempty"`
}

// addTo returns the problem to report, given the one that was known before this turn.
func (r refilled) addTo(known string) string {
	problem := cmp.Or(known, r.Problem)
	if len(r.Replaced) > 0 {
		problem += "; markers that abort the transactions open there replace offsets " + plural.Some(r.Replaced, 3)
	}
	return problem
}

var errTurnOver = errors.New("the copy goes on")

func (e *env) refill(ctx context.Context, list []refill, sources []tiered.IncarnationID) (results []refilled) {
	var mu sync.Mutex
	var all task.Group
	slots, until := semaphore.NewWeighted(parallelRefills), time.Now().Add(refillTurn)
	for _, job := range list {
		ref, ok := e.leading(job.place)
		if !ok || !e.view().restoring(job.Topic) || time.Now().After(until) || slots.Acquire(ctx, 1) != nil {
			continue
		}
		all.Start(func() {
			defer slots.Release(1)
			r := refiller{refill: job, env: e, log: partition.MirrorRef{Ref: ref, Epoch: ref.LeaderEpoch()}, sources: sources, until: until}
			end, err := r.run(ctx)
			result := refilled{place: job.place, End: end, Problem: r.problem, Replaced: r.replaced}
			if err != nil {
				result.Failure = err.Error()
			}
			mu.Lock()
			defer mu.Unlock()
			results = append(results, result)
		})
	}
	all.Wait()
	return results
}

type refiller struct {
	refill
	env     *env
	log     partition.MirrorRef
	sources []tiered.IncarnationID
	until   time.Time
	problem string
	// abortLost says that offsets which may have an abort marker were left out since the last batch.
	abortLost bool
	replaced  []string // see refilled.Replaced
}

// run returns how far it has got.
func (r *refiller) run(ctx context.Context) (end record.Offset, err error) {
	if r.Stage {
		return r.stage(ctx)
	}
	if err = r.fill(ctx); err == nil {
		err = r.log.EndRefill(ctx)
	}
	return r.log.HighWatermark(), err
}

func (r *refiller) stage(ctx context.Context) (record.Offset, error) {
	log, limit := r.log.Tier(), min(max(r.env.UploadBytes/parallelRefills, minObjectBytes), tiered.MaxObjectBytes)
	end, err := r.env.tier.Stage(ctx, log.Partition(), log, max(r.Start, r.log.LocalStart()), r.End, limit, r.until)
	if err == nil && end < r.End {
		err = errTurnOver
	}
	return end, err
}

func (r *refiller) fill(ctx context.Context) error {
	err := r.log.RaiseEpoch(ctx, r.Epoch)
	if head := r.log.Tier().Head(); err == nil && r.Tiered && (head.End < r.TierEnd || head.Lineage == 0) {
		err = r.continueTier(ctx)
	}
	if err == nil && r.log.HighWatermark() < r.StagedEnd {
		err = r.copyStaged(ctx)
	}
	if err == nil && r.log.HighWatermark() < r.End {
		err = r.copyBackup(ctx)
	}
	if err == nil && r.Mirror { // a marker would be a batch that its source lacks
		err = r.log.Copy(ctx, r.log.HighWatermark(), nil, r.Next)
	} else if err == nil {
		err = r.log.CopyGap(ctx, r.Next)
	}
	if err == nil && r.Peak > 0 {
		err = r.log.Tier().SetPeak(ctx, r.Peak)
	}
	if r.problem != "" { // the state may count the lost records as written
		r.SavedState = partition.SavedState{}
	}
	if err == nil && !r.Mirror {
		err = r.log.EndRestore(ctx, r.SavedState)
	}
	if err != nil {
		return err
	}
	return r.log.FollowStart(ctx, r.Start)
}

func (r *refiller) continueTier(ctx context.Context) error {
	sources := r.sources
	if r.TierEnd == 0 { // a manifest may be another log's; see source.holders
		sources = nil
	}
	found, err := r.env.tier.Find(ctx, r.in(r.log.ID().Topic, false), sources)
	if err != nil {
		return err
	}
	if found.Next < r.TierEnd {
		return fmt.Errorf("its manifest has gone from the store: %s", found.Problem)
	}
	leader, err := r.log.Tier().Confirm(ctx)
	if err != nil {
		return err
	}
	head := found.Head()
	head.Term = leader.Term
	head.Start, head.End = min(head.Start, r.TierEnd), r.TierEnd // a source that runs has gone on
	return r.log.Tier().ContinueFrom(ctx, leader.HighWatermark, head, head.End)
}

func (r *refiller) copyBackup(ctx context.Context) error {
	found, err := r.env.tier.Find(ctx, r.in(r.log.ID().Topic, true), r.sources)
	if err != nil {
		return err
	}
	if found.Next < r.End {
		r.problem = fmt.Sprintf("offsets %d to %d have gone from the store meanwhile", max(found.Next, r.TierEnd), r.End-1)
	}
	return r.replay(ctx, found, max(r.Start, r.StagedEnd), r.End)
}

func (r *refiller) copyStaged(ctx context.Context) error {
	found, err := r.env.findStaged(ctx, r.place, r.log.ID().Topic)
	if err != nil {
		return err
	}
	if !found.Found() {
		r.problem = fmt.Sprintf("its trimmed records below offset %d have gone from the store; restore the same backup again", r.StagedEnd)
	}
	return r.replay(ctx, found, r.Start, r.StagedEnd)
}

// replay appends the batches that end in (from, to], as far as the log lacks them.
func (r *refiller) replay(ctx context.Context, found tiered.Recoverable, from, to record.Offset) error {
	next := r.log.HighWatermark()
	unreadable, err := found.ReplayTransactions(ctx, max(next, from), to, func(batches []record.Batch) error {
		// Where retention has deleted a part of a batch, two objects may have it.
		taken := func(b record.Batch) bool { return b.BaseOffset() < next }
		if batches = slices.DeleteFunc(batches, taken); len(batches) == 0 {
			return nil
		}
		// A transaction may have been aborted in the hole, and its producer's next marker must not commit it.
		// Any open one may be it, so markers for which the hole has no room take the offsets after it.
		if r.abortLost || r.Hole && next < r.StagedEnd && from >= r.StagedEnd {
			if err := r.log.AbortTransactions(ctx, max(to, r.End)); err != nil {
				return err
			}
			r.abortLost, next = false, r.log.HighWatermark()
		}
		for len(batches) > 0 && taken(batches[0]) {
			r.replaced = append(r.replaced, fmt.Sprintf("%d to %d", batches[0].BaseOffset(), batches[0].LastOffset()))
			batches = batches[1:]
		}
		if len(batches) == 0 {
			return nil
		}
		end := batches[len(batches)-1].LastOffset() + 1
		if err := r.log.Copy(ctx, next, batches, end); err != nil {
			return err
		}
		if next = end; time.Now().After(r.until) {
			return errTurnOver
		}
		return nil
	}, func() { r.abortLost = true })
	if len(unreadable) > 0 {
		r.problem = fmt.Sprintf("the object of offsets %d to %d is missing or damaged (such ranges: %d)", unreadable[0].First, unreadable[0].End-1, len(unreadable))
	}
	if len(r.replaced) > 0 {
		r.problem = cmp.Or(r.problem, "the store lacks some offsets")
	}
	return err
}
