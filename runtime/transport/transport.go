// Package transport joins the nodes of a cluster: a PID of another node is an
// ordinary PID, and the frames of the raft groups find their way. NATS carries
// it, embedded in each node or run by somebody else; in tests memory does.
//
// Nothing that is sent is sure to arrive. What is sent to an actor arrives in
// order and at most once unless the network repeats it; a question whose node
// goes away, or that is not taken at all, is answered by a
// [actor.DeadLetterResponse], so that package ask says ErrGone.
//
// Two nodes that hear each other hold a session. It ends when one of them is
// not heard for a second, leaves, or starts anew; then those who watch actors
// of the other are told, those who asked are answered, and nothing that was
// sent in it is taken any more: the senders' PIDs of it are dead.
//
// Where the link between two nodes is broken, a third one relays their frames.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/transport/internal/paths"
)

const (
	beat     = 200 * time.Millisecond // a node tells the others of itself
	silence  = paths.Silence          // a node not heard for so long is down
	look     = beat / 4               // how often it is looked for that
	hurry    = 20 * time.Millisecond  // between hellos while nodes get to know each other
	leaveMax = 500 * time.Millisecond // for the last hello to go out
)

// Options are what a node tells of itself, and how it reaches the others.
type Options struct {
	Node int32  // 1 or more, the only one in the cluster
	Name string // for people
	// Cluster is the cluster's id, "" while the node does not know it. Nodes of
	// two ids refuse each other. It is asked several times a second.
	Cluster func() string
	// Incarnation grows from start to start of the node: what was meant for an
	// earlier one is refused. 0 takes the time.
	Incarnation uint64
	// Store is the id of the node's data directory. Where another process runs as this
	// node, Taken is told why this one has to end; nil: it goes on, and the others
	// refuse it.
	Store string
	Taken func(error)
	// Copy says that the data directory is a copy, whose original may be running.
	Copy bool
	// Rehearsal keeps the node apart from all that are none, wherever its routes lead.
	Rehearsal bool
	// Registered returns the incarnation with which a node has last registered in the
	// cluster, or 0. Earlier ones are refused. It may be nil, and must not block.
	Registered func(node int32) uint64
	// GivenUp says whether a node was given up while it had that data directory: it
	// is refused, and told so; nil: none was.
	GivenUp func(node int32, store string) bool
	// System gets the node's number as its address: nothing may have been
	// spawned in it yet by a PID that others are told.
	System *actor.ActorSystem
	Log    *slog.Logger
	Fault  Filter // nil: nothing is done to what arrives

	NATS
}

// Peer is another node. Incarnation says which of its lives.
type Peer struct {
	Node        int32
	Name        string
	Incarnation uint64
	Release     release.Number // as its hello says
	Up          bool
}

// Transport is a node's way to the others. It is safe for all goroutines.
type Transport struct {
	o         Options
	log       *slog.Logger
	system    *actor.ActorSystem
	codecs    *codecs
	carrier   carrier
	started   time.Time
	cluster   atomic.Uint64 // hash of the id
	clusterID atomic.Pointer[string]
	session   atomic.Uint32 // the last one given
	ending    atomic.Bool   // Taken was called
	deliver   atomic.Pointer[func(from uint64, lane replica.Lane, frame []byte)]
	room      atomic.Pointer[func(to uint64)]
	figures   figures

	router     router
	twins      twins
	foreigners foreigners
	departures departures
	outOfBand  OutOfBand
	delayed    [lanes]delayQueue

	controllerURL atomic.Pointer[string] // see AnnounceController
	controllers   sync.Map               // node to controllerEndpoint

	peers atomic.Pointer[map[int32]*peer] // changed under mu, never in place

	mu       sync.Mutex
	closed   bool
	greeted  uint64          // hellos sent
	outcasts map[int32]heard // processes that are refused for good
	founded  []int32         // see Founded
	tallies  map[int32]*tally
	watchers map[*func(Peer)]struct{}

	quiet sync.Mutex
	told  map[refusal]time.Time // when it was last logged

	news  *queue[func()] // watchers are called from one goroutine
	out   [lanes]*queue[parcel]
	in    [lanes]sync.Mutex // what arrives on a lane is taken one by one
	soon  chan struct{}     // a hello is wanted before its time
	done  chan struct{}
	tasks sync.WaitGroup
}

