package txn

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// plant is a fault that a test plants, to see that the simulation finds it.
type plant uint8

const (
	sound           plant = iota
	decidesEarly          // the end is answered before the log has the decision
	forgetsMarkers        // a coordinator that begins anew takes the markers for written
	asksNobody            // partitions take batches that belong to no transaction any more
	takesOldMarkers       // a marker that comes once more ends the transaction that follows
)

// cluster is a coordinator with its log, partitions by the rules of partitionlog,
// and clients, in a simulated world. Coordinators come and go; what was written
// when one goes may be in the log or not, in order.
type cluster struct {
	*sim.World
	plant plant

	c      *Coordinator // nil: nobody coordinates now
	life   int
	wakeAt int64
	log    [][2][]byte
	flight []Write // on their way to the log
	nextID int64

	partitions []*simPartition
	clients    []*simClient
	holders    map[string]*simClient // who is the producer of a transactional id by now
	txns       []*simTxn
}

func newCluster(seed uint64, p plant) *cluster {
	s := &cluster{World: sim.New(seed), plant: p, holders: map[string]*simClient{}, nextID: 1000}
	for i := range int32(4) {
		s.partitions = append(s.partitions, &simPartition{s: s, id: Partition{Topic: "t", Index: i}, state: partitionlog.New()})
	}
	s.start()
	return s
}

// start has a new coordinator read the log.
func (s *cluster) start() {
	if s.c != nil {
		return
	}
	s.life++
	s.wakeAt = 0
	s.c = NewCoordinator(DefaultConfig)
	for _, r := range s.log {
		if err := s.c.Load(r[0], r[1]); err != nil {
			s.Violate("the log cannot be read: %v", err)
		}
	}
	s.Trace("coordinator %d starts", s.life)
	s.step(func(c *Coordinator) { c.Loaded(s.Now()) })
}

// stop ends the coordinator: killed it says nothing, deposed it tells who waits.
func (s *cluster) stop(killed bool) {
	if s.c == nil {
		return
	}
	s.Trace("coordinator %d ends, killed %v", s.life, killed)
	if !killed {
		s.step(func(c *Coordinator) { c.Drop(kerr.NotCoordinator.Code) })
	}
	s.c = nil
	for _, w := range s.flight {
		if s.Chance(0.5) {
			break // nor what was written after it
		}
		s.keep(w)
	}
	s.flight = nil
}

// step has the coordinator do something, and does what it wants.
func (s *cluster) step(do func(*Coordinator)) {
	if s.c == nil {
		return
	}
	do(s.c)
	for {
		list := slices.Clone(s.c.Take())
		if len(list) == 0 {
			break
		}
		for _, o := range list {
			s.output(o)
		}
	}
	if at, ok := s.c.Next(); ok && at != s.wakeAt {
		s.wakeAt = at
		s.later(at-s.Now(), func(c *Coordinator) { c.Tick(s.Now()) })
	}
}

// later has this coordinator do something, if it is still there.
func (s *cluster) later(d int64, do func(*Coordinator)) {
	life := s.life
	s.After(d, func() {
		if s.life == life && s.c != nil {
			s.step(do)
		}
	})
}

func (s *cluster) output(o Output) {
	switch o := o.(type) {
	case Write:
		s.write(o)
	case Marker:
		s.mark(o)
	case Answer:
		o.Request.Done(o.Response)
	case Added:
		o.Add.Done(o.Codes)
	case FetchIDs:
		n := int(s.Pick(4)) // seldom none
		s.later(1+s.Pick(50), func(c *Coordinator) { c.IDs(s.Now(), s.nextID, n) })
		s.nextID += 4
	}
}

func (s *cluster) keep(w Write) { s.log = append(s.log, [2][]byte{w.Key, w.Value}) }

