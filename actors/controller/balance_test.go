package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// scattered adds topics whose replicas are anywhere on the first nodes of i.
func (i *Image) scattered(random *rand.Rand, nodes, topics int, shape func() (partitions, factor int)) *Image {
	e := newEdit(i)
	for n := range topics {
		made := &topicMade{Name: fmt.Sprintf("t%05d", n), ID: TopicID{1, byte(n), byte(n >> 8)}}
		partitions, factor := shape()
		for range partitions {
			var replicas []int32
			for _, node := range random.Perm(nodes)[:min(factor, nodes)] {
				replicas = append(replicas, int32(node+1))
			}
			made.Replicas = append(made.Replicas, replicas)
		}
		e.apply(change{Topic: made})
	}
	return e.image
}

func (i *Image) racksOf(replicas []int32) int {
	racks := map[string]bool{}
	for _, node := range replicas {
		if b, _ := i.Broker(node); b.Rack != "" {
			racks[b.Rack] = true
		} else {
			racks[fmt.Sprint(node)] = true
		}
	}
	return len(racks)
}

// improvement tries every single move, and describes one that serves the goals of balancing.
func (i *Image) improvement() string {
	s := newSpread(i)
	// cost is by how much the sum of the squares of load grows when nodes was become is.
	cost := func(load map[int32]int, was, is []int32) (n int) {
		for _, node := range union(was, is) {
			switch {
			case !slices.Contains(is, node):
				n += 1 - 2*load[node]
			case !slices.Contains(was, node):
				n += 1 + 2*load[node]
			}
		}
		return n
	}
	for _, t := range i.Topics() {
		sh := s.share(t.ID)
		for _, p := range t.Partitions {
			was := p.Replicas
			for at := range was {
				for _, b := range i.Brokers {
					is := slices.Clone(was)
					if other := slices.Index(is, b.Node); other >= 0 {
						is[other] = is[at]
					}
					is[at] = b.Node
					costs := []int{
						i.racksOf(was) - i.racksOf(is), cost(sh.load, was, is), cost(s.total, was, is),
						cost(sh.leaders, was[:1], is[:1]), cost(s.leaders, was[:1], is[:1]),
					}
					if slices.Compare(costs, make([]int, len(costs))) < 0 {
						return fmt.Sprintf("%s-%d from %v to %v changes the costs by %v", t.Name, p.Index, was, is, costs)
					}
				}
			}
		}
	}
	return ""
}

func TestBalancingEndsOnlyWhenNoMoveImprovesIt(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 1))
	for range 300 {
		racks, names := make([]string, 1+random.IntN(9)), []string{"", "a", "b", "c", "a", "d"}[:1+random.IntN(6)]
		for n := range racks {
			racks[n] = names[random.IntN(len(names))]
		}
		most := 1 + random.IntN(20)
		before := imageOf(racks...).scattered(random, 1+random.IntN(len(racks)), 1+random.IntN(8), func() (int, int) {
			return 1 + random.IntN(most), 1 + random.IntN(4)
		})
		moves := newSpread(before).balance()
		for _, m := range moves {
			was := m.topic.Partitions[m.index].Replicas
			if len(slices.Compact(slices.Sorted(slices.Values(m.replicas)))) != len(was) || before.racksOf(m.replicas) < before.racksOf(was) {
				t.Fatalf("racks %q: %v became %v", racks, was, m.replicas)
			}
		}
		after := before.applied(moves)
		if better := after.improvement(); better != "" {
			t.Fatalf("racks %q: balancing ended at %v, though %s", racks, after.Load(), better)
		}
		if got := after.uneven(replicasOf); len(names) == 1 && got > 1 {
			t.Fatalf("without racks shares differ by %d", got)
		}
		if again := newSpread(after).balance(); len(again) > 0 {
			t.Fatalf("racks %q: a second balance moves %d partitions", racks, len(again))
		}
	}
}

func TestANodeAddedToARackGetsItsShareOfThatRack(t *testing.T) {
	e := newEdit(imageOf("a", "b", "c").with("orders", 12, 3))
	e.apply(change{Broker: &Broker{Node: 4, Host: "h", Rack: "a"}})
	loads := e.image.applied(newSpread(e.image).balance()).Load()
	for node, want := range map[int32]Load{1: {Replicas: 6, Leaders: 3}, 2: {Replicas: 12, Leaders: 3}, 4: {Replicas: 6, Leaders: 3}} {
		if loads[node] != want {
			t.Errorf("node %d has %+v, want %+v", node, loads[node], want)
		}
	}
}

// BenchmarkBalance doubles a cluster of unequal racks, and stages the moves.
func BenchmarkBalance(b *testing.B) {
	for _, c := range []struct{ nodes, topics, partitions int }{
		{12, 10, 100}, {12, 100, 100}, {12, 1, 10_000}, {12, 10_000, 1}, {100, 100, 100}, {100, 1, 10_000}, {100, 10_000, 1},
	} {
		b.Run(fmt.Sprintf("%dnodes/%dx%d", c.nodes, c.topics, c.partitions), func(b *testing.B) {
			racks := make([]string, c.nodes)
			for n := range racks {
				racks[n] = []string{"a", "b", "c", "a", "a", "b"}[n%6]
			}
			i := imageOf(racks...).scattered(rand.New(rand.NewPCG(1, 1)), c.nodes/2, c.topics, func() (int, int) { return c.partitions, 3 })
			for b.Loop() {
				newMachine(Settings{}, i).balance(Balance{}, Input{})
			}
		})
	}
}
