package controller

import (
	"fmt"
	"slices"
	"testing"
)

// imageOf is a cluster with nodes in racks, "" for none.
func imageOf(racks ...string) *Image {
	e := newEdit(emptyImage())
	for n, rack := range racks {
		e.apply(change{Broker: &Broker{Node: int32(n + 1), Host: "h", Rack: rack}})
	}
	return e.image
}

// with is i with one more topic, placed as the controller places it.
func (i *Image) with(name string, partitions, factor int) *Image {
	id := TopicID{1, byte(len(i.sorted)), byte(len(i.sorted) >> 8)}
	e := newEdit(i)
	e.apply(change{Topic: &topicMade{Name: name, ID: id, Replicas: newSpread(i).place(id, 0, partitions, factor)}})
	return e.image
}

// applied is i with moves that have arrived.
func (i *Image) applied(moves []place) *Image {
	e := newEdit(i)
	for _, m := range moves {
		e.apply(change{Replicas: &replicasMoved{m.topic.ID, m.index, m.replicas, false}})
	}
	return e.image
}

// uneven says by how much two nodes differ most in what count counts.
func (i *Image) uneven(count func(Load) int) int {
	least, most := 1<<30, 0
	for _, l := range i.Load() {
		least, most = min(least, count(l)), max(most, count(l))
	}
	return most - least
}

func replicasOf(l Load) int { return l.Replicas }
func leadersOf(l Load) int  { return l.Leaders }

// Every node gets its share of each topic, and its share of leaders.
func TestReplicasOfATopicAreEven(t *testing.T) {
	for _, nodes := range []int{1, 2, 3, 4, 5, 7, 12} {
		for factor := 1; factor <= min(nodes, 5); factor++ {
			for _, partitions := range []int{1, 2, 3, 6, 10, 64, 100} {
				i := imageOf(make([]string, nodes)...).with("orders", partitions, factor)
				if got := i.uneven(replicasOf); got > 1 {
					t.Errorf("%d nodes, %d partitions of %d replicas: shares differ by %d", nodes, partitions, factor, got)
				}
				if got := i.uneven(leadersOf); got > 1 {
					t.Errorf("%d nodes, %d partitions of %d replicas: leaders differ by %d", nodes, partitions, factor, got)
				}
			}
		}
	}
}

// Many small topics would all have the same nodes if each only looked at itself.
func TestManyTopicsAreEvenTogether(t *testing.T) {
	i := imageOf("", "", "", "", "")
	for n := range 300 {
		i = i.with(fmt.Sprintf("t%03d", n), 1+n%3, 2)
	}
	total := 0
	for _, l := range i.Load() {
		total += l.Replicas
	}
	for node, l := range i.Load() {
		if most := total/5*5/4 + 2; l.Replicas > most {
			t.Errorf("node %d has %d replicas of %d; %d is the bound", node, l.Replicas, total, most)
		}
		if l.Leaders < 300*2/5/2 {
			t.Errorf("node %d leads %d partitions only", node, l.Leaders)
		}
	}
}

func TestReplicasAreInDifferentRacks(t *testing.T) {
	for _, racks := range [][]string{
		{"a", "a", "b", "b", "c", "c"}, {"a", "a", "a", "b", "c"}, {"a", "b", "c", "", ""}, {"a", "a", "a", "a", "b", "c", "c"},
	} {
		i := imageOf(racks...).with("orders", 50, 3)
		orders, _ := i.Topic("orders")
		for _, p := range orders.Partitions {
			seen := map[string]bool{}
			for _, node := range p.Replicas {
				rack := racks[node-1]
				if rack != "" && seen[rack] {
					t.Errorf("racks %v: %v has two replicas in rack %s", racks, p.Replicas, rack)
				}
				seen[rack] = true
			}
		}
	}
	// Fewer racks than replicas: each has one at least.
	i := imageOf("a", "a", "b", "b").with("orders", 20, 3)
	orders, _ := i.Topic("orders")
	for _, p := range orders.Partitions {
		racks := map[bool]int{}
		for _, node := range p.Replicas {
			racks[node <= 2]++
		}
		if racks[true] == 0 || racks[false] == 0 {
			t.Errorf("%v is in one rack", p.Replicas)
		}
	}
}

// A node that joins gets its share, and nothing else moves.
func TestANodeThatJoinsGetsItsShareAndNoMoreMoves(t *testing.T) {
	i := imageOf("", "", "").with("orders", 60, 2).with("payments", 30, 3)
	e := newEdit(i)
	e.apply(change{Broker: &Broker{Node: 4, Host: "h"}})
	i = e.image
	moves := newSpread(i).balance()
	after := i.applied(moves)
	moved := 0
	for _, m := range moves {
		if !sameSet(m.topic.Partitions[m.index].Replicas, m.replicas) {
			moved++
		}
	}
	if share := (60*2 + 30*3) / 4; moved > share+1 {
		t.Errorf("%d replicas moved; the new node's share is %d", moved, share)
	}
	if got := after.uneven(replicasOf); got > 1 {
		t.Errorf("afterwards shares differ by %d: %v", got, after.Load())
	}
	if got := after.uneven(leadersOf); got > 1 {
		t.Errorf("afterwards leaders differ by %d: %v", got, after.Load())
	}
	if again := newSpread(after).balance(); len(again) > 0 {
		t.Errorf("what is even moves again: %d", len(again))
	}
}

// When a node goes, only what it had moves, and the others get equal shares.
func TestANodeThatGoesMovesOnlyWhatItHad(t *testing.T) {
	i := imageOf("", "", "", "", "").with("orders", 60, 3)
	e := newEdit(i)
	e.apply(change{Broker: &Broker{Node: 5, Host: "h", State: Fenced}})
	i = e.image
	orders, _ := i.Topic("orders")
	s := newSpread(i)
	for n := range orders.Partitions {
		p := &orders.Partitions[n]
		next, ok := s.replace(orders, p, func(node int32) bool { return node == 5 })
		if !ok || len(next) != 3 || slices.Contains(next, 5) {
			t.Fatalf("%v became %v", p.Replicas, next)
		}
		stays := 0
		for _, node := range p.Replicas {
			if slices.Contains(next, node) {
				stays++
			}
		}
		if slices.Contains(p.Replicas, 5) && stays != 2 || !slices.Contains(p.Replicas, 5) && stays != 3 {
			t.Errorf("%v became %v", p.Replicas, next)
		}
		e.apply(change{Replicas: &replicasMoved{orders.ID, p.Index, next, false}})
	}
	loads := e.image.Load()
	for node, l := range loads {
		if node != 5 && (l.Replicas < 43 || l.Replicas > 47) {
			t.Errorf("node %d has %d replicas of 180 on four nodes", node, l.Replicas)
		}
	}
}

func BenchmarkPlace(b *testing.B) {
	i := imageOf(make([]string, 12)...)
	b.ReportAllocs()
	for b.Loop() {
		newSpread(i).place(TopicID{1}, 0, 1000, 3)
	}
}
