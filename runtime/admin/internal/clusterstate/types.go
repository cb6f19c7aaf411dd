// Package clusterstate gathers the state of a whole cluster on any of its nodes: agents with
// their rates, partitions with their offsets, and groups with their lag.
//
// Each node writes a report of what it runs, leads and coordinates (report.go). A Collector
// fetches the reports on demand (collector.go, fetcher.go) and joins them with the metadata
// into a Snapshot, which all viewers share. No report is fetched while nobody asks.
// Each node also keeps an hour of its own figures (sampler.go, history.go).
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
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// Health is how bad the worst failure of something is.
type Health string

// The values of Health.
const (
	OK      Health = "ok"
	Warning Health = "warning"
	Error   Health = "error"
)

func (h Health) rank() int { return slices.Index([]Health{OK, Warning, Error}, h) }

// Condition is the health of something, with the reason unless it is OK.
type Condition struct {
	Health Health `json:"health"`
	Reason string `json:"reason,omitempty"`
}

// worsen keeps the worst condition, and of equal ones the first.
func (c *Condition) worsen(h Health, reason string) {
	if h.rank() > c.Health.rank() {
		c.Health, c.Reason = h, reason
	}
}

// Failure is something that needs attention.
type Failure struct {
	Condition
	// Subject is the ID of a node, agent, component or topic, or "cluster".
	Subject string    `json:"subject"`
	Node    string    `json:"node,omitempty"`
	Path    string    `json:"path,omitempty"` // on that node: agent/a1/sink/k1, store
	Since   time.Time `json:"since,omitzero"`

	Topology string `json:"topology,omitempty"` // of an agent or component
	Others   int    `json:"others,omitempty"`   // with Query.Merge: further instances that fail
}

// NodeState is a node of the cluster. Without Reporting only the metadata's fields are set.
type NodeState struct {
	Condition
	ID             string `json:"id"` // node:NAME
	Name           string `json:"name"`
	Number         int32  `json:"number" broker:"id"`
	State          string `json:"state"` // alive, draining or fenced
	Up             bool   `json:"up"`
	Reporting      bool   `json:"reporting"`
	Controller     bool   `json:"controller"`
	ControllerOnly bool   `json:"controllerOnly,omitempty"`
	Leaving        bool   `json:"leaving,omitempty"`
	Kafka          string `json:"kafka,omitempty"`
	Rack           string `json:"rack,omitempty"`
	Leaders        int    `json:"leaders"`
	Replicas       int    `json:"replicas"`

	Version      string    `json:"version,omitempty"`
	Started      time.Time `json:"started,omitzero"`
	AllowChaos   bool      `json:"allowChaos"`
	Agents       int       `json:"agents"`
	Connections  int       `json:"connections"`
	Fleet        string    `json:"fleet,omitempty"` // for --join
	DiskFree     int64     `json:"diskFree"`
	DiskTotal    int64     `json:"diskTotal"`
	ReplicaBytes int64     `json:"replicaBytes"`
	Rate         float64   `json:"rate"` // records written to the partitions that it leads
	ByteRate     float64   `json:"byteRate"`
}

// AgentState is an instance of an agent on one node.
type AgentState struct {
	Condition
	ID         string           `json:"id"` // NODE:agent/NAME
	Name       string           `json:"name"`
	Node       string           `json:"node"`
	Topology   string           `json:"topology"`
	State      agent.State      `json:"state"`
	Ledger     agent.Ledger     `json:"ledger"`
	Components []ComponentState `json:"components"` // sources, channels, sinks; each by name
	// An agent of edge hosts is the sum over its Hosts, connected or not, and has no Node. SampleHost is the worst of them.
	Hosts        int    `json:"hosts,omitempty"`
	FailingHosts int    `json:"failingHosts,omitempty"`
	SampleHost   string `json:"sampleHost,omitempty"`

	// Instances counts the hosts of a sum, or with Query.Merge the nodes, of which Node is then the worst.
	Instances int `json:"instances,omitempty"`
}

// The categories of components.
const (
	Source  = "source"
	Channel = "channel"
	Sink    = "sink"
)

