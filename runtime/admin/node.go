// Package admin is how a node is looked at and told what to do: the HTTP API and
// its client, metrics, health, and Flume's own monitoring.
package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/brokermetrics"
	"github.com/sluicehq/sluice/runtime/internal/dlq"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// Node is the least that [New] needs of a node.
type Node interface {
	// Status is a snapshot. It does not block on an actor that is busy.
	Status() Status
	// Traffic is what the node exchanges with others. It may ask them, until ctx
	// ends.
	Traffic(ctx context.Context) Traffic
	deploy.Node
	Actors
	Clustered
}

// Actors shows and disturbs a node's supervision tree.
type Actors interface {
	// ActorTree is the supervision tree.
	ActorTree() ActorNode
	// InspectActor is the part of the tree at path ("agent/a1/sink/k1").
	InspectActor(path string) (ActorNode, error)
	// RestartActor and KillActor end an actor's run: as a failure that its
	// supervisor heals. They answer ErrNoChaos unless the node allows them.
	RestartActor(path string) error
	KillActor(path string) error
}

// Reporter tells how a node is. Status and Traffic are those of [Node].
type Reporter interface {
	Status() Status
	Traffic(ctx context.Context) Traffic
	detailer
}

// detailer is what the overview needs.
type detailer interface {
	Broker() *broker.Broker // nil while the node has none
	BriefStatus() Status
	Details() NodeDetails
}

// Parts are what the server asks of a node; no field may be nil. A service that a node may lack is a field of Options.
// Its literals in sluice have no field names, so that one which leaves a part out does not compile.
type Parts struct {
	Reporter Reporter
	// Problems are for /livez, and must not wait for the disk.
	Problems    func() []NodeProblem
	Actors      Actors
	AllowsChaos func() bool
	Cluster     interface {
		Clustered
		Throttle(context.Context, Throttle) error
	}
	Broker      func() *broker.Broker // returns nil while the node has none
	DeadLetters func() *dlq.Service   // returns nil if it keeps none
	Peers       *peerhttp.Network
	Chaos       *faults.Cluster
}

// Errors that a Node answers with; the client gives them back as they are.
var (
	ErrNotFound = deploy.ErrNotFound
	ErrNoChaos  = errors.New("the node was started without --allow-chaos; restart it with that flag")
	// ErrBadConfig is a definition that cannot run; nothing was changed.
	ErrBadConfig = deploy.ErrBadConfig
	ErrDraining  = deploy.ErrDraining
	// ErrStarting is a node that waits for others of its cluster, or for its disk.
	ErrStarting = errors.New("the node is still starting")
)

// Status is a node at one moment.
type Status struct {
	Node      string            `json:"node"`
	Version   string            `json:"version"`
	PID       int               `json:"pid"`
	Dir       string            `json:"dir"`
	Started   time.Time         `json:"started"`
	Draining  bool              `json:"draining"`
	Waiting   string            `json:"waiting,omitempty"`   // what its start waits for
	Fenced    string            `json:"fenced,omitempty"`    // why the cluster does not count on it
	Failed    string            `json:"failed,omitempty"`    // which of the node's own actors is no longer restarted
	Insecure  bool              `json:"insecure"`            // started with --insecure-public
	Addresses map[string]string `json:"addresses,omitempty"` // filled by the server
	Store     StoreStatus       `json:"store"`
	Deployed  []Deployed        `json:"deployed"` // filled by the server
	Agents    []agent.Status    `json:"agents"`
	Ledger    agent.Ledger      `json:"ledger"`
	Kafka     *KafkaStatus      `json:"kafka,omitempty"` // nil where no topics are served
	Audit     *AuditStatus      `json:"audit,omitempty"` // nil without an audit log

	DeadLetterQueues []DeadLetterQueue `json:"deadLetterQueues,omitempty"`

	// Stranded describes the events that removed agents and channels have left on its disk.
	Stranded []string `json:"stranded,omitempty"`

	// Problems keep the node from doing its work.
	Problems []NodeProblem `json:"problems,omitempty"`

	// Warnings are further Reasons, none of which blocks.
	Warnings []Reason `json:"warnings,omitempty"`
}

// KafkaStatus is a node in its role of a broker.
type KafkaStatus struct {
	Cluster     string        `json:"cluster"`
	Broker      int32         `json:"broker" broker:"id"`
	Address     string        `json:"address,omitempty"` // "" without a port
	Connections int           `json:"connections"`
	Starting    int           `json:"starting"` // partitions of this node that do not lead yet
	Led         bool          `json:"led"`      // since the start there was a moment without such
	Topics      []TopicStatus `json:"topics"`   // by name

	// MissingACLs are the ACLs that sources and channels are being denied.
	MissingACLs []Reason `json:"missing_acls,omitempty"`
	// UnreadyGroups are the streams groups that the node coordinates, and that need an operator.
	UnreadyGroups []UnreadyGroup `json:"unreadyGroups,omitempty"`
}

