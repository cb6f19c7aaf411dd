package balance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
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

// view is the cluster at one moment, as far as a job decides by it.
type view struct {
	// partition returns false for one that was deleted.
	partition func(partitionKey) (partitionState, bool)
	// unavailable says of the nodes that are down, draining or cordoned which it is.
	unavailable map[int32]string
	down, full  map[int32]bool
	// throttle is the cluster's, in bytes a second; 0: none.
	throttle int64
}

type partitionState struct {
	replicas, target, inSync []int32
	leader                   int32 // -1: none
	offline                  bool  // a replica is on a failed disk
}

func newView(b *broker.Broker, image *controller.Image) view {
	v := view{unavailable: map[int32]string{}, down: map[int32]bool{}, full: map[int32]bool{}}
	v.partition = func(key partitionKey) (partitionState, bool) {
		t, ok := image.TopicByID(key.TopicID)
		if !ok || int(key.Index) >= len(t.Partitions) {
			return partitionState{}, false
		}
		p := &t.Partitions[key.Index]
		id := partition.ID{Topic: t.Name, Index: key.Index}
		leader, _, inSync, _ := b.Leaders.Leadership(id)
		offline := slices.ContainsFunc(p.Replicas, func(node int32) bool { return b.Leaders.ReplicaOffline(id, node) })
		return partitionState{p.Replicas, p.Target, inSync, leader, offline}, true
	}
	for _, n := range image.Brokers {
		name := cmp.Or(n.Name, strconv.Itoa(int(n.Node)))
		_, v.full[n.Node] = b.Disks.FullDisk(n.Node)
		switch {
		case n.State == controller.Gone || !image.Stores(n):
		case !n.Up() || !b.Leaders.Reachable(image, n.Node):
			v.unavailable[n.Node] = fmt.Sprintf("node %s is down", name)
			v.down[n.Node] = true
		case !n.Live():
			v.unavailable[n.Node] = fmt.Sprintf("node %s is draining", name)
		case image.Cordoned(n.Node):
			v.unavailable[n.Node] = fmt.Sprintf("node %s is cordoned", name)
		}
	}
	v.throttle = image.ReassignmentThrottle()
	return v
}

// stuck reports whether a reassignment cannot advance.
func (v view) stuck(p partitionState) bool {
	return p.leader < 0 || v.lacksSpace(p) || slices.ContainsFunc(p.target, func(node int32) bool { return v.unavailable[node] != "" })
}

func (v view) lacksSpace(p partitionState) bool {
	return slices.ContainsFunc(p.target, func(node int32) bool { return v.full[node] && !slices.Contains(p.replicas, node) })
}

// reassigning reports whether any reassignment is advancing, whoever has started it.
func (v view) reassigning(image *controller.Image) bool {
	for _, t := range image.Topics() {
		for i := range t.Partitions {
			if t.Partitions[i].Target == nil {
				continue
			}
			if p, _ := v.partition(partitionKey{t.ID, int32(i)}); !v.stuck(p) {
				return true
			}
		}
	}
	return false
}
