package planner

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// resource is a kind of load. A lower one takes precedence.
type resource int

const (
	stored   resource = iota // bytes on disk
	received                 // bytes a second: every replica receives what is written
	sent                     // bytes a second: the leader sends to consumers and followers
	resources
)

var resourceNames = [resources]string{"bytes", "traffic in", "traffic out"}

// load has an amount of each resource.
type load [resources]float64

// ignoredGap is the difference between two nodes that is tolerated however low the average is.
var ignoredGap = load{stored: 8 << 20, received: 128 << 10, sent: 128 << 10}

const (
	// fillMax is how much of the space that its replicas can use a plan may fill on a node.
	fillMax = 0.9
	// A node gets replicas for the sake of load up to replicasFactor times its share, plus replicasSlack.
	replicasFactor = 1.5
	replicasSlack  = 2
	// absent stands for a node that takes no part.
	absent = -1
)

// model is the cluster after the steps so far. It names nodes by their index. Only apply changes a
// placement, and it keeps the loads, the counts and the room in step with it.
type model struct {
	nodes   []*node
	targets []int32 // the nodes that are not full
	parts   []*part
	movable []*part
	// ascending has, for each resource, the movable partitions, the lightest first.
	ascending [resources][]*part
	topics    []*group
	all       *group

	tolerance float64
	// average is the level of all nodes in a perfect balance, and gap the tolerated difference.
	average, gap load
	// negligible is the load below which a partition only counts, as an empty one does.
	negligible load
	ignoreRoom bool
}

type node struct {
	Node
	load load
	// share is what the node should carry, relative to an average one.
	share load
	// roomBytes may still be copied here. What leaves frees none: it may leave last.
	roomBytes   int64
	replicasMax int
}

// level makes the loads of unequal nodes comparable.
func (n *node) level(r resource) float64 { return n.load[r] / n.share[r] }

type part struct {
	*Partition
	topic            *group
	original, placed []int32
	load             load // on its leader
	// borderline has the loads that were dropped as negligible, and almost are not.
	borderline load
}

// at is the part of a leader's load that the replica at a position of the replica list has.
func (l load) at(position int) load {
	if position > 0 {
		l[sent] = 0
	}
	return l
}

func (p *part) sendRate() int64 { return p.ReadRate + p.WriteRate*int64(len(p.Replicas)-1) }

// group counts, by node, the partitions of one topic or of all.
type group struct {
	replicas, leaders map[int32]int
	movable           []*part
}

func newGroup() *group { return &group{replicas: map[int32]int{}, leaders: map[int32]int{}} }

func newModel(c Cluster, tolerance float64) *model {
	m := &model{tolerance: tolerance, all: newGroup()}
	for i, n := range c.Nodes {
		m.nodes = append(m.nodes, &node{Node: n})
		if !n.Full {
			m.targets = append(m.targets, int32(i))
		}
	}
	m.addPartitions(c.Partitions)
	// In a fixed random order, the first few partitions are a sample of all topics.
	for _, i := range rand.New(rand.NewPCG(0, 0)).Perm(len(m.movable)) {
		m.all.movable = append(m.all.movable, m.movable[i])
	}
	m.setLimits()
	for _, p := range m.parts {
		m.dropNegligible(p)
		m.count(p, 1)
	}
	for r := range resources {
		m.ascending[r] = slices.Clone(m.movable)
		slices.SortStableFunc(m.ascending[r], func(a, b *part) int { return cmp.Compare(a.load[r], b.load[r]) })
	}
	return m
}

func (m *model) addPartitions(partitions []Partition) {
	topics := map[string]*group{}
	for i := range partitions {
		p := &part{Partition: &partitions[i]}
		p.load = load{float64(p.Bytes), float64(p.WriteRate), float64(p.sendRate())}
		for _, id := range p.Replicas {
			p.original = append(p.original, int32(slices.IndexFunc(m.nodes, func(n *node) bool { return n.ID == id })))
		}
		p.placed = slices.Clone(p.original)
		if topics[p.Topic] == nil {
			topics[p.Topic] = newGroup()
			m.topics = append(m.topics, topics[p.Topic])
		}
		p.topic = topics[p.Topic]
		m.parts = append(m.parts, p)
		if !p.Fixed && len(p.placed) > 0 && !slices.Contains(p.placed, absent) {
			m.movable = append(m.movable, p)
			p.topic.movable = append(p.topic.movable, p)
		}
	}
}

func (m *model) setLimits() {
	loads, count := m.nodeLoads(), float64(len(m.nodes))
	var total load
	var capacity, replicas float64
	for i, l := range loads {
		capacity += float64(max(1, m.nodes[i].CapacityBytes))
		replicas += float64(l.Replicas)
		total[stored] += float64(l.Bytes)
		total[received] += float64(l.InBytesPerSecond)
		total[sent] += float64(l.OutBytesPerSecond)
	}
	for r := range resources {
		m.average[r] = total[r] / count
		m.gap[r] = max(m.tolerance*m.average[r], ignoredGap[r])
		m.negligible[r] = m.gap[r] / 8 / max(1, replicas/count) // together an eighth of the gap at most
	}
	for i, n := range m.nodes {
		n.share = load{float64(max(1, n.CapacityBytes)) * count / capacity, 1, 1}
		n.roomBytes = max(0, int64(fillMax*float64(loads[i].Bytes+n.FreeBytes))-loads[i].Bytes)
		n.replicasMax = int(replicasFactor*max(1, n.share[stored])*replicas/count) + replicasSlack
	}
}

func (m *model) dropNegligible(p *part) {
	for r, amount := range p.load {
		if amount < m.negligible[r] {
			p.load[r] = 0
			if amount > m.negligible[r]/2 {
				p.borderline[r] = amount
			}
		}
	}
}

// count adds p to its nodes, or with a sign of -1 takes it off them.
func (m *model) count(p *part, sign int) {
	for position, n := range p.placed {
		if n == absent {
			continue
		}
		for r, amount := range p.load.at(position) {
			m.nodes[n].load[r] += float64(sign) * amount
		}
		if !slices.Contains(p.original, n) {
			m.nodes[n].roomBytes -= int64(sign) * p.Bytes
		}
		for _, g := range []*group{p.topic, m.all} {
			g.replicas[n] += sign
			if position == 0 {
				g.leaders[n] += sign
			}
		}
	}
}

// nodeLoads includes negligible loads.
func (m *model) nodeLoads() []NodeLoad {
	loads := make([]NodeLoad, len(m.nodes))
	for _, p := range m.parts {
		for position, n := range p.placed {
			if n == absent {
				continue
			}
			loads[n].Replicas++
			loads[n].Bytes += p.Bytes
			loads[n].InBytesPerSecond += p.WriteRate
			if position == 0 {
				loads[n].Leaders++
				loads[n].OutBytesPerSecond += p.sendRate()
			}
		}
	}
	return loads
}

func (m *model) uneven() (names []string) {
	for r := range resources {
		var levels []float64
		for _, n := range m.nodes {
			levels = append(levels, n.level(r))
		}
		if len(levels) > 0 && slices.Max(levels)-slices.Min(levels) > m.gap[r] {
			names = append(names, resourceNames[r])
		}
	}
	return names
}
