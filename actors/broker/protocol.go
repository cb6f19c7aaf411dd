package broker

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/persistence"
)

// Spawn asks for a part to be started under the broker.
// From broker. Answered by Spawned.
type Spawn struct {
	Props *actor.Props
	Name  string
}

// Spawned is the part, or why it could not be started.
type Spawned struct {
	PID *actor.PID
	Err error
}

// What follows goes from the broker of one node to the peer of another; numbers
// 200 to 299 in the transport's table. A message may be lost, come twice, or late
// and behind others: who asks has a deadline, and where that matters an Order.

// Order tells what a broker has sent before from what it has sent after. Of
// messages about the same producer in the same partition the receiver drops one
// that comes behind a later one: its sender has given it up.
type Order struct {
	Run    uint64 // of the sending broker, from start to end
	Number uint64 // greater than all before in that run
}

// Append asks for a batch to be appended to a partition that the node leads with
// Epoch: a marker of a transaction, or what a sink has.
// From broker. Answered by Appended.
type Append struct {
	Order            Order
	ID               partition.ID
	Epoch            int32
	Origin           partition.Origin
	CoordinatorEpoch int32 // of a marker
	Batch            []byte
}

// Appended is what became of an Append.
type Appended struct {
	Base, LogAppendTime, LogStart int64
	Failure                       Failure
}

// Fed asks how far a feeder is in a partition that the node leads with Epoch.
// From broker. Answered by FedTo.
type Fed struct {
	Order  Order
	ID     partition.ID
	Epoch  int32
	Feeder int64
}

// FedTo is the position of the last record of a feeder, -1 for none.
type FedTo struct {
	Position int64
	Failure  Failure
}

// AddToTxn asks the coordinator of a transactional id, which the node is, to add
// partitions to a transaction or to verify that they are part of it.
// From broker. Answered by AddedToTxn.
type AddToTxn struct {
	TransactionalID  string
	ProducerID       int64
	ProducerEpoch    int16
	Version          int16 // of transactions
	VerifyOnly, Wait bool
	Partitions       []partition.ID
}

// AddedToTxn is Kafka's code for each of the partitions.
type AddedToTxn struct{ Codes []int16 }

// Coordinate asks the coordinator of a group, which the node is, to deal with a
// request of Kafka's own.
// From broker. Answered by Coordinated.
type Coordinate struct {
	Group        string
	Key, Version int16 // of the request
	Body         []byte
}

// Coordinated is the answer to the request; without a body it could not be asked.
type Coordinated struct{ Body []byte }

// Ends asks for the high watermarks of partitions that the node leads, and where
// From is not nil for the times of the first records from those offsets on.
// From broker. Answered by EndsAt.
type Ends struct {
	IDs  []partition.ID
	From []int64 // nil, or one for each of IDs
	// GapsFrom is nil, or asks for the offset gaps of each of IDs from an offset on.
	GapsFrom []int64
}

// EndsAt are high watermarks, -1 of a partition that the node does not lead, and
// times in ms since the epoch, -1 where there is no such record.
type EndsAt struct {
	Offsets, Times []int64
	Gaps           []offsetgap.List // nil unless they were asked for
}

// Quorum asks the node that leads the metadata who decides about it.
// From broker. Answered by QuorumIs.
type Quorum struct{}

// QuorumIs is the group that keeps the metadata, as its leader knows it.
type QuorumIs struct {
	Leader, Epoch int32
	// Committed is the number of entries of the metadata's log that are safe.
	Committed int64
	Members   []QuorumMember // by node
	Failure   Failure
}

// QuorumMember is a node that has the metadata.
type QuorumMember struct {
	Node  int32
	Votes bool
	// Has is how many entries of the log it is known to have; -1: unknown.
	Has int64
	// HeardAt is when it was heard last, SyncedAt when it had all there was, in ms
	// since the epoch; -1: not since the leader leads.
	HeardAt, SyncedAt int64
}

