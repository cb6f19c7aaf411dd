package channel

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/fifo"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/channelstate"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// Spec is what a channel is made of, and what stays when its actor starts
// anew. Only the actor touches the part below the line.
type Spec struct {
	Agent, Name  string
	Capacity     int           // records
	ByteCapacity int           // of bodies, in slots of 100 bytes; 0 is without bound
	KeepAlive    time.Duration // how long a put that cannot be repeated waits for room
	// Window is how many bytes of bodies a durable channel keeps in memory for
	// its sinks; what is more is read from the log when its turn comes.
	Window int
	Store  *persistence.Store
	Log    *persistence.Log // nil: a memory channel
	Remote *Remote          // what a Kafka channel holds; then there is no Log
	// Compression is for the batches written to Log from now on. Each stored batch names its own.
	Compression record.Codec
	// TapIn sees what sources put, and TapOut what sinks take. They may be nil.
	TapIn, TapOut *tap.Point
	// Lineage returns the cluster's, for ReadTopic. It may be nil.
	Lineage func() lineage.Lineage

	topic *topicreader.Reader // see ReadTopic

	// ---
	disk        disk
	journal     journal
	inbox       inbox
	tree        *supervise.Tree
	capacity    atomic.Int64 // Capacity, for others to read
	keepAlive   atomic.Int64 // KeepAlive, for others to read
	lives       uint64
	known       bool
	kept        Snapshot
	keptRoom    int
	keptMemory  int
	cursorKey   []byte
	origin      string
	memoryQueue *channelstate.Queue
	memoryMarks fifo.List[markAt]

	// Compat is true where Flume's unsafe defaults are wanted.
	Compat bool
	// RecordFields names the fields of Kafka records that sinks must tell from headers. It may be nil.
	RecordFields func() []string
	// AgentIdentity and Identity say where the state of a renamed channel is.
	AgentIdentity, Identity topologies.Identity
}

// stateNames returns the names of the agent and the channel in the store.
func (spec *Spec) stateNames() (agent, name string) {
	return spec.AgentIdentity.StateOr(spec.Agent), spec.Identity.StateOr(spec.Name)
}

// key returns the store key for a part of the channel's state.
func (spec *Spec) key(what string) []byte {
	agent, name := spec.stateNames()
	return persistence.ChannelKey(agent, name, what)
}

// StateName is the name that stored state knows the channel by. A rename does not change it.
func (r Ref) StateName() string { return r.spec.Identity.StateOr(r.spec.Name) }

// disk is what a channel needs of its Store, and journal what it reads of its Log.
// A simulation has its own.
type disk interface {
	Get(key []byte) (value []byte, ok bool, err error)
	Try(w *persistence.Write) error
	Submit(w *persistence.Write)
	Do(w *persistence.Write) error
}

type journal interface {
	Start() record.Offset
	Next() record.Offset
	Entries(from record.Offset, fn func(persistence.Entry) bool) error
	Read(e persistence.Entry, buf []byte) ([]byte, error)
}

// WindowDefault is the Window of a durable channel that names none.
const WindowDefault = 16 << 20

// Spawner is what Spawn needs of its caller: an actor, or the root.
type Spawner interface {
	SpawnNamed(props *actor.Props, name string) (*actor.PID, error)
	ActorSystem() *actor.ActorSystem
}

// Spawn starts the channel under the caller. A spec may be spawned again when
// its actor has stopped; those who still hold its old Ref read it meanwhile.
func Spawn(ctx Spawner, tree *supervise.Tree, spec *Spec) (Ref, error) {
	if spec.tree == nil {
		spec.init(tree)
	}
	pid, err := ctx.SpawnNamed(tree.Props("channel", supervise.Default, func() actor.Actor { return &Actor{Spec: spec} }), "channel/"+spec.Name)
	if err != nil {
		return Ref{}, fmt.Errorf("spawn channel %s: %w", spec.Name, err)
	}
	ref := Ref{ctx.ActorSystem(), pid, spec}
	if spec.Remote != nil {
		life, owner := spec.Remote.begin(), tree.Owner(pid.Id)
		task.Go(owner, func() { spec.Remote.run(life, ref, owner) })
	}
	return ref, nil
}

