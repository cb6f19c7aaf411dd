package planner

import (
	"cmp"
	"slices"
)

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
