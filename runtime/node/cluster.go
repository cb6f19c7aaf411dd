package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/runtime/admin"
)

// clusterAdmin shows and changes the cluster for the admin API. Its state is the metadata.
type clusterAdmin struct {
	env      *environment
	cluster  *membership
	stopping func() bool
}

func (ca clusterAdmin) Cluster() (admin.ClusterStatus, error) {
	b, err := ca.cluster.clustered()
	if err != nil {
		return admin.ClusterStatus{Stopping: ca.stopping()}, err
	}
	image := b.Catalog.Controller().Image()
	s := admin.ClusterStatus{
		ID: image.ClusterID, Asked: ca.env.Config.Name, Controller: b.Leaders.ControllerNode(), Headless: ca.cluster.whyNoController(), Epoch: int64(image.Epoch),
		Topics: len(image.Topics()), Partitions: image.Partitions(), Leaderless: []string{}, Behind: []string{}, Moves: []admin.Move{},
		Failed: firstFailed(shownProblems(b.Watchdog.Problems(b.Catalog.Node()))), ThrottleBytesPerSecond: image.ReassignmentThrottle(),
		ClusterVersion: int(image.Version()), Generation: image.Lineage().Current(), Fence: image.Fence(), NoLease: ca.cluster.fencedOff() != "",
	}
	for _, founder := range image.Founders {
		if _, came := image.Broker(founder); !came {
			s.Missing = append(s.Missing, strconv.Itoa(int(image.BrokerID(founder))))
		}
	}
	leads := map[int32]int{}
	obstacles := moveObstacles{
		image:     image,
		reachable: func(node int32) bool { return b.Leaders.Reachable(image, node) },
		full:      func(node int32) bool { return fullDisk(b, node) != nil },
	}
	for _, t := range image.Topics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			id := partition.ID{Topic: t.Name, Index: p.Index}
			leader, _, inSync, ok := b.Leaders.Leadership(id)
			switch {
			case !ok, leader == b.Catalog.Node() && awaitsTier(b, id):
				s.Leaderless = append(s.Leaderless, id.String())
			case len(inSync) < len(p.Replicas):
				leads[leader]++
				s.Behind = append(s.Behind, id.String())
			default:
				leads[leader]++
			}
			votes := func(node int32) bool { return b.Leaders.Reachable(image, node) && !b.Leaders.ReplicaOffline(id, node) }
			if catchingUp(p.Replicas, inSync, b.Catalog.Node(), ok, time.Since(ca.env.started), votes) && !awaitsDisk(b, id) {
				s.CatchingUp = append(s.CatchingUp, id.String())
			}
			switch {
			case len(p.Replicas) != 2 || len(controller.WantedReplicas(p)) < 2 || !ok:
			case len(p.Target) > 2 || image.GivesThirdVoters() && obstacles.hasSpare(p):
				s.AwaitThirdVoter = append(s.AwaitThirdVoter, id.String())
			default:
				s.NoThirdVoter = append(s.NoThirdVoter, id.String())
			}
			reason := obstacles.of(p, leader, inSync)
			if reason != "" && (!p.Reverting() || obstacles.leaves(p)) {
				s.Stuck = append(s.Stuck, admin.StuckPartition{Topic: t.Name, Partition: p.Index, Nodes: p.Nodes(), Reason: reason})
			}
			if p.Target != nil && (!p.Reverting() || reason == "") {
				s.Moves = append(s.Moves, admin.Move{Topic: t.Name, Partition: p.Index, From: p.Replicas, To: p.Target})
			}
		}
	}
	loads := image.Load()
	for _, peer := range image.Brokers {
		l := loads[peer.Node]
		var pinned []admin.PinnedAgent
		for _, a := range image.Pinned(peer.Node) {
			is := admin.PinnedAgent{Agent: a.Agent}
			if peer.Remove {
				is.Held = a.Held
			}
			pinned = append(pinned, is)
		}
		s.Nodes = append(s.Nodes, admin.ClusterNode{
			Number: peer.Node, Name: ca.cluster.displayName(peer), Kafka: net.JoinHostPort(peer.Host, strconv.Itoa(int(peer.Port))), Rack: peer.Rack,
			State: image.ShownState(peer).String(), Reached: b.Leaders.Reachable(image, peer.Node), Leaving: peer.Remove, Leaders: leads[peer.Node], Replicas: l.Replicas, Agents: l.Agents, Pinned: pinned,
			DiskFull: fullDisk(b, peer.Node), Problems: shownProblems(b.Watchdog.Problems(peer.Node)), ControllerOnly: peer.ControllerOnly, Fallback: image.IsFallback(peer),
			Release:      int(ca.cluster.releaseOf(peer.Node)),
			UntilRestart: peer.State == controller.Draining && !peer.Remove && !image.Drained(peer.Node),
			Warnings:     slices.Concat(b.Watchdog.Warnings(peer.Node), b.GroupWarnings(peer.Node)),
		})
	}
	s.Stopping = ca.stopping()
	return s, nil
}

// awaitsDisk reports that this node's replica may never catch up unless an operator provides a disk.
func awaitsDisk(b *broker.Broker, id partition.ID) bool {
	ref, err := b.Catalog.Partition(id)
	return b.Leaders.QuorumOffline(id) || err == nil && ref.DiskState() == partition.AwaitsRoom
}

