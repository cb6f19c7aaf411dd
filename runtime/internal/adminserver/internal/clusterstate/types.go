// Package clusterstate gathers the state of a whole cluster on any of its nodes: agents with
// their rates, partitions with their offsets, and groups with their lag.
//
// Each node writes a report of what it runs, leads and coordinates (report.go). A Collector
// fetches the reports on demand (collector.go, fetcher.go) and joins them with the metadata
// into a Snapshot, which all viewers share. No report is fetched while nobody asks.
// Each node also keeps an hour of its own statistics (sampler.go, history.go).
//
// Rates are per second, and averages over the last 5 to 10 seconds while somebody asks each second.
package clusterstate

import (
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/runtime/admin"
)

// The categories of components.
const (
	Source  = "source"
	Channel = "channel"
	Sink    = "sink"
)

const leadersMax = 32

// Topic is a topic with its partitions.
type Topic struct {
	admin.TopicState
	UUID       string
	Configs    map[string]string // set on the topic itself
	Partitions []Partition       // by index
}

// Partition is a partition as its leader reports it. While no leader does, the offsets are the
// last known ones, or -1.
type Partition struct {
	Index, Leader, LeaderEpoch int32   // Leader is -1 without one
	Replicas, InSync, Target   []int32 // Target is nil unless it is moving
	ThirdVoter                 bool    // the last of Replicas is one
	Start, End                 int64   // log start offset and high watermark
	Bytes                      int64   // on the leader's disk
	Rate, ByteRate             float64
	admin.TierBytes

	gaps      offsetgap.List
	liveBytes int64 // of the batches from Start to End
	at        int64 // when End was read, see clock; 0: never
}

// Records counts the offsets from Start to End, without the gaps.
func (p *Partition) Records() int64 { return p.gaps.Count(p.Start, p.End) }

// IsLed reports whether End is current.
func (p *Partition) IsLed() bool { return p.Leader >= 0 && p.End >= 0 }

// Group is a group with its committed offsets.
type Group struct {
	admin.GroupState
	NotReady bool          // its Condition says why a streams group cannot work
	Offsets  []GroupOffset // by topic and partition

	at int64 // when they were read
}

// GroupOffset is a group's position in a partition.
type GroupOffset struct {
	Topic     string
	Partition int32
	Committed int64
	End       int64 // -1 if unknown; then Lag is 0
	Lag       int64
	// LagSeconds is the age of the first unread record. Until that has been looked up it is
	// estimated from the partition's rate.
	LagSeconds float64
	Rate       float64

	done      int32      // records after Committed that a share group has finished
	partition *Partition // nil if it is gone
	written   int64      // the time of the record at Committed, in ms since the epoch; 0: unknown
}

// Snapshot is the cluster at one moment. It is shared: nobody may change any part of it.
type Snapshot struct {
	At         time.Time
	Node       string // that gathered it
	Cluster    string // "" without a broker
	Controller string // "" without one
	Nodes      []admin.NodeState
	Agents     []admin.AgentState // by name and node
	Topics     []Topic            // by name
	Groups     []Group            // by name
	Moves      []admin.MoveState
	Failures   []admin.Failure // the worst first
	Ledger     agent.Ledger

	Fleet *admin.FleetTotals // nil without edge hosts

	components map[string]counts // by ID
	visibility Visibility        // zero unless it comes from Visible
}

// Topic finds a topic by name.
func (s *Snapshot) Topic(name string) (*Topic, bool) {
	return search(s.Topics, name, func(t *Topic) string { return t.Name })
}

// Group finds a group by name.
func (s *Snapshot) Group(name string) (*Group, bool) {
	return search(s.Groups, name, func(g *Group) string { return g.Name })
}

// search is slices.BinarySearchFunc without copies of large elements.
func search[T any](list []T, name string, nameOf func(*T) string) (*T, bool) {
	if i, found := sort.Find(len(list), func(i int) int { return strings.Compare(name, nameOf(&list[i])) }); found {
		return &list[i], true
	}
	return nil, false
}

func nodeID(name string) string  { return "node:" + name }
func topicID(name string) string { return "topic:" + name }
func groupID(name string) string { return "group:" + name }

const clusterID = "cluster"

// Visibility says what a caller may describe.
type Visibility struct {
	Topic, Group func(name string) bool
	// AllGroups lists the other groups too, with only what Kafka's ListGroups tells of them.
	AllGroups bool
}

// Visible returns a copy of s without the topics and groups that v hides.
func (s *Snapshot) Visible(v Visibility) *Snapshot {
	out := *s
	out.visibility = v
	out.Topics = slices.DeleteFunc(slices.Clone(s.Topics), func(t Topic) bool { return !v.Topic(t.Name) })
	out.Moves = slices.DeleteFunc(slices.Clone(s.Moves), func(m admin.MoveState) bool { return out.Hides(m.Topic) })
	out.Groups = nil
	for _, g := range s.Groups {
		switch {
		case v.Group(g.Name):
			out.Groups = append(out.Groups, g.without(out.Hides))
		case v.AllGroups:
			out.Groups = append(out.Groups, Group{GroupState: admin.GroupState{
				Condition: admin.Condition{Health: admin.HealthOK}, ID: g.ID, Name: g.Name, Type: g.Type, Protocol: g.Protocol, State: g.State,
				Coordinator: g.Coordinator, Topics: []string{}, LagUnknown: true,
			}})
		}
	}
	return &out
}

// Hides reports whether s leaves a topic out, or would if it knew of it.
func (s *Snapshot) Hides(topic string) bool {
	return s.visibility.Topic != nil && !s.visibility.Topic(topic)
}

// without returns g as if it did not read the hidden topics.
func (g Group) without(hidden func(topic string) bool) Group {
	if !slices.ContainsFunc(g.Topics, hidden) {
		return g
	}
	g.Topics = slices.DeleteFunc(slices.Clone(g.Topics), hidden)
	g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o GroupOffset) bool { return hidden(o.Topic) })
	g.Lag, g.LagSeconds, g.Rate = 0, 0, 0
	for _, o := range g.Offsets {
		g.Lag, g.LagSeconds, g.Rate = g.Lag+o.Lag, max(g.LagSeconds, o.LagSeconds), g.Rate+o.Rate
	}
	return g
}
