package controller

import (
	"reflect"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
)

// Where replicas come and go and come back, a snapshot keeps that they were away:
// one that comes back with nothing must not take itself for one of the first.
func TestASnapshotKnowsWhichPartitionsHaveMoved(t *testing.T) {
	id := TopicID{1}
	e := newEdit(emptyImage())
	for _, c := range []change{
		{Topic: &topicMade{Name: "orders", ID: id, Replicas: [][]int32{{1, 2, 3}, {1, 2, 3}, {1, 2, 3}}}},
		{Target: &targetSet{ID: id, Index: 1, Replicas: []int32{2}}},
		{Replicas: &replicasMoved{id, 1, []int32{2}, false}},
		{Target: &targetSet{ID: id, Index: 1, Replicas: []int32{1, 2, 3}}},
		{Replicas: &replicasMoved{id, 1, []int32{1, 2, 3}, false}},
		{Target: &targetSet{ID: id, Index: 2, Replicas: []int32{4}}},
		{Target: &targetSet{ID: id, Index: 2, Replicas: []int32{5}}},
		{Target: &targetSet{ID: id, Index: 2, Replicas: []int32{1}}},
	} {
		e.apply(c)
	}
	again := newEdit(emptyImage())
	for _, c := range e.image.changes() {
		again.apply(c)
	}
	want, got := e.image.topics["orders"].Partitions, again.image.topics["orders"].Partitions
	if !want[1].Moved || want[0].Moved || want[1].FirstMove || !want[2].FirstMove || len(want[2].Nodes()) != 5 || !reflect.DeepEqual(got, want) {
		t.Errorf("of\n%+v\na snapshot makes\n%+v", want, got)
	}
}

func TestANodeLearnsOfItsPredecessorAlsoAcrossASnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		earlierRelease bool
		want           uint64
	}{"this release": {want: 20}, "an earlier release": {earlierRelease: true}} {
		r, leader := newReplay(), newEdit(emptyImage())
		for n, b := range []Broker{{Node: 1, Incarnation: 10}, {Node: 1, Incarnation: 20}, {Node: 2, Store: "a", Incarnation: 10}, {Node: 2, Store: "b", Incarnation: 20}} {
			r.now.at, leader.at = record.Offset(n), record.Offset(n)
			r.now.broker(b)
			leader.broker(b)
		}
		leader.at++
		leader.broker(Broker{Node: 2, Store: "a", Incarnation: 30}) // which only the snapshot tells
		if c.earlierRelease {
			leader.image.predecessors = nil
		}
		parts, err := leader.image.snapshot(0)
		if err != nil {
			t.Fatal(err)
		}
		for _, part := range parts {
			if err := r.add(part); err != nil {
				t.Fatal(err)
			}
		}
		got := r.now.image
		if one, two := got.Predecessor(1), got.Predecessor(2); one.Incarnation != 10 || two.Incarnation != c.want {
			t.Errorf("a snapshot of %s: the predecessors are %+v and %+v", name, one, two)
		}
		if !slices.Equal(got.Brokers, leader.image.Brokers) {
			t.Errorf("a snapshot of %s: the nodes are %+v, want %+v", name, got.Brokers, leader.image.Brokers)
		}
	}
}