// awaitsTier reports that this node's replica serves nobody yet. Its Work says so too, but up to a second late.
func awaitsTier(b *broker.Broker, id partition.ID) bool {
	ref, err := b.Catalog.Partition(id)
	return err == nil && ref.Tier().Lost()
}

func fullDisk(b *broker.Broker, node int32) *admin.FullDisk {
	d, full := b.Disks.FullDisk(node)
	if !full {
		return nil
	}
	return &admin.FullDisk{Dir: d.Dir, FreeBytes: d.Free, ResumeBytes: d.ResumeAt, Holds: d.Holds}
}

func nameOf(b controller.Broker) string {
	if b.Name != "" {
		return b.Name
	}
	return brokerid.Text(b.Node)
}

// peer finds a node by its name or its number.
func peer(image *controller.Image, name string) (controller.Broker, error) {
	for _, b := range image.Brokers {
		if name != "" && b.Name == name || brokerid.Names(name, b.Node) {
			return b, nil
		}
	}
	return controller.Broker{}, fmt.Errorf("%w: no node %q in the cluster", admin.ErrNotFound, name)
}

func (ca clusterAdmin) Drain(ctx context.Context, d admin.DrainNode) error {
	b, err := ca.cluster.clustered()
	if err != nil {
		return err
	}
	if d.Node == ca.env.Config.Name {
		d.Node = strconv.Itoa(int(b.Catalog.Node())) // a standalone node registers no name
	}
	of, err := peer(b.Catalog.Controller().Image(), d.Node)
	if err != nil {
		return err
	}
	return told(b.Catalog.Controller().Drain(ctx, controller.Drain{Node: of.Node, Remove: d.Remove, Abandon: d.Abandon, Off: d.Off, Lasting: !d.Remove}))
}

func (ca clusterAdmin) Move(ctx context.Context, moves []admin.Move) error {
	b, err := ca.cluster.clustered()
	if err != nil {
		return err
	}
	var list []controller.Placement
	for _, m := range moves {
		list = append(list, controller.Placement{Topic: m.Topic, Index: m.Partition, Replicas: brokerid.Map(m.To, brokerid.Node)})
	}
	results, err := b.Catalog.Controller().MoveReplicas(ctx, list)
	for i, r := range results {
		if err == nil && r.Err != nil {
			err = fmt.Errorf("move %s: %w", moves[i], r.Err)
		}
	}
	return told(err)
}

func (ca clusterAdmin) Balance(ctx context.Context, dryRun bool) ([]admin.Move, error) {
	b, err := ca.cluster.clustered()
	if err != nil {
		return nil, err
	}
	results, err := b.Catalog.Controller().Balance(ctx, dryRun)
	if err != nil {
		return nil, told(err)
	}
	moves := []admin.Move{}
	for _, r := range results {
		p := &r.Topic.Partitions[0]
		moves = append(moves, admin.Move{Topic: r.Topic.Name, Partition: p.Index, From: p.Replicas, To: p.Target})
	}
	return moves, nil
}

func (ca clusterAdmin) ScaleReplicas(ctx context.Context, s admin.ScaleReplicas) error {
	b, err := ca.cluster.clustered()
	if err != nil {
		return err
	}
	if s.Replicas < 1 || s.Replicas > 1000 {
		return fmt.Errorf("%w: %d replicas: want 1 to 1000", admin.ErrBadConfig, s.Replicas)
	}
	results, err := b.Catalog.Controller().ScaleReplicas(ctx, []controller.ReplicaCount{{Name: s.Topic, Factor: int16(s.Replicas)}})
	if err == nil && len(results) > 0 {
		err = results[0].Err
	}
	return told(err)
}

// told gives a refusal of the controller the kind that the API tells apart.
func told(err error) error {
	var refused *controller.Refusal
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("%w: %w", admin.ErrNotFound, err)
	case errors.As(err, &refused):
		return fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
	}
	return err
}

const reassignmentRate = "reassignment.throttled.rate"

var allBrokers = controller.Resource{Kind: controller.BrokerResource}

// Throttle sets or deletes reassignment.throttled.rate for all nodes.
func (ca clusterAdmin) Throttle(ctx context.Context, t admin.Throttle) error {
	b, err := ca.cluster.clustered()
	if err != nil {
		return err
	}
	op := controller.ConfigOp{Name: reassignmentRate, Op: controller.Delete}
	if t.BytesPerSecond != 0 {
		op.Op, op.Value = controller.Set, new(strconv.FormatInt(t.BytesPerSecond, 10))
	}
	results, err := b.Catalog.Controller().AlterConfigs(ctx, []controller.Alteration{{Resource: allBrokers, Ops: []controller.ConfigOp{op}}}, false)
	if err == nil {
		err = results[0].Err
	}
	return told(err)
}

// electionWait is how long after its start a node waits for partitions that could elect a leader.
// A damaged one may never do so, and must not keep all its nodes from becoming ready.
const electionWait = 2 * time.Minute

// catchingUp reports whether node self has a replica of a partition, and can expect it to join the
// ISR. A partition that lacks a majority waits for other nodes, not for this one.
func catchingUp(replicas, isr []int32, self int32, hasLeader bool, uptime time.Duration, reachable func(int32) bool) bool {
	if !slices.Contains(replicas, self) {
		return false
	}
	if hasLeader {
		return !slices.Contains(isr, self)
	}
	up := 0
	for _, node := range replicas {
		if node == self || reachable(node) {
			up++
		}
	}
	return 2*up > len(replicas) && uptime < electionWait
}
