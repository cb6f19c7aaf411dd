package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
)

var errTurnOver = errors.New("the copy goes on")

type refiller struct {
	peer.Refill
	env     *Env
	log     partition.MirrorRef
	sources []tierstore.IncarnationID
	until   time.Time
	problem string
	// abortLost says that offsets which may have an abort marker were left out since the last batch.
	abortLost bool
	replaced  []string // see peer.Refilled.Replaced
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
	log, limit := r.log.Tier(), min(max(r.env.UploadBytes/parallelRefills, tierstore.MinObjectBytes), tierstore.MaxObjectBytes)
	end, err := r.env.Tier.Stage(ctx, log.Partition(), log, max(r.Start, r.log.LocalStart()), r.End, limit, r.until)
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
	found, err := r.env.Tier.Find(ctx, r.In(r.log.ID().Topic, false), sources)
	if err != nil {
		return err
	}
	if found.Next < r.TierEnd {
		return fmt.Errorf("its manifest has gone from the tier: %s", found.Problem)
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
	found, err := r.env.Tier.Find(ctx, r.In(r.log.ID().Topic, true), r.sources)
	if err != nil {
		return err
	}
	if found.Next < r.End {
		r.problem = fmt.Sprintf("offsets %d to %d have gone from the tier meanwhile", max(found.Next, r.TierEnd), r.End-1)
	}
	return r.replay(ctx, found, max(r.Start, r.StagedEnd), r.End)
}

func (r *refiller) copyStaged(ctx context.Context) error {
	found, err := findStaged(ctx, r.env.Tier, r.env.Cluster.View(), r.Place, r.log.ID().Topic)
	if err != nil {
		return err
	}
	if !found.Found() {
		r.problem = fmt.Sprintf("its trimmed records below offset %d have gone from the tier; restore the same backup again", r.StagedEnd)
	}
	return r.replay(ctx, found, r.Start, r.StagedEnd)
}

// replay appends the batches that end in (from, to], as far as the log lacks them.
func (r *refiller) replay(ctx context.Context, found tierstore.Recoverable, from, to record.Offset) error {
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
		r.problem = cmp.Or(r.problem, "the tier lacks some offsets")
	}
	return err
}

func findStaged(ctx context.Context, tier *tierstore.Tier, v *metadata.View, at peer.Place, topic string) (tierstore.Recoverable, error) {
	p := at.In(topic, false)
	p.Staged = true
	return tier.Find(ctx, p, []tierstore.IncarnationID{v.State.Current().ID})
}
