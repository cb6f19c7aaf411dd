package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/period"
)

// schedule is what a leader remembers between its steps.
type schedule struct {
	// lost is since when nodes are known to be fenced, or missed, in this term.
	lost map[int32]time.Time
	// noRoom is why the last step left replicas where they are; warned is when that was logged.
	noRoom error
	warned time.Time
	moves  progress
}

func newSchedule() *schedule { return &schedule{lost: map[int32]time.Time{}, moves: progress{}} }

// step stages moves of replicas and agents, and removals that are done. voters decide
// about the metadata.
func (s *schedule) step(m *machine, now time.Time, in Input, voters []int32) {
	s.note(m.now(), now)
	lost := func(node int32) bool { return s.leaves(m.now(), node, now, m.settings.lostAfter()) }
	s.moves.prune(m.now())
	s.replicas(m, lost, in, now)
	s.thirdVoters(m, in, now)
	s.internal(m, in, now)
	s.removals(m, voters)
	m.reviewDrains()
	if len(m.now().deployed) > 0 || len(m.now().assigned) > 0 {
		m.assign(in)
	}
}

// warning returns noRoom, once a minute.
func (s *schedule) warning(now time.Time) error {
	if s.noRoom == nil || now.Sub(s.warned) < time.Minute {
		return nil
	}
	s.warned = now
	return s.noRoom
}

// note remembers since when nodes are fenced.
func (s *schedule) note(image *Image, now time.Time) {
	for _, b := range image.Brokers {
		if b.State != Fenced {
			delete(s.lost, b.Node)
		} else if _, known := s.lost[b.Node]; !known {
			s.lost[b.Node] = now
		}
	}
}

// leaves says whether replicas on a node are to be made anew elsewhere.
func (s *schedule) leaves(image *Image, node int32, now time.Time, after time.Duration) bool {
	b, ok := image.Broker(node)
	if !ok || b.State == Gone || b.Remove {
		return true
	}
	since, fenced := s.lost[node]
	return period.LostNodes.FiredOnceIf(fenced && now.Sub(since) >= after, since)
}

// endangered is a partition with replicas that are to be made anew.
type endangered struct {
	topic *Topic
	index int32
	live  int // replicas that are left
}

// replicas sends partitions away from nodes that are lost or leave, those with
// the fewest replicas left first, and a bounded number at a time. Only a leader can
// change replicas, so a partition without one stays where it is.
func (s *schedule) replicas(m *machine, lost func(int32) bool, in Input, now time.Time) {
	s.noRoom = nil
	if !slices.ContainsFunc(m.now().Brokers, func(b Broker) bool { return lost(b.Node) }) {
		return
	}
	var list []endangered
	targets := in.withSpace(m.now().liveStores(), 1)
	for _, t := range m.now().sorted {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			spare := func(node int32) bool { return !slices.Contains(WantedReplicas(p), node) }
			if !slices.ContainsFunc(targets, spare) {
				continue // first, because it is cheap and may hold for as long as the node is lost
			}
			e := endangered{t, p.Index, 0}
			for _, node := range WantedReplicas(p) {
				if !lost(node) {
					e.live++
				}
			}
			if e.live < len(WantedReplicas(p)) && in.hasLeader(t, p) {
				list = append(list, e)
			}
		}
	}
	if len(list) == 0 {
		return
	}
	in, ok := in.measured()
	if !ok {
		return
	}
	moving := s.rebuilding(m.now(), lost, in, now)
	slices.SortStableFunc(list, func(a, b endangered) int { return cmp.Compare(a.live, b.live) })
	spread := newSpread(m.now()).only(targets).within(in.usage)
	for _, e := range list {
		p := &m.now().byID[e.topic.ID].Partitions[e.index]
		if p.Target == nil && moving >= m.settings.movesMax() {
			continue
		}
		next, ok := spread.replace(e.topic, p, lost)
		if !ok {
			continue // there is no node for it
		}
		if p.Target == nil {
			moving++
		}
		m.send(e.topic, e.index, p.wanted().on(next))
	}
	s.noRoom = spread.noRoom
}

// rebuilding counts the moves off lost nodes that advance. Those that an operator has
// started elsewhere do not count: a long balance must not delay a rebuild.
func (s *schedule) rebuilding(image *Image, lost func(int32) bool, in Input, now time.Time) (moves int) {
	for _, t := range image.sorted {
		for n := range t.Partitions {
			if p := &t.Partitions[n]; s.moves.advances(image, t, p, in, now) && slices.ContainsFunc(p.Replicas, lost) {
				moves++
			}
		}
	}
	return moves
}

