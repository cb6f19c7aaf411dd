package streams

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	wireTopology    = kmsg.StreamsGroupHeartbeatRequestTopology
	wireSubtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
)

// joinTopology repartitions clicks, and joins them with users.
func joinTopology() *wireTopology {
	return &wireTopology{Subtopologies: []wireSubtopology{
		{SubtopologyID: "0", SourceTopics: []string{"clicks"}, RepartitionSinkTopics: []string{"by-user"}},
		{
			SubtopologyID: "1", SourceTopics: []string{"users"},
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "by-user"}}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "log"}},
			CopartitionGroups: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}},
		},
	}}
}

func parsed(t testing.TB, wire *wireTopology) Topology {
	t.Helper()
	topology, err := ParseTopology(wire)
	if err != nil {
		t.Fatal(err)
	}
	return topology
}

func TestAnInvalidTopologyIsRefusedWithItsReason(t *testing.T) {
	for want, spoil := range map[string]func(*wireTopology){
		"is negative":         func(w *wireTopology) { w.Epoch = -1 },
		"named twice":         func(w *wireTopology) { w.Subtopologies[1].SubtopologyID = "0" },
		"read twice":          func(w *wireTopology) { w.Subtopologies[0].SourceTopics[0] = "users" },
		"reads no topic":      func(w *wireTopology) { w.Subtopologies[0].SourceTopics = nil },
		"cannot be derived":   func(w *wireTopology) { w.Subtopologies[0].RepartitionSinkTopics = nil },
		"source topic 7 of 1": func(w *wireTopology) { w.Subtopologies[1].CopartitionGroups[0].SourceTopics[0] = 7 },
		"joins more than": func(w *wireTopology) {
			w.Subtopologies[1].CopartitionGroups[0].SourceTopics = make([]int16, maxCopartitioned)
		},
		"asks for -1":        func(w *wireTopology) { w.Subtopologies[1].RepartitionSourceTopics[0].NumPartitions = -1 },
		"1001 subtopologies": func(w *wireTopology) { w.Subtopologies = make([]wireSubtopology, MaxSubtopologies+1) },
		"limit is 524288":    func(w *wireTopology) { w.Subtopologies[0].SubtopologyID = strings.Repeat("x", MaxTopologyBytes) },
	} {
		wire := joinTopology()
		spoil(wire)
		if _, err := ParseTopology(wire); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTheOrderOfARequestDoesNotMakeAnotherTopology(t *testing.T) {
	reversed := joinTopology()
	slices.Reverse(reversed.Subtopologies)
	if a, b := parsed(t, joinTopology()), parsed(t, reversed); !reflect.DeepEqual(a, b) {
		t.Errorf("%+v differs from %+v", a, b)
	}
}

func TestALayoutFollowsFromTheExistingTopics(t *testing.T) {
	for want, topics := range map[string]map[string]int32{
		"Source topics users are missing":  {"clicks": 5},
		"create by-user:3 create log:3":    {"clicks": 5, "users": 3},
		"tasks [5 3]":                      {"clicks": 5, "users": 3, "by-user": 3, "log": 3},
		"log has 2 partitions and needs 3": {"clicks": 5, "users": 3, "by-user": 3, "log": 2},
		"has 10003 tasks":                  {"clicks": MaxTasks, "users": 3},
	} {
		l := parsed(t, joinTopology()).Configure(func(topic string) int32 { return topics[topic] })
		got := fmt.Sprint("tasks ", l.Tasks, l.Problem)
		for _, topic := range l.Missing {
			got += fmt.Sprintf(" create %s:%d", topic.Topic, topic.NumPartitions)
		}
		if !strings.Contains(got, want) {
			t.Errorf("with %v: got %s, want %s", topics, got, want)
		}
	}
}

// chain leads from topic "in" through the repartition topics r1, r2 and so on, against the order
// of the subtopologies.
func chain(length int) *wireTopology {
	wire := &wireTopology{Subtopologies: make([]wireSubtopology, length)}
	wire.Subtopologies[0] = wireSubtopology{SubtopologyID: fmt.Sprint(length), SourceTopics: []string{"in"}}
	for i := 1; i < length; i++ {
		name := fmt.Sprint("r", i)
		wire.Subtopologies[i-1].RepartitionSinkTopics = []string{name}
		wire.Subtopologies[i] = wireSubtopology{SubtopologyID: fmt.Sprint(length - i), RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: name}}}
	}
	return wire
}

func TestSizesPassThroughTheLongestChainAndACycle(t *testing.T) {
	wire := chain(MaxSubtopologies)
	last := &wire.Subtopologies[MaxSubtopologies-1]
	last.RepartitionSinkTopics = []string{"r1"}
	l := parsed(t, wire).Configure(func(topic string) int32 { return map[string]int32{"in": 3}[topic] })
	if len(l.Missing) != MaxSubtopologies-1 || slices.ContainsFunc(l.Missing, func(m kmsg.TopicInfo) bool { return m.NumPartitions != 3 }) {
		t.Errorf("got %v, want all repartition topics with 3 partitions", l.Missing)
	}
	wire.Subtopologies = wire.Subtopologies[1:]
	if _, err := ParseTopology(wire); err == nil {
		t.Error("a cycle without a source topic was accepted")
	}
}