// TopicStatus is a topic with its partitions.
type TopicStatus struct {
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	Internal   bool              `json:"internal,omitempty"`
	Configs    map[string]string `json:"configs,omitempty"` // those of its own
	Partitions []PartitionStatus `json:"partitions"`
	// Assignment has the replicas of each partition, the preferred leader first, without a third voter.
	Assignment [][]int32 `json:"assignment,omitempty" broker:"id"`
}

// PartitionStatus is a partition as this node sees it. Offsets are those of its
// replica here.
type PartitionStatus struct {
	Index         int32 `json:"index"`
	Leader        int32 `json:"leader" broker:"id"` // -1: none
	LeaderEpoch   int32 `json:"leaderEpoch"`
	Replicas      int   `json:"replicas"`
	InSync        int   `json:"inSync"`
	Here          bool  `json:"here"`   // this node has a replica
	Serves        bool  `json:"serves"` // which can be read
	LogStart      int64 `json:"logStart"`
	LastStable    int64 `json:"lastStable"`
	HighWatermark int64 `json:"highWatermark"`
	LogEnd        int64 `json:"logEnd"`
	Size          int64 `json:"size"` // bytes
	// Only the leader of a tiered partition reports these.
	TieredBytes    int64 `json:"tieredBytes,omitempty"`
	UploadLagBytes int64 `json:"uploadLagBytes,omitempty"`
}

// Traffic is what a node has to do with clients and with other nodes.
type Traffic struct {
	Requests []RequestTimes `json:"requests,omitempty"`
	Lags     []GroupLag     `json:"lags,omitempty"` // of the groups that the node coordinates
	Peers    []PeerTraffic  `json:"peers,omitempty"`
	// Refused counts frames and connections of other nodes, by reason.
	Refused map[string]uint64 `json:"refused,omitempty"`
	Memory  *MemoryUse        `json:"memory,omitempty"`
	Scrub   *ScrubStatus      `json:"scrub,omitempty"` // nil if it is off
	Tier    *TierStatus       `json:"tier,omitempty"`
	Logins  *Logins           `json:"logins,omitempty"`
	Denials *int64            `json:"acl_denials,omitempty"` // nil without ACLs
	TLS     []TLSStatus       `json:"tls,omitempty"`
	// Broker, Compaction and Shares are for the metrics only.
	Broker     *brokermetrics.Snapshot `json:"-"`
	Compaction *logcleaner.Stats       `json:"-"`
	Shares     []share.ArchiveStats    `json:"-"`
}

// RequestTimes are how long Kafka's requests of one kind took.
type RequestTimes struct {
	API     string             `json:"api"`
	Count   uint64             `json:"count"`
	Seconds float64            `json:"seconds"` // of all together
	Within  map[float64]uint64 `json:"-"`       // how many took at most so many seconds
}

// GroupLag is how far a group is behind in a partition.
type GroupLag struct {
	Group     string  `json:"group"`
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Records   int64   `json:"records"`
	Seconds   float64 `json:"seconds"` // since the first of them was written
}

// PeerTraffic is what goes to and comes from another node.
type PeerTraffic struct {
	Node             string        `json:"node"`
	Up               bool          `json:"up"`
	Line             bool          `json:"line"` // records go there without NATS in between
	RoundTripSeconds float64       `json:"roundTripSeconds,omitempty"`
	Lanes            []LaneTraffic `json:"lanes"`
	ThrottledBytes   int64         `json:"throttledBytes,omitempty"` // sent under a replication throttle
}

// LaneTraffic is that of one of the ways to a node.
type LaneTraffic struct {
	Lane     string `json:"lane"`
	Sent     uint64 `json:"sent"` // bytes
	Received uint64 `json:"received"`
	Dropped  uint64 `json:"dropped"`  // frames not sent, as too much was on its way
	InFlight uint64 `json:"inFlight"` // bytes
}

// StoreStatus is the store's view of its disk.
type StoreStatus struct {
	Writable bool   `json:"writable"`
	Reason   string `json:"reason,omitempty"` // why it is not
	// InDoubt are the ranges that may have been acknowledged under a lazy flush
	// policy and were not on disk when the machine stopped before this start.
	InDoubt []string `json:"inDoubt,omitempty"`
	// FreeBytes is what the volume has left, 0 where it is not known.
	FreeBytes int64   `json:"freeBytes,omitempty"`
	Badger    Badger  `json:"badger"`
	Packing   Packing `json:"packing,omitzero"`
	// EncryptionKey is the id of the key that the data directory needs; "": it is not encrypted.
	EncryptionKey string `json:"encryptionKey,omitempty"`
}

