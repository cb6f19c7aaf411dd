package partition

import (
	crand "crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime/debug"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// A world is a partition on several nodes, with their disks, the network and
// clients in one goroutine and a time of its own, in µs. The same seed gives the
// same world.

const (
	ms        = int64(1000)
	second    = 1000 * ms
	worldTick = 60 * ms
)

// fates are the chances of what may happen to messages and writes.
type fates struct{ drop, repeat, slow, stall float64 }

// plant is a fault that a test plants, to see that the world finds it.
type plant uint8

const (
	sound            plant = iota
	forgetsRepeats         // a new leader does not know what is on its way, or was
	reusesOffsets          // a new leader gives an offset once more
	readsTooMuch           // readers see what is not committed
	skipsAborts            // a replica forgets that transactions were aborted
	acksEarly              // appends are answered before they are committed
	losesTrims             // deleted records come back with another leader
	movesBatches           // a batch lies where the log of its replica ends, wherever the leader has it
	evictsEarly            // local records go before they are tiered
	sweepsLaterTerms       // a deposed leader deletes its successor's files
)

type world struct {
	rand   *rand.Rand
	now    int64
	agenda sim.Agenda
	nodes  map[uint64]*simNode
	ids    []uint64
	fates  fates
	cut    map[[2]uint64]bool
	plant  plant
	fault  string
	trace  func(format string, args ...any)
	watch  int64 // after which time a node is known to be gone
	digest uint64
	table  bool     // the topic is compacted
	paused uint64   // the node that is sent no backlog
	tier   *simTier // nil: the topic is not tiered
	mirror MirrorMode
	// deletesExpire: the table has tombstones, and these and markers expire at once.
	deletesExpire bool
	moving

	truth truth
}

// chances is where raft takes its election timeouts from.
type chances struct{ *rand.Rand }

func (c chances) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(c.Uint32())
	}
	return len(b), nil
}

// newWorld makes a world with nodes 1 to size, of which the first so many are
// founders. None runs yet.
func newWorld(t testing.TB, seed uint64, size, founders int) *world {
	w := &world{
		rand: rand.New(rand.NewPCG(seed, 1)), nodes: map[uint64]*simNode{}, cut: map[[2]uint64]bool{},
		trace: func(string, ...any) {}, watch: 1200 * ms,
	}
	w.truth.init(w)
	before := crand.Reader
	crand.Reader = chances{rand.New(rand.NewPCG(seed, 2))}
	t.Cleanup(func() { crand.Reader = before })
	var voters []uint64
	for id := uint64(1); id <= uint64(founders); id++ {
		voters = append(voters, id)
	}
	for id := uint64(1); id <= uint64(size); id++ {
		n := &simNode{w: w, id: id, founders: voters}
		n.disk = newSimDisk(n)
		w.nodes[id] = n
		w.ids = append(w.ids, id)
	}
	return w
}

func (w *world) at(at int64, do func()) {
	w.agenda.Add(max(at, w.now), do)
}

func (w *world) after(d int64, do func()) { w.at(w.now+d, do) }

// run lets time pass.
func (w *world) run(d int64) {
	end := w.now + d
	for w.fault == "" {
		at, do, ok := w.agenda.Next(end)
		if !ok {
			break
		}
		w.now = at
		do()
	}
	w.now = max(w.now, end)
}

// until lets time pass until done, at most d.
func (w *world) until(d int64, done func() bool) bool {
	for end := w.now + d; w.now < end && w.fault == ""; {
		if done() {
			return true
		}
		w.run(worldTick)
	}
	return done()
}

func (w *world) violate(format string, args ...any) {
	if w.fault == "" {
		w.fault = fmt.Sprintf(format, args...)
		w.trace("VIOLATION: %s", w.fault)
	}
}

func (w *world) pick(n int64) int64 {
	if n <= 0 {
		return 0
	}
	return w.rand.Int64N(n)
}

func (w *world) chance(p float64) bool { return p > 0 && w.rand.Float64() < p }

func (w *world) note(numbers ...uint64) {
	for _, n := range append(numbers, uint64(w.now)) {
		w.digest = w.digest*1099511628211 ^ n
	}
}