func (spec *Spec) init(tree *supervise.Tree) {
	spec.cursorKey = spec.key("cursor")
	spec.tree, spec.origin = tree, newOrigin(spec)
	spec.disk, spec.journal = spec.Store, spec.Log
	spec.capacity.Store(int64(spec.Capacity))
	spec.keepAlive.Store(int64(spec.KeepAlive))
	if spec.Window == 0 {
		spec.Window = WindowDefault
	}
	if spec.Log == nil && spec.memoryQueue == nil {
		spec.memoryQueue = channelstate.New(0)
		spec.memoryQueue.KeepWhole = true // so that commits can end with checkpoints
	}
}

// PID of the channel's actor, for its parent.
func (r Ref) PID() *actor.PID { return r.pid }

// StateKeys are the prefixes of what must be known of a channel besides its
// log: the store keeps a copy in each of the log's segments.
func StateKeys(agent, name string) [][]byte {
	return [][]byte{persistence.ChannelKey(agent, name, "")}
}

// Left is how many records the log of a channel holds that does not run.
func (spec *Spec) Left() (int64, error) {
	spec.init(nil)
	q, err := restore(spec)
	if err != nil {
		return 0, err
	}
	return int64(q.Held()), nil
}

// restore reads the queue of a durable channel from the store.
func restore(s *Spec) (*channelstate.Queue, error) {
	first, settled := s.journal.Start(), []channelstate.Range(nil)
	value, ok, err := s.disk.Get(s.cursorKey)
	if err != nil {
		return nil, fmt.Errorf("read the cursor of channel %s: %w", s.Name, err)
	}
	if ok {
		if first, settled, err = channelstate.ParseCursor(value); err != nil {
			return nil, fmt.Errorf("read the cursor of channel %s: %w", s.Name, err)
		}
	}
	next := s.journal.Next()
	var batches []channelstate.Stored
	err = s.journal.Entries(first, func(e persistence.Entry) bool {
		batches = append(batches, channelstate.Stored{Base: e.Base, Last: e.Last, Time: e.MaxTime, Large: e.Bytes >= largeBatch})
		next = max(next, e.Last+1)
		return true
	})
	if err != nil {
		return nil, fmt.Errorf("read channel %s: %w", s.Name, err)
	}
	return channelstate.Restore(first, next, settled, batches), nil
}

// newOrigin names the sequence in which a channel's positions count: see Lease.Origin.
// A log's positions last as long as its store, and those in memory as long as the Spec.
func newOrigin(spec *Spec) string {
	if spec.Log == nil || spec.Store == nil {
		return "memory/" + rand.Text()
	}
	agent, name := spec.stateNames()
	return "store/" + spec.Store.ID() + "/" + strconv.Quote(agent) + "/" + strconv.Quote(name)
}

// compressMin is the size below which a codec's own header eats what it saves.
const compressMin = 256

// Append encodes batch for the channel's log. The payload is a buffer of record.GetBuffer.
//
// A large batch is never compressed: a restart knows only the stored size, and must find
// it large. That also bounds what a read decompresses.
func (spec *Spec) Append(batch *record.Slab) (persistence.Append, error) {
	size, codec := batch.EncodedSize(), spec.Compression
	if size < compressMin || size >= largeBatch {
		codec = record.None
	}
	payload, err := batch.Encode(record.GetBuffer(size), codec)
	if err == nil && len(payload) > size {
		payload, err = batch.Encode(payload[:0], record.None)
	}
	return persistence.Append{Log: spec.Log, Count: batch.Len(), Payload: payload, MaxTime: batch.Time(), Summed: true}, err
}
