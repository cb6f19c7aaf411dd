package controller

import (
	"slices"
	"time"
)

// The majority of two replicas is both, so such a partition would stop with either node. Where
// there is a third node, it gets a third voter: a replica like any other, but left out of the
// replication factor and of Kafka's replica lists, so that tools find what they have asked for.

// The replicas of a partition with a third voter.
const (
	listedOfThree = 2
	votersOfThree = 3
)

// layout is the replicas of a partition. If thirdVoter is set there are three, and that is the last.
type layout struct {
	nodes      []int32
	thirdVoter bool
}

func (l layout) listed() []int32 {
	if l.thirdVoter {
		return l.nodes[:listedOfThree:listedOfThree]
	}
	return l.nodes
}

func (l layout) equal(other layout) bool {
	return l.thirdVoter == other.thirdVoter && slices.Equal(l.nodes, other.nodes)
}

// on is l on other nodes, with the same replication factor if they are as many.
func (l layout) on(nodes []int32) layout {
	return layout{nodes, l.thirdVoter && len(nodes) == votersOfThree}
}

func (p *Partition) current() layout { return layout{p.Replicas, p.HasThirdVoter} }

func (p *Partition) wanted() layout {
	if p.Target != nil {
		return layout{p.Target, p.TargetHasThirdVoter}
	}
	return p.current()
}

// Listed is Replicas without a third voter.
func (p *Partition) Listed() []int32 { return p.current().listed() }

// WantedListed is WantedReplicas without a third voter.
func (p *Partition) WantedListed() []int32 { return p.wanted().listed() }

// ThirdVoter is the node of the third voter, or 0.
func (p *Partition) ThirdVoter() int32 {
	if !p.HasThirdVoter {
		return 0
	}
	return p.Replicas[listedOfThree]
}

// GivesThirdVoters reports whether the cluster version allows third voters.
func (i *Image) GivesThirdVoters() bool { return i.Version() >= thirdVotersSince }

// Copies is how often a partition with this replication factor is stored.
func (i *Image) Copies(factor int64) int64 {
	if factor == listedOfThree && len(i.lastingStores()) >= votersOfThree {
		return votersOfThree
	}
	return factor
}

// addThirdVoters gives new partitions of two replicas, from index from on, a third voter if there is
// a node for it. It returns the indexes of those that have got one.
func (c candidates) addThirdVoters(image *Image, id TopicID, from int, replicas [][]int32) (with [][]int32, indexes []int32) {
	if len(replicas[0]) != listedOfThree || !image.GivesThirdVoters() {
		return replicas, nil
	}
	s, with := newSpread(image), slices.Clone(replicas)
	for _, nodes := range with {
		s.count(s.share(id), nodes, 1)
	}
	c[tierFull] = nil // a full node stores no records, so it could not complete a majority
	for _, s.nodes = range c {
		s.fillAll(id, from, with, votersOfThree)
	}
	for n, nodes := range with {
		if len(nodes) == votersOfThree {
			indexes = append(indexes, int32(from+n))
		}
	}
	return with, indexes
}

// withThirdVoter is where p goes to be on nodes. If those are two, its third voter stays, or a
// replica that would leave becomes one; a copy is made only if neither can.
func (s *spread) withThirdVoter(t *Topic, p *Partition, nodes []int32) layout {
	if len(nodes) != listedOfThree || !s.image.GivesThirdVoters() {
		return layout{nodes: nodes}
	}
	var holders []int32
	if wanted := p.wanted(); wanted.thirdVoter && slices.Contains(s.image.lastingStores(), wanted.nodes[listedOfThree]) {
		holders = append(holders, wanted.nodes[listedOfThree]) // also while it is down: a restart is no reason to copy
	}
	for _, node := range slices.Backward(p.Replicas) {
		if s.usable(node) {
			holders = append(holders, node)
		}
	}
	if at := slices.IndexFunc(holders, func(node int32) bool { return !slices.Contains(nodes, node) }); at >= 0 {
		return layout{append(slices.Clone(nodes), holders[at]), true}
	}
	next := s.filled(t, p, slices.Clone(nodes), votersOfThree)
	if len(next) < votersOfThree {
		return layout{nodes: nodes} // the scheduler adds one later
	}
	s.share(t.ID).load[next[listedOfThree]]++
	s.total[next[listedOfThree]]++
	s.room.reserve(t.ID, p, next[listedOfThree:], 1)
	return layout{next, true}
}

// replicasNeeded is on how many nodes p must stay when leaving is removed. A third voter is no
// reason to refuse a cluster of two.
func replicasNeeded(i *Image, p *Partition, leaving int32) int {
	others := slices.DeleteFunc(i.lastingStores(), func(node int32) bool { return node == leaving })
	if len(others) < votersOfThree {
		return len(p.WantedListed())
	}
	return len(WantedReplicas(p))
}

// thirdVoters gives one to the partitions that lack it, a bounded number at a time, and takes it
// back where a removal leaves only two nodes.
func (s *schedule) thirdVoters(m *machine, in Input, now time.Time) {
	if !m.now().GivesThirdVoters() {
		return
	}
	if len(m.now().lastingStores()) < votersOfThree {
		m.dropThirdVoters(in)
		return
	}
	lacking := lackingThirdVoter(m.now(), in)
	if len(lacking) == 0 {
		return
	}
	in, ok := in.measured()
	if !ok {
		return
	}
	free := m.settings.movesMax() - s.addingThirdVoters(m.now(), in, now)
	targets := slices.DeleteFunc(m.now().liveStores(), func(node int32) bool { return !in.up(node) || in.isFull(node) })
	spread := newSpread(m.now()).only(targets).within(in.usage)
	for _, at := range lacking {
		if free <= 0 {
			break
		}
		if next := spread.withThirdVoter(at.topic, &at.topic.Partitions[at.index], at.replicas); next.thirdVoter {
			m.send(at.topic, at.index, next)
			free--
		}
	}
	if s.noRoom == nil {
		s.noRoom = spread.noRoom
	}
}

// lackingThirdVoter are the partitions that can be given one now. Internal topics grow to three replicas instead.
func lackingThirdVoter(image *Image, in Input) (list []place) {
	for _, t := range image.sorted {
		for n := range t.Partitions {
			if p := &t.Partitions[n]; len(p.Replicas) == listedOfThree && p.Target == nil && !t.Internal && in.hasLeader(t, p) {
				list = append(list, place{t, p.Index, p.Replicas})
			}
		}
	}
	return list
}

// addingThirdVoters counts the first copies to third voters that advance.
func (s *schedule) addingThirdVoters(image *Image, in Input, now time.Time) (moves int) {
	for _, t := range image.sorted {
		for n := range t.Partitions {
			if p := &t.Partitions[n]; p.TargetHasThirdVoter && len(p.Replicas) == listedOfThree && s.moves.advances(image, t, p, in, now) {
				moves++
			}
		}
	}
	return moves
}

// dropThirdVoters leaves a partition on its two other nodes when the third is removed.
func (m *machine) dropThirdVoters(in Input) {
	removed := func(node int32) bool {
		b, _ := m.now().Broker(node)
		return b.Remove || b.State == Gone
	}
	for _, t := range m.now().Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if wanted := p.wanted(); wanted.thirdVoter && in.hasLeader(t, p) {
				if left := slices.DeleteFunc(slices.Clone(wanted.nodes), removed); len(left) == listedOfThree {
					m.send(t, p.Index, layout{nodes: left})
				}
			}
		}
	}
}