// carrier takes frames to nodes. It may lose, repeat and swap them.
type carrier interface {
	// publish sends data, which belongs to the carrier from now on unless
	// copies says that it does not. To node 0 it goes to all. It may block.
	publish(lane Lane, to int32, data []byte) error
	// frameMax is how large data may be.
	frameMax() int
	copies() bool
	addr() string
	close()
}

// arrival is called for each frame, for those of one lane one after the other.
type arrival func(lane Lane, data []byte)

// parcel is a frame on its way out.
type parcel struct {
	to     int32
	data   []byte
	pooled *[]byte // data's memory, to be used again
}

// start runs a transport over what open opens.
func start(o Options, open func(o Options, t *Transport, arrive arrival) (carrier, error)) (*Transport, error) {
	if o.Node < 1 {
		return nil, fmt.Errorf("transport: node id %d must be 1 or more", o.Node)
	}
	if o.System == nil {
		return nil, errors.New("transport: no actor system")
	}
	if o.Cluster == nil {
		o.Cluster = func() string { return "" }
	}
	if o.Log == nil {
		o.Log = slog.New(slog.NewTextHandler(io.Discard, nil))
	}
	if o.Incarnation == 0 {
		o.Incarnation = uint64(time.Now().UnixNano())
	}
	t := &Transport{
		o: o, log: o.Log.With("node", brokerid.Of(o.Node)), system: o.System, codecs: newCodecs(wire), started: time.Now(),
		tallies: map[int32]*tally{}, outcasts: map[int32]heard{}, watchers: map[*func(Peer)]struct{}{}, told: map[refusal]time.Time{},
		news: newQueue[func()](), soon: make(chan struct{}, 1), done: make(chan struct{}),
	}
	t.session.Store(rand.Uint32N(1 << 30)) // of another start no number comes again soon
	t.outOfBand.t, t.outOfBand.peers = t, map[int32]*outOfBandPeer{}
	t.router.t, t.router.table = t, paths.New(o.Node)
	t.router.hops.Store(&paths.Hops{})
	t.learn()
	t.peers.Store(&map[int32]*peer{})
	for l := range t.out {
		t.out[l] = newQueue[parcel]()
	}
	o.System.ProcessRegistry.Address = strconv.Itoa(int(o.Node))
	o.System.ProcessRegistry.RegisterAddressResolver(t.resolve)
	ready := make(chan struct{})
	c, err := open(o, t, func(lane Lane, data []byte) {
		<-ready
		t.arrive(lane, data)
	})
	if err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}
	t.carrier = c
	close(ready)
	if err := t.startRedialer(); err != nil {
		t.end()
		return nil, fmt.Errorf("transport: %w", err)
	}
	t.startRechecks()
	for l := range Lane(lanes) {
		t.keep(func() { t.write(l) })
	}
	t.keep(t.beats)
	t.keep(func() {
		for calls := range t.news.all() {
			for _, call := range calls {
				task.Guard(t.crashed, call)() // the other watchers must still be told
			}
		}
	})
	return t, nil
}

// keep runs a loop that Close waits for, and starts it over after a panic.
func (t *Transport) keep(loop func()) { t.tasks.Go(func() { task.Retry(t.done, t.crashed, loop) }) }

// crashed owns the transport's goroutines. A panic loses frames, as the network may.
func (t *Transport) crashed(err error) { task.Logged(t.log, "cluster transport")(err) }

// write sends what waits for a lane.
func (t *Transport) write(lane Lane) {
	failing := false
	for parcels := range t.out[lane].all() {
		for _, p := range parcels {
			p = t.router.route(p)
			err := t.carrier.publish(lane, p.to, p.data)
			if err != nil {
				t.figures.unsent[lane].Add(1)
				if !failing {
					t.log.Warn("cannot publish to NATS; dropping frames", "lane", lane, "err", err)
				}
			} else if failing {
				t.log.Info("publishing to NATS again", "lane", lane)
			}
			failing = err != nil
			switch {
			case !t.carrier.copies():
			case p.pooled != nil:
				*p.pooled = p.data[:0]
				buffers.Put(p.pooled)
			default:
				record.PutBuffer(p.data)
			}
		}
	}
}