// Packing is the store's background work of packing small batches into runs.
type Packing struct {
	SharedBytes int64 `json:"sharedBytes"`
	WaitingLogs int   `json:"waitingLogs"`
	Batches     int64 `json:"batches"`
	// PacedSeconds is for how long writes were delayed because packing was behind.
	PacedSeconds float64 `json:"pacedSeconds"`
}

// Badger is what the files of the store's Badger are and take.
type Badger struct {
	Tables        int   `json:"tables"`
	Memtables     int   `json:"memtables"`
	TableBytes    int64 `json:"tableBytes"`
	MemtableBytes int64 `json:"memtableBytes"`
	ValueLogBytes int64 `json:"valueLogBytes"`
}

// ActorNode is an actor in the supervision tree.
type ActorNode struct {
	Name        string      `json:"name"` // the last part of its path
	Path        string      `json:"path"`
	Kind        string      `json:"kind"` // node, agent, source, channel, sink, …
	State       agent.State `json:"state"`
	Reason      string      `json:"reason,omitempty"`
	Since       time.Time   `json:"since"`
	Restarts    int64       `json:"restarts"`
	Failure     string      `json:"failure,omitempty"`  // the last one
	FailedAt    time.Time   `json:"failedAt,omitzero"`  // when it was
	Stack       string      `json:"stack,omitempty"`    // of that failure: a Java exception or a panic
	RetryAt     time.Time   `json:"retryAt,omitzero"`   // when it comes back, in BACKOFF
	Mailbox     int         `json:"mailbox"`            // messages waiting
	Messages    int64       `json:"messages"`           // taken from it so far
	BusySeconds float64     `json:"busySeconds"`        // spent on them
	Children    []ActorNode `json:"children,omitempty"` // in order of name
	// Client is set for producer and consumer actors.
	Client *ActorClient `json:"client,omitempty"`
	// Ended is set at the root: per kind, the summed Restarts, Messages and BusySeconds of the
	// actors that have ended, which keeps the metrics' counters monotonic.
	Ended []ActorNode `json:"-"`
}

// ActorClient is the Kafka client that a producer or consumer actor serves.
type ActorClient struct {
	ID         string   `json:"id"`   // client.id, cut to 128 bytes
	Peer       string   `json:"peer"` // host:port, or the path of a source, channel or sink of this node
	Topics     []string `json:"topics,omitempty"`
	MoreTopics bool     `json:"moreTopics,omitempty"` // Topics is incomplete

	Requests int64 `json:"requests"`
	Records  int64 `json:"records"`
	Bytes    int64 `json:"bytes"` // of record batches
	// Rates are averages over the last 5 to 10 seconds.
	RequestsPerSecond float64 `json:"requestsPerSecond"`
	RecordsPerSecond  float64 `json:"recordsPerSecond"`
	BytesPerSecond    float64 `json:"bytesPerSecond"`
}

// Walk calls fn for a and everything below it, parents first.
func (a ActorNode) Walk(fn func(n ActorNode, depth int)) { a.walk(fn, 0) }

func (a ActorNode) walk(fn func(ActorNode, int), depth int) {
	fn(a, depth)
	for _, c := range a.Children {
		c.walk(fn, depth+1)
	}
}

// Find is the node at path.
func (a ActorNode) Find(path string) (ActorNode, bool) {
	var found ActorNode
	ok := false
	a.Walk(func(n ActorNode, _ int) {
		if n.Path == path {
			found, ok = n, true
		}
	})
	return found, ok
}

// Reason is why a part is not as it should be.
type Reason struct {
	Part   string      `json:"part"`
	State  agent.State `json:"state"`
	Reason string      `json:"reason"`
	Since  time.Time   `json:"since,omitzero"`
	// Blocks is true when the node is not ready for it.
	Blocks bool `json:"blocks"`
	// Unhealthy is true for a NodeProblem: work does not get done, even if the node is ready.
	Unhealthy bool `json:"unhealthy,omitempty"`
}

// Ready says whether the node does all it was asked to.
func (s Status) Ready() bool {
	return !slices.ContainsFunc(s.Reasons(), func(r Reason) bool { return r.Blocks })
}

