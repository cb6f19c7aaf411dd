package controller

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/persistence/record"
)

// ErrNotController says that this node does not change the metadata now.
var ErrNotController = errors.New("this node is not the controller")

// ErrNoController says that no node has changed the metadata for as long as the
// caller waited: there is no majority, or this node does not reach it.
var ErrNoController = errors.New("no controller is elected")

// ErrOutcomeUnknown is in the error of an append of which the log cannot say
// whether it will be there.
var ErrOutcomeUnknown = errors.New("the outcome of the change is unknown")

// Refusal is why a part of a request is refused, with Kafka's code for it.
type Refusal struct {
	Code *kerr.Error
	Why  string
}

func (r *Refusal) Error() string { return fmt.Sprintf("%s: %s", r.Code.Message, r.Why) }

// Unwrap is Kafka's error.
func (r *Refusal) Unwrap() error { return r.Code }

func refuse(code *kerr.Error, format string, args ...any) *Refusal {
	return &Refusal{code, fmt.Sprintf(format, args...)}
}

// Changed says what became of each part of a request, in its order. Err says
// why nothing at all was changed.
type Changed struct {
	Results []Result
	Err     error
	// Epoch is from which epoch on an image has the change in it.
	Epoch record.Offset
	// Leader is the node to ask in place of this one, -1 where that is not known;
	// it stands beside ErrNotController.
	Leader int32
	// Features are those that the answering node understands; see upgrade.go.
	Features []string
}

// Result is what became of one part of a request.
type Result struct {
	// Topic is the topic made, changed or deleted; also where it was only
	// checked whether it could be. Of the moves of one topic, the last has it.
	Topic *Topic
	First int64 // the first of the producer ids handed out
	Count int   // how many they are
	// Deployment is the topology deployed.
	Deployment *Deployment
	// Stale says to a node that its store has been further than it is now: it is
	// an old copy, and nothing of it counts until a leader has brought it up.
	Stale bool
	Err   error // usually a *Refusal
}

// CreateTopics asks for new topics. ValidateOnly changes nothing.
// From broker. Answered by Changed.
type CreateTopics struct {
	Topics       []NewTopic
	ValidateOnly bool
	Again
}

// Again is part of requests that have been sent before, to a node of which
// nobody knows whether it did what was asked. What is done already is no error.
type Again struct{ Again bool }

// NewTopic is a topic as it is asked for.
type NewTopic struct {
	Name string
	// ID is what tells a request that is sent again from another one for the same
	// name; none leaves it to the controller.
	ID TopicID
	// Partitions and Factor are -1 for the defaults, and where Replicas says
	// more.
	Partitions int32
	Factor     int16
	// Replicas are the brokers of each partition by its index; nil leaves it to
	// the controller.
	Replicas map[int32][]int32
	// Configs may hold nil, which is refused.
	Configs map[string]*string
	// Restored keeps ID even if the tier still has the records of a deleted topic with it.
	Restored bool `json:",omitempty"`
}

// DeleteTopics asks for topics to be deleted, with all their records.
// From broker. Answered by Changed.
type DeleteTopics struct {
	Topics []TopicRef
	Again
}

// TopicRef names a topic by its name or by its id, not by both.
type TopicRef struct {
	Name string
	ID   TopicID
	// Was is the id that Name had when it was asked for first: who asks again does
	// not mean a later topic. None where that is not known.
	Was TopicID
}

// CreatePartitions asks for topics to have more partitions. Records stay where
// they are. Ordered topics may have fewer: those behind Count go when
// PartitionsRead says so.
// From broker. Answered by Changed.
type CreatePartitions struct {
	Topics       []MorePartitions
	ValidateOnly bool
	Again
}

// MorePartitions is how many partitions a topic shall have.
type MorePartitions struct {
	Name  string
	Count int32 // in all
	// Replicas are the brokers of each new partition; nil leaves it to the
	// controller.
	Replicas [][]int32
}

// MoveReplicas asks for partitions to be on other brokers.
// From broker. Answered by Changed.
type MoveReplicas struct{ Partitions []Placement }

// Placement is where a partition shall be.
type Placement struct {
	Topic    string
	Index    int32
	Replicas []int32 // nil takes back a move that is under way
	// AllVoters says that Replicas end with the third voter, if the partition has one.
	AllVoters bool `json:",omitempty"`
}

// AlterConfigs asks for configs of resources to be changed. ValidateOnly
// changes nothing.
// From broker. Answered by Changed.
type AlterConfigs struct {
	Resources    []Alteration
	ValidateOnly bool
}

