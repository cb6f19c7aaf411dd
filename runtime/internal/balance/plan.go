package balance

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/planner"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// plan is a BalancePlan with what a job needs besides.
type plan struct {
	admin.BalancePlan
	moves []move
	// provisional says that other reassignments were advancing, whose partitions it leaves alone.
	provisional bool
	// severalDisks says that a node has disks to even out.
	severalDisks bool
	// leftOut says why nodes or partitions that a balance should cover take no part; "" if all do.
	leftOut string
}

// shortfall says why the plan's moves do not complete a balance; "" if they do.
func (p plan) shortfall() string { return cmp.Or(p.Obstacle, p.leftOut) }

// measureWait is how long a plan waits for a node that is starting, or not yet known to be down.
const measureWait = 20 * time.Second

// plan measures the cluster and plans its balance.
func (s *Service) plan(ctx context.Context, b *broker.Broker, tolerancePercent int) (p plan, err error) {
	err = backoff.Retry(ctx, backoff.Every(idleEvery).For(measureWait), func() (err error) {
		p, err = s.tryPlan(ctx, b, tolerancePercent)
		return err
	})
	return p, err
}

func (s *Service) tryPlan(ctx context.Context, b *broker.Broker, tolerancePercent int) (plan, error) {
	image := b.Catalog.Controller().Image()
	v := newView(b, image)
	members := slices.DeleteFunc(s.env.Peers.Members(), func(m peerhttp.Member) bool {
		n, known := image.Broker(m.ID)
		return !known || !image.Stores(n) || v.unavailable[m.ID] != ""
	})
	reports, err := s.gather(ctx, members, tolerancePercent)
	if err != nil {
		return plan{}, err
	}
	partitions, incoming := describePartitions(image, v, sumUp(reports))
	cluster := planner.Cluster{Partitions: partitions}
	for _, m := range members {
		n, _ := image.Broker(m.ID)
		r := reports[m.ID]
		if r.CapacityBytes == 0 {
			v.unavailable[m.ID] = fmt.Sprintf("node %s has only cordoned or offline disks", m.Name)
			continue
		}
		cluster.Nodes = append(cluster.Nodes, planner.Node{
			ID: m.ID, Name: m.Name, Rack: n.Rack, CapacityBytes: r.CapacityBytes, FreeBytes: r.FreeBytes - incoming[m.ID], Full: v.full[m.ID],
		})
	}
	result := planner.Plan(cluster, float64(tolerancePercent)/100)

	p := plan{provisional: v.reassigning(image), leftOut: leftOut(image, v, partitions), BalancePlan: admin.BalancePlan{
		Nodes: result.Nodes, Moves: result.Moves, TolerancePercent: tolerancePercent,
		Warnings: warnings(image, v, result, tolerancePercent), Obstacle: obstacle(image, v, cluster, result),
	}}
	for _, m := range result.Moves {
		t, _ := image.Topic(m.Topic)
		p.moves = append(p.moves, move{PlannedMove: m, TopicID: t.ID})
		p.CopyBytes += m.Bytes
	}
	for _, m := range members {
		p.severalDisks = p.severalDisks || reports[m.ID].Volumes > 1
		p.DiskMoves = append(p.DiskMoves, reports[m.ID].DiskMoves...)
	}
	for _, m := range p.DiskMoves {
		p.CopyBytes += m.Bytes
	}
	return p, nil
}

// describePartitions also returns the bytes that each node has yet to get of its replicas.
func describePartitions(image *controller.Image, v view, sums map[partitionKey]measured) (list []planner.Partition, incoming map[int32]int64) {
	incoming = map[int32]int64{}
	for _, t := range image.Topics() {
		for index := range int32(len(t.Partitions)) {
			key := partitionKey{t.ID, index}
			state, _ := v.partition(key)
			sum, replicas := sums[key], controller.WantedReplicas(&t.Partitions[index])
			for _, node := range replicas {
				if !slices.Contains(state.inSync, node) {
					incoming[node] += sum.bytes - sum.bytesOn[node]
				}
			}
			list = append(list, planner.Partition{
				Topic: t.Name, Index: index, Replicas: replicas, Bytes: sum.bytes, WriteRate: sum.writeRate, ReadRate: sum.readRate,
				Fixed:         state.target != nil || state.offline,
				NeedsElection: state.leader != replicas[0],
			})
		}
	}
	return list, incoming
}

// namedMax is how many partitions a warning names.
const namedMax = 5

// namePartitions names some of the partitions that match; "" if none does.
func namePartitions(image *controller.Image, v view, matches func(partitionState) bool) string {
	var names []string
	for _, t := range image.Topics() {
		for index := range int32(len(t.Partitions)) {
			if p, _ := v.partition(partitionKey{t.ID, index}); matches(p) {
				names = append(names, fmt.Sprintf("%s-%d", t.Name, index))
			}
		}
	}
	return plural.Some(names, namedMax)
}

func warnings(image *controller.Image, v view, result planner.Result, tolerancePercent int) (list []string) {
	for _, node := range slices.Sorted(maps.Keys(v.unavailable)) {
		list = append(list, v.unavailable[node]+": it and its partitions are left out")
	}
	if moving := namePartitions(image, v, func(p partitionState) bool { return p.target != nil }); moving != "" {
		list = append(list, "left out while another reassignment lasts: "+moving)
	}
	for _, load := range result.Uneven {
		list = append(list, fmt.Sprintf("%s: nodes stay over %d%% apart, as partition sizes, racks and disks allow no better", load, tolerancePercent))
	}
	return list
}

// leftOut accepts a node that an operator has drained, cordoned or is removing, once it has no replicas.
func leftOut(image *controller.Image, v view, partitions []planner.Partition) string {
	for _, node := range slices.Sorted(maps.Keys(v.unavailable)) {
		n, _ := image.Broker(node)
		holds := slices.ContainsFunc(partitions, func(p planner.Partition) bool { return slices.Contains(p.Replicas, node) })
		if holds || v.down[node] && !n.Remove {
			return v.unavailable[node] + ", so it and its partitions are left out; bring it back or remove it, and balance again"
		}
	}
	if moving := namePartitions(image, v, func(p partitionState) bool { return p.target != nil && v.stuck(p) }); moving != "" {
		return fmt.Sprintf("partitions with a stuck reassignment are left out: %s; see sluice cluster info", moving)
	}
	return ""
}

func obstacle(image *controller.Image, v view, cluster planner.Cluster, result planner.Result) string {
	if offline := namePartitions(image, v, func(p partitionState) bool { return p.offline }); offline != "" {
		return fmt.Sprintf("partitions with an offline replica are left out: %s; see sluice cluster health", offline)
	}
	for _, n := range cluster.Nodes {
		if n.Full {
			return fmt.Sprintf("the disk of node %s is full; free space on it, or add a disk", n.Name)
		}
	}
	if result.NoRoom != "" {
		return fmt.Sprintf("node %s has no room for its share; free space on it, or add a disk", result.NoRoom)
	}
	return ""
}