// ComponentState is a source, a channel or a sink.
type ComponentState struct {
	Condition
	ID       string      `json:"id"`   // NODE:PATH
	Path     string      `json:"path"` // agent/a1/sink/k1
	Category string      `json:"category"`
	Name     string      `json:"name"`
	Kind     string      `json:"kind"`
	State    agent.State `json:"state"`
	Restarts int64       `json:"restarts"`

	Errors    int64 `json:"errors"` // failed attempts and restarts
	Paused    bool  `json:"paused,omitempty"`
	Blocked   bool  `json:"blocked,omitempty"`   // a source, by a full channel
	Unhealthy int   `json:"unhealthy,omitempty"` // instances, where they are merged

	In          int64   `json:"in"` // events since the agent started
	Out         int64   `json:"out"`
	InRate      float64 `json:"inRate"`
	OutRate     float64 `json:"outRate"`
	Dropped     int64   `json:"dropped"`
	DeadLetters int64   `json:"deadLetters"`

	Size          int64   `json:"size"` // this and the next three are for channels
	Capacity      int64   `json:"capacity"`
	Fill          float64 `json:"fill"` // 0 to 1, by events or bytes, whichever is fuller
	OldestSeconds float64 `json:"oldestSeconds"`

	UnreadBytes int64 `json:"unreadBytes,omitempty"` // in the files of a source

	// Tables are at most listMax of an iceberg sink's, the stalled ones first. A sum of instances has none.
	Tables []agent.TableStatus `json:"tables,omitempty"`

	Channels []string `json:"channels,omitempty"` // that a source writes or a sink reads
	// Topics and Group are those of this cluster that it writes or reads.
	Topics []string `json:"topics,omitempty"`
	Group  string   `json:"group,omitempty"`
}

// TopicState sums up a topic.
type TopicState struct {
	Condition
	TierBytes
	ID              string  `json:"id"` // topic:NAME
	Name            string  `json:"name"`
	Internal        bool    `json:"internal,omitempty"`
	PartitionCount  int     `json:"partitions"`
	Replicas        int     `json:"replicas"`
	Offline         int     `json:"offline"`
	UnderReplicated int     `json:"underReplicated"`
	Records         int64   `json:"records"` // from start to end offsets: compacted ones and markers count
	Bytes           int64   `json:"bytes"`   // on the leaders' disks
	Rate            float64 `json:"rate"`
	ByteRate        float64 `json:"byteRate"`
	Groups          int     `json:"groups"`
	Leaders         []int32 `json:"leaders" broker:"id"` // of the first leadersMax partitions; -1: none

	// SizeUnknown says that Records and Bytes leave out a partition that no leader has reported.
	SizeUnknown bool `json:"sizeUnknown,omitempty"`
}

const leadersMax = 32

// TierBytes are those in the tier, and those that wait for their upload.
type TierBytes struct {
	TieredBytes    int64 `json:"tieredBytes,omitempty"`
	UploadLagBytes int64 `json:"uploadLagBytes,omitempty"`
}

// Topic is a topic with its partitions.
type Topic struct {
	TopicState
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
	TierBytes

	gaps      offsetgap.List
	liveBytes int64 // of the batches from Start to End
	at        int64 // when End was read, see clock; 0: never
}

// Records counts the offsets from Start to End, without the gaps.
func (p *Partition) Records() int64 { return p.gaps.Count(p.Start, p.End) }

// IsLed reports whether End is current.
func (p *Partition) IsLed() bool { return p.Leader >= 0 && p.End >= 0 }

// GroupState sums up a group.
type GroupState struct {
	Condition
	ID          string   `json:"id"` // group:NAME
	Name        string   `json:"name"`
	Type        string   `json:"type"`     // classic, consumer, share or streams
	Protocol    string   `json:"protocol"` // consumer, connect, ...
	State       string   `json:"state"`
	Coordinator string   `json:"coordinator"`
	Members     int      `json:"members"`
	Topics      []string `json:"topics"`            // subscribed or committed to, by name
	Lag         int64    `json:"lag"`               // summed over the partitions with a committed offset
	LagSeconds  float64  `json:"lagSeconds"`        // the greatest
	Rate        float64  `json:"rate"`              // at which the committed offsets advance
	Stalled     bool     `json:"stalled,omitempty"` // it has lag, no members and no commits

	// LagUnknown says that a partition has no leader, so Lag and LagSeconds may be too low.
	LagUnknown bool `json:"lagUnknown,omitempty"`
}

// Group is a group with its committed offsets.
type Group struct {
	GroupState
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

// FlowEdge is a way that events take, between two IDs.
type FlowEdge struct {
	From  string  `json:"from"`
	To    string  `json:"to"`
	Rate  float64 `json:"rate"`
	Topic string  `json:"topic,omitempty"` // whose records pass; "" inside an agent
	Lag   int64   `json:"lag,omitempty"`   // of a group in that topic
}

// MoveState is a partition reassignment in progress.
type MoveState struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from" broker:"id"`
	To        []int32 `json:"to" broker:"id"`
	Bytes     int64   `json:"bytes"`
	Progress  float64 `json:"progress"` // 0 to 1: the offsets that the slowest new replica has
}

// Snapshot is the cluster at one moment. It is shared: nobody may change any part of it.
type Snapshot struct {
	At         time.Time
	Node       string // that gathered it
	Cluster    string // "" without a broker
	Controller string // "" without one
	Nodes      []NodeState
	Agents     []AgentState // by name and node
	Topics     []Topic      // by name
	Groups     []Group      // by name
	Moves      []MoveState
	Failures   []Failure // the worst first
	Ledger     agent.Ledger

	Fleet *fleet.FleetTotals // nil without edge hosts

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
