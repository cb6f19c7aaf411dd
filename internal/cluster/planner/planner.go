// Package planner decides which replicas and leaders move to even out the nodes of a cluster.
//
// Its goals, in order, are rack spread, stored bytes relative to capacity, bytes received, bytes
// sent, and the counts of replicas and leaders. Each step improves one goal and worsens no earlier
// one, so the search ends.
//
// It has hysteresis. A plan needs one step that is worth it even if the measurements are somewhat
// off. With one, the search goes on to half the tolerance, so noise does not cause a second plan.
package planner

import (
	"cmp"
	"slices"
)

// Cluster is the measured state of a cluster.
type Cluster struct {
	// Nodes are those that take part. A partition with a replica on any other stays as it is.
	Nodes      []Node
	Partitions []Partition
}

// Node is a node that stores replicas.
type Node struct {
	ID            int32
	Name, Rack    string
	CapacityBytes int64
	// FreeBytes is the space above the disk reserve that no reassignment in progress needs.
	FreeBytes int64
	// Full nodes give up replicas and leaders, and get none.
	Full bool
}

// Partition is a partition and its load.
type Partition struct {
	Topic    string
	Index    int32
	Replicas []int32 // the preferred leader first
	Bytes    int64   // of one replica on its disk
	// WriteRate and ReadRate are those of clients at the leader, in bytes a second.
	WriteRate, ReadRate int64
	// Fixed partitions count as load, and do not move.
	Fixed bool
	// NeedsElection says that the preferred leader does not lead.
	NeedsElection bool
}

// Result is what moves, and the effect on each node.
type Result struct {
	Nodes []NodePlan `json:"nodes"`
	// Moves has the leader changes first.
	Moves []PlannedMove `json:"moves"`
	// Uneven names the loads that stay beyond the tolerance: bytes, traffic in, traffic out.
	Uneven []string `json:"uneven,omitempty"`
	// NoRoom names a node that would get more replicas if it had the space.
	NoRoom string `json:"noRoom,omitempty"`
}

// NodePlan is a node before and after the moves.
type NodePlan struct {
	Number        int32    `json:"number" broker:"id"`
	Name          string   `json:"name"`
	CapacityBytes int64    `json:"capacityBytes"`
	Before        NodeLoad `json:"before"`
	After         NodeLoad `json:"after"`
}

// NodeLoad is what a node carries when preferred leaders lead. The rates include replication.
type NodeLoad struct {
	Bytes             int64 `json:"bytes"`
	InBytesPerSecond  int64 `json:"inBytesPerSecond"`
	OutBytesPerSecond int64 `json:"outBytesPerSecond"`
	Replicas          int   `json:"replicas"`
	Leaders           int   `json:"leaders"`
}

// PlannedMove gives a partition other replicas, another leader, or both.
type PlannedMove struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from" broker:"id"`
	To        []int32 `json:"to" broker:"id"` // the first is to lead
	Bytes     int64   `json:"bytes"`          // to copy, for all new replicas
	// WriteBytesPerSecond is how fast Bytes grows. A throttle must be above it.
	WriteBytesPerSecond int64 `json:"writeBytesPerSecond,omitempty"`
}

// NewReplicas is 0 for a leader change.
func (m PlannedMove) NewReplicas() (count int) {
	for _, node := range m.To {
		if !slices.Contains(m.From, node) {
			count++
		}
	}
	return count
}

// passesMax bounds the time of a search. Most end after a few passes.
const passesMax = 100

// Plan returns the moves that balance c. tolerance is the accepted difference between two nodes, as
// a fraction of the average. The same input gives the same result, and is not changed.
func Plan(c Cluster, tolerance float64) Result {
	m := newModel(c, tolerance)
	before := m.nodeLoads()
	needed := search{model: m, cautious: true}.firstStep()
	m = newModel(c, tolerance)
	for pass := 0; needed && pass < passesMax; pass++ {
		needed = search{model: m}.pass()
	}

	result := Result{Nodes: []NodePlan{}, Moves: m.moves(), Uneven: m.uneven()}
	slices.SortStableFunc(result.Moves, func(a, b PlannedMove) int { return cmp.Compare(a.NewReplicas(), b.NewReplicas()) })
	for i, after := range m.nodeLoads() {
		n := c.Nodes[i]
		result.Nodes = append(result.Nodes, NodePlan{n.ID, n.Name, n.CapacityBytes, before[i], after})
	}
	result.NoRoom = m.findNodeWithoutRoom()
	return result
}

// search improves a model. A cautious one takes only steps that the other would take too, which is
// why the result of a plan needs no further plan.
type search struct {
	*model
	cautious bool
}

// stages each report whether they have changed the model. Counts come first because that spreads
// each topic over a new node, and leader changes come before the copies that serve the same goal.
func (s search) stages() []func() bool {
	return []func() bool{
		s.spreadOverRacks,
		s.levelReplicas,
		loadStage{search: s, resource: stored}.run,
		loadStage{search: s, resource: received}.run,
		func() bool { return s.levelLeaders(s.mayLead) },
		func() bool {
			return loadStage{search: s, resource: sent, leadersOnly: true}.run() || loadStage{search: s, resource: sent}.run()
		},
	}
}

func (s search) pass() (changed bool) {
	for _, stage := range s.stages() {
		changed = stage() || changed
	}
	return changed || s.levelLeaders(s.mayLeadOrMove)
}

// firstStep is a pass that ends with the first stage that finds a step.
func (s search) firstStep() bool {
	return slices.ContainsFunc(s.stages(), func(stage func() bool) bool { return stage() }) || s.levelLeaders(s.mayLeadOrMove)
}

// findNodeWithoutRoom searches on as if disks had no limit. The model is useless afterwards.
func (m *model) findNodeWithoutRoom() string {
	m.ignoreRoom = true
	search{model: m, cautious: true}.firstStep()
	for _, n := range m.nodes {
		if n.roomBytes < 0 {
			return n.Name
		}
	}
	return ""
}

func (m *model) moves() []PlannedMove {
	moves := []PlannedMove{}
	for _, p := range m.movable {
		move := PlannedMove{Topic: p.Topic, Partition: p.Index, From: p.Replicas}
		for _, n := range p.placed {
			move.To = append(move.To, m.nodes[n].ID)
		}
		copies := int64(move.NewReplicas())
		move.Bytes = copies * p.Bytes
		move.WriteBytesPerSecond = copies * p.WriteRate
		if copies > 0 || move.To[0] != move.From[0] || p.NeedsElection && !m.nodes[p.placed[0]].Full {
			moves = append(moves, move)
		}
	}
	return moves
}
