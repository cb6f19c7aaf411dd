package partition

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/internal/clock"
	"github.com/sluicehq/sluice/actors/partition/internal/recovery"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Env is what a partition is started with.
type Env struct {
	Store *persistence.Store
	Tree  *supervise.Tree
	Log   *slog.Logger // nil: the default one
	Node  uint64       // of this node; 1 or more
	// Founders are the nodes that the partition began with; none: this one alone.
	// Whoever joined later is told them too, and replays the changes since then.
	Founders []uint64
	// Exchange carries messages to the other members, and brings the ticks; nil:
	// the partition stays on this node alone.
	Exchange *replica.Exchange
	// Unclean: what is in the log may be less than what was promised; see Status.
	Unclean bool
	// Only says whether no other node has a replica, whatever the log says; nil: one
	// may. It must not block.
	Only func() bool
	// Assigned lists the nodes that have a replica or are getting one, by the metadata. It
	// may be nil, and must not block.
	Assigned func() []uint64
	// Leads is told of each change of the leader or its epoch; 0: none is known.
	// It must not block.
	Leads func(r Ref, leader uint64, epoch int32)
	// ISRChanged is told when the ISR of a replica that leads has changed, and when the actor goes
	// down or is back. It must not block.
	ISRChanged func(Ref)
	// Disks tells which other nodes are full; nil: none is known to be.
	Disks Disks
	// RefillRoom admits the refill of a replica that has lost a disk; nil: it stays offline.
	RefillRoom RefillRoom
	// Throttle limits what is sent to followers that are not in sync; nil: nothing does.
	Throttle Throttle
	// Priority says how much of the disk reserve the partition's records may use.
	Priority persistence.Priority
	// Strict has every append fsynced under every flush policy. Unlike with the policy
	// always, a power cut still leaves a gap in the log.
	Strict bool
	// ProducerMemory is the node's pool for the state of producers; nil: there is none.
	ProducerMemory *membudget.Pool
	// Cleaners limits the compactions of the node; nil: those of the process run one at a time.
	Cleaners *logcleaner.Pool
	// Tier reads tiered records; nil: the node has no store.
	Tier *tierstore.Tier
	// InStore reports whether the tier may have records to refill a lost log with. It may be nil, and must not block.
	InStore func() bool
	// ElectedUnclean is called when this replica was elected although it may lack committed entries.
	// It may be nil, and must not block.
	ElectedUnclean func()
	// Offsets knows of the node's other data directories; nil: there are none.
	Offsets nodeOffsets
	// Restored is the tier that a new log continues; zero: it starts empty.
	Restored tierstore.Head
	// Stats counts the batches that are committed through this replica; it may be nil.
	Stats *topicstats.Topic

	ID      ID
	TopicID [16]byte
	Config  Config
	// SyncConfig returns when Ref.Configure was called for every change that was made before the
	// call, on whichever node. Retention and compaction wait for it. It may be nil.
	SyncConfig func(context.Context) error
	// ReadTo returns the lowest position of the topic channels in a partition, or AllRead. Compaction
	// keeps the tombstones from there on. With a maxAge of 0 it is from after the call. It may be nil.
	ReadTo func(ctx context.Context, id ID, maxAge time.Duration) (record.Offset, error)

	// TendEvery is how often retention, compaction and expiry are looked after;
	// 0: every ten seconds.
	TendEvery time.Duration
	// ProducerExpiry is after what time a silent producer is forgotten; 0: a day.
	ProducerExpiry time.Duration
	// Wall tells the wall time; nil: the machine does.
	Wall func() time.Time
}

// LogName is the name of the partition's log in the store.
func LogName(topic [16]byte, index int32) string { return fmt.Sprintf("topic/%x/%d", topic, index) }

var tendDefault = period.Wait(10*time.Second, 3*time.Second)

// part is what stays of a partition when its actor starts anew, and what others
// read of it. Ref points to it.
type part struct {
	Env
	shared
	system *actor.ActorSystem
	clock  *clock.Clock
	pid    atomic.Pointer[actor.PID] // known when the actor begins, before Start returns
	inbox  inbox

	log     atomic.Pointer[persistence.Log]
	backlog atomic.Pointer[partitionlog.Backlog] // of compaction; nil: to be read from the log
	health  atomic.Pointer[health]               // nil before the actor starts

	repair recovery.Repairer
	peers  recovery.Peers

	cancelPass  atomic.Pointer[context.CancelCauseFunc] // of the newest compaction
	backoff     atomic.Pointer[spaceBackoff]            // nil unless the last one did not fit
	unconfirmed atomic.Bool                             // the last one failed in syncConfig

	unfit      atomic.Bool // see Checkup
	stalled    atomic.Bool // see Ref.Stalled
	uploads    tierstore.UploadGate
	tierGaps   atomic.Pointer[tierGaps]
	receiving  sync.Mutex // held during Receive; Check takes it from an actor that is down
	downChecks int        // belongs to Check

	// background is the work on the log outside of the actor; life ends with the
	// partition.
	background sync.WaitGroup
	life       context.Context
	endLife    context.CancelFunc
	ending     sync.Mutex // orders endLife and whileAlive
	leave      func()     // the exchange

	// The actor's own, over its lives.
	ahead    int64 // the wall time, of an even one, at the last look for silent producers
	taken    work  // being worked on
	pass     *partitionlog.Pass
	reserved reservation
	resting  bool // the exchange has been told that no ticks are needed
	// elsewhere: with who the members are, see replica.ErrElsewhere.
	elsewhere bool
	following bool // the exchange has been told that another node leads
	refilled  bool // the log was made anew, and no leader has brought it up to date yet
	// refillReason, if set, has the next start replace the log with an empty one.
	refillReason string
}

