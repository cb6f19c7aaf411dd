package channel

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// plant is a fault that a test plants, to see that the simulation finds it.
type plant uint8

const (
	sound          plant = iota
	losesBatches         // the disk loses what it has said to have
	marksEarly           // the checkpoint of a source is kept before the sinks have its batch
	keepsAnywhere        // what a sink remembers is kept before what lies below it is done
	takesOldLeases       // leases of an earlier life of the channel count
	keepsRoom            // room that is given back stays taken
	turnsBatches         // two batches change places on their way to the channel
)

// node is a process with a channel, in a simulated world: the actor is the real one, and
// hears one message after the other. The clock of the test's bubble follows that
// of the world, for the timers of the actor.
type node struct {
	*sim.World
	actor.Process // it is one; of this only SendUserMessage is used
	plant         plant
	durable       bool
	system        *actor.ActorSystem
	self          *actor.PID // of the channel; with a RequestId it is who has asked it
	began         time.Time
	disk          *simDisk

	life   int // of the process
	spec   *Spec
	actor  *Actor // nil: it does not run
	box    []actor.MessageEnvelope
	asked  map[uint32]func(answer any)
	count  uint32 // of questions
	timers struct {
		sync.Mutex
		rung []any
	}

	judge
	sources []*simSource
	sinks   []*simSink
	over    bool // sources read nothing more
}

func newSystem() *actor.ActorSystem {
	return actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
}

func newNode(system *actor.ActorSystem, seed uint64, p plant) *node {
	n := &node{World: sim.New(seed), plant: p, durable: seed%2 == 0, system: system, began: time.Now()}
	n.leases, n.gone = map[leaseID][]int{}, map[int]bool{}
	n.disk = &simDisk{n: n, kv: map[string]string{}}
	n.self, _ = system.ProcessRegistry.Add(n, "sim"+system.ProcessRegistry.NextId())
	return n
}

// boot starts a process with what is on the disk.
func (n *node) boot() {
	n.Trace("process %d starts", n.life)
	n.spec = &Spec{Agent: "a1", Name: "c1", Capacity: int(20 + n.Pick(100)), Window: int(1 + n.Pick(1000))}
	if n.durable {
		n.spec.Log = new(persistence.Log) // only its name: the disk has one log
	} else if n.Chance(0.5) {
		n.spec.ByteCapacity = int(2000 + n.Pick(5000))
	}
	n.spec.init(nil)
	n.spec.disk, n.spec.journal = n.disk, n.disk
	n.asked = map[uint32]func(any){}
	n.start()
	for _, s := range n.sources {
		s.start()
	}
	for _, k := range n.sinks {
		k.begin()
	}
}

// crash ends the process. With it goes what was not on the disk.
func (n *node) crash() {
	n.Trace("process %d is killed", n.life)
	n.life++
	n.actor, n.box, n.asked = nil, nil, nil
	n.disk.killed()
	n.killed()
	n.After(n.Pick(sim.Second), n.boot)
}

// start starts the actor, for the first time or after a failure.
func (n *node) start() {
	n.actor = &Actor{Spec: n.spec}
	n.hand(&actor.Started{}, nil)
	for range n.box {
		n.later(n.Pick(2), n.receive)
	}
}

// fail is what a panic of the actor does.
func (n *node) fail(pause int64) {
	n.Trace("the channel fails")
	failed := n.actor
	n.actor = nil
	n.later(pause, func() {
		n.actor = failed
		n.hand(&actor.Restarting{}, nil)
		n.start()
	})
}

// later has something done if the process is still the same then.
func (n *node) later(d int64, do func()) {
	life := n.life
	n.After(d, func() {
		if n.life == life {
			do()
		}
	})
}

// post sends the channel a message.
func (n *node) post(m any, from *actor.PID) {
	n.box = append(n.box, actor.MessageEnvelope{Message: m, Sender: from})
	n.later(n.Pick(2), n.receive)
}

