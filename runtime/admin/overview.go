package admin

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
)

// Overview is the whole cluster with its rates, whichever node is asked.
func (c *Client) Overview(ctx context.Context, q OverviewQuery) (Overview, error) {
	query := url.Values{"limit": {strconv.Itoa(q.Limit)}, "filter": {q.Filter}}
	if q.Related {
		query.Set("related", "true")
	}
	if q.Merge {
		query.Set("merge", "true")
	}
	return get[Overview](ctx, c, "/api/v1/overview?"+query.Encode())
}

// Overview is the part of a Snapshot that fits on a screen.
type Overview struct {
	At         time.Time     `json:"at"`
	Node       string        `json:"node"`
	Cluster    string        `json:"cluster,omitempty"`
	Controller string        `json:"controller,omitempty"`
	Totals     ClusterTotals `json:"totals"`
	Ledger     agent.Ledger  `json:"ledger"`
	Failures   []Failure     `json:"failures"`
	Nodes      []NodeState   `json:"nodes"`
	Agents     []AgentState  `json:"agents"`
	Topics     []TopicState  `json:"topics"`
	Groups     []GroupState  `json:"groups"`
	Edges      []FlowEdge    `json:"edges"`
	Moves      []MoveState   `json:"moves"`

	Fleet *FleetTotals `json:"fleet,omitempty"`
}

// ClusterTotals count everything, whatever an Overview leaves out. Internal topics count only
// in Offline and UnderReplicated.
type ClusterTotals struct {
	Topics          int     `json:"topics"`
	Partitions      int     `json:"partitions"`
	Offline         int     `json:"offline"`
	UnderReplicated int     `json:"underReplicated"`
	Groups          int     `json:"groups"`
	Moves           int     `json:"moves"`
	Failures        int     `json:"failures"`
	Bytes           int64   `json:"bytes"`
	Lag             int64   `json:"lag"`
	ReceiveRate     float64 `json:"receiveRate"` // of all sources
	DeliverRate     float64 `json:"deliverRate"` // of all sinks
	WriteRate       float64 `json:"writeRate"`   // into all topics
	ReadRate        float64 `json:"readRate"`    // of all groups

	SizeUnknown bool `json:"sizeUnknown,omitempty"` // Bytes may be too low
	LagUnknown  bool `json:"lagUnknown,omitempty"`  // Lag may be too low
}

// OverviewQuery chooses the topics and groups of an Overview.
type OverviewQuery struct {
	Limit  int    // for each of the two; 0 lists none
	Filter string // a part of the name, in any case; a group also matches by its topics
	// Related also lists the topics of the groups, agents and components that match Filter.
	Related bool
	// Merge lists the instances of an agent as one.
	Merge bool
}

// OverviewLimitMax is the greatest OverviewQuery.Limit.
const OverviewLimitMax = 10_000

// Health is how bad the worst failure of something is.
type Health string

// Rank orders the values of Health, the best first.
func (h Health) Rank() int { return slices.Index([]Health{HealthOK, HealthWarning, HealthError}, h) }

// The values of Health.
const (
	HealthOK      Health = "ok"
	HealthWarning Health = "warning"
	HealthError   Health = "error"
)

// Condition is the health of something, with the reason unless it is OK.
type Condition struct {
	Health Health `json:"health"`
	Reason string `json:"reason,omitempty"`
}

// Worsen keeps the worst condition, and of equal ones the first.
func (c *Condition) Worsen(h Health, reason string) {
	if h.Rank() > c.Health.Rank() {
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

// GroupPath, and a group's name, are the Path of a Failure of that group.
const GroupPath = "group/"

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

// TierBytes are those in the tier, and those that wait for their upload.
type TierBytes struct {
	TieredBytes    int64 `json:"tieredBytes,omitempty"`
	UploadLagBytes int64 `json:"uploadLagBytes,omitempty"`
}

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