func TestARepartitionTopicBehindAnotherKeepsItsSize(t *testing.T) {
	for want, topics := range map[string]map[string]int32{
		"tasks [2 3 3]":                   {"in": 3, "r1": 3, "r2": 2},
		"r1 has 3 partitions and needs 4": {"in": 4, "r1": 3, "r2": 3},
	} {
		l := parsed(t, chain(3)).Configure(func(topic string) int32 { return topics[topic] })
		if got := fmt.Sprint("tasks ", l.Tasks, l.Problem); !strings.Contains(got, want) {
			t.Errorf("with %v: got %s, want %s", topics, got, want)
		}
	}
}

func TestTasksHaveOnlyThePartitionsThatExist(t *testing.T) {
	topics := map[string]int32{"clicks": 1, "users": 2, "by-user": 3}
	got := parsed(t, joinTopology()).Partitions([]Task{{0, 1}, {1, 0}, {1, 2}}, func(topic string) int32 { return topics[topic] })
	if want := map[string][]int32{"users": {0}, "by-user": {0, 2}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAssignmentsAreCompleteBalancedAndSticky(t *testing.T) {
	topology := parsed(t, joinTopology())
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		layout := Layout{Tasks: []int32{1 + random.Int32N(12), 1 + random.Int32N(12)}}
		var members []Member
		for range 8 {
			if len(members) > 1 && random.IntN(3) == 0 {
				members = members[1:]
			} else {
				members = append(members, Member{Process: fmt.Sprint(random.IntN(4))})
			}
			standbys := random.IntN(3)
			for i, target := range Assign(topology, layout, members, standbys) {
				members[i].Previous = target
			}
			if err := checkTargets(layout, members, standbys); err != nil {
				t.Fatalf("seed %d: %v: %v", seed, err, members)
			}
			for i, again := range Assign(topology, layout, members, standbys) {
				if !slices.Equal(again.Tasks(Active), members[i].Previous.Tasks(Active)) {
					t.Fatalf("seed %d: without a change, %v became %v", seed, members[i].Previous, again)
				}
			}
		}
	}
}

// checkTargets checks the promises of Assign for joinTopology.
func checkTargets(layout Layout, members []Member, standbys int) error {
	holders, processes := NewHolders(), map[string]bool{}
	var loads []int
	for _, m := range members {
		holders.Add(m.Process, Progress{Assigned: m.Previous})
		processes[m.Process] = true
		loads = append(loads, len(m.Previous.Tasks(Active)))
	}
	tasks := int(layout.Tasks[0] + layout.Tasks[1])
	copies := tasks + int(layout.Tasks[1])*min(standbys, len(processes)-1)
	most := slices.Max(slices.AppendSeq(slices.Collect(maps.Values(holders.active)), maps.Values(holders.local)))
	switch {
	case most > 1:
		return fmt.Errorf("a task is active, or in one process, %d times", most)
	case len(holders.active) != tasks || len(holders.local) != copies:
		return fmt.Errorf("%d tasks in %d copies, want %d in %d", len(holders.active), len(holders.local), tasks, copies)
	case slices.Max(loads)-slices.Min(loads) > 1:
		return fmt.Errorf("the members run %v tasks", loads)
	}
	return nil
}

func TestATaskWithoutAnOwnerGoesWhereItsStateIs(t *testing.T) {
	members := []Member{
		{Process: "a", Offsets: Offsets{{1, 1}: 5}},
		{Process: "b", Offsets: Offsets{{1, 0}: 9, {1, 1}: 9}},
		{Process: "c", Previous: Assignment{{1, 0}: Standby}},
	}
	got := Assign(parsed(t, joinTopology()), Layout{Tasks: []int32{0, 2}}, members, 0)
	if want := []Assignment{{}, {{1, 1}: Active}, {{1, 0}: Active}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func BenchmarkAssignTheLargestTopology(b *testing.B) {
	topology, members := parsed(b, joinTopology()), make([]Member, 500)
	for i := range members {
		members[i].Process = fmt.Sprint(i / 4)
	}
	for b.Loop() {
		Assign(topology, Layout{Tasks: []int32{0, MaxTasks}}, members, 2)
	}
}

func TestAMemberThatGivesUpTasksTwiceInARowGetsANewEpoch(t *testing.T) {
	kept, second, first := Task{Partition: 0}, Task{Partition: 1}, Task{Partition: 2}
	all, two := Assignment{kept: Active, second: Active, first: Active}, Assignment{kept: Active, second: Active}
	h := NewHolders()
	p := h.Reconcile("p", Progress{}, all, 1, Assignment{})
	p = h.Reconcile("p", p, two, 2, all)
	p = h.Reconcile("p", p, Assignment{kept: Active}, 3, two)
	if p.Epoch != 2 || p.Previous != 1 || p.ActiveSince(first, 1) || !p.ActiveSince(second, 1) {
		t.Errorf("got %+v, want epoch 2, and epoch 1 to count only for what it still has", p)
	}
	if !p.Covers(two) || p.Covers(all) {
		t.Errorf("%+v must cover what it has yet to give up, and no more", p)
	}
}