// Alteration is what changes in the configs of one resource.
type Alteration struct {
	Resource
	// Full says that what is not named goes back to its default.
	Full bool
	Ops  []ConfigOp
}

// Op is what is done with a config.
type Op int8

// The operations, with Kafka's numbers.
const (
	Set Op = iota
	Delete
	Add    // members to a list
	Remove // members from a list
)

// ConfigOp is what is done with one config.
type ConfigOp struct {
	Name  string
	Op    Op
	Value *string
}

// AlterQuotas asks for quotas to be changed. ValidateOnly changes nothing.
// From broker. Answered by Changed.
type AlterQuotas struct {
	Quotas       []QuotaAlteration
	ValidateOnly bool
}

// AlterACLs creates and deletes ACLs. One that is already so is no error. The results
// are those of Create, then of Delete.
// From broker. Answered by Changed.
type AlterACLs struct{ Create, Delete []ACL }

// AlterUsers changes SCRAM credentials.
// From broker. Answered by Changed.
type AlterUsers struct {
	Users []UserAlteration
	// Seed, if set, makes these the cluster's initial users: only the first request with
	// a Seed has an effect, and it changes no existing user. UserSet.Seed keeps it.
	Seed string
	// DecoyKey is a random secret. The cluster keeps the first one, from which all nodes
	// derive the same made-up salt for a user that does not exist.
	DecoyKey string
	Again
}

// AlterLineage begins a generation or adopts a lineage, and replaces the fence. Each part may be nil.
// From broker. Answered by Changed.
type AlterLineage struct {
	Begin *NewGeneration
	Adopt lineage.Lineage
	Fence *lineage.Fence
}

// PutItems writes or deletes items of the inventory, each by itself.
// From broker. Answered by Changed.
type PutItems struct {
	Items   []inventory.Item
	Version int64 // of the objects that it writes
}

// AlterObjects changes objects, all of them or none.
// From broker. Answered by Changed.
type AlterObjects struct {
	Changes []ObjectChange
	Version int64 // of the objects that it writes
}

// QuotaAlteration is what changes for one kind of client; nil removes a value.
type QuotaAlteration struct {
	Entity []QuotaEntity
	Values map[string]*float64
	// Twice is a value that the request names more than once, "" without one.
	Twice string
}

// UpdateFeatures asks for features to be finalized at other levels: all of them
// or none. ValidateOnly changes nothing.
// From broker. Answered by Changed.
type UpdateFeatures struct {
	Features     []FeatureLevel
	ValidateOnly bool
}

// FeatureLevel is the level that a feature shall have; 0 switches it off.
type FeatureLevel struct {
	Name  string
	Level int16
	// Down allows a level below the one it has.
	Down bool
}

// AllocateProducers asks for a block of producer ids that nobody else gets.
// From txn. Answered by Changed.
type AllocateProducers struct {
	// From is the lowest id of this block and all later ones.
	From int64 `json:",omitempty"`
}

// RegisterBroker tells that a node is there, with which directory, and how
// clients reach it. The first one makes the cluster. Without a host the place
// that is known stays, without a store the directory.
// From broker. Answered by Changed.
type RegisterBroker struct {
	Broker  Broker
	Release release.Number `json:",omitempty"`
}

// Join asks any node for what a new one must know before it can follow the
// metadata, and registers it.
// From broker. Answered by Joined.
type Join struct {
	Broker  Broker
	Release release.Number `json:",omitempty"`
}

// Joined says how a new node begins. With an error that is ErrNotController,
// Leader is the node to ask; -1 where that is not known.
type Joined struct {
	ClusterID string
	// Founders are the members of the metadata when the cluster was made.
	Founders []int32
	Stale    bool // as in Result
	Leader   int32
	Err      error
}

// BrokerAlive tells the controller that a node runs, again and again. Who has
// an answer may believe for Lease that nobody else runs what is assigned to it.
// From controller. Answered by BrokerLeased.
type BrokerAlive struct {
	Node        int32
	Incarnation uint64
	Store       string
	Sequence    uint64 // that its store has reached
	Count       uint64 // is in the answer
	// Measures says that the node answers MeasureDisk.
	Measures bool           `json:",omitempty"`
	Release  release.Number `json:",omitempty"`
}

// BrokerLeased answers BrokerAlive.
type BrokerLeased struct {
	Count uint64
	Lease time.Duration
	// Known is false for a node that has to register anew. One that is Removed stays
	// out until it is started again.
	Known, Removed bool
	// Epoch is how far the node must have read the metadata before it may believe
	// that: what it ran may have been given to others.
	Epoch record.Offset
}

