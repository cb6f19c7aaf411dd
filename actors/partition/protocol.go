package partition

import (
	"errors"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition/internal/members"
	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// ID names a partition by its Topic and Index.
type ID = view.ID

// Origin says who appends; see partitionlog.
type Origin = partitionlog.Origin

// The origins.
const (
	Client        = partitionlog.Client
	Coordinator   = partitionlog.Coordinator
	CoordinatorV1 = partitionlog.CoordinatorV1
	Sink          = partitionlog.Sink
)

var (
	// ErrNotLeader says that this node does not lead the partition, or not yet,
	// or not any more.
	ErrNotLeader = view.ErrNotLeader
	// ErrFencedLeaderEpoch answers those who know a lower leader epoch.
	ErrFencedLeaderEpoch = errors.New("the leader epoch is fenced by a newer one")
	// ErrUnknownLeaderEpoch answers those who know a higher leader epoch.
	ErrUnknownLeaderEpoch = errors.New("the leader epoch is newer than this replica's")
	// ErrOffsetOutOfRange answers reads outside of what the log holds.
	ErrOffsetOutOfRange = errors.New("offset out of range")
	// ErrOffsetNotAvailable answers reads of a follower beyond what it knows to be
	// committed: the leader may know more.
	ErrOffsetNotAvailable = errors.New("the offset is above this replica's high watermark")
	// ErrTooLarge answers a batch above max.message.bytes.
	ErrTooLarge = errors.New("the batch is larger than max.message.bytes")
	// ErrInvalidTimestamp answers a batch outside of message.timestamp.before.max.ms
	// and message.timestamp.after.max.ms.
	ErrInvalidTimestamp = errors.New("timestamp outside the allowed range")
	// ErrInvalidRecord answers a batch with records that the topic does not take.
	ErrInvalidRecord = errors.New("invalid record")
	// ErrNoSpace answers appends while the volume is nearly full.
	ErrNoSpace = errors.New("not enough disk space to append")
	// ErrTooFew answers appends that want more replicas than are in sync.
	ErrTooFew = errors.New("fewer replicas are in sync than min.insync.replicas")
	// ErrInterrupted answers appends of which it is not known whether they will
	// be committed: the partition started anew, or stopped.
	ErrInterrupted = errors.New("the partition restarted during the request")
	// ErrTooManyProducers answers the first batch of a producer for whose state there is no room.
	ErrTooManyProducers = producers.ErrTooMany
	// ErrMirror answers writes to a mirror topic.
	ErrMirror = mirror.ErrReadOnly
	// ErrSuperseded answers a wish for replicas that a newer one has replaced.
	ErrSuperseded = members.ErrSuperseded
)

// What the sequences and transactions of a producer do not allow.
var (
	ErrOutOfOrder = partitionlog.ErrOutOfOrder
	ErrFenced     = partitionlog.ErrFenced
	ErrTxnState   = partitionlog.ErrTxnState
	ErrInvalid    = partitionlog.ErrInvalid
)

// Append asks for a batch to be appended.
type Append struct {
	// Batch is one RecordBatch v2 that Validate has found good. Base offset,
	// leader epoch and, where the topic wants it, the time of the append are
	// stamped in place. The caller leaves it alone until Done.
	Batch  []byte
	Origin Origin
	// All: its sender wants it to be taken only while min.insync.replicas are in
	// sync, and acknowledged when that many have it: Kafka's acks=all.
	All bool
	// LeaderEpoch is what the client believes; -1: it does not say.
	LeaderEpoch int32
	// MarkerCoordinatorEpoch must be that in the marker; -1: it is not compared.
	MarkerCoordinatorEpoch int32
	// Guard is what TxnGuard said before the coordinator was asked about the
	// transaction of the batch; 0: nobody was, or the epoch tells enough.
	Guard partitionlog.Guard
	// Done is called once: when the batch is committed, or with the reason why
	// it was not appended. It must not block.
	Done func(Appended)
}

// Appended answers an Append.
type Appended struct {
	Base          record.Offset // of a repeat: where the first one is; -1: not known any more
	LogAppendTime int64         // ms since the epoch; -1: the records have their own times
	LogStart      record.Offset
	Err           error
}

// Watcher is told of changes. Wake is called when the high watermark, the last
// stable offset, the log start or the leadership has moved, once for many such
// moves. It must not block.
type Watcher struct{ Wake func() }

// Arrived says that there is something in the partition's inbox. It carries
// nothing itself: what stands in a mailbox is gone when its actor stops.
// From producer, group, txn. Not answered.
type Arrived struct{}

// tend says that it is time to look after the log.
type tend struct{}
