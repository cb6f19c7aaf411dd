package controller

import (
	"reflect"
	"testing"
)

// Where replicas come and go and come back, a snapshot keeps that they were away:
// one that comes back with nothing must not take itself for one of the first.
func TestASnapshotKnowsWhichPartitionsHaveMoved(t *testing.T) {
	id := TopicID{1}
	e := newEdit(emptyImage())
	for _, c := range []change{
		{Topic: &topicMade{Name: "orders", ID: id, Replicas: [][]int32{{1, 2, 3}, {1, 2, 3}, {1, 2, 3}}}},
		{Target: &targetSet{ID: id, Index: 1, Replicas: []int32{2}}},
		{Replicas: &replicasMoved{id, 1, []int32{2}}},
		{Target: &targetSet{ID: id, Index: 1, Replicas: []int32{1, 2, 3}}},
		{Replicas: &replicasMoved{id, 1, []int32{1, 2, 3}}},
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
	r, leader := newReplay(), newEdit(emptyImage())
	for _, b := range []Broker{{Node: 1, Incarnation: 10}, {Node: 1, Incarnation: 20}, {Node: 2, Incarnation: 10}, {Node: 2, Incarnation: 20}} {
		r.now.broker(b)
		leader.broker(b)
	}
	leader.broker(Broker{Node: 2, Incarnation: 30}) // which only the snapshot tells
	parts, err := leader.image.snapshot(0)
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range parts {
		if err := r.add(part); err != nil {
			t.Fatal(err)
		}
	}
	if one, two := r.now.image.Predecessor(1), r.now.image.Predecessor(2); one.Incarnation != 10 || two.Incarnation != 0 {
		t.Errorf("the predecessors are %+v and %+v", one, two)
	}
}