// MeasureDisk asks a node for its free space and the sizes of its replicas.
// From controller. Answered by DiskUsage.
type MeasureDisk struct{}

// DiskUsage answers MeasureDisk.
type DiskUsage struct {
	// FreeBytes is what the node can store and still accept records; negative when it is full.
	FreeBytes int64
	Replicas  map[TopicID]map[int32]ReplicaSize // by topic and partition
}

// ReplicaSize is what a node has of a partition.
type ReplicaSize struct {
	Bytes   int64 `json:"b,omitempty"`
	Filling bool  `json:"f,omitempty"` // it is being copied from the leader
}

// Peer says whether this node hears of another one. A controller that leads
// draws its conclusions when that lasts.
// From broker. Not answered.
type Peer struct {
	Node int32
	Up   bool
}

// Drain has a node hand over what it leads; with Remove all replicas and agents
// leave it as well, and in the end the node is removed. With Abandon agents do not
// deliver first what they hold on its disk. Off takes it back.
// From broker. Answered by Changed.
type Drain struct {
	Node    int32
	Remove  bool
	Abandon bool
	Off     bool
	// Lasting has the drain hold until Off. Without it, it ends when the node restarts.
	Lasting bool `json:",omitempty"`
}

// ReplicasSettled says that the replicas of a partition are where they were
// sent. At is the TargetAt of that way.
// From broker. Answered by Changed.
type ReplicasSettled struct{ Partitions []Settled }

// Settled is a partition that is where it was sent.
type Settled struct {
	Topic    TopicID
	Index    int32
	Replicas []int32
	At       record.Offset
}

// ScaleReplicas asks for all partitions of topics to have so many replicas.
// From broker. Answered by Changed.
type ScaleReplicas struct{ Topics []ReplicaCount }

// ReplicaCount is how many replicas the partitions of a topic shall have.
type ReplicaCount struct {
	Name   string
	Factor int16
}

// Balance spreads replicas and leaders evenly over the nodes that are alive.
// Each result is a topic with only a partition that moves, from its Replicas to its Target; with
// ValidateOnly it stays. If only a lack of disk space keeps all from moving, the one result is that error.
// From broker. Answered by Changed.
type Balance struct{ ValidateOnly bool }

// PartitionSealed says where a generation is over in a partition that the asking
// node leads: 0 when nothing below is left to be read. One that is to go ends
// there and holds no record; -1 takes that back.
// From broker. Answered by Changed.
type PartitionSealed struct {
	Topic      TopicID
	Generation int32
	Index      int32
	Offset     record.Offset
}

// PartitionsRead says that the partitions that a topic is to lose are empty
// and closed.
// From broker. Answered by Changed.
type PartitionsRead struct{ Topic TopicID }

// DeployTopology keeps the definition of a topology, or forgets it when there
// is no text. Rollback deploys that version again, in place of a text.
// From broker. Answered by Changed.
type DeployTopology struct {
	Deployment
	Rollback int
	// IfVersion, unless 0, is the version that must be deployed now, or NotDeployed.
	IfVersion int `json:",omitempty"`
}

// NotDeployed is the IfVersion of a topology that must be new.
const NotDeployed = -1

// AgentReleased says that a node has stopped an instance that is to run on
// another one. With Held it has not: so many events are to be delivered first.
// From broker. Answered by Changed.
type AgentReleased struct {
	Topology, Agent string
	Instance        int32
	Node            int32
	Held            int64
}

// ScaleSink says how many instances of a sink run; 0 is what its definition says.
// From broker. Answered by Changed.
type ScaleSink struct {
	SinkID
	Instances int32
}

// wake says that something has changed in the log, or in who leads it.
type wake struct{}

// tick says that it is time to look.
type tick struct{}

// retry says that it is time to read the log again, or to append what tells that
// all before it has arrived, where term is set.
type retry struct{ term *term }

// tailed is what the log amounts to as far as it was read. image is nil where
// nothing new could be shown.
type tailed struct {
	life        int
	image       *Image
	since, size int
	err         error
}

// committed says that a batch is safe, or why it is not. Without a group it is a
// part of a snapshot, or a barrier.
type committed struct {
	life      int
	term      *term
	group     *group
	base, end record.Offset
	err       error
}

// vouched says whether a majority had this node lead after a group was decided.
type vouched struct {
	term  *term
	group *group
	err   error
}

// measured is the disk usage of the nodes that answered.
type measured struct {
	term  *term
	usage map[int32]DiskUsage
}

// confirmed says that a majority had this node lead at a time.
type confirmed struct{ at time.Time }

// membered says that the members of the log are as was wished, or why not.
type membered struct {
	wish *wish
	err  error
}
