package channel

import (
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
	"github.com/sluicehq/sluice/persistence/channelstate"
	"github.com/sluicehq/sluice/persistence/record"
)

// simulate lets sources and sinks work while channel, process and disk fail. Then
// all is well again, and everything that was read must have come out.
func simulate(system *actor.ActorSystem, seed uint64, p plant, trace func(string, ...any)) *node {
	n := newNode(system, seed, p)
	defer system.ProcessRegistry.Remove(n.self)
	if trace != nil {
		n.World.Trace = func(f string, args ...any) { trace("%9.3f "+f, append([]any{float64(n.Now()) / 1000}, args...)...) }
	}
	for i := range 1 + n.Pick(3) {
		n.source(i > 0 || seed%10 < 8)
	}
	for i := range 1 + n.Pick(3) {
		n.sink(i > 0 || seed%8 < 6)
	}
	n.boot()
	var trouble func()
	trouble = func() {
		if n.over {
			return
		}
		n.After(n.Pick(3*sim.Second), trouble)
		switch n.Pick(6) {
		case 0, 1:
			if n.actor != nil {
				n.fail(100 + n.Pick(500))
			}
		case 2:
			if n.asked != nil {
				n.crash()
			}
		case 3:
			n.disk.full = true
			n.After(n.Pick(2*sim.Second), func() { n.disk.full = false })
		case 4:
			if n.asked != nil {
				n.sinks[n.Pick(int64(len(n.sinks)))].fail(n.Pick(sim.Second))
			}
		case 5:
			n.post(Adjust{Capacity: int(20 + n.Pick(100))}, nil)
		}
	}
	n.After(sim.Second, trouble)
	n.Run(20 * sim.Second)
	n.over = true
	settled := n.Until(sim.Minute, n.empty)
	for _, k := range n.sinks {
		k.fail(0) // its file is cut where its last commit has ended
	}
	if !settled || !n.Until(sim.Minute, n.empty) {
		n.Violate("a minute after all is well the channel is not empty, or takes room: %v", n.taken())
	}
	n.check()
	return n
}

// empty says that sources and sinks have nothing to do, and the channel nothing
// that is taken.
func (n *node) empty() bool {
	if n.actor == nil || len(n.box) > 0 || len(n.disk.flight) > 0 {
		return false
	}
	for _, s := range n.sources {
		if !s.idle || s.flying > 0 {
			return false
		}
	}
	for _, k := range n.sinks {
		if !k.mended {
			return false
		}
	}
	return slices.Max(n.taken()) == 0
}

// judge knows what is in the channel, in its order.
type judge struct {
	items  []item
	leases map[leaseID][]int // what was in each
	gone   map[int]bool      // what was killed with a process before it was safe
}

type item struct {
	id    int
	lease leaseID // in which it was last
	asked bool    // who had that lease wanted it settled: it may be offered again, or not
}

type leaseID struct{ life, lease uint64 }

func (j *judge) arrived(ids []int) {
	for _, id := range ids {
		j.items = append(j.items, item{id: id})
	}
}

// out says that a sink has it.
func (n *node) out(it item) bool {
	_, out := n.actor.out[it.lease.lease]
	return out && it.lease.life == n.actor.life
}

// offered compares what a sink is given with what it should be: what lies lowest of
// all that nobody has, without a hole.
func (n *node) offered(holder string, t *Taken) {
	if t.Lease == 0 {
		return
	}
	ids, lease, at := n.read(t.Chunks), leaseID{t.Life, t.Lease}, 0
	for _, id := range ids {
		for at < len(n.items) && n.items[at].id != id && (n.items[at].asked || n.out(n.items[at])) {
			at++
		}
		if at == len(n.items) || n.items[at].id != id || n.out(n.items[at]) {
			n.Violate("%s gets %v: %d is not what comes next, of %+v", holder, ids, id, n.items)
			return
		}
		n.items[at] = item{id: id, lease: lease}
		at++
	}
	n.leases[lease] = ids
	n.Trace("%s gets lease %d, epoch %d: %v", holder, t.Lease, t.Epoch, ids)
}

// wanted notes that a sink wants leases settled.
func (n *node) wanted(c *Commit) {
	for i := range n.items {
		if it := &n.items[i]; it.lease.life == c.Life && slices.Contains(c.Leases, it.lease.lease) {
			it.asked = true
		}
	}
}

