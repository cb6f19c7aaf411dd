package planner

import (
	"cmp"
	"slices"
)

// Leveler evens out one count per node, such as the replicas or the leaders of a topic,
// by passing partitions from node to node. Racks can keep the fullest node from giving to
// the emptiest, so it tries every node, and also chains: a gives to b, and b to c.
type Leveler[P any] struct {
	Nodes []int32
	Parts []*P
	Load  map[int32]int // Pass keeps it current
	// Counted are the nodes in whose load a partition is.
	Counted func(*P) []int32
	Allowed func(p *P, from, to int32) bool
	Pass    func(p *P, from, to int32)
	// TriesMax is after how many rejected partitions in a row a pair of nodes is skipped; 0: never.
	TriesMax int

	// The state of one round. A candidate that is rejected for a pair of nodes is not
	// tried again before the next round, which keeps a round linear in the partitions.
	candidates map[int32][]*P
	rejected   map[[2]int32]int // how many of the giver's candidates
	stuck      map[int32]bool
}

// Level passes partitions until no chain leads from a node to one that has two fewer.
func (l Leveler[P]) Level() (changed bool) {
	for l.round() {
		changed = true
	}
	return changed
}

func (l *Leveler[P]) round() (changed bool) {
	l.stuck = nil
	from, uneven := l.fullest()
	if !uneven {
		return false
	}
	l.candidates, l.rejected, l.stuck = map[int32][]*P{}, map[[2]int32]int{}, map[int32]bool{}
	for _, p := range l.Parts {
		for _, node := range l.Counted(p) {
			l.candidates[node] = append(l.candidates[node], p)
		}
	}
	for ; uneven; from, uneven = l.fullest() {
		if l.relieve(from) {
			changed = true
		} else {
			l.stuck[from] = true
		}
	}
	return changed
}

// fullest is the most loaded node that is not stuck, and whether another has two fewer.
func (l *Leveler[P]) fullest() (node int32, uneven bool) {
	most, least := -1, -1
	for _, other := range l.Nodes {
		n := l.Load[other]
		if n > most && !l.stuck[other] {
			node, most = other, n
		}
		if least < 0 || n < least {
			least = n
		}
	}
	return node, most-least >= 2
}

// link is the step of a chain by which a node receives a partition.
type link[P any] struct {
	from int32
	part *P
}

// relieve searches breadth first for the shortest chain from source to a node that has
// two fewer, and passes partitions along it.
func (l *Leveler[P]) relieve(source int32) bool {
	chain := map[int32]link[P]{source: {}}
	for queue := []int32{source}; len(queue) > 0; queue = queue[1:] {
		from := queue[0]
		if to, p := l.emptiest(from, l.Load[source]-1); p != nil {
			chain[to] = link[P]{from, p}
			return l.follow(chain, source, to)
		}
		for _, node := range l.Nodes {
			if _, seen := chain[node]; seen || l.stuck[node] {
				continue
			}
			if p := l.candidate(from, node); p != nil {
				chain[node] = link[P]{from, p}
				queue = append(queue, node)
			}
		}
	}
	for node := range chain {
		l.stuck[node] = true // it reaches no more than source does, and is no fuller
	}
	return false
}

// emptiest is the least loaded node under the load below that from can give to, and what.
func (l *Leveler[P]) emptiest(from int32, below int) (to int32, part *P) {
	for _, node := range l.Nodes {
		if n := l.Load[node]; n < below {
			if p := l.candidate(from, node); p != nil {
				to, part, below = node, p, n
			}
		}
	}
	return to, part
}

// candidate is a partition that from can give to to, or nil.
func (l *Leveler[P]) candidate(from, to int32) *P {
	pair, list := [2]int32{from, to}, l.candidates[from]
	if len(list) == 0 {
		return nil
	}
	n := l.rejected[pair]
	for tries := 1; n < len(list) && !l.passes(list[n], from, to); tries++ {
		n++
		if tries == l.TriesMax {
			n = len(list)
		}
	}
	if l.rejected[pair] = n; n == len(list) {
		return nil
	}
	return list[n]
}

func (l *Leveler[P]) passes(p *P, from, to int32) bool {
	counted := l.Counted(p)
	return slices.Contains(counted, from) && !slices.Contains(counted, to) && l.Allowed(p, from, to)
}

