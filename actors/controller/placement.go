package controller

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"slices"

	"github.com/sluicehq/sluice/internal/cluster/planner"
)

// spread puts replicas on nodes. Each partition has an order of nodes of its
// own (rendezvous hashing), takes the first ones of it, and passes over those
// that have more than others, of the topic or of all topics. So shares are even,
// and what is there already moves only where a share has to become smaller. Replicas of one partition
// are in different racks as long as there are any. It is a plain computation:
// the same metadata leads to the same replicas.
type spread struct {
	image *Image
	nodes []int32 // those that may get replicas
	// total and leaders are of all topics, wanted of nodes that are alive.
	total, leaders map[int32]int
	topics         map[TopicID]*share
	rackOf         map[int32]string
	room           *room
	// noRoom says why a partition got too few replicas, if that was for lack of space.
	noRoom error
}

// place is where a partition is to be.
type place struct {
	topic    *Topic
	index    int32
	replicas []int32
}

// share is what each node has of one topic.
type share struct{ load, leaders map[int32]int }

func newSpread(image *Image) *spread {
	s := &spread{image: image, total: cloned(image.replicas), leaders: cloned(image.leaders), topics: map[TopicID]*share{}, rackOf: map[int32]string{}}
	for _, b := range image.Brokers {
		s.rackOf[b.Node] = b.Rack
		if b.Live() && image.Stores(b) && !image.Cordoned(b.Node) {
			s.nodes = append(s.nodes, b.Node)
		}
	}
	return s
}

func (s *spread) share(id TopicID) *share {
	sh := s.topics[id]
	if sh == nil {
		sh = &share{map[int32]int{}, map[int32]int{}}
		s.topics[id] = sh
		if t, ok := s.image.byID[id]; ok {
			for n := range t.Partitions {
				for at, node := range WantedReplicas(&t.Partitions[n]) {
					if sh.load[node]++; at == 0 {
						sh.leaders[node]++
					}
				}
			}
		}
	}
	return sh
}

// count adds the replicas of one partition n times.
func (s *spread) count(sh *share, replicas []int32, n int) {
	for i, node := range replicas {
		sh.load[node] += n
		s.total[node] += n
		if i == 0 {
			sh.leaders[node] += n
			s.leaders[node] += n
		}
	}
}

// weight is the place of a node in the order of a partition.
func weight(id TopicID, index, node int32) uint64 {
	h := fnv.New64a()
	var key [24]byte
	copy(key[:], id[:])
	binary.BigEndian.PutUint32(key[16:], uint32(index))
	binary.BigEndian.PutUint32(key[20:], uint32(node))
	h.Write(key[:])
	x := h.Sum64() // fnv alone tells keys of one length apart badly
	x ^= x >> 31
	x *= 0x9e3779b97f4a7c15
	return x ^ x>>29
}

// place chooses the replicas of count new partitions from index from on. There
// are as many nodes as factor, at least.
func (s *spread) place(id TopicID, from, count, factor int) [][]int32 {
	sh := s.share(id)
	parts := make([]*place, count)
	bound := s.bound(count * factor)
	for n := range parts {
		c := choice{s: s, sh: sh, id: id, index: int32(from + n), bound: bound}
		for len(c.chosen) < factor && c.next() {
		}
		parts[n] = &place{index: c.index, replicas: s.led(sh, c.chosen)}
		s.count(sh, parts[n].replicas, 1)
	}
	s.evenLeaders(sh, parts)
	list := make([][]int32, count)
	for n, p := range parts {
		list[n] = p.replicas
	}
	return list
}

// evenLeaders evens out who leads parts, which are of one topic, without moving a replica.
func (s *spread) evenLeaders(sh *share, parts []*place) {
	planner.Leveler[place]{
		Nodes: s.nodes, Parts: parts, Load: sh.leaders,
		Counted: func(p *place) []int32 { return p.replicas[:1] },
		Allowed: func(p *place, _, to int32) bool { return slices.Contains(p.replicas, to) },
		Pass: func(p *place, from, to int32) {
			s.count(sh, p.replicas, -1)
			p.replicas[slices.Index(p.replicas, to)] = from
			p.replicas[0] = to
			s.count(sh, p.replicas, 1)
		},
	}.Level()
}

// sharesRack says whether one of replicas, other than except, is in the rack of node.
// A node without a rack is in one of its own.
func (s *spread) sharesRack(replicas []int32, except, node int32) bool {
	rack := s.rackOf[node]
	return rack != "" && slices.ContainsFunc(replicas, func(r int32) bool { return r != except && s.rackOf[r] == rack })
}

// bound is how many replicas of all topics one node has before others are
// preferred: a quarter above the average.
func (s *spread) bound(more int) int {
	for _, node := range s.nodes {
		more += s.total[node]
	}
	n := max(len(s.nodes), 1)
	return (5*more + 4*n - 1) / (4 * n)
}