// ask sends the channel a question; then hears the answer. who is who has asked.
func (n *node) ask(m any, then func(answer any)) (who *actor.PID) {
	n.count++
	id := n.count
	if c, ok := m.(*Commit); ok {
		n.wanted(c)
	}
	n.asked[id] = func(answer any) {
		delete(n.asked, id)
		switch m := m.(type) {
		case *Take:
			n.offered(m.Holder, answer.(*Taken))
		case *Commit:
			n.answered(m, answer.(Committed).Err)
		}
		n.later(1+n.Pick(3), func() { then(answer) })
	}
	who = &actor.PID{Address: n.self.Address, Id: n.self.Id, RequestId: id}
	n.post(m, who)
	return who
}

// receive has the actor hear the message that came first.
func (n *node) receive() {
	if wait := time.Until(n.began.Add(time.Duration(n.Now()) * time.Millisecond)); wait > 0 {
		time.Sleep(wait)
		synctest.Wait()
		n.timers.Lock()
		rung := n.timers.rung
		n.timers.rung = nil
		n.timers.Unlock()
		for _, m := range rung {
			n.post(m, nil)
		}
	}
	if n.actor == nil || len(n.box) == 0 {
		return
	}
	e := n.box[0]
	n.box = n.box[1:]
	switch m := e.Message.(type) {
	case supervise.Restart:
		n.fail(0)
		return
	case Return:
		if n.plant == keepsRoom {
			return
		}
	case Stored:
		if list := n.spec.inbox.list[n.spec.inbox.at:]; n.plant == turnsBatches && len(list) > 1 {
			list[0], list[1] = list[1], list[0]
		}
	case *Commit:
		if n.plant == takesOldLeases {
			m.Life = n.actor.life
		}
		if n.plant == keepsAnywhere && !n.durable {
			n.disk.set(m.State)
		}
	}
	n.hand(e.Message, e.Sender)
	n.balance()
}

func (n *node) hand(m any, from *actor.PID) {
	n.actor.Receive(&simContext{n: n, message: m, from: from})
}

// balance looks at the numbers of the channel, which fit each other at any time.
func (n *node) balance() {
	if s := n.actor.inspect(); s.Carried+s.Put != s.Delivered+s.Dead+s.Held || s.Size < 0 {
		n.Violate("the ledger does not balance: %+v", s)
	}
	if slices.Min(n.taken()) < 0 {
		n.Violate("the channel takes less than nothing: %v", n.taken())
	}
}

// taken is everything that the channel takes and gives back.
func (n *node) taken() []int {
	a := n.actor
	if a == nil {
		return nil
	}
	return []int{
		a.reserved, a.reservedBytes, a.queue.Held(), a.bytes, a.memory, len(a.out), a.outBytes, a.goneRecords,
		len(a.parked), a.marks.Len(), len(a.waiting),
	}
}

// SendUserMessage brings what the actor, the store or a timer sends.
func (n *node) SendUserMessage(to *actor.PID, envelope any) {
	_, m, _ := actor.UnwrapEnvelope(envelope)
	switch m.(type) {
	case expired, again: // from a goroutine
		n.timers.Lock()
		defer n.timers.Unlock()
		n.timers.rung = append(n.timers.rung, m)
		return
	}
	if to.RequestId == 0 {
		n.post(m, nil)
	} else if answer := n.asked[to.RequestId]; answer != nil {
		answer(m)
	}
}

// simContext is what the actor uses of one.
type simContext struct {
	actor.Context // nothing else
	n             *node
	message       any
	from          *actor.PID
}

func (c *simContext) Message() any                    { return c.message }
func (c *simContext) Sender() *actor.PID              { return c.from }
func (c *simContext) Self() *actor.PID                { return c.n.self }
func (c *simContext) ActorSystem() *actor.ActorSystem { return c.n.system }
func (c *simContext) Send(to *actor.PID, m any)       { c.n.SendUserMessage(to, m) }
func (c *simContext) Respond(m any)                   { c.n.SendUserMessage(c.from, m) }

// simDisk stands in for a store with one log: a write is there after a while, whole,
// behind those before it; only without a batch it may overtake those that have
// one. Of what was on its way when the process ends, the first few are there.
type simDisk struct {
	n       *node
	kv      map[string]string
	batches []simBatch
	start   record.Offset
	next    record.Offset
	handed  record.Offset
	flight  []*simWrite // in the order in which they land
	full    bool
}

