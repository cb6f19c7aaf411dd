package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// candidates are the nodes that may hold the replicas of a new partition, in tiers. A
// tier is used only when the better ones have too few nodes for the replication factor.
type candidates [tiers][]int32

const (
	tierLive     = iota
	tierDraining // answers, but should get nothing new
	tierFull     // answers, but refuses records
	tierSilent   // did not answer the probe, and is not fenced yet
	tierDown     // fenced, or a bootstrap voter that has never started
	tiers
)

func newCandidates(image *Image, in Input) (c candidates) {
	for _, b := range image.Brokers {
		tier := tierLive
		switch silent := slices.Contains(in.silent, b.Node); {
		case b.State == Gone || b.Remove || !image.Stores(b) || image.Cordoned(b.Node):
			continue
		case b.State == Fenced && (silent || !in.up(b.Node)):
			tier = tierDown
		case silent:
			tier = tierSilent
		case in.isFull(b.Node):
			tier = tierFull
		case !b.Live():
			tier = tierDraining
		}
		c[tier] = append(c[tier], b.Node)
	}
	for _, node := range image.Founders {
		if _, registered := image.Broker(node); !registered && !dedicatedControllers(image) {
			c[tierDown] = append(c[tierDown], node)
		}
	}
	return c
}

func (c candidates) all() int { return c.running() + len(c[tierDown]) }

func (c candidates) running() int {
	return len(c[tierLive]) + len(c[tierDraining]) + len(c[tierFull]) + len(c[tierSilent])
}

// clamp lowers factor to what can be placed now.
func (c candidates) clamp(factor int) int {
	if factor = min(factor, c.all()); c.running() <= factor/2 {
		factor = c.running()
	}
	return max(factor, 1)
}

// check refuses a factor with which new partitions could not elect a leader.
func (c candidates) check(factor int) error {
	if factor > c.all() {
		return refuse(kerr.InvalidReplicationFactor, "a replication factor of %d needs as many brokers, and there are %d", factor, c.all())
	}
	if c.running() > factor/2 {
		return nil
	}
	var down []string
	for _, node := range c[tierDown] {
		down = append(down, brokerid.Text(node))
	}
	return refuse(kerr.InvalidReplicationFactor, "a replication factor of %d needs %d running brokers to elect a leader, and there are %d (down: %s)",
		factor, factor/2+1, c.running(), listed(down))
}

// place chooses the replicas of count new partitions from index from on. The preferred
// leader of each is in the best tier.
func (c candidates) place(image *Image, id TopicID, from, count, factor int) (replicas [][]int32) {
	s := newSpread(image)
	for _, s.nodes = range c {
		if len(s.nodes) > 0 && replicas == nil {
			replicas = s.place(id, from, count, min(factor, len(s.nodes)))
			continue
		}
		s.fillAll(id, from, replicas, factor)
	}
	return replicas
}

// fillAll gives the new partitions from index from on, whose replicas are counted, up to factor.
func (s *spread) fillAll(id TopicID, from int, replicas [][]int32, factor int) {
	for n, has := range replicas {
		if len(has) < factor {
			s.count(s.share(id), has, -1)
			replicas[n] = s.filled(&Topic{ID: id}, &Partition{Index: int32(from + n)}, slices.Clone(has), factor)
			s.count(s.share(id), replicas[n], 1)
		}
	}
}

// only restricts the spread to nodes; it treats the others as down.
func (s *spread) only(nodes []int32) *spread {
	s.nodes = slices.DeleteFunc(s.nodes, func(node int32) bool { return !slices.Contains(nodes, node) })
	return s
}

// within has the spread put replicas only where they fit on these disks.
func (s *spread) within(usage map[int32]DiskUsage) *spread {
	s.room = newRoom(s.image, usage)
	return s
}

// usable reports whether node may get replicas.
func (s *spread) usable(node int32) bool {
	return slices.Contains(s.nodes, node)
}

// checkAssigned refuses replicas chosen by a client that could not elect a leader.
func (c candidates) checkAssigned(partitions [][]int32) error {
	for _, replicas := range partitions {
		var down []int32
		for _, node := range c[tierDown] {
			if slices.Contains(replicas, node) {
				down = append(down, node)
			}
		}
		if len(down) > 0 && 2*len(down) >= len(replicas) {
			return refuse(kerr.InvalidReplicaAssignment, "a partition on brokers %v needs a majority of them to elect a leader (down: %v)",
				brokerid.Map(replicas, brokerid.Of), brokerid.Map(down, brokerid.Of))
		}
	}
	return nil
}

func (in Input) isFull(node int32) bool { return in.full != nil && in.full(node) }

// withSpace returns the nodes whose disk is not full, or all of them if that leaves
// fewer than least.
func (in Input) withSpace(nodes []int32, least int) []int32 {
	roomy := slices.DeleteFunc(slices.Clone(nodes), in.isFull)
	if len(roomy) < least {
		return nodes
	}
	return roomy
}