// led is replicas with the one first that leads the fewest partitions.
func (s *spread) led(sh *share, replicas []int32) []int32 {
	at := 0
	for n, node := range replicas {
		best := replicas[at]
		if cmp.Or(cmp.Compare(sh.leaders[node], sh.leaders[best]), cmp.Compare(s.leaders[node], s.leaders[best])) < 0 {
			at = n
		}
	}
	first := replicas[at]
	return append([]int32{first}, slices.Delete(slices.Clone(replicas), at, at+1)...)
}

// choice chooses the replicas of one partition, one after the other.
type choice struct {
	s      *spread
	sh     *share
	id     TopicID
	index  int32
	bound  int
	chosen []int32
	part   *Partition // as it is now; nil for a new one
}

// next chooses one more replica, if there is a node for it.
func (c *choice) next() bool {
	best := -1
	for n, node := range c.s.nodes {
		if !slices.Contains(c.chosen, node) && (best < 0 || c.better(node, c.s.nodes[best])) && c.s.room.fits(c.id, c.part, node) {
			best = n
		}
	}
	if best < 0 {
		return false
	}
	c.chosen = append(c.chosen, c.s.nodes[best])
	return true
}

// better says whether a is a better place than b.
func (c *choice) better(a, b int32) bool {
	return cmp.Or(
		first(!c.s.sharesRack(c.chosen, a, a), !c.s.sharesRack(c.chosen, b, b)),
		cmp.Compare(c.sh.load[a], c.sh.load[b]),
		first(c.s.total[a] < c.bound, c.s.total[b] < c.bound),
		-cmp.Compare(weight(c.id, c.index, a), weight(c.id, c.index, b)),
		cmp.Compare(a, b),
	) < 0
}

// first is -1 where a alone has something good, and 1 where b alone has it.
func first(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// resize is where a partition goes to have factor replicas. Those that are on
// living nodes stay as far as they can; the shares are those afterwards.
func (s *spread) resize(t *Topic, p *Partition, factor int) []int32 {
	wanted, sh := WantedReplicas(p), s.share(t.ID)
	s.count(sh, wanted, -1)
	next := slices.Clone(wanted)
	for len(next) > factor {
		at := s.leastWanted(sh, next)
		next = slices.Delete(next, at, at+1)
	}
	next = s.filled(t, p, next, factor)
	s.room.reserve(t.ID, p, next, 1)
	s.count(sh, next, 1)
	return next
}

// replace is where a partition goes when its replicas on some nodes are given
// up; ok is false when there is no place for them.
func (s *spread) replace(t *Topic, p *Partition, lost func(int32) bool) (next []int32, ok bool) {
	wanted, sh := WantedReplicas(p), s.share(t.ID)
	s.count(sh, wanted, -1)
	next = slices.DeleteFunc(slices.Clone(wanted), lost)
	next = s.filled(t, p, next, len(wanted))
	if ok = len(next) == len(wanted); !ok {
		next = wanted
	}
	s.room.reserve(t.ID, p, next, 1)
	s.count(sh, next, 1)
	return next, ok
}

// filled is replicas with more of them, up to factor or as many as there are
// nodes for.
func (s *spread) filled(t *Topic, p *Partition, replicas []int32, factor int) []int32 {
	sh := s.share(t.ID)
	c := choice{s: s, sh: sh, id: t.ID, index: p.Index, part: p, chosen: replicas, bound: s.bound(factor)}
	for len(c.chosen) < factor && c.next() {
	}
	for _, node := range s.nodes {
		if len(c.chosen) < factor && s.noRoom == nil && !slices.Contains(c.chosen, node) {
			s.noRoom = s.room.check(t, p, []int32{node})
		}
	}
	return c.chosen
}

// leastWanted is the index of the replica that goes when there are too many:
// one that is down, else one that shares its rack, else on the fullest node;
// the first, which leads, only when it is down.
func (s *spread) leastWanted(sh *share, replicas []int32) int {
	worst := -1
	rank := func(n int) (down, together bool, load int) {
		return !s.usable(replicas[n]), s.sharesRack(replicas, replicas[n], replicas[n]), sh.load[replicas[n]]
	}
	for n := range replicas {
		down, together, load := rank(n)
		if n == 0 && !down {
			continue
		}
		if worst < 0 {
			worst = n
			continue
		}
		wasDown, wasTogether, wasLoad := rank(worst)
		switch {
		case down != wasDown:
			if down {
				worst = n
			}
		case together != wasTogether:
			if together {
				worst = n
			}
		case load >= wasLoad:
			worst = n
		}
	}
	return worst
}