func (s *cluster) write(w Write) {
	if s.Chance(s.Fates.Drop) { // the disk is full
		s.later(1, func(c *Coordinator) { c.Written(s.Now(), w.ID, kerr.CoordinatorNotAvailable.Code) })
		return
	}
	if s.plant == decidesEarly {
		s.later(0, func(c *Coordinator) { c.Written(s.Now(), w.ID, 0) })
	}
	s.flight = append(s.flight, w)
	s.later(1+s.Pick(30), func(c *Coordinator) {
		first := s.flight[0]
		s.flight = s.flight[1:]
		s.keep(first)
		if s.plant != decidesEarly {
			c.Written(s.Now(), first.ID, 0)
		}
	})
}

// mark brings a marker to its partition. The answer may be lost: then it is not
// known whether the marker is there.
func (s *cluster) mark(m Marker) {
	if s.plant == forgetsMarkers && s.life > 1 {
		s.later(1, func(c *Coordinator) { c.Marked(s.Now(), m, true) })
		return
	}
	epoch, life := int32(s.life), s.life
	carry, origin := s.Carry, partitionlog.Coordinator
	if m.Version < versionBumps {
		// Nothing tells such a marker from a repeated one, so those who bring it do not
		// repeat it.
		carry, origin = s.Deliver, partitionlog.CoordinatorV1
	}
	if s.plant == takesOldMarkers {
		origin = partitionlog.CoordinatorV1
	}
	carry(func() {
		b := partitionlog.AppendMarker(nil, m.Producer, m.Epoch, partitionlog.Marker{Commit: m.Commit, CoordinatorEpoch: epoch}, s.Now())
		err := s.partitions[m.Partition.Index].append(b, origin, 0)
		carry(func() {
			if s.life == life {
				s.step(func(c *Coordinator) { c.Marked(s.Now(), m, err == nil || final(err)) })
			}
		})
	})
	if m.Version < versionBumps {
		s.later(2*sim.Second, func(c *Coordinator) { c.Marked(s.Now(), m, false) })
	} // of others nothing is heard any more
}

// handle is a request that has come to the coordinator.
func (s *cluster) handle(body kmsg.Request, answer func(kmsg.Response)) {
	if s.c == nil {
		answer(Refusal(body, kerr.NotCoordinator.Code))
		return
	}
	s.step(func(c *Coordinator) { c.Handle(s.Now(), &Request{Body: body, Done: answer}) })
}

func (s *cluster) add(a *Add) {
	if s.c == nil {
		a.refuse(kerr.NotCoordinator.Code)
		return
	}
	s.step(func(c *Coordinator) { c.Add(s.Now(), a) })
}

// simPartition is a partition whose log is always there.
type simPartition struct {
	s     *cluster
	id    Partition
	state *partitionlog.State
	log   []record.Batch
	next  record.Offset
}

func (p *simPartition) append(b record.Batch, o partitionlog.Origin, g partitionlog.Guard) error {
	dup, err := p.state.Check(b, o, g)
	if dup != nil || err != nil {
		return err
	}
	b = slices.Clone(b)
	record.SetBaseOffset(b, p.next)
	record.SetLeaderEpoch(b, 1)
	p.state.Propose(p.next, b, p.s.Now())
	p.state.Commit(p.next, b, p.s.Now())
	p.log = append(p.log, b)
	p.next = b.LastOffset() + 1
	return nil
}

// produce takes a batch as the gateway does: the coordinator is asked first where
// the partition knows of no transaction.
func (p *simPartition) produce(id string, old bool, b record.Batch, answer func(error)) {
	producer, epoch := b.ProducerID(), b.ProducerEpoch()
	var g partitionlog.Guard
	if old {
		g = p.state.Guard(producer)
	}
	if p.state.Ongoing(producer, epoch) || p.s.plant == asksNobody {
		answer(p.append(b, partitionlog.Client, g))
		return
	}
	version := int16(versionBumps)
	if old {
		version = 1
	}
	a := &Add{TransactionalID: id, ProducerID: producer, Epoch: epoch, Partitions: []Partition{p.id}, Version: version, VerifyOnly: old, Wait: true}
	a.Done = func(codes []int16) {
		p.s.Deliver(func() {
			if codes[0] != 0 {
				answer(kerr.ErrorForCode(codes[0]))
				return
			}
			answer(p.append(b, partitionlog.Client, g))
		})
	}
	p.s.Deliver(func() { p.s.add(a) })
}
