package planner

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

const (
	mib       = 1 << 20
	gib       = 1 << 30
	tolerance = 0.1
)

// nodesOf returns nodes from 1 on, with these capacities in GiB.
func nodesOf(capacities ...int64) (nodes []Node) {
	for i, capacity := range capacities {
		nodes = append(nodes, Node{ID: int32(i + 1), Name: fmt.Sprint("n", i+1), CapacityBytes: capacity * gib, FreeBytes: capacity * gib})
	}
	return nodes
}

// with adds count partitions like p.
func (c Cluster) with(count int, p Partition, replicas ...int32) Cluster {
	c.Partitions = slices.Clone(c.Partitions)
	for range count {
		p.Index, p.Replicas = int32(len(c.Partitions)), replicas
		c.Partitions = append(c.Partitions, p)
	}
	return c
}

func (c Cluster) withNode(id int, change func(*Node)) Cluster {
	c.Nodes = slices.Clone(c.Nodes)
	change(&c.Nodes[id-1])
	return c
}

// after returns c as a plan leaves it. A partition's index is its position in c.
func (c Cluster) after(plan Result) Cluster {
	c.Nodes, c.Partitions = slices.Clone(c.Nodes), slices.Clone(c.Partitions)
	for _, m := range plan.Moves {
		c.Partitions[m.Partition].Replicas = m.To
		c.Partitions[m.Partition].NeedsElection = false
	}
	for i, n := range plan.Nodes {
		c.Nodes[i].FreeBytes -= n.After.Bytes - n.Before.Bytes
	}
	return c
}

func summary(plan Result) string {
	var bytes, out, leaders []int64
	var copied int64
	for _, n := range plan.Nodes {
		bytes = append(bytes, n.After.Bytes/gib)
		out = append(out, n.After.OutBytesPerSecond/mib)
		leaders = append(leaders, int64(n.After.Leaders))
	}
	for _, m := range plan.Moves {
		copied += m.Bytes / gib
	}
	return fmt.Sprintf("%d moves copy %d: bytes %v out %v leaders %v uneven %v%s", len(plan.Moves), copied, bytes, out, leaders, plan.Uneven, plan.NoRoom)
}