// answered notes what a sink is told of its commit.
func (n *node) answered(c *Commit, err error) {
	n.Trace("leases %v of life %d: %v", c.Leases, c.Life, Committed{err})
	if err != nil {
		return
	}
	for _, l := range c.Leases {
		lease, before := leaseID{c.Life, l}, len(n.items)
		n.items = slices.DeleteFunc(n.items, func(it item) bool { return it.lease == lease })
		if before-len(n.items) != len(n.leases[lease]) {
			n.Violate("what is settled was offered again, of %v", n.leases[lease])
		}
	}
}

// killed is for the end of a process.
func (n *node) killed() {
	if !n.durable {
		for _, it := range n.items {
			n.gone[it.id] = true
		}
		n.items = nil
	}
	for i := range n.items {
		n.items[i].lease = leaseID{} // the next process counts anew
	}
	for _, s := range n.sources {
		for id := s.first + s.settled; id < s.first+s.next; id++ {
			n.gone[id] = true
		}
	}
	clear(n.leases)
}

// read is what a sink finds in a lease.
func (n *node) read(chunks []channelstate.Chunk) (ids []int) {
	taker := &Taker{ref: Ref{spec: n.spec}}
	for _, c := range chunks {
		slab := c.Slab
		if slab == nil {
			var err error
			if slab, err = taker.read(c); err != nil {
				n.Violate("%v", err)
				return nil
			}
		}
		ids = append(ids, idsOf(slab, c.First, c.Count)...)
		slab.Release()
	}
	taker.forget()
	return ids
}

// idsOf are the numbers at the beginning of bodies.
func idsOf(slab *record.Slab, first, count int) []int {
	ids := make([]int, count)
	for i := range ids {
		ids[i] = int(binary.BigEndian.Uint32(slab.Body(first + i)))
	}
	return ids
}

// check looks at what the sinks have.
func (n *node) check() {
	if n.Fault() != "" {
		return
	}
	exact, times := true, map[int]int{}
	for _, k := range n.sinks {
		exact = exact && k.key != nil
		for _, id := range k.file {
			times[id]++
		}
	}
	for _, s := range n.sources {
		for id := s.first; id < s.first+s.next; id++ {
			lost := times[id] == 0 && (s.key != nil || !n.gone[id])
			if lost || exact && times[id] > 1 {
				n.Violate("%d is there %d times", id, times[id])
			}
		}
	}
}

func TestNothingIsLostOrRepeatedInAnyWorld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system := newSystem()
		first, count, trace := sim.Seeds(t, 20, 200, uint64(tier.Count(200, 10_000)))
		records, lives := 0, 0
		for seed := first; seed < first+count; seed++ {
			n := simulate(system, seed, sound, trace)
			if n.Fault() != "" {
				t.Fatalf("SLUICE_SEED=%d: %s", seed, n.Fault())
			}
			lives += n.life + 1
			for _, s := range n.sources {
				records += s.next
			}
		}
		totals.Add(totals.Seeds, int(count))
		t.Logf("%d worlds: %d records, %d processes", count, records, lives)
		if records < 500*int(count) {
			t.Errorf("%d records in %d worlds: nothing was tried", records, count)
		}
	})
}

func TestTheSameSeedIsTheSameWorld(t *testing.T) {
	if tier.Sample() {
		t.Skip("it tests the test, and runs with SLUICE_LONG=1, without -short")
	}
	synctest.Test(t, func(t *testing.T) {
		system := newSystem()
		sim.SameAgain(t, func(seed uint64) *sim.World { return simulate(system, seed, sound, nil).World })
	})
}

func TestTheSimulationFindsEveryPlantedFault(t *testing.T) {
	if tier.Sample() {
		t.Skip("it tests the test, and runs with SLUICE_LONG=1, without -short")
	}
	for p, name := range map[plant]string{
		losesBatches: "the disk loses a batch", marksEarly: "checkpoints are kept before their batches are",
		keepsAnywhere: "what a sink remembers is kept by itself", takesOldLeases: "leases of an earlier life count",
		keepsRoom: "room that is given back stays taken", turnsBatches: "batches change places",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				system := newSystem()
				sim.Finds(t, func(seed uint64) *sim.World { return simulate(system, seed, p, nil).World })
			})
		})
	}
}