// Spawner is what Start needs of its caller: an actor, or the root.
type Spawner interface {
	SpawnNamed(props *actor.Props, name string) (*actor.PID, error)
	ActorSystem() *actor.ActorSystem
}

// Start starts the partition under the caller. It opens or creates its log in
// the actor; until that is done the partition answers ErrNotLeader to whoever
// reads, and keeps appends waiting.
func Start(ctx Spawner, env Env) (Ref, error) {
	if env.Log == nil {
		env.Log = slog.Default()
	}
	if len(env.Founders) == 0 {
		env.Founders = []uint64{env.Node}
	}
	if env.TendEvery == 0 {
		env.TendEvery = tendDefault
	}
	if env.ProducerExpiry == 0 {
		env.ProducerExpiry = period.ProducerExpiry.Default
	}
	p := newPart(env)
	p.system = ctx.ActorSystem()
	name := "partition/" + env.ID.String()
	pid, err := ctx.SpawnNamed(env.Tree.Props("partition", supervise.Default, func() actor.Actor { return &Actor{part: p} }), name)
	if err != nil {
		p.endLife()
		return Ref{}, fmt.Errorf("start partition %s: %w", env.ID, err)
	}
	p.pid.Store(pid)
	if env.Exchange != nil {
		p.joinExchange()
	}
	return Ref{p}, nil
}

// inBackground runs fn in a goroutine that the partition's stop waits for.
func (p *part) inBackground(fn func()) { p.background.Go(task.Guard(p.crashed, fn)) }

// whileAlive is inBackground for goroutines other than the actor's. It reports false, and does
// nothing, once the partition stops.
func (p *part) whileAlive(fn func()) bool {
	p.ending.Lock()
	defer p.ending.Unlock()
	if p.life.Err() != nil {
		return false
	}
	p.inBackground(fn)
	return true
}

// restart restarts the actor. That fails only if the partition has stopped.
func (p *part) restart() { _ = p.Tree.Restart(p.pid.Load().Id) }

// restartFailed restarts the actor unless it is running.
func (p *part) restartFailed() {
	if part, err := p.Tree.Get(p.pid.Load().Id); err == nil && part.State != supervise.Running {
		_ = p.Tree.Restart(part.Path)
	}
}

// crashed fails the actor with the panic of one of its goroutines.
func (p *part) crashed(err error) { p.Tree.Owner(p.pid.Load().Id)(err) }

// group of the partition's replicas.
func (p *part) group() replica.Group { return replica.GroupOf(p.TopicID, p.ID.Index) }

// joinExchange has messages of other members put into the inbox.
func (p *part) joinExchange() {
	leave := p.Exchange.JoinPooled(p.group(), p.deliver, p.enqueue)
	joined := func(*Actor) {
		p.leave, p.resting, p.following = leave, false, false
		p.Exchange.Rest(p.group(), false) // a turn may have come between
		p.Exchange.Follows(p.group(), false)
		p.Exchange.Remind(p.group())
	}
	if wake, err := p.inbox.call(call{do: joined, offline: joined, fail: func(error) { leave() }}); err == nil {
		p.wake(wake)
	} else {
		leave()
	}
}

// deliver puts what another member says into the inbox.
func (p *part) deliver(m *raftpb.Message) {
	switch {
	case replica.IsTick(m):
		p.wake(p.inbox.tick())
	case m.GetType() == replica.MsgRepair:
		p.peers.Receive(p.log.Load(), m)
	default:
		p.enqueue(m, nil)
	}
}

func (p *part) enqueue(m *raftpb.Message, frame *wirebuf.Shared) {
	p.wake(p.inbox.message(received{m, frame}))
}

// wake has the actor look into its inbox.
func (p *part) wake(wake bool) {
	if wake {
		p.system.Root.Send(p.pid.Load(), arrived)
	}
}

// arrived is the message that is sent most; made once.
var arrived any = Arrived{}

// done is what the store calls for w, for all the times that w is used.
func (p *part) done(w *replica.Write) func(error) {
	return func(err error) {
		w.Err = err
		p.wake(p.inbox.stored(w))
	}
}

// AwaitStart returns when the partition has taken up its log, or ctx ends.
func (r Ref) AwaitStart(ctx context.Context) error {
	done := make(chan error, 1)
	r.call(call{do: func(*Actor) { done <- nil }, fail: func(err error) { done <- err }})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("start of %s: %w", r.p.ID, ctx.Err())
	}
}