func TestPlans(t *testing.T) {
	two, three := Cluster{Nodes: nodesOf(100, 100)}, Cluster{Nodes: nodesOf(100, 100, 100)}
	empty, large := Partition{}, Partition{Bytes: gib}
	read, written := Partition{Bytes: gib, ReadRate: mib}, Partition{Bytes: gib, WriteRate: mib}
	inRackA := func(n *Node) { n.Rack = "a" }
	for name, c := range map[string]struct {
		cluster Cluster
		want    string
	}{
		"no nodes": {Cluster{}.with(1, large, 1),
			"0 moves copy 0: bytes [] out [] leaders [] uneven []"},
		"empty partitions go by count": {three.with(6, empty, 1),
			"4 moves copy 0: bytes [0 0 0] out [0 0 0] leaders [2 2 2] uneven []"},
		"even counts with uneven bytes": {two.with(4, large, 1).with(4, empty, 2),
			"4 moves copy 2: bytes [2 2] out [0 0] leaders [4 4] uneven []"},
		"bytes follow capacity": {Cluster{Nodes: nodesOf(100, 300)}.with(4, large, 1).with(4, large, 2),
			"2 moves copy 2: bytes [2 6] out [0 0] leaders [2 6] uneven []"},
		"reads move with leaders": {two.with(4, read, 1, 2).with(4, large, 2, 1),
			"4 moves copy 0: bytes [8 8] out [2 2] leaders [4 4] uneven []"},
		"replication is traffic": {two.with(4, written, 1, 2).with(4, large, 2, 1),
			"4 moves copy 0: bytes [8 8] out [2 2] leaders [4 4] uneven []"},
		"a swap evens writes and keeps bytes": {two.with(4, written, 1).with(4, large, 2),
			"4 moves copy 4: bytes [4 4] out [0 0] leaders [4 4] uneven []"},
		"within the tolerance": {two.with(52, large, 1).with(48, large, 2),
			"0 moves copy 0: bytes [52 48] out [0 0] leaders [52 48] uneven []"},
		"one huge partition": {two.with(1, Partition{Bytes: 50 * gib}, 1).with(4, large, 2),
			"0 moves copy 0: bytes [50 4] out [0 0] leaders [1 4] uneven [bytes]"},
		"little room": {two.with(8, large, 1).withNode(2, func(n *Node) { n.FreeBytes = 3 * gib }),
			"2 moves copy 2: bytes [6 2] out [0 0] leaders [6 2] uneven [bytes]n2"},
		"a full node gets nothing": {three.with(6, large, 1).withNode(2, func(n *Node) { n.Full = true }),
			"3 moves copy 3: bytes [3 0 3] out [0 0 0] leaders [3 0 3] uneven [bytes]"},
		"a full node is relieved": {two.with(6, large, 1).withNode(1, func(n *Node) { n.Full = true }),
			"3 moves copy 3: bytes [3 3] out [0 0] leaders [3 3] uneven []"},
		"a replica on an absent node": {two.with(4, large, 1, 9),
			"0 moves copy 0: bytes [4 0] out [0 0] leaders [4 0] uneven [bytes]"},
		"racks come first": {three.with(1, large, 1, 2).withNode(1, inRackA).withNode(2, inRackA),
			"1 moves copy 1: bytes [1 0 1] out [0 0 0] leaders [1 0 0] uneven [bytes]"},
		"an election": {two.with(1, Partition{NeedsElection: true}, 1, 2),
			"1 moves copy 0: bytes [0 0] out [0 0] leaders [1 0] uneven []"},
	} {
		if got := summary(Plan(c.cluster, tolerance)); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

// skewed has log-normal loads, and an empty last node.
func skewed(rnd *rand.Rand, nodes, partitions, factor int) Cluster {
	c := Cluster{Nodes: nodesOf(slices.Repeat([]int64{100_000}, nodes)...)}
	around := func(median float64) int64 { return int64(median * math.Exp(rnd.NormFloat64())) }
	for i := range partitions {
		p := Partition{Topic: fmt.Sprint("t", i/12), Index: int32(i), Bytes: around(gib)}
		if rnd.IntN(3) > 0 {
			p.WriteRate, p.ReadRate = around(mib), around(2*mib)
		}
		for _, n := range rnd.Perm(nodes - 1)[:factor] {
			p.Replicas = append(p.Replicas, int32(n+1))
		}
		c.Partitions = append(c.Partitions, p)
	}
	return c
}

// constrained adds racks, unequal and full disks, and fixed partitions.
func constrained(rnd *rand.Rand, c Cluster) Cluster {
	racks := rnd.IntN(4)
	for i := range c.Nodes {
		n := &c.Nodes[i]
		n.CapacityBytes *= 1 + rnd.Int64N(3)
		n.Full = rnd.IntN(15) == 0
		if racks > 0 {
			n.Rack = fmt.Sprint(rnd.IntN(racks + 1))
		}
		if rnd.IntN(10) == 0 {
			n.FreeBytes = rnd.Int64N(20 * gib)
		}
	}
	for i := range c.Partitions {
		c.Partitions[i].Fixed = rnd.IntN(20) == 0
	}
	return c
}

func (c Cluster) racksOf(replicas []int32) int {
	racks := map[string]bool{}
	for _, id := range replicas {
		racks[c.Nodes[id-1].Rack] = true
	}
	return len(racks)
}

func checkSafety(t *testing.T, c Cluster, plan Result) {
	t.Helper()
	arriving := map[int32]int64{}
	for _, m := range plan.Moves {
		p := c.Partitions[m.Partition]
		distinct := slices.Compact(slices.Sorted(slices.Values(m.To)))
		if p.Fixed || len(distinct) != len(p.Replicas) || c.racksOf(m.To) < c.racksOf(p.Replicas) {
			t.Errorf("%+v goes to %v: it is fixed, or loses a replica or a rack", p, m.To)
		}
		for _, id := range m.To {
			if !slices.Contains(m.From, id) {
				arriving[id] += p.Bytes
			}
		}
	}
	for id, bytes := range arriving {
		if n := c.Nodes[id-1]; n.Full || float64(bytes) > fillMax*float64(n.FreeBytes) {
			t.Errorf("%+v gets %d bytes", n, bytes)
		}
	}
}

func forSeeds(t *testing.T, count uint64, test func(*testing.T, *rand.Rand)) {
	tier.Medium(t)
	for seed := range count {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func TestAPlanIsSafeDeterministicAndFinal(t *testing.T) {
	forSeeds(t, 200, func(t *testing.T, rnd *rand.Rand) {
		c := constrained(rnd, skewed(rnd, 4+rnd.IntN(6), 1+rnd.IntN(120), 1+rnd.IntN(3)))
		plan := Plan(c, tolerance)
		checkSafety(t, c, plan)
		if !reflect.DeepEqual(plan, Plan(c, tolerance)) {
			t.Error("the same cluster got two different plans")
		}
		if next := Plan(c.after(plan), tolerance); len(next.Moves) > 0 && plan.NoRoom == "" {
			t.Errorf("after %s\na second plan has %s", summary(plan), summary(next))
		}
	})
}

func TestEqualNodesGetEvenAndNoiseMovesNothing(t *testing.T) {
	forSeeds(t, 100, func(t *testing.T, rnd *rand.Rand) {
		nodes := 4 + rnd.IntN(4)
		c := skewed(rnd, nodes, 50*nodes, 1+rnd.IntN(3))
		plan := Plan(c, tolerance)
		if plan.Uneven != nil {
			t.Errorf("still uneven: %s", summary(plan))
		}
		for _, n := range plan.Nodes {
			if share := 50 * len(c.Partitions[0].Replicas); n.After.Replicas > share*3/2+replicasSlack {
				t.Errorf("%s has %d replicas, and its share is %d", n.Name, n.After.Replicas, share)
			}
		}
		c = c.after(plan)
		noisy := func(rate int64) int64 { return rate * (95 + rnd.Int64N(11)) / 100 }
		for i := range c.Partitions {
			p := &c.Partitions[i]
			p.WriteRate, p.ReadRate = noisy(p.WriteRate), noisy(p.ReadRate)
		}
		if next := Plan(c, tolerance); len(next.Moves) > 0 {
			t.Errorf("after %s\n5%% of noise causes %s", summary(plan), summary(next))
		}
	})
}

func BenchmarkPlan100000Replicas(b *testing.B) {
	rnd := rand.New(rand.NewPCG(1, 0))
	for name, c := range map[string]Cluster{
		"30 equal nodes":    skewed(rnd, 30, 33_334, 3),
		"30 unequal nodes":  constrained(rnd, skewed(rnd, 30, 33_334, 3)),
		"100 unequal nodes": constrained(rnd, skewed(rnd, 100, 33_334, 3)),
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(float64(len(Plan(c, tolerance).Moves)), "moves")
			}
		})
	}
}

// The candidates that are looked at, not the time, show whether the cost is linear.
func TestLevelingIsLinearInThePartitions(t *testing.T) {
	looks := func(partitions int) (n int) {
		c, random := Cluster{}, rand.New(rand.NewPCG(1, 1))
		for i, rack := range []string{"a", "b", "c", "a", "a", "b", "d"} {
			c.Nodes = append(c.Nodes, Node{ID: int32(i), Rack: rack})
		}
		for range partitions {
			on := random.Perm(4)
			c.Partitions = append(c.Partitions, Partition{Replicas: []int32{int32(on[0]), int32(on[1]), int32(on[2])}})
		}
		m := newModel(c, tolerance)
		l := Leveler[part]{Nodes: m.targets, Parts: m.movable, Load: m.all.replicas, Allowed: m.canCopy, Pass: m.apply}
		l.Counted = func(p *part) []int32 { n++; return p.placed }
		l.Level()
		return n
	}
	if small, large := looks(1000), looks(10_000); large > 15*small {
		t.Errorf("%d looks at 1,000 partitions, and %d at 10,000", small, large)
	}
}
