package controller

import "slices"

// leveler evens out one count per node, such as the replicas or the leaders of a topic,
// by passing partitions from node to node. Racks can keep the fullest node from giving to
// the emptiest, so it tries every node, and also chains: a gives to b, and b to c.
type leveler struct {
	nodes []int32
	parts []*place
	load  map[int32]int // pass keeps it current
	// counted are the nodes in whose load a partition is.
	counted func(*place) []int32
	allowed func(p *place, from, to int32) bool
	pass    func(p *place, from, to int32)

	// The state of one round. A candidate that is rejected for a pair of nodes is not
	// tried again before the next round, which keeps a round linear in the partitions.
	candidates map[int32][]*place
	rejected   map[[2]int32]int // how many of the giver's candidates
	stuck      map[int32]bool
}

// level passes partitions until no chain leads from a node to one that has two fewer.
func (l leveler) level() (changed bool) {
	for l.round() {
		changed = true
	}
	return changed
}

func (l *leveler) round() (changed bool) {
	l.stuck = nil
	from, uneven := l.fullest()
	if !uneven {
		return false
	}
	l.candidates, l.rejected, l.stuck = map[int32][]*place{}, map[[2]int32]int{}, map[int32]bool{}
	for _, p := range l.parts {
		for _, node := range l.counted(p) {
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
func (l *leveler) fullest() (node int32, uneven bool) {
	most, least := -1, -1
	for _, other := range l.nodes {
		n := l.load[other]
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
type link struct {
	from int32
	part *place
}

// relieve searches breadth first for the shortest chain from source to a node that has
// two fewer, and passes partitions along it.
func (l *leveler) relieve(source int32) bool {
	chain := map[int32]link{source: {}}
	for queue := []int32{source}; len(queue) > 0; queue = queue[1:] {
		from := queue[0]
		if to, p := l.emptiest(from, l.load[source]-1); p != nil {
			chain[to] = link{from, p}
			return l.follow(chain, source, to)
		}
		for _, node := range l.nodes {
			if _, seen := chain[node]; seen || l.stuck[node] {
				continue
			}
			if p := l.candidate(from, node); p != nil {
				chain[node] = link{from, p}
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
func (l *leveler) emptiest(from int32, below int) (to int32, part *place) {
	for _, node := range l.nodes {
		if n := l.load[node]; n < below {
			if p := l.candidate(from, node); p != nil {
				to, part, below = node, p, n
			}
		}
	}
	return to, part
}

// candidate is a partition that from can give to to, or nil.
func (l *leveler) candidate(from, to int32) *place {
	pair, list := [2]int32{from, to}, l.candidates[from]
	if len(list) == 0 {
		return nil
	}
	n := l.rejected[pair]
	for n < len(list) && !l.passes(list[n], from, to) {
		n++
	}
	if l.rejected[pair] = n; n == len(list) {
		return nil
	}
	return list[n]
}

func (l *leveler) passes(p *place, from, to int32) bool {
	counted := l.counted(p)
	return slices.Contains(counted, from) && !slices.Contains(counted, to) && l.allowed(p, from, to)
}

// follow passes partitions along a chain, from its end. One step can rule out another
// of the same partition; those before it have then made nothing worse.
func (l *leveler) follow(chain map[int32]link, source, to int32) bool {
	for to != source {
		step := chain[to]
		if !l.passes(step.part, step.from, to) {
			return false
		}
		l.pass(step.part, step.from, to)
		l.candidates[to] = append(l.candidates[to], step.part)
		to = step.from
	}
	return true
}
