package controller

import (
	"strings"
	"testing"
	"time"
)

const mib = 1 << 20

// cramped is a machine whose topic has these replicas, of 100 MiB each, and the disk usage
// of its nodes, which have so many MiB free.
func cramped(replicas [][]int32, free ...int64) (*machine, Input) {
	id := TopicID{1}
	e := newEdit(imageOf(make([]string, len(free))...))
	e.apply(change{Topic: &topicMade{Name: "orders", ID: id, Replicas: replicas}})
	usage := map[int32]DiskUsage{}
	for n := range free {
		usage[int32(n+1)] = DiskUsage{FreeBytes: free[n] * mib, Replicas: map[TopicID]map[int32]ReplicaSize{id: {}}}
	}
	for index, nodes := range replicas {
		for _, node := range nodes {
			usage[node].Replicas[id][int32(index)] = ReplicaSize{Bytes: 100 * mib}
		}
	}
	return newMachine(Settings{}, e.image), Input{usage: usage, recentUsage: func() (map[int32]DiskUsage, bool) { return usage, true }}
}

func expectNoRoom(t *testing.T, what string, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want an error with %q", what, err, want)
	}
}

func TestAMoveNeedsRoomBesideTheMovesUnderWay(t *testing.T) {
	m, in := cramped([][]int32{{1}, {1}, {1}}, 0, 250)
	move := func(indexes ...int32) (results []Result) {
		var q MoveReplicas
		for _, index := range indexes {
			q.Partitions = append(q.Partitions, Placement{Topic: "orders", Index: index, Replicas: []int32{2}})
		}
		return m.decide(q, in)
	}
	const want = "node 2 has no room for partition orders-2 (100 MiB): it has 250 MiB free above its disk reserve, and other moves need 200 MiB"
	results := move(0, 1, 2)
	if results[0].Err != nil || results[1].Err != nil {
		t.Fatalf("moves that fit: %v", results)
	}
	expectNoRoom(t, "in the same request", results[2].Err, want)
	expectNoRoom(t, "in a later request", move(2)[0].Err, want)
	if err := move(0)[0].Err; err != nil {
		t.Errorf("a repeated move: %v", err)
	}

	// What has arrived is not counted twice.
	u := in.usage[2]
	u.Replicas[TopicID{1}][0], u.FreeBytes = ReplicaSize{Bytes: 90 * mib, Filling: true}, 210*mib
	in.usage[2] = u
	if err := move(2)[0].Err; err != nil {
		t.Errorf("with 210 MiB free and 110 MiB to come: %v", err)
	}
}

func TestAReplicaThatIsBeingRefilledTakesRoom(t *testing.T) {
	m, in := cramped([][]int32{{1, 2}, {1}}, 0, 150)
	in.usage[2].Replicas[TopicID{1}][0] = ReplicaSize{Filling: true}
	expectNoRoom(t, "move", m.decide(MoveReplicas{[]Placement{{Topic: "orders", Index: 1, Replicas: []int32{2}}}}, in)[0].Err, "other moves need 100 MiB")
}

func TestScalingUsesTheNodesWithRoomOrChangesNothing(t *testing.T) {
	scale := ScaleReplicas{[]ReplicaCount{{"orders", 2}}}
	m, in := cramped([][]int32{{1}, {1}, {1}, {1}}, 0, 150, 350)
	if err := m.decide(scale, in)[0].Err; err != nil || m.now().Load()[2].Replicas != 1 {
		t.Errorf("node 2 has room for one replica: %v, %v", m.now().Load(), err)
	}
	m, in = cramped([][]int32{{1}, {1}, {1}, {1}}, 0, 150, 250)
	expectNoRoom(t, "scale", m.decide(scale, in)[0].Err, "no room for partition orders-3")
	if len(m.staged) > 0 {
		t.Errorf("the refused request made %d changes", len(m.staged))
	}
}

func TestBalancingMovesWhatFitsAndThenSaysWhyItEnds(t *testing.T) {
	m, in := cramped([][]int32{{1}, {1}, {1}, {1}, {1}, {1}}, 0, 150)
	if results := m.decide(Balance{}, in); len(results) != 1 || results[0].Err != nil {
		t.Fatalf("node 2 has room for one replica: %v", results)
	}
	expectNoRoom(t, "balance again", m.decide(Balance{}, in)[0].Err, "node 2 has no room")
}

func TestANodeIsRemovedOnlyIfItsReplicasFitElsewhere(t *testing.T) {
	remove := Drain{Node: 1, Remove: true}
	m, in := cramped([][]int32{{1}, {1}, {1}}, 0, 150, 150)
	expectNoRoom(t, "remove", m.decide(remove, in)[0].Err, "no room for partition orders-2")

	// Space can also run out later: then what fits moves, and the rest waits.
	if err := m.decide(remove, Input{})[0].Err; err != nil {
		t.Fatal(err)
	}
	s := newSchedule()
	for range 2 {
		s.step(m, time.Now(), in, nil)
	}
	if loads := m.now().Load(); loads[2].Replicas != 1 || loads[3].Replicas != 1 {
		t.Errorf("nodes 2 and 3 have room for one replica each: %v", loads)
	}
	expectNoRoom(t, "the warning", s.warning(time.Now()), "no room for partition orders-2")
}