// Send sends a frame of the raft groups, which belongs to the transport from
// now on. It never blocks. What is for a node that is not heard is dropped and
// counted. Of the bulk lane it does not take what does not fit beside what is on
// its way there, and reports false; who called [Transport.Deliver] is told when to try again.
func (t *Transport) Send(to uint64, lane replica.Lane, frame []byte) bool {
	return t.SendVector(to, lane, wirebuf.Vector{Own: frame})
}

// SendVector is Send for a frame that refers to its records.
func (t *Transport) SendVector(to uint64, lane replica.Lane, frame wirebuf.Vector) bool {
	p := (*t.peers.Load())[int32(to)]
	if p == nil || to > 1<<31-1 || !p.heard(t) {
		t.figures.unheard.Add(1)
		return true
	}
	err := t.post(p, Lane(lane), frame, nil)
	return err != errFull || lane != replica.Bulk
}

var _ replica.VectorNetwork = (*Transport)(nil)

// Deliver has fn called with the raft groups' frames of others; they belong to
// it. The frames of a lane come one after the other: while fn is busy with one
// of Bulk, only bulk waits, and its senders have no room. Before the first call
// of Deliver frames are dropped.
//
// room is called with a node when there may be room again for bulk that Send has
// not taken; it must not block. nil: nobody sends any.
func (t *Transport) Deliver(fn func(from uint64, lane replica.Lane, frame []byte), room func(to uint64)) {
	t.room.Store(&room)
	t.deliver.Store(&fn)
}

// hasRoom says that there may be room for bulk to p.
func (t *Transport) hasRoom(p *peer) {
	if room := t.room.Load(); room != nil && *room != nil {
		(*room)(uint64(p.node))
	}
}

// Peers are the other nodes that were heard of, by number.
func (t *Transport) Peers() []Peer {
	var all []Peer
	for _, p := range *t.peers.Load() {
		all = append(all, p.peer(p.up.Load()))
	}
	slices.SortFunc(all, func(a, b Peer) int { return cmp.Compare(a.Node, b.Node) })
	return all
}

// Watch has fn told of the nodes that are up, and then of each that goes up or
// down, one after the other. A node that starts anew goes down first. fn may
// still run when stop returns.
func (t *Transport) Watch(fn func(Peer)) (stop func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watchers[&fn] = struct{}{}
	for _, p := range t.Peers() {
		if p.Up {
			t.news.put(func() { fn(p) })
		}
	}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.watchers, &fn)
	}
}

// tell tells the watchers; under mu.
func (t *Transport) tell(p Peer) {
	for w := range t.watchers {
		fn := *w
		t.news.put(func() { fn(p) })
	}
}

// Addr is where other nodes' NATS servers reach this one's; "" without one of
// its own.
func (t *Transport) Addr() string { return t.carrier.addr() }

// Close says good-bye and ends. Those who watch or ask actors of other nodes
// are told as if those had gone.
func (t *Transport) Close(ctx context.Context) error {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return nil
	}
	t.greet(true)
	t.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, leaveMax)
	defer cancel()
	err := t.drain(ctx)
	if t.Unreachable() != nil {
		err = nil // nobody could have been told
	}
	t.end()
	return err
}

// drain waits until what was sent is with the carrier.
func (t *Transport) drain(ctx context.Context) error {
	for _, q := range t.out {
		if task.Wait(ctx, q.drained()) != nil {
			return fmt.Errorf("transport: close: %w", context.Cause(ctx))
		}
	}
	return nil
}

// end stops without a word to the others.
func (t *Transport) end() {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return
	}
	t.closed = true
	for _, p := range *t.peers.Load() {
		t.lose(p, "this node is shutting down")
	}
	t.mu.Unlock()
	close(t.done)
	for _, q := range t.out {
		q.close()
	}
	t.carrier.close()
	t.news.close()
	t.tasks.Wait()
}
