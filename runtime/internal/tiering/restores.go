package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/topologies"
)

// order is a restore in progress. It is in the metadata from the first change to the last, so
// that any node can finish it. It keeps the decisions that those changes would falsify.
type order struct {
	TierRestore
	Node int32 `json:"node"` // that works on it
	// Whole says that the cluster becomes a continuation of the source. Otherwise it only gains topics.
	Whole bool `json:"whole,omitempty"`
	// Same says that the cluster is a copy of the source already, from backup files or a snapshot.
	Same bool `json:"same,omitempty"`
	// Newer says that the source's metadata replaces the cluster's, and NewerPoint that its group offsets do.
	Newer      bool `json:"newer,omitempty"`
	NewerPoint bool `json:"newerPoint,omitempty"`
	// Generation is the id of the one to begin; "" if the nodes have begun it, with its offset gaps.
	Generation string `json:"generation,omitempty"`
	// Finished says that only the fence is left to lift.
	Finished bool `json:"finished,omitempty"`
}

// refusedPause is how long the controller leaves a restore alone that needs the operator.
const refusedPause = 30 * time.Second

// restores runs a node's restores and take-overs, one at a time.
type restores struct {
	*env
	turn *semaphore.Weighted
	// active says that this node works on the order.
	active      atomic.Bool
	step        atomic.Pointer[string]
	done, total atomic.Int64
	retryAt     time.Time // belongs to pass
}

func newRestores(e *env) *restores { return &restores{env: e, turn: semaphore.NewWeighted(1)} }

func (rs *restores) describe(status *TierStatus) {
	if step := rs.step.Load(); step != nil {
		status.RestoreStep, status.RestoreDone, status.RestoreTotal = *step, rs.done.Load(), rs.total.Load()
	}
}

// show sets the progress to the start of a step with so many partitions.
func (rs *restores) show(step string, total int) {
	rs.done.Store(0)
	rs.total.Store(int64(total))
	rs.step.Store(&step)
}

// awaitTurn returns what ends the turn.
func (s *Service) awaitTurn(ctx context.Context) (release func(), err error) {
	if s == nil {
		return nil, s.running()
	}
	// A node is ready a moment before this service runs.
	if err = persist(ctx, leadersWait, s.running); err == nil {
		err = s.restores.turn.Acquire(ctx, 1)
	}
	return s.restores.release, err
}

func (rs *restores) release() {
	rs.step.Store(nil)
	rs.turn.Release(1)
}

// Restore brings the cluster up to the newest that it and the store have, or restores chosen topics.
// It changes none of the source's files. If a restore is in progress, it finishes that one.
func (s *Service) Restore(ctx context.Context, q TierRestore) (TierRestored, error) {
	release, err := s.awaitTurn(ctx)
	if err != nil {
		return TierRestored{}, err
	}
	defer release()
	for {
		report, err := s.restores.attempt(ctx, q, false)
		if err == nil {
			return report, nil
		}
		if !errors.Is(err, controller.ErrObjectChanged) || sleep(ctx, time.Second) != nil {
			return report, fmt.Errorf("restore from the tier: %w", err)
		}
	}
}

// behind reports that the cluster is fenced until it has caught up with the store.
func (v *view) behind() bool {
	return v.Fence().Kind == lineage.Restoring && v.Fence().By == fenceOwner
}

// pass has the controller restore a cluster that is behind, and finish what was interrupted.
func (rs *restores) pass(ctx context.Context) {
	if v := rs.view(); !v.behind() && v.order == nil || !rs.isController() || time.Now().Before(rs.retryAt) || !rs.turn.TryAcquire(1) {
		return
	}
	defer rs.release()
	_, err := rs.attempt(ctx, TierRestore{}, true)
	rs.retryAt = time.Now().Add(pollMax)
	if err == nil || ctx.Err() != nil || errors.Is(err, controller.ErrObjectChanged) {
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

// attempt fails with controller.ErrObjectChanged if another node has the restore.
func (rs *restores) attempt(ctx context.Context, q TierRestore, automatic bool) (TierRestored, error) {
	v, err := rs.freshView(ctx)
	if err != nil || automatic && !v.behind() && v.order == nil {
		return TierRestored{}, err
	}
	r := &restorer{restores: rs, order: order{TierRestore: q}, before: v}
	if v.order != nil {
		if reports, _ := rs.askAll(ctx, reportTimeout, PeerRequest{}); reports[v.order.Node].Restoring {
			rs.show(fmt.Sprintf("waiting for the restore on node %d", v.order.Node), 0)
			return TierRestored{}, controller.ErrObjectChanged
		}
		if !automatic && !slices.Equal(q.Topics, v.order.Topics) {
			return TierRestored{}, refusal("another restore is not complete; repeat it first, with --topics=%s", strings.Join(v.order.Topics, ","))
		}
		r.order = *v.order
		r.DryRun, r.AcceptLoss = q.DryRun, q.AcceptLoss || r.AcceptLoss
	}
	rs.active.Store(!q.DryRun)
	defer rs.active.Store(false)
	err = r.run(ctx)
	return r.report.TierRestored, err
}
