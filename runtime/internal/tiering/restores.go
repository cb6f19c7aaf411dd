package tiering

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/ownership"
	"github.com/sluicehq/sluice/topologies"
)

// order is a restore in progress. It is in the metadata from the first change to the last, so
// that the next controller can finish it. It keeps the decisions that those changes would falsify.
type order struct {
	TierRestore
	// Whole says that the cluster becomes a continuation of the source. Otherwise it only gains topics.
	Whole bool `json:"whole,omitempty"`
	// Same says that the cluster is a copy of the source already, from backup files or a snapshot.
	Same bool `json:"same,omitempty"`
	// Newer says that the source's metadata replaces the cluster's, and NewerPoint that its group offsets do.
	Newer      bool `json:"newer,omitempty"`
	NewerPoint bool `json:"newerPoint,omitempty"`
	// Generation is the id of the one to begin; "" if the nodes have begun it, with its offset gaps.
	Generation string `json:"generation,omitempty"`
	// Created are the topics that a restore of chosen topics creates.
	Created []controller.TopicID `json:"created,omitempty"`
	// Replaced are notes on the topics and passwords that the cluster gives up.
	Replaced []string `json:"replaced,omitempty"`
	// Undeleted are the topics that stay although the source had deleted them, and Retention the configs that stay although it had lowered them.
	Undeleted []controller.TopicID                     `json:"undeleted,omitempty"`
	Retention map[controller.TopicID]map[string]string `json:"retention,omitempty"`
	// Finished says that only the fence is left to lift.
	Finished bool `json:"finished,omitempty"`
}

// refusedPause is how long the controller leaves a restore alone that needs the operator.
const refusedPause = 30 * time.Second

// restores runs the controller's restores, in the goroutine of Service.drive.
type restores struct {
	*env
	guard       *guard
	step        atomic.Pointer[string]
	done, total atomic.Int64
	// relayed is the controller's progress, while a command waits on this node.
	relayed atomic.Pointer[restoreProgress]
	retryAt time.Time // belongs to pass
}

func (rs *restores) progress() restoreProgress {
	if step := rs.step.Load(); step != nil {
		return restoreProgress{*step, rs.done.Load(), rs.total.Load()}
	}
	return restoreProgress{}
}

func (rs *restores) describe(status *TierStatus) {
	p := cmp.Or(rs.relayed.Load(), new(rs.progress()))
	status.RestoreStep, status.RestoreDone, status.RestoreTotal = p.Step, p.Done, p.Total
}

// show sets the progress to the start of a step with so many partitions.
func (rs *restores) show(step string, total int) {
	rs.done.Store(0)
	rs.total.Store(int64(total))
	rs.step.Store(&step)
}

// behind reports that the cluster is fenced until it has caught up with the store.
func (v *view) behind() bool {
	return v.Fence().Kind == lineage.Restoring && v.Fence().By == ownership.ByTier
}

// pass has the controller restore a cluster that is behind, and finish what was interrupted.
func (rs *restores) pass(ctx context.Context) {
	if v := rs.view(); !v.behind() && v.order == nil || !rs.isController() || time.Now().Before(rs.retryAt) {
		return
	}
	err := rs.asController(ctx, func(ctx context.Context) error {
		_, err := rs.attempt(ctx, TierRestore{}, true)
		return err
	})
	rs.retryAt = time.Now().Add(pollMax)
	if err == nil || errors.Is(err, controller.ErrNotController) {
		return
	}
	if errors.Is(err, ErrRefused) {
		rs.retryAt = time.Now().Add(refusedPause)
	}
	v, _ := rs.freshView(ctx)
	waits := fence(lineage.Restoring, "the cluster may be behind its tier, and cannot catch up: %s", topologies.Redact(err.Error()))
	if v.order == nil && !errors.Is(err, ErrRefused) || errors.Is(err, errNoCatalog) {
		waits.Why += ". If the store is gone for good, run sluice cluster unfence --accept-loss"
	}
	if v.Fence() != waits {
		rs.Log.Error("cannot restore from the tier; retrying", "err", err)
		if v.behind() {
			_ = rs.controller().SetFence(ctx, waits) // it only explains
		}
	}
}

// attempt fails with controller.ErrObjectChanged if it has to begin again.
func (rs *restores) attempt(ctx context.Context, q TierRestore, automatic bool) (TierRestored, error) {
	rs.awaitNone(ctx, func(r PeerReport) bool { return r.Restoring })
	v, err := rs.freshView(ctx)
	if err != nil || automatic && !v.behind() && v.order == nil {
		return TierRestored{}, err
	}
	r := &restorer{restores: rs, order: order{TierRestore: q}, before: v, automatic: automatic}
	if v.order != nil {
		if !automatic && !slices.Equal(q.Topics, v.order.Topics) {
			return TierRestored{}, refusal("another restore is not complete; repeat it first, with --topics=%s", strings.Join(v.order.Topics, ","))
		}
		r.order = *v.order
		r.DryRun, r.AcceptLoss = q.DryRun, q.AcceptLoss || r.AcceptLoss
		r.ReplaceExisting = r.ReplaceExisting || q.ReplaceExisting
	}
	if err = r.run(ctx); err == nil && q.OffsetGap != nil {
		r.noteNarrowerGap(*q.OffsetGap)
	}
	return r.report, err
}
