package controller

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence/record"
)

// Log is the partition that holds the metadata, as this node has it.
type Log interface {
	// Append hands over one batch, for as long as this node leads with epoch.
	// done is called once it is safe, or with the reason it is not, from any
	// goroutine: ErrNotController when it certainly never will be there, because
	// another node leads or this one with another epoch; ErrOutcomeUnknown when
	// it may.
	Append(epoch int32, batch []byte, done func(base record.Offset, err error))
	// Bounds are the first offset kept and the one behind the last that is safe.
	Bounds() (start, end record.Offset)
	// Read appends whole batches from the one that holds from to buf.
	// ErrNotController: this node's copy is being brought up to date.
	Read(from record.Offset, buf []byte) ([]byte, error)
	// DeleteBefore gives back what lies below to.
	DeleteBefore(to record.Offset)
	// Leader is who leads, with its epoch; 0 while nobody is known to. When it is
	// this node, all that earlier leaders have committed is within Bounds.
	Leader() (node, epoch int32)
	// Confirm tells done whether this node leads, as a majority says after the call.
	Confirm(done func(error))
	// Watch calls wake when any of this has changed. wake does not block.
	Watch(wake func()) (stop func())
	// Members are those who decide what is safe, and those who only follow. The
	// leader knows; others may be late.
	Members() (voters, learners []int32)
	// SetMembers has the leader change them. done is told when they are so, or
	// why they are not.
	SetMembers(voters, learners []int32, done func(error))
}

// Env is what a controller gets from its node.
type Env struct {
	Tree     *supervise.Tree
	Log      *slog.Logger
	Metadata Log
	Node     int32
	Settings Settings
	// Store, Incarnation and Sequence are what the node tells of itself again and
	// again: see Broker. Sequence may be nil.
	Store       string
	Incarnation uint64
	Sequence    func() uint64
	// DiskFull says whether a node refuses records; nil: none does. It must not block.
	DiskFull func(node int32) bool
	// HasLeader says whether a partition has a leader now; nil: all have. It must not block.
	HasLeader func(topic string, index int32) bool
	// DiskUsage measures this node's disk; nil: moves are not checked for space. It may block.
	DiskUsage func() (DiskUsage, error)
	// Before is the controller whose place this one takes: those who watch that
	// one see the images of this one.
	Before Ref
}

// Actor follows the log of the metadata. On the node that leads the log it also
// decides: one batch at a time, and what is asked meanwhile goes together into
// the next one.
type Actor struct {
	env    Env
	shared *shared
	self   *actor.PID
	system *actor.ActorSystem

	incarnation *supervise.Incarnation
	loading     *supervise.Work

	tail
	term    *term // nil while another node leads
	waiting []asked
	probing int // requests that wait for a probe

	peers   map[int32]peerFact
	beat    heartbeat
	unwatch func()
	woken   *atomic.Bool
	lives   *int // of all actors in this place
	life    int
	wish    *wish // for the members of the log; nil: none that is not carried out
}

// Receive is the table of contents of the actor.
func (a *Actor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		a.self, a.system = ctx.Self(), ctx.ActorSystem()
		a.incarnation = supervise.IncarnationOf(ctx)
		a.loading = a.incarnation.Work("reading the metadata")
		a.start()
	case *actor.Stopping, *actor.Restarting:
		a.stop()
	case wake:
		a.woken.Store(false)
		a.look()
	case tick:
		a.tick()
	case retry:
		a.retry(m)
	case tailed:
		a.tailed(m)
	case committed:
		a.committed(m)
	case vouched:
		a.vouched(m)
	case membered:
		a.membered(m)
	case probed:
		a.probed(m)
	case measured:
		m.term.disks = measurement{usage: m.usage, at: time.Now()}
	case MeasureDisk:
		a.reportDisk(ctx.Sender())
	case CreateTopics:
		a.ask(m, ctx.Sender())
	case DeleteTopics:
		a.ask(m, ctx.Sender())
	case CreatePartitions:
		a.ask(m, ctx.Sender())
	case MoveReplicas:
		a.ask(m, ctx.Sender())
	case AlterConfigs:
		a.ask(m, ctx.Sender())
	case AlterQuotas:
		a.ask(m, ctx.Sender())
	case AlterACLs:
		a.ask(m, ctx.Sender())
	case AlterUsers:
		a.ask(m, ctx.Sender())
	case AlterLineage:
		a.ask(m, ctx.Sender())
	case PutItems:
		a.ask(m, ctx.Sender())
	case AlterObjects:
		a.ask(m, ctx.Sender())
	case UpdateFeatures:
		a.ask(m, ctx.Sender())
	case AllocateProducers:
		a.ask(m, ctx.Sender())
	case RegisterBroker:
		a.ask(m, ctx.Sender())
	case Join:
		a.ask(m, ctx.Sender())
	case Drain:
		a.ask(m, ctx.Sender())
	case ReplicasSettled:
		a.ask(m, ctx.Sender())
	case ScaleReplicas:
		a.ask(m, ctx.Sender())
	case Balance:
		a.ask(m, ctx.Sender())
	case PartitionSealed:
		a.ask(m, ctx.Sender())
	case PartitionsRead:
		a.ask(m, ctx.Sender())
	case DeployTopology:
		a.ask(m, ctx.Sender())
	case AgentReleased:
		a.ask(m, ctx.Sender())
	case ScaleSink:
		a.ask(m, ctx.Sender())
	case BrokerAlive:
		a.alive(m, ctx.Sender())
	case BrokerLeased:
		a.leased(m)
	case confirmed:
		a.confirmed(m)
	case Peer:
		a.peer(m)
	}
}