// Elect asks for a partition that the node leads with Epoch to be led by another
// of its replicas.
// From broker. Answered by Elected.
type Elect struct {
	ID    partition.ID
	Epoch int32
	To    int32
}

// Elected says that the node leads no more, or why it still does.
type Elected struct{ Failure Failure }

// LeaderNews tells which partitions a node leads: all of them, or what has
// changed since the news before. What a list of all lacks, it leads no more.
// From broker. Not answered.
type LeaderNews struct {
	Node    int32
	Run     uint64
	Version uint64 // one more each time
	All     bool
	Leads   []Lead
}

// Lead is a partition that a node leads.
type Lead struct {
	Topic  [16]byte
	Index  int32
	Epoch  int32
	InSync []int32 // the replicas that have what is committed
}

// WantNews asks a node for all of its LeaderNews: some were missed.
// From broker. Not answered.
type WantNews struct{ Node int32 }

// DiskReport says that the disk of a node is full, or has space again. It is
// repeated while the disk is full. It does not go through the metadata, which a
// full node may be unable to write.
// From broker. Not answered.
type DiskReport struct {
	Node int32
	Disk persistence.DiskStatus
}

// HealthReport says what is wrong with a node that runs. It is repeated each second while
// anything is, and like DiskReport needs no write.
// From broker. Not answered.
type HealthReport struct {
	Node        int32
	DiskLatency time.Duration
	// Unfit says that the node should lead nothing. UnfitFor are the partitions whose actors
	// fail on it, and Damaged those whose damage lasts.
	Unfit             bool
	UnfitFor, Damaged []partition.ID
	// Probation says that its disk was slow lately, and ProbationFor that these were unfit: the
	// node leads them only in place of a sick one.
	Probation    bool
	ProbationFor []partition.ID
	// Offline are its replicas on a failed or missing data disk, and Slow those on a slow one.
	Offline, Slow ReplicaSet `json:",omitempty"`
	Problems      reportedProblems
	// Warnings need an operator soon, but keep the node from nothing.
	Warnings []string `json:",omitempty"`
	// GroupWarnings name the streams groups that it coordinates and that cannot work.
	GroupWarnings []string `json:",omitempty"`
}

// AskChannels asks how far topic channels have read, by these partitions of the topic of groups.
// From broker. Answered by ChannelsAre.
type AskChannels struct{ Coordinators []int32 }

// ChannelsAre counts only if it is Complete.
type ChannelsAre struct {
	Positions []ChannelPosition
	Complete  bool
}

// ChannelPosition is how far one channel has read the partitions of a topic.
type ChannelPosition struct {
	Topic   string
	Offsets map[int32]int64
}

// AskLogs asks a node what it has of some partitions.
// From broker. Answered by LogsAre.
type AskLogs struct{ Logs []LogID }

// LogID names a partition.
type LogID struct {
	Topic controller.TopicID
	Index int32
}

// LogsAre has an entry for each of AskLogs.Logs, or none if the node cannot tell yet.
type LogsAre struct {
	Logs []LogIs
	AsIs bool // an operator has accepted that records are missing
}

// LogIs is what a node has of a partition.
type LogIs struct {
	Term, Index uint64 // of the last entry
	Complete    bool   // see replica.Stored
	Held        bool
	Runs        bool // as a replica that takes part in elections
	TakingOver  bool
}

// ForgetShare says that what is kept of a share group was changed by an operator.
// From broker. Not answered.
type ForgetShare struct{ Group string }

// spawner starts parts under the broker's actor, from outside of it.
type spawner struct {
	system *actor.ActorSystem
	broker *actor.PID
}

const spawnMax = 30 * time.Second

func (s spawner) ActorSystem() *actor.ActorSystem { return s.system }

func (s spawner) SpawnNamed(props *actor.Props, name string) (*actor.PID, error) {
	ctx, cancel := context.WithTimeout(context.Background(), spawnMax)
	defer cancel()
	answer, err := ask.For[Spawned](ctx, s.system, s.broker, Spawn{props, name})
	if err != nil {
		return nil, err
	}
	return answer.PID, answer.Err
}