// internal gives the topics of coordinators more replicas when there are more
// nodes, one partition after the other. It passes over those that are stuck.
func (s *schedule) internal(m *machine, in Input, now time.Time) {
	// Not a node that is down and has yet to be fenced: that would undo the scaling that its removal needs.
	up := slices.DeleteFunc(m.now().liveStores(), func(node int32) bool { return in.Up != nil && !in.Up(node) })
	factor := m.internalFactor(len(up))
	for _, t := range m.now().sorted {
		if !t.Internal {
			continue
		}
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if len(p.Replicas) >= factor || !in.hasLeader(t, p) {
				continue
			}
			if p.Target == nil {
				m.send(t, p.Index, layout{nodes: newSpread(m.now()).only(up).resize(t, p, factor)})
				return
			}
			if in, ok := in.measured(); !ok || s.moves.advances(m.now(), t, p, in, now) {
				return
			}
		}
	}
}

// removals ends the removal of nodes that hold nothing any more, and have no vote: they
// may be stopped from then on.
func (s *schedule) removals(m *machine, voters []int32) {
	for _, b := range m.now().Brokers {
		if !b.Remove || b.State == Gone || holds(m.now(), b.Node) || slices.Contains(voters, b.Node) {
			continue
		}
		b.State, b.Remove, b.Abandon = Gone, false, false
		m.stage(change{Broker: &b})
	}
}

// holds says whether a partition is on the node, or on its way to it, or an agent
// may run there.
func holds(i *Image, node int32) bool {
	if slices.ContainsFunc(i.assigned, func(a Assignment) bool { return a.Node == node || a.Waits == node }) {
		return true
	}
	for _, t := range i.sorted {
		for n := range t.Partitions {
			if slices.Contains(t.Partitions[n].Nodes(), node) {
				return true
			}
		}
	}
	return false
}

// members are the voters and learners that the metadata should have. As many
// nodes vote as began, or three as soon as there are three; who is lost or
// leaves gives its vote to another node. That may be self, which leads: the log has
// another node lead first.
func (s *schedule) members(image *Image, self int32, voters, learners []int32, now time.Time, after time.Duration) (v, l []int32, changes bool) {
	var live []int32
	for _, b := range image.Brokers {
		if b.State == Alive && !b.Remove {
			live = append(live, b.Node)
		}
	}
	want := max(len(image.Founders), min(votersMin, len(live)), 1)
	want -= 1 - want%2 // two voters stand nothing that one does not
	var lost, going []int32
	for _, node := range voters {
		b, known := image.Broker(node)
		switch {
		case b.State == Gone || b.Remove && b.State != Fenced:
			going = append(going, node)
		case node == self || !known && s.awaited(node, now, after) || known && !s.leaves(image, node, now, after):
			v = append(v, node)
		case !known || b.State == Fenced && !b.Remove:
			lost = append(lost, node)
		}
	}
	for _, node := range live {
		if len(v) < want && !slices.Contains(v, node) && registered(image, node) {
			v = append(v, node)
		}
	}
	for _, node := range lost { // a voter that nobody replaces stays: it may come back
		if len(v) < want {
			v = append(v, node)
		}
	}
	for _, node := range going { // without it the others could decide nothing
		if 2*image.up(v) <= len(v) {
			v = append(v, node)
		}
	}
	for _, b := range image.Brokers {
		if b.State != Gone && !slices.Contains(v, b.Node) {
			l = append(l, b.Node)
		}
	}
	return v, l, !sameSet(v, voters) || !sameSet(l, learners)
}

// up counts those of nodes that answer.
func (i *Image) up(nodes []int32) (n int) {
	for _, b := range i.Brokers {
		if b.Up() && slices.Contains(nodes, b.Node) {
			n++
		}
	}
	return n
}

// awaited says whether a founder that has not told of itself yet is still waited
// for. Without its vote it would hear of no leader to tell.
func (s *schedule) awaited(node int32, now time.Time, after time.Duration) bool {
	since, known := s.lost[node]
	if !known {
		since = now
		s.lost[node] = now
	}
	return now.Sub(since) < after
}

// votersMin is how many nodes vote on the metadata where there are as many.
const votersMin = 3

// registered says whether a node has told of itself: it follows the metadata.
func registered(image *Image, node int32) bool {
	b, ok := image.Broker(node)
	return ok && b.State == Alive && cmp.Or(b.Host, b.Store) != ""
}