// follow passes partitions along a chain, from its end. One step can rule out another
// of the same partition; those before it have then made nothing worse.
func (l *Leveler[P]) follow(chain map[int32]link[P], source, to int32) bool {
	for to != source {
		step := chain[to]
		if !l.passes(step.part, step.from, to) {
			return false
		}
		l.Pass(step.part, step.from, to)
		l.candidates[to] = append(l.candidates[to], step.part)
		to = step.from
	}
	return true
}

// countTries is shared among all pairs of nodes. Where loads or racks rule out even counts, it saves
// trying every partition of a large cluster for each pair.
const countTries = 200_000

// PlanCounts returns the moves that spread partitions over racks, and even out the counts of replicas
// and leaders whatever their loads. A partition's bytes only decide where it fits.
func PlanCounts(c Cluster) []PlannedMove {
	s := search{model: newModel(c, 0)}
	for _, p := range s.parts {
		p.load = load{}
	}
	for _, n := range s.nodes {
		n.roomBytes = n.FreeBytes
	}
	for s.spreadOverRacks() || s.levelReplicas() || s.levelLeaders(s.mayLead) || s.levelLeaders(s.mayLeadOrMove) {
	}
	return s.moves()
}

func (s search) spreadOverRacks() (changed bool) {
	for _, p := range s.movable {
		for _, from := range slices.Backward(p.placed) {
			if s.sharesRack(p, from, from) && s.moveToUnusedRack(p, from) {
				changed = true
			}
		}
	}
	return changed
}

func (s search) moveToUnusedRack(p *part, from int32) bool {
	targets := slices.DeleteFunc(slices.Clone(s.targets), func(to int32) bool {
		return s.sharesRack(p, from, to) || !s.canCopy(p, from, to)
	})
	if len(targets) == 0 {
		return false
	}
	s.apply(p, from, slices.MinFunc(targets, func(a, b int32) int { return cmp.Compare(s.all.replicas[a], s.all.replicas[b]) }))
	return true
}

func (s search) levelReplicas() bool {
	l := Leveler[part]{Counted: func(p *part) []int32 { return p.placed }, Allowed: s.mayMove}
	return s.levelCounts(l, func(g *group) map[int32]int { return g.replicas })
}

func (s search) levelLeaders(allowed func(p *part, from, to int32) bool) bool {
	l := Leveler[part]{Counted: func(p *part) []int32 { return p.placed[:1] }, Allowed: allowed}
	return s.levelCounts(l, func(g *group) map[int32]int { return g.leaders })
}

// levelCounts levels a count within each topic, and then over all by steps that keep topics as even.
func (s search) levelCounts(l Leveler[part], counts func(*group) map[int32]int) (changed bool) {
	l.Nodes, l.Pass = s.targets, s.apply
	l.TriesMax = max(1, countTries/max(1, len(s.nodes)*len(s.nodes)))
	for _, topic := range s.topics {
		l.Parts, l.Load = topic.movable, counts(topic)
		changed = l.Level() || changed
	}
	allowed := l.Allowed
	l.Parts, l.Load = s.all.movable, counts(s.all)
	l.Allowed = func(p *part, from, to int32) bool {
		return counts(p.topic)[from] > counts(p.topic)[to] && allowed(p, from, to)
	}
	return l.Level() || changed
}

func (s search) mayMove(p *part, from, to int32) bool {
	return s.canCopy(p, from, to) && s.keepsLoadsEven(p, from, to)
}

func (s search) mayLead(p *part, from, to int32) bool {
	return slices.Contains(p.placed, to) && s.keepsLoadsEven(p, from, to)
}

// mayLeadOrMove also lets the leader's replica move, where replica counts stay as even.
func (s search) mayLeadOrMove(p *part, from, to int32) bool {
	countsStay := p.topic.replicas[from] > p.topic.replicas[to] && s.all.replicas[from] > s.all.replicas[to]
	return s.mayLead(p, from, to) || countsStay && s.mayMove(p, from, to)
}

func (s search) keepsLoadsEven(p *part, from, to int32) bool {
	if s.cautious { // at the last measurement, a load may just not have been negligible
		if s.harms(resources, from, to, p.shifted(p.borderline, from, to), cautiousCountMargin) {
			return false
		}
	}
	return !s.harms(resources, from, to, p.shifted(p.load, from, to), cautiousCountMargin)
}