func (a *Actor) tell(msg any) { a.system.Root.Send(a.self, msg) }

// start follows the log from its beginning.
func (a *Actor) start() {
	*a.lives++
	a.life = *a.lives
	a.peers, a.woken = map[int32]peerFact{}, &atomic.Bool{}
	woken, tell := a.woken, a.tell
	a.unwatch = a.env.Metadata.Watch(func() {
		if woken.CompareAndSwap(false, true) {
			tell(wake{})
		}
	})
	a.tick()
}

func (a *Actor) stop() {
	if a.unwatch != nil {
		a.unwatch()
	}
}

// tickEvery is how often the controller looks what time has brought.
const tickEvery = 250 * time.Millisecond

func (a *Actor) tick() {
	a.incarnation.After(tickEvery, tick{})
	a.heartbeat()
	a.look()
	a.step()
}

// look finds out who leads, and reads what is new.
func (a *Actor) look() {
	node, epoch := a.env.Metadata.Leader()
	switch {
	case node != a.env.Node:
		a.resign()
	case a.term == nil || a.term.epoch != epoch:
		a.resign()
		a.lead(epoch)
	}
	a.show()
	a.read()
}

// ask takes a request of which this node decides; others it sends on.
func (a *Actor) ask(request any, sender *actor.PID) { a.admit(asked{request: request, sender: sender}) }

func (a *Actor) admit(q asked) {
	if a.term == nil {
		a.look() // it may lead by now
	}
	switch {
	case a.term == nil:
		a.refuse(q, ErrNotController)
	case len(a.waiting)+a.probing >= waitingMax:
		a.refuse(q, errBusy)
	case a.probe(q):
	default:
		a.waiting = append(a.waiting, q)
		a.next()
	}
}

// asked is a request and who wants to know.
type asked struct {
	request any
	sender  *actor.PID
	probed  bool
	silent  []int32 // nodes that did not answer the probe
	usage   map[int32]DiskUsage
}

// waitingMax is how many requests may wait.
const waitingMax = 10_000

// errBusy answers a request when too many wait.
var errBusy = errors.New("too many pending metadata changes; retry later")

// refuse answers that nothing was changed.
func (a *Actor) refuse(q asked, err error) { a.answer(q, Changed{Err: err}) }

// answer tells whoever asked, if anybody waits for it.
func (a *Actor) answer(q asked, c Changed) {
	if q.sender == nil {
		return
	}
	if errors.Is(c.Err, ErrNotController) {
		c.Leader, _ = a.env.Metadata.Leader()
	}
	if _, ok := q.request.(Join); ok {
		a.system.Root.Send(q.sender, a.joined(c))
		return
	}
	c.Features = allFeatures
	a.system.Root.Send(q.sender, c)
}

// joined is what a new node is told.
func (a *Actor) joined(c Changed) Joined {
	j := Joined{Leader: c.Leader, Err: c.Err}
	if c.Err == nil {
		image := a.shared.image.Load()
		j.ClusterID, j.Founders = image.ClusterID, image.Founders
		j.Stale, j.Err = c.Results[0].Stale, c.Results[0].Err
	}
	return j
}

// newID is an id that no topic has had.
func newID() TopicID {
	for {
		var id TopicID
		rand.Read(id[:])
		// Kafka keeps the first ids for itself, and one that begins with a dash
		// is a nuisance on a command line.
		if id.String()[0] != '-' && id[0] != 0 {
			return id
		}
	}
}

// Spawner is under whom a controller is started.
type Spawner interface {
	ActorSystem() *actor.ActorSystem
	SpawnNamed(props *actor.Props, name string) (*actor.PID, error)
}

// Spawn starts the controller.
func Spawn(under Spawner, env Env) (Ref, error) {
	s, lives := env.Before.shared, new(int)
	if s == nil {
		s = &shared{diskFull: env.DiskFull, hasTier: env.Settings.HasTier}
		s.image.Store(emptyImage())
	}
	s.log.Store(&env.Metadata)
	s.store, s.incarnation = env.Store, env.Incarnation
	if env.Sequence != nil {
		s.sequence = env.Sequence()
	}
	props := env.Tree.Props("controller", supervise.Default, func() actor.Actor { return &Actor{env: env, shared: s, lives: lives} })
	pid, err := under.SpawnNamed(props, "controller")
	if err != nil {
		return Ref{}, fmt.Errorf("start the controller: %w", err)
	}
	return Ref{under.ActorSystem(), pid, s, env.Node}, nil
}
