package channel

import (
	"context"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// simSource reads numbers, and begins anew where its checkpoint is. One without a
// key cannot read anything again.
type simSource struct {
	n       *node
	first   int
	key     []byte
	next    int // to be read
	settled int // what lies below is forgotten
	flying  int // batches that are not settled
	idle    bool
}

func (n *node) source(again bool) {
	i := len(n.sources)
	s := &simSource{n: n, first: (i + 1) * 1e6}
	if again {
		s.key = persistence.CheckpointKey("a1", "r"+strconv.Itoa(i), "c1", "p/s")
	}
	n.sources = append(n.sources, s)
}

// start is for a new process.
func (s *simSource) start() {
	s.flying, s.idle = 0, false
	if s.key != nil {
		s.next = s.n.disk.number(s.key)
	}
	if s.next < s.settled {
		s.n.Violate("source %d should read on at %d, and was told to forget all below %d", s.first, s.next, s.settled)
	}
	s.read()
}

// read puts the next batch into the channel.
func (s *simSource) read() {
	if s.n.over {
		s.idle = true
		return
	}
	slab := record.NewSlab(1024)
	slab.SetTime(time.Now().UnixMilli())
	for i := range int(1 + s.n.Pick(15)) {
		id := s.first + s.next + i
		slab.Append(append([]byte{byte(id >> 24), byte(id >> 16), byte(id >> 8), byte(id)}, make([]byte, s.n.Pick(150))...))
	}
	s.reserve(slab)
}

// reserve asks for room until there is some, as Ref.reserve does.
func (s *simSource) reserve(slab *record.Slab) {
	n := s.n
	want := &Reserve{Records: slab.Len(), Bytes: room(slab)}
	if n.Chance(0.2) {
		want.Wait = time.Duration(n.Pick(int64(time.Second)))
	}
	heard, gone := false, false
	who := n.ask(want, func(answer any) {
		err := answer.(Reserved).Err
		switch heard = true; {
		case gone && err == nil:
			n.post(Return{want.Records, want.Bytes}, nil)
		case gone:
		case err == nil:
			s.put(slab)
		default:
			n.later(n.Pick(100), func() { s.reserve(slab) })
		}
	})
	n.later(1500+n.Pick(1000), func() {
		if heard {
			return
		}
		n.post(Withdraw{}, who)
		n.later(2*sim.Second, func() {
			if !heard { // it has forgotten us
				gone = true
				s.reserve(slab)
			}
		})
	})
}

func (s *simSource) put(slab *record.Slab) {
	n, to, life := s.n, s.next+slab.Len(), s.n.life
	settle := func(uint64) {
		if n.life != life {
			return
		}
		if s.flying--; to <= s.settled {
			n.Violate("source %d: %d is settled after %d", s.first, to, s.settled)
		}
		s.settled = to
	}
	share := Share{To: Ref{n.system, n.self, n.spec}, Batch: slab}
	checkpoint := persistence.KV{Key: s.key, Value: strconv.AppendInt(nil, int64(to), 10)}
	switch {
	case s.key == nil:
	case n.durable:
		share.Checkpoint = checkpoint
	default:
		share.Mark = Mark{Settled: settle, Key: checkpoint}
	}
	if n.plant == marksEarly {
		n.disk.set([]persistence.KV{checkpoint})
	}
	ids := idsOf(slab, 0, slab.Len())
	p := newPut()
	p.shares, p.bytes = append(p.shares, share), append(p.bytes, room(slab))
	p.done = func(error) {
		if !n.durable {
			n.arrived(ids)
		}
		if share.Mark.Settled == nil {
			settle(0)
		}
	}
	s.flying++
	if err := p.hand(context.Background(), n.disk); err != nil {
		s.flying--
		p.giveBack(1)
		p.free()
		n.later(n.Pick(sim.Second), s.read)
		return
	}
	n.Trace("source %d puts %d to %d", s.first, ids[0], ids[len(ids)-1])
	s.next = to
	n.later(n.Pick(30), s.read)
}

// simSink delivers into a file, whose length it keeps with its commits. One
// without a key cannot take back what it has delivered.
type simSink struct {
	n      *node
	name   string
	key    []byte
	file   []int
	run    int
	mended bool   // the file is as long as it should be when the run began
	seen   uint64 // life of the channel that it has heard of
	flying int    // commits that are not answered

	leases      []uint64 // delivered, and not to be committed yet
	life, epoch uint64   // of these
}

func (n *node) sink(exact bool) {
	k := &simSink{n: n, name: "k" + strconv.Itoa(len(n.sinks))}
	if exact {
		k.key = persistence.SinkKey("a1", k.name, "length")
	}
	n.sinks = append(n.sinks, k)
}

// begin begins a run, where the last commit of the one before has ended.
func (k *simSink) begin() {
	k.run++
	k.leases, k.flying, k.mended = nil, 0, false
	k.n.post(Abandon{k.name}, nil)
	k.ask(Keep{k.n.spec.last()}, func(any) {
		if k.key != nil {
			k.file = k.file[:k.n.disk.number(k.key)]
		}
		k.mended = true
		k.n.Trace("%s goes on with %d records", k.name, len(k.file))
		k.await()
	})
}

// fail ends the run.
func (k *simSink) fail(pause int64) {
	k.run++
	k.mended = false
	k.n.later(pause, k.begin)
}

// ask asks for this run.
func (k *simSink) ask(m any, then func(answer any)) {
	run := k.run
	k.n.ask(m, func(answer any) {
		if k.run == run {
			then(answer)
		}
	})
}

// later has something done in this run.
func (k *simSink) later(d int64, do func()) {
	run := k.run
	k.n.later(d, func() {
		if k.run == run {
			do()
		}
	})
}

func (k *simSink) await() {
	heard := false
	k.ask(Await{k.name}, func(any) {
		if !heard {
			heard = true
			k.take()
		}
	})
	k.later(3*sim.Second, func() {
		if !heard { // it has forgotten us
			heard = true
			k.await()
		}
	})
}

func (k *simSink) take() {
	k.ask(&Take{Max: int(1 + k.n.Pick(20)), Holder: k.name}, func(answer any) {
		t := answer.(*Taken)
		if t.Lease == 0 {
			k.await()
			return
		}
		ids := k.n.leases[leaseID{t.Life, t.Lease}]
		exact := k.key != nil && !k.n.durable
		stale := k.seen != t.Life && (len(k.leases) > 0 || k.flying > 0)
		k.seen = t.Life
		switch {
		case exact && stale:
			k.fail(0)
			return
		case exact && len(k.leases) > 0 && k.epoch != t.Epoch:
			k.commit()
		}
		pause := k.n.Pick(20)
		if k.n.Chance(0.01) && !k.n.over {
			pause = k.n.Pick(10 * sim.Second)
		}
		k.later(pause, func() { k.deliver(t, ids) })
	})
}

func (k *simSink) deliver(t *Taken, ids []int) {
	if k.n.Chance(0.05) && !k.n.over {
		k.n.post(Rollback{t.Life, t.Lease}, nil)
		k.later(k.n.Pick(200), k.await)
		return
	}
	k.file = append(k.file, ids...)
	if !k.n.durable {
		k.n.post(Delivered{t.Life, t.Lease}, nil)
	}
	if len(k.leases) == 0 {
		k.life, k.epoch = t.Life, t.Epoch
		k.later(10+k.n.Pick(90), k.commit)
	}
	k.leases = append(k.leases, t.Lease)
	k.take()
}

func (k *simSink) commit() {
	if len(k.leases) == 0 {
		return
	}
	c := &Commit{Life: k.life, Leases: k.leases, Dead: int(k.n.Pick(2))}
	if k.key != nil {
		c.State = []persistence.KV{{Key: k.key, Value: strconv.AppendInt(nil, int64(len(k.file)), 10)}}
	}
	k.n.Trace("%s commits %v of life %d, with %d records", k.name, k.leases, k.life, len(k.file))
	k.leases = nil
	k.flying++
	k.ask(c, func(answer any) {
		if k.flying--; answer.(Committed).Err != nil {
			k.fail(k.n.Pick(500))
		}
	})
}
