package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/kafka/logdirs"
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

// Only a node knows its directories and its static configs, so it reports that all are cordoned.
const cordonKind ObjectKind = "cordoned-node" // by node id

// Cordoned reports whether all directories of node are. It keeps its replicas, and gets no others.
func (i *Image) Cordoned(node int32) bool {
	return i.cordonReported(node) || i.cordonedByWildcard(node)
}

func (i *Image) cordonReported(node int32) bool {
	_, reported := i.Object(cordonKind, strconv.Itoa(int(node)))
	return reported
}

func (i *Image) cordonedByWildcard(node int32) bool {
	value, _ := i.BrokerConfig(node, logdirs.CordonConfig)
	return value == logdirs.All
}

// ReportCordon records whether all directories of this node are cordoned, unless the metadata says so.
func (r Ref) ReportCordon(ctx context.Context, cordoned bool) error {
	image := r.Image()
	needed := cordoned && !image.cordonedByWildcard(r.node)
	if needed == image.cordonReported(r.node) {
		return nil
	}
	report := ObjectChange{Kind: cordonKind, Name: strconv.Itoa(int(r.node))}
	if needed {
		report.Value = json.RawMessage("true")
	}
	return r.AlterObjects(ctx, report)
}

// checkCordons refuses replicas on a cordoned node, except the current ones.
func checkCordons(i *Image, replicas, current []int32) error {
	for _, node := range replicas {
		if i.Cordoned(node) && !slices.Contains(current, node) {
			return refuse(kerr.InvalidReplicaAssignment, "the assignment includes broker %d, but all its log directories are cordoned", brokerid.Of(node))
		}
	}
	return nil
}

// checkUncordoned refuses a factor above the available nodes, if cordons have lowered their number.
func checkUncordoned(i *Image, factor, available int) error {
	for _, b := range i.Brokers {
		if factor > available && b.State != Gone && i.Cordoned(b.Node) {
			return refuse(kerr.InvalidReplicationFactor,
				"a replication factor of %d needs as many brokers, and %d can take replicas: broker %d has all its log directories cordoned (%s)",
				factor, available, brokerid.Of(b.Node), logdirs.CordonConfig)
		}
	}
	return nil
}

// replicasUsual is how many replicas outlive the loss of any one, and go on.
const replicasUsual = 3

// factorFor is the replication factor on so many nodes where no setting gives one. On two nodes it is 1:
// two replicas would stop with either node.
func factorFor(nodes int) int {
	if nodes < replicasUsual {
		return 1
	}
	return replicasUsual
}

// UsualFactor is how many replicas a topic has where no setting says it: the same
// whichever node leads. A cluster that one broker has begun keeps that broker's default.
func (i *Image) UsualFactor() int16 {
	nodes := len(slices.DeleteFunc(slices.Clone(i.Brokers), func(b Broker) bool { return !i.Stores(b) || b.Remove || b.State == Gone }))
	if slices.ContainsFunc(i.Brokers, func(b Broker) bool { return !i.Stores(b) }) { // the number of bootstrap voters says nothing of the number of brokers
		return int16(factorFor(nodes))
	}
	if len(i.Founders) < 2 {
		return 1
	}
	for _, node := range i.Founders {
		if _, registered := i.Broker(node); !registered {
			nodes++
		}
	}
	return int16(factorFor(nodes))
}

// defaultFactor is that of a topic whose request gives none.
func (m *machine) defaultFactor() int64 {
	return m.now().Shared("default.replication.factor", int64(cmp.Or(m.settings.Factor, m.now().UsualFactor())))
}

// internalFactor is that of the coordinators' topics on so many nodes. If a setting asks for copies,
// two nodes keep two: a lost disk must not take the offsets of records that survive it.
func (m *machine) internalFactor(nodes int) int {
	asked := m.defaultFactor()
	for _, name := range []string{"offsets.topic.replication.factor", "transaction.state.log.replication.factor"} {
		factor, _ := strconv.ParseInt(m.settings.BrokerConfigs[name], 10, 16) // 0 if it is not set
		asked = max(asked, factor)
	}
	if asked > 1 {
		return max(1, min(nodes, replicasUsual))
	}
	return factorFor(nodes)
}
