package controller

import (
	"slices"
	"testing"
	"time"
)

// rebuild is a cluster of five nodes that removes node 1, one partition at a time.
type rebuild struct {
	*machine
	in       Input
	schedule *schedule
	clock    time.Time
}

func newRebuild(replicas ...[]int32) *rebuild {
	m, in := cramped(replicas, 1000, 1000, 1000, 1000, 1000)
	m.settings.MovesMax = 1
	m.decide(Drain{Node: 1, Remove: true}, in)
	return &rebuild{machine: m, in: in, schedule: newSchedule()}
}

func (r *rebuild) expectMoving(t *testing.T, after time.Duration, topic string, want ...int32) {
	t.Helper()
	r.clock = r.clock.Add(after)
	r.schedule.step(r.machine, r.clock, r.in, nil)
	var got []int32
	for _, p := range r.now().topics[topic].Partitions {
		if p.Target != nil {
			got = append(got, p.Index)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("partitions %v of %s are moving, want %v", got, topic, want)
	}
}

func allButFirst(_ string, index int32) bool { return index != 0 }

func TestAPartitionWithoutALeaderStaysWhileOthersAreRebuilt(t *testing.T) {
	r := newRebuild([]int32{1}, []int32{1, 2, 3})
	r.in.led = allButFirst
	r.expectMoving(t, 0, "orders", 1)
}

func TestAStuckMoveGivesWayToTheNext(t *testing.T) {
	for name, obstruct := range map[string]func(*rebuild){
		"no leader":   func(r *rebuild) { r.in.led = allButFirst },
		"target full": func(r *rebuild) { r.in.full = func(node int32) bool { return node == 4 } },
		"target down": func(r *rebuild) { r.stage(change{Broker: &Broker{Node: 4, State: Fenced}}) },
		"no progress": func(r *rebuild) { r.clock = r.clock.Add(stalledAfter) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRebuild([]int32{1, 2, 3}, []int32{1, 2, 3}, []int32{1, 2, 3})
			r.send(r.now().topics["orders"], 0, layout{nodes: []int32{4, 2, 3}})
			for copied := range int64(3) { // a slow move keeps its turn
				r.in.usage[4].Replicas[TopicID{1}][0] = ReplicaSize{Bytes: copied, Filling: true}
				r.expectMoving(t, stalledAfter, "orders", 0)
			}
			obstruct(r)
			r.expectMoving(t, 0, "orders", 0, 1)
			r.expectMoving(t, 0, "orders", 0, 1)
		})
	}
}

func TestAnOperatorsMoveDelaysNoRebuild(t *testing.T) {
	r := newRebuild([]int32{2}, []int32{1, 2, 3})
	r.send(r.now().topics["orders"], 0, layout{nodes: []int32{3}})
	r.expectMoving(t, 0, "orders", 0, 1)
}

func TestInternalTopicsGainReplicasPastStuckPartitions(t *testing.T) {
	const topic = "__consumer_offsets"
	r := newRebuild([]int32{2})
	r.stage(change{Topic: &topicMade{Name: topic, ID: TopicID{2}, Replicas: [][]int32{{2}, {2}, {2}}}})
	r.in.led = allButFirst
	r.expectMoving(t, 0, topic, 1)
	r.expectMoving(t, 0, topic, 1)
	r.expectMoving(t, stalledAfter, topic, 1, 2)
}
