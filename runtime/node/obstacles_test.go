package node

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
)

func TestAStuckPartitionIsExplained(t *testing.T) {
	const sound, down, full, leaving, draining = 1, 2, 3, 4, 5
	o := moveObstacles{
		image: &controller.Image{Brokers: []controller.Broker{
			{Node: sound},
			{Node: down, State: controller.Fenced},
			{Node: full},
			{Node: leaving, State: controller.Fenced, Remove: true},
			{Node: draining, State: controller.Draining},
		}},
		reachable: func(node int32) bool { return node != down && node != leaving },
		full:      func(node int32) bool { return node == full },
	}
	for _, c := range []struct {
		replicas, target []int32
		leader           int32
		want             string
	}{
		{[]int32{down}, nil, -1, ""}, // nothing was ordered
		{[]int32{full}, []int32{sound}, full, ""},
		{[]int32{leaving}, nil, -1, "start 4, or if that data is lost for good, delete the topic"},
		{[]int32{sound, leaving}, nil, -1, "sluice cluster recover"},
		{[]int32{sound}, []int32{down}, sound, "target node 2 is down"},
		{[]int32{sound}, []int32{full}, sound, "target node 3 is full"},
		{[]int32{sound, draining, leaving}, nil, sound, "no node can take a replica"},
		{[]int32{draining, sound}, nil, draining, "no in-sync replica"},
	} {
		got := o.of(&controller.Partition{Replicas: c.replicas, Target: c.target}, c.leader, []int32{c.leader})
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("from %v to %v: got %q, want %q", c.replicas, c.target, got, c.want)
		}
	}
}
