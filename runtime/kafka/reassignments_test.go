package kafka

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
)

func TestAReassignmentKeepsTheFactorOfItsOwnPartition(t *testing.T) {
	topic := &controller.Topic{Partitions: []controller.Partition{
		{Replicas: []int32{1}},
		{Replicas: []int32{1, 2}},
		{Replicas: []int32{1}, Target: []int32{1, 2, 3}},
	}}
	for _, c := range []struct {
		index    int32
		replicas []int32
		want     bool
	}{
		{0, []int32{2}, false},
		{1, []int32{2, 3}, false},
		{1, []int32{2}, true},
		{2, []int32{2, 3, 4}, false},
		{2, []int32{2}, true},
		{1, nil, false},
		{3, []int32{2, 3}, false},
	} {
		if got := checkSameFactor(topic, controller.Placement{Index: c.index, Replicas: c.replicas}) != nil; got != c.want {
			t.Errorf("partition %d to %v changes the factor: %v, want %v", c.index, c.replicas, got, c.want)
		}
	}
}

func TestDuringAReassignmentTheTargetIsListedFirst(t *testing.T) {
	p := &controller.Partition{Replicas: []int32{1, 2, 3}, Target: []int32{4, 1, 2}}
	if got := replicasOf(p); !slices.Equal(got, []int32{4, 1, 2, 3}) {
		t.Errorf("got %v, want [4 1 2 3]", got)
	}
}