// Reasons are everything that is not as it should be, blocking or not: parts
// that do not run or wait for something, full channels, refused reloads.
func (s Status) Reasons() []Reason {
	var out []Reason
	if s.Draining {
		out = append(out, Reason{Part: "node", State: agent.Stopping, Reason: "stopping", Blocks: true})
	}
	if s.Waiting != "" && !s.Draining {
		out = append(out, Reason{Part: "node", State: agent.Starting, Reason: s.Waiting, Since: s.Started, Blocks: true})
	}
	if s.Fenced != "" && !s.Draining {
		out = append(out, Reason{Part: "node", State: agent.Backoff, Reason: s.Fenced, Blocks: true})
	}
	out = s.appendNodeProblems(out)
	if !s.Store.Writable {
		out = append(out, Reason{Part: "store", State: agent.Failed, Reason: s.Store.Reason, Blocks: true})
	}
	if s.Insecure {
		out = append(out, Reason{Part: "node", State: agent.Running, Reason: "started with --insecure-public or KAFKA_* variables: listeners without authentication may be open to other machines"})
	}
	if s.Audit != nil && s.Audit.Failure != "" {
		out = append(out, Reason{Part: "node", State: agent.Running, Reason: "cannot write the audit log: " + s.Audit.Failure})
	}
	out = append(out, s.Warnings...)
	for _, d := range s.Store.InDoubt {
		out = append(out, Reason{Part: "store", State: agent.Running, Reason: "records may be lost: " + d})
	}
	for _, d := range s.Deployed {
		switch {
		case d.Down:
			out = append(out, Reason{Part: "topology/" + d.Name, State: agent.Failed,
				Reason: "not running: " + d.ReloadError, Since: d.ReloadFailed, Blocks: true})
		case d.ReloadError != "":
			out = append(out, Reason{Part: "topology/" + d.Name, State: agent.Running,
				Reason: "reload rejected, the previous version is still running: " + d.ReloadError, Since: d.ReloadFailed})
		}
	}
	if s.Kafka != nil && s.Kafka.Starting > 0 {
		// A node that has led all it had once is ready: topics come and go.
		out = append(out, Reason{Part: "broker", State: agent.Starting, Blocks: !s.Kafka.Led,
			Reason: fmt.Sprintf("%d partitions have no leader yet", s.Kafka.Starting)})
	}
	if s.Kafka != nil {
		out = append(out, s.Kafka.MissingACLs...)
	}
	for _, a := range s.Agents {
		at := "agent/" + a.Name
		if blocking(a.State) {
			out = append(out, Reason{Part: at, State: a.State, Reason: "the agent is " + string(a.State), Blocks: true})
		}
		eachPart(a, func(category string, p agent.Part) {
			if r, ok := reasonOf(at+"/"+category+"/"+p.Name, p); ok {
				r.Blocks = r.Blocks && !(category == "sink" && replaced(a, p.Name))
				out = append(out, r)
			}
		})
		for _, c := range a.Channels {
			if c.Capacity > 0 && c.Size >= c.Capacity {
				out = append(out, Reason{Part: at + "/channel/" + c.Name, State: c.State,
					Reason: fmt.Sprintf("full: %d of %d events", c.Size, c.Capacity), Since: c.Since})
			}
		}
		if a.Ledger.Unaccounted != 0 {
			out = append(out, Reason{Part: at, State: a.State,
				Reason: fmt.Sprintf("the ledger does not balance: %d events unaccounted for", a.Ledger.Unaccounted)})
		}
	}
	return s.appendAgentProblems(out)
}

// replaced says that another sink of the same group does the work of the one
// called name.
func replaced(a agent.Status, name string) bool {
	at := slices.IndexFunc(a.Sinks, func(k agent.SinkStatus) bool { return k.Name == name })
	group := a.Sinks[at].Group
	return group != "" && slices.ContainsFunc(a.Sinks, func(k agent.SinkStatus) bool {
		return k.Group == group && !blocking(k.State)
	})
}

func reasonOf(path string, p agent.Part) (Reason, bool) {
	why := p.Reason
	if blocking(p.State) && why == "" {
		why = p.Failure
	}
	if blocking(p.State) && why == "" {
		why = "not running"
	}
	if why == "" {
		return Reason{}, false
	}
	return Reason{Part: path, State: p.State, Reason: why, Since: p.Since, Blocks: blocking(p.State)}, true
}

func blocking(s agent.State) bool {
	switch s {
	case agent.Running, agent.Done, agent.Stopped:
		return false
	}
	return true
}

// eachPart calls fn for the sources, channels and sinks of a, in this order.
func eachPart(a agent.Status, fn func(category string, p agent.Part)) {
	for _, s := range a.Sources {
		fn("source", s.Part)
	}
	for _, c := range a.Channels {
		fn("channel", c.Part)
	}
	for _, k := range a.Sinks {
		fn("sink", k.Part)
	}
}