type simBatch struct {
	persistence.Entry
	data []byte
}

type simWrite struct {
	*persistence.Write
	at  int64
	err error
}

// Try implements disk.
func (d *simDisk) Try(w *persistence.Write) error {
	if d.full {
		return persistence.ErrNoSpace
	}
	d.Submit(w)
	return nil
}

// Submit implements disk.
func (d *simDisk) Submit(w *persistence.Write) {
	n := d.n
	o := &simWrite{Write: w, at: n.Now() + 1 + n.Pick(10)}
	if n.Chance(0.01) {
		o.at += n.Pick(2 * sim.Second)
	}
	if d.full {
		o.err = persistence.ErrNoSpace
	}
	for i := range w.Appends {
		a := &w.Appends[i]
		a.Base = d.handed
		d.handed += record.Offset(a.Count)
		binary.BigEndian.PutUint64(a.Payload, uint64(a.Base))
	}
	at := len(d.flight)
	for at > 0 && len(w.Appends) == 0 && len(d.flight[at-1].Appends) > 0 && d.flight[at-1].at > o.at {
		at--
	}
	if at > 0 {
		o.at = max(o.at, d.flight[at-1].at)
	}
	d.flight = slices.Insert(d.flight, at, o)
	n.later(o.at-n.Now(), func() {
		for slices.Contains(d.flight, o) {
			d.land().answer()
		}
	})
}

func (o *simWrite) answer() { o.Done(o.err) }

// Do implements disk. What it waits for takes no time.
func (d *simDisk) Do(w *persistence.Write) error {
	w.Done = func(error) {}
	d.Submit(w)
	for len(d.flight) > 0 {
		d.land().answer()
	}
	return nil
}

// land brings to the disk what comes next.
func (d *simDisk) land() *simWrite {
	o := d.flight[0]
	d.flight = d.flight[1:]
	if o.err != nil {
		return o
	}
	for _, a := range o.Appends {
		d.next = a.Base + record.Offset(a.Count)
		d.batches = append(d.batches, simBatch{persistence.Entry{Base: a.Base, Last: d.next - 1, MaxTime: a.MaxTime}, slices.Clone(a.Payload)})
		slab, _ := record.Decode(a.Payload)
		d.n.arrived(idsOf(slab, 0, slab.Len()))
	}
	d.set(o.Sets)
	for _, t := range o.Trims {
		d.start = max(d.start, t.To)
		d.batches = slices.DeleteFunc(d.batches, func(b simBatch) bool { return b.Last < t.To })
	}
	return o
}

func (d *simDisk) set(list []persistence.KV) {
	for _, kv := range list {
		d.kv[string(kv.Key)] = string(kv.Value)
	}
}

func (d *simDisk) killed() {
	for range d.n.Pick(int64(len(d.flight)) + 1) {
		d.land()
	}
	d.flight, d.handed = nil, d.next
	if last := len(d.batches) - 1; d.n.plant == losesBatches && last >= 0 {
		d.batches = d.batches[:last]
	}
}

// number is what is kept under a key.
func (d *simDisk) number(key []byte) int {
	n, _ := strconv.Atoi(d.kv[string(key)])
	return n
}

// Get implements disk.
func (d *simDisk) Get(key []byte) ([]byte, bool, error) {
	v, ok := d.kv[string(key)]
	return []byte(v), ok, nil
}

// Start implements journal.
func (d *simDisk) Start() record.Offset { return d.start }

// Next implements journal.
func (d *simDisk) Next() record.Offset { return d.next }

// Entries implements journal.
func (d *simDisk) Entries(from record.Offset, fn func(persistence.Entry) bool) error {
	for _, b := range d.batches {
		if b.Last >= from && !fn(b.Entry) {
			break
		}
	}
	return nil
}

// Read implements journal.
func (d *simDisk) Read(e persistence.Entry, buf []byte) ([]byte, error) {
	for _, b := range d.batches {
		if b.Last == e.Last && b.Base == e.Base {
			return append(buf, b.data...), nil
		}
	}
	return nil, fmt.Errorf("no batch from %d to %d", e.Base, e.Last)
}
