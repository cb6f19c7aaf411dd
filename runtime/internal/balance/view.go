package balance

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
)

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
