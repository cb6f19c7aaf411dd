package controller

import (
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/internal/cluster/level"
)

type leveler = level.Leveler[place]

// move is a partition that goes to other replicas, or has them in another order.
type move struct {
	topic    *Topic
	index    int32
	replicas []int32
}

// balancing spreads existing partitions evenly. It has five goals, and never gives up an
// earlier one for a later one: each partition in as many racks as possible, the replicas
// of each topic even, all replicas even, the leaders of each topic even, all leaders even.
// Partitions that are being moved stay as they are.
type balancing struct {
	*spread
	parts   []*place // that may move
	byTopic [][]*place
}

// place is where a partition is to be.
type place struct {
	topic    *Topic
	index    int32
	replicas []int32
}

// balance is what has to move so that no further move improves on any goal.
func (s *spread) balance() []move {
	b := &balancing{spread: s}
	for _, t := range s.image.sorted {
		from := len(b.parts)
		for n := range t.Partitions {
			if p := &t.Partitions[n]; p.Target == nil && s.allLive(p.Replicas) {
				b.parts = append(b.parts, &place{topic: t, index: p.Index, replicas: p.Replicas})
			}
		}
		b.byTopic = append(b.byTopic, b.parts[from:])
	}
	// A leader changes places with a follower for free; its data is copied only where that is not enough.
	for changed := true; changed; changed = b.levelLeaders(b.mayLeadOrMove) {
		for b.levelReplicas() {
		}
		for b.levelLeaders(b.mayLead) {
		}
	}
	var list []move
	for _, p := range b.parts {
		if !slices.Equal(p.replicas, p.topic.Partitions[p.index].Replicas) {
			list = append(list, move{p.topic, p.index, p.replicas})
		}
	}
	return list
}

// allLive says whether all these nodes may have replicas: those of others are
// the scheduler's.
func (s *spread) allLive(replicas []int32) bool {
	for _, node := range replicas {
		if b, ok := s.image.Broker(node); !ok || !b.Live() || !s.image.Stores(b) || s.image.Cordoned(node) {
			return false
		}
	}
	return true
}

func (b *balancing) levelReplicas() (changed bool) {
	for _, p := range b.parts {
		for b.addRack(p) {
			changed = true
		}
	}
	l := leveler{Nodes: b.nodes, Counted: func(p *place) []int32 { return p.replicas }, Allowed: b.mayMove, Pass: b.moveReplica}
	return b.levelTopicsThenAll(l, func(sh *share) map[int32]int { return sh.load }, b.total) || changed
}

func (b *balancing) levelLeaders(allowed func(p *place, from, to int32) bool) bool {
	l := leveler{Nodes: b.nodes, Counted: leaderOf, Allowed: allowed, Pass: b.moveLeader}
	return b.levelTopicsThenAll(l, func(sh *share) map[int32]int { return sh.leaders }, b.leaders)
}

// levelTopicsThenAll levels a count within each topic, and then its sum over all topics
// by steps that leave their topic as even as it is.
func (b *balancing) levelTopicsThenAll(l leveler, of func(*share) map[int32]int, sum map[int32]int) (changed bool) {
	for _, parts := range b.byTopic {
		if len(parts) > 0 {
			l.Parts, l.Load = parts, of(b.share(parts[0].topic.ID))
			changed = l.Level() || changed
		}
	}
	allowed := l.Allowed
	l.Parts, l.Load = b.parts, sum
	l.Allowed = func(p *place, from, to int32) bool {
		load := of(b.share(p.topic.ID))
		return load[from] > load[to] && allowed(p, from, to)
	}
	return l.Level() || changed
}

// evenLeaders evens out who leads parts, by leaders, without moving a replica.
func (s *spread) evenLeaders(parts []*place, leaders map[int32]int) {
	leveler{Nodes: s.nodes, Parts: parts, Load: leaders, Counted: leaderOf, Allowed: s.mayLead, Pass: s.moveLeader}.Level()
}

func leaderOf(p *place) []int32 { return p.replicas[:1] }

// addRack moves one of two replicas that share a rack to a rack without any, if it can.
func (b *balancing) addRack(p *place) bool {
	var sources, targets []int32
	for _, node := range p.replicas {
		if b.sharesRack(p.replicas, node, node) {
			sources = append(sources, node)
		}
	}
	if len(sources) == 0 {
		return false
	}
	load := b.share(p.topic.ID).load
	byLoad := func(x, y int32) int {
		return cmp.Or(cmp.Compare(load[x], load[y]), cmp.Compare(b.total[x], b.total[y]))
	}
	from := slices.MaxFunc(sources, byLoad)
	for _, node := range b.nodes {
		if !slices.Contains(p.replicas, node) && !b.sharesRack(p.replicas, from, node) && b.mayMove(p, from, node) {
			targets = append(targets, node)
		}
	}
	if len(targets) > 0 {
		b.moveReplica(p, from, slices.MinFunc(targets, byLoad))
	}
	return len(targets) > 0
}

// mayMove says whether p fits on to, and stays in as many racks with to in place of from.
func (s *spread) mayMove(p *place, from, to int32) bool {
	racksStay := !s.sharesRack(p.replicas, from, to) || s.sharesRack(p.replicas, from, from)
	return racksStay && s.room.fits(p.topic.ID, &p.topic.Partitions[p.index], to)
}

func (s *spread) mayLead(p *place, _, to int32) bool { return slices.Contains(p.replicas, to) }

// mayLeadOrMove also lets the leader's replica move, where replicas stay as even as they are.
func (s *spread) mayLeadOrMove(p *place, from, to int32) bool {
	if slices.Contains(p.replicas, to) {
		return s.mayLead(p, from, to)
	}
	load := s.share(p.topic.ID).load
	return load[from] > load[to] && s.total[from] > s.total[to] && s.mayMove(p, from, to)
}

func (s *spread) moveReplica(p *place, from, to int32) {
	next := slices.Clone(p.replicas)
	next[slices.Index(next, from)] = to
	s.become(p, next)
}

// moveLeader has to lead in place of from, which follows if to did.
func (s *spread) moveLeader(p *place, from, to int32) {
	next := slices.Clone(p.replicas)
	if at := slices.Index(next, to); at >= 0 {
		next[at] = from
	}
	next[0] = to
	s.become(p, next)
}

func (s *spread) become(p *place, replicas []int32) {
	sh := s.share(p.topic.ID)
	s.count(sh, p.replicas, -1)
	s.count(sh, replicas, 1)
	if s.room != nil { // a new partition has none, and is not in its topic yet
		s.room.reserve(p.topic.ID, &p.topic.Partitions[p.index], p.replicas, -1)
		s.room.reserve(p.topic.ID, &p.topic.Partitions[p.index], replicas, 1)
	}
	p.replicas = replicas
}

// sharesRack says whether one of replicas, other than except, is in the rack of node.
// A node without a rack is in one of its own.
func (s *spread) sharesRack(replicas []int32, except, node int32) bool {
	rack := s.rackOf[node]
	return rack != "" && slices.ContainsFunc(replicas, func(r int32) bool { return r != except && s.rackOf[r] == rack })
}