// leader is the node that leads and can be reached; nil: none.
func (w *world) leader() (lead *simNode) {
	for _, id := range w.ids {
		n := w.nodes[id]
		if n.core == nil || !n.shared.leading.Load() {
			continue
		}
		if lead == nil || n.shared.epoch.Load() > lead.shared.epoch.Load() {
			lead = n
		}
	}
	return lead
}

// simNode is a node with its replica.
type simNode struct {
	w               *world
	id              uint64
	founders        []uint64
	unclean         bool
	away            bool // it runs, without the partition
	disk            *simDisk
	life            int
	shared          *shared
	core            *core // nil: it does not run
	led, wasLeading bool
	hw              record.Offset
}

// start begins a process with the replica.
func (n *simNode) start() {
	n.open()
	for _, id := range n.w.ids {
		if o := n.w.nodes[id]; o != n && o.core != nil {
			o.hears(reachable, n.id)
			n.hears(reachable, id)
		}
	}
}

// open opens the replica from its disk.
func (n *simNode) open() {
	w := n.w
	n.life++
	n.shared = &shared{}
	config := Defaults()
	config.Mirror = w.mirror
	n.shared.init(ID{Topic: "sim"}, n.id, quietLog, &config, n.founders)
	n.led, n.hw = false, 0
	w.trace("%d starts", n.id)
	n.guard(func() {
		core, err := openCore(n.shared, begin{
			host: n, log: n.disk, several: true, now: w.now / ms, founders: n.founders, keepBatches: 10,
			member: func(c *core, applied uint64) (*replica.Member, error) {
				return replica.Open(replica.Config{
					ID: n.id, Founders: n.founders, Log: n.disk, Applied: applied, Records: records,
					Snapshot: c.snapshot, Unclean: n.unclean, Seed: w.rand.Uint64() | 1, Logger: quietLog,
					Paused: func(id uint64) bool { return id == w.paused },
				})
			},
		})
		if err != nil {
			w.violate("node %d does not start: %v", n.id, err)
			return
		}
		n.core = core
		n.look()
	})
	n.unclean = false // its log remembers
	life := n.life
	var beat func()
	beat = func() {
		if n.life == life && n.core != nil {
			if n.core.wantsTime() {
				n.do(func() { n.core.tick(w.now / ms) })
			}
			w.after(worldTick, beat)
		}
	}
	w.after(w.pick(worldTick), beat)
}

// reachable is the kind of message by which an exchange says so.
const reachable = raftpb.MessageType(64)

var quietLog = slog.New(slog.DiscardHandler)

// hears is what an exchange tells of another node.
func (n *simNode) hears(kind raftpb.MessageType, id uint64) {
	life := n.life
	n.w.after(n.w.watch, func() {
		up := n.w.nodes[id].core != nil || n.w.nodes[id].away
		if n.life == life && n.core != nil && up == (kind == reachable) {
			n.do(func() { n.core.step(&raftpb.Message{Type: &kind, From: &id, To: &n.id}) })
		}
	})
}

// stop kills the process. With damage the newest part of the log is gone.
func (n *simNode) stop(damage bool) {
	if n.core == nil {
		return
	}
	n.w.trace("%d stops, damage %v", n.id, damage)
	n.life++
	n.disk.killed()
	if damage {
		n.disk.damage()
		n.unclean = true
	}
	n.core = nil
	for _, id := range n.w.ids {
		if o := n.w.nodes[id]; o.core != nil {
			o.hears(raftpb.MsgUnreachable, n.id)
		}
	}
}

func (n *simNode) guard(what func()) {
	if n.w.fault != "" {
		return
	}
	defer func() {
		if r := recover(); r != nil {
			n.w.violate("node %d fails: %v\n%s", n.id, r, debug.Stack())
		}
	}()
	what()
}

// do has the replica do something, and carries out what it wants.
func (n *simNode) do(what func()) {
	if n.core == nil {
		return
	}
	n.guard(func() {
		n.core.view.Now = n.w.now / ms
		what()
		if err := n.core.drive(); errors.Is(err, errMissedDeletes) {
			n.refill()
			return
		} else if err != nil {
			n.w.violate("node %d cannot go on: %v", n.id, err)
			return
		}
		n.look()
	})
}

