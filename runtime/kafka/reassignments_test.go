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

func TestKafkaSeesNoThirdVoter(t *testing.T) {
	for name, c := range map[string]struct {
		p                          controller.Partition
		replicas, adding, removing []int32
	}{
		"at rest":          {controller.Partition{Replicas: []int32{1, 2, 3}, HasThirdVoter: true}, []int32{1, 2}, nil, nil},
		"it is added":      {controller.Partition{Replicas: []int32{1, 2}, Target: []int32{1, 2, 3}, TargetHasThirdVoter: true}, []int32{1, 2}, nil, nil},
		"it moves":         {controller.Partition{Replicas: []int32{1, 2, 3}, HasThirdVoter: true, Target: []int32{1, 2, 4}, TargetHasThirdVoter: true}, []int32{1, 2}, nil, nil},
		"from one replica": {controller.Partition{Replicas: []int32{1}, Target: []int32{1, 2, 3}, TargetHasThirdVoter: true}, []int32{1, 2}, []int32{2}, nil},
		"to one replica":   {controller.Partition{Replicas: []int32{1, 2, 3}, HasThirdVoter: true, Target: []int32{2}}, []int32{2, 1}, nil, []int32{1}},
		"a replica becomes it": {
			controller.Partition{Replicas: []int32{1, 2, 3}, HasThirdVoter: true, Target: []int32{3, 4, 2}, TargetHasThirdVoter: true},
			[]int32{3, 4, 1, 2}, []int32{3, 4}, []int32{1, 2},
		},
	} {
		got := reassignment(&c.p)
		if !slices.Equal(got.Replicas, c.replicas) || !slices.Equal(got.AddingReplicas, c.adding) || !slices.Equal(got.RemovingReplicas, c.removing) {
			t.Errorf("%s: replicas %v, adding %v, removing %v; want %v, %v, %v", name, got.Replicas, got.AddingReplicas, got.RemovingReplicas, c.replicas, c.adding, c.removing)
		}
		if want := c.adding != nil || c.removing != nil; reassigned(&c.p) != want {
			t.Errorf("%s: listed as a reassignment: %v, want %v", name, !want, want)
		}
	}
}

func TestDuringAReassignmentTheTargetIsListedFirst(t *testing.T) {
	p := &controller.Partition{Replicas: []int32{1, 2, 3}, Target: []int32{4, 1, 2}}
	if got := replicasOf(p); !slices.Equal(got, []int32{4, 1, 2, 3}) {
		t.Errorf("got %v, want [4 1 2 3]", got)
	}
}
