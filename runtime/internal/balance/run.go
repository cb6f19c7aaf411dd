package balance

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	// The controller advances a running job every stepEvery. Otherwise, and after an error, a node waits for idleEvery.
	stepEvery = 200 * time.Millisecond
	idleEvery = time.Second

	stepTimeout     = time.Minute
	transferTimeout = 3 * time.Second
)

// Sample records the node's traffic until ctx ends.
func (s *Service) Sample(ctx context.Context) {
	for range task.Ticks(ctx.Done(), sampleEvery) {
		if b, err := s.broker(); err == nil {
			s.history.add(takeSample(b.Catalog))
		}
	}
}

// Run advances the job whenever this node is the controller, until ctx ends.
func (s *Service) Run(ctx context.Context) {
	for ctx.Err() == nil {
		pause := idleEvery
		running, err := s.advance(ctx)
		if err != nil && ctx.Err() == nil && !errors.Is(err, controller.ErrObjectChanged) {
			s.env.Log.Warn("cannot advance the balance; retrying", "err", err)
		} else if running {
			pause = stepEvery
		}
		backoff.Sleep(ctx, pause)
	}
}

func (s *Service) advance(ctx context.Context) (running bool, err error) {
	b, err := s.broker()
	if err != nil || b.Leaders.ControllerNode() != b.Catalog.Node() {
		return false, nil
	}
	image := b.Catalog.Controller().Image()
	j, err := loadJob(image)
	if err != nil || j.State != admin.BalanceRunning {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	v := newView(b, image)
	if j.step(v, time.Now().UTC()) {
		err = s.replan(ctx, b, j, v.reassigning(image))
	} else {
		err = s.advanceDiskMoves(ctx, j)
	}
	if err != nil {
		j.Reason = err.Error()
	}
	if err := errors.Join(err, saveJob(ctx, b.Catalog.Controller(), image, j)); err != nil {
		return true, err
	}
	if j.State != admin.BalanceRunning {
		s.env.Log.Info("balance ended", "state", j.State, "moved", j.Moved, "bytes", j.CopiedBytes, "reason", j.Reason)
		return false, nil
	}
	err = reassign(ctx, b, j)
	s.elect(ctx, b, v, j.Active)
	return true, err
}

func (s *Service) replan(ctx context.Context, b *broker.Broker, j *job, othersMove bool) error {
	if othersMove {
		j.Reason = "other reassignments are in progress"
		return nil
	}
	p, err := s.plan(ctx, b, j.Options.TolerancePercent)
	if err == nil {
		j.adopt(p)
	}
	return err
}

// reassign starts the pending moves, or cancels those that are copying.
func reassign(ctx context.Context, b *broker.Broker, j *job) error {
	var moves []move
	var placements []controller.Placement
	for _, m := range j.Active {
		placement := controller.Placement{Topic: m.Topic, Index: m.Partition, AllVoters: true}
		switch {
		case j.Cancelling && m.Phase == copying:
		case !j.Cancelling && m.Phase == pending:
			placement.Replicas = m.To
		default:
			continue
		}
		moves, placements = append(moves, m), append(placements, placement)
	}
	if placements == nil {
		return nil
	}
	results, err := b.Catalog.Controller().MoveReplicas(ctx, placements)
	if err != nil || j.Cancelling || !slices.ContainsFunc(results, func(r controller.Result) bool { return r.Err != nil }) {
		return err
	}
	return update(ctx, b, func(stored *job, _ view) (bool, error) {
		for i, result := range results {
			if result.Err != nil {
				stored.fail(moves[i], result.Err.Error())
			}
		}
		return stored.State == admin.BalanceRunning, nil
	})
}

// elect transfers leadership now, whatever auto.leader.rebalance.enable says. A replica that is behind catches up first.
func (s *Service) elect(ctx context.Context, b *broker.Broker, v view, active []move) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	task.Parallel(active, func(_ int, m move) {
		if p, _ := v.partition(m.key()); m.Phase != electing || !slices.Contains(p.inSync, m.To[0]) {
			return
		}
		if err := b.Balancer.Elect(ctx, partition.ID{Topic: m.Topic, Index: m.Partition}, m.To[0]); err != nil {
			s.env.Log.Debug("leadership transfer failed; retrying", "partition", m.String(), "err", err)
		}
	})
}