// look compares what the replica shows with what is true.
func (n *simNode) look() {
	n.sabotage()
	n.w.truth.look(n)
	if n.w.tier != nil {
		n.w.tier.look(n)
	}
}

// submit implements host.
func (n *simNode) submit(list []*replica.Write) {
	for _, w := range list {
		n.disk.hand(&w.Write, func() { n.do(func() { n.core.stored(w) }) })
	}
}

// write implements host.
func (n *simNode) write(w *persistence.Write, then func(*core, error)) {
	n.disk.hand(w, func() { n.do(func() { then(n.core, nil) }) })
}

// send implements host.
func (n *simNode) send(list []*raftpb.Message) {
	for _, m := range list {
		if n.w.chance(n.w.fates.drop) {
			continue
		}
		n.w.carry(n.id, m.GetTo(), n.w.shorten(spliced(m)))
		if n.w.chance(n.w.fates.repeat) {
			n.w.carry(n.id, m.GetTo(), spliced(m))
		}
	}
}

// spliced is m in flight, which refers to the sender's entry data.
func spliced(m *raftpb.Message) *raftpb.Message {
	sent := proto.CloneOf(m)
	for i, e := range m.GetEntries() {
		sent.Entries[i].Data = e.GetData()
	}
	return sent
}

// framed moves the entries of an append into a pooled buffer. If a node releases that too early,
// a later append overwrites it, and the logs differ.
func framed(m *raftpb.Message) received {
	if m.GetType() != raftpb.MsgApp || len(m.GetEntries()) == 0 {
		return received{Message: m}
	}
	buf := record.GetBuffer(replica.DataBytes(m.GetEntries()))
	for _, e := range m.GetEntries() {
		buf = append(buf, e.GetData()...)
		e.Data = buf[len(buf)-len(e.GetData()):]
	}
	return received{m, wirebuf.Share(buf)}
}

func (w *world) carry(from, to uint64, m *raftpb.Message) {
	delay := ms + w.pick(2*ms)
	if w.chance(w.fates.slow) {
		delay = w.pick(3 * second)
	}
	w.after(delay, func() {
		n := w.nodes[to]
		if n == nil || n.core == nil || w.cut[[2]uint64{from, to}] {
			return
		}
		w.note(from, to, uint64(m.GetType()), m.GetTerm(), m.GetIndex(), m.GetCommit())
		arrived := framed(m)
		if w.plant == movesBatches {
			n.moveBatches(m)
		}
		n.do(func() { n.core.receive(arrived) })
	})
}

// isolate cuts a node off, in one direction or in both.
func (w *world) isolate(id uint64, in, out bool) {
	w.trace("%d is cut off, in %v, out %v", id, in, out)
	for _, o := range w.ids {
		if o != id {
			w.cut[[2]uint64{o, id}], w.cut[[2]uint64{id, o}] = in, out
		}
	}
}

// heal undoes every cut, starts who does not run, and ends other misfortune.
func (w *world) heal() {
	w.trace("all is well")
	clear(w.cut)
	w.fates = fates{}
	for _, id := range w.ids {
		if n := w.nodes[id]; n.core == nil && !n.away {
			n.start()
		}
	}
}

// sabotage is what a planted fault does.
func (n *simNode) sabotage() {
	c := n.core
	begins := c.view.Leading && !n.led
	n.led = c.view.Leading
	switch n.w.plant {
	case forgetsRepeats:
		if begins && len(c.producers.State.Producers()) > 0 {
			c.producers.State.Expire(1<<50, 0)
		}
	case reusesOffsets:
		if begins && c.view.Next > 0 && c.view.Term > 2 {
			c.view.Next--
		}
	case skipsAborts:
		if list := c.producers.State.Aborted(0, 1<<60); len(list) > 0 {
			c.producers.State.DropAborted([]record.Offset{list[len(list)-1].Last})
		}
	case acksEarly:
		for i, p := range c.pending {
			c.pending[i] = nil
			c.answer(p, p.base)
		}
		c.pending = c.pending[:0]
	case losesTrims:
		if begins && c.view.Term > 2 {
			c.view.Start = 0
			c.publish(&c.view)
		}
	}
}
