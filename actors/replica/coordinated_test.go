package replica_test

import (
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
	"github.com/sluicehq/sluice/persistence/record"
)

// coordinated is a history whose log is that of a coordinator. Whoever leads runs
// one, so there are two while a leader has not noticed that it is none any more.
// The logic is the real one; a seat stands in for the actor around it.
type coordinated struct {
	*history
	plant plant
	open  func(*seat) logic

	// log is what was committed. A node reads it here as far as it has applied it:
	// the snapshots of this world hold no records, and settle sees that all have the same.
	log   []record.Batch
	end   record.Offset
	seats []*seat
	terms map[uint64]bool // that have had a seat
	seen  tally

	questions   int               // to raft, whether one leads
	unconfirmed map[string]func() // what waits for their answers
}

// tally is how often something happened in a world.
type tally struct {
	coordinators int
	deposed      int // requests that came to one who had a successor
	acknowledged int // commits of offsets, or ends of transactions
}

// plant is a fault in the way a coordinator is run.
type plant uint8

const (
	sound             plant = iota
	answersEarly            // what is handed to the log is taken for committed
	readsEarly              // a new leader reads only what it knows to be committed
	fencesNobody            // whoever commits an offset is taken for the member that may
	markersTimeless         // markers do not say which coordinator sent them
	asksNobody              // a coordinator takes it for granted that it still leads
	markersInAnyOrder       // a marker counts that comes behind a later one of its sender
)

// logic is a coordinator as its seat sees it. Its times are in ms.
type logic interface {
	replay(key, value []byte) error
	loaded()
	tick()
	Next() (at int64, wanted bool)
}

// newCoordinated has flush policy always: with the other a reported loss may take
// what a coordinator has promised.
func newCoordinated(t testing.TB, seed uint64, p plant, trace func(string, ...any)) *coordinated {
	x := &coordinated{history: newHistory(t, 2*seed, replica.NoBug), plant: p, terms: map[uint64]bool{}, unconfirmed: map[string]func(){}}
	x.turned = x.follow
	if trace != nil {
		x.trace = func(format string, args ...any) {
			trace("%9.3f "+format, append([]any{float64(x.now) / float64(second)}, args...)...)
		}
	}
	return x
}

// endure is the history, and what is to be seen when it is over.
func (x *coordinated) endure(healed func()) {
	defer func() {
		if r := recover(); r != nil {
			x.violate("a coordinator fails: %v\n%s", r, debug.Stack())
		}
	}()
	for _, id := range x.ids[:x.size] {
		x.hosts[id].start()
	}
	x.run(3 * second)
	x.age()
	healed()
}

func (x *coordinated) millis() int64 { return x.now / ms }

// within does something before d has passed.
func (x *coordinated) within(d int64, do func()) { x.at(x.now+ms+x.pick(d), do) }

// follow tells the coordinators of a node what a turn has brought.
func (x *coordinated) follow(h *host, out *replica.Output) {
	for _, r := range out.Reads {
		if then := x.unconfirmed[string(r.Context)]; then != nil {
			delete(x.unconfirmed, string(r.Context))
			then()
		}
	}
	for _, e := range out.Committed {
		if b := record.Batch(e.GetData()); e.GetType() == raftpb.EntryNormal && len(b) > 0 && b.BaseOffset() == x.end {
			x.log, x.end = append(x.log, slices.Clone(b)), b.LastOffset()+1
		}
	}
	if h.member.Leading() && !x.terms[h.leading] {
		x.terms[h.leading] = true
		s := &seat{x: x, h: h, life: h.life, term: h.leading, handed: h.tail, committed: h.next}
		x.seats = append(x.seats, s)
		s.whenCommitted(s.load)
	}
	for _, s := range x.seats {
		if s.h == h {
			s.follow()
		}
	}
}

// seat is one leadership of one node, with its coordinator.
type seat struct {
	x     *coordinated
	h     *host
	life  int
	term  uint64
	logic logic // nil while the log is read

	handed, committed record.Offset // behind what is
	batches           [][]byte      // handed, and not proposed yet
	waiting           []waiting
	wakeAt            int64
	deposed, dropped  bool
}

// waiting is what is done when the log is committed up to an offset.
type waiting struct {
	to record.Offset
	do func()
}

func (s *seat) over() bool { return s.dropped || s.h.life != s.life }

func (s *seat) leads() bool { return !s.over() && s.h.member.Leading() && s.h.member.Term() == s.term }

// follow goes on with what is committed. That the leadership is over a coordinator
// may hear late, and goes on meanwhile.
func (s *seat) follow() {
	switch leads := s.leads(); {
	case leads && s.h.next > s.committed:
		s.committed = s.h.next
		s.later(0, s.release)
	case !leads && !s.deposed:
		s.deposed = true
		s.later(s.x.pick(2)*s.x.pick(3*second), func() {
			s.x.trace("%d coordinates no longer in term %d", s.h.id, s.term)
			s.dropped = true
		})
	}
}

// do has the coordinator do something if it is still there, and sets its timer.
func (s *seat) do(what func()) {
	if s.over() {
		return
	}
	if what(); s.logic == nil {
		return
	}
	if at, wanted := s.logic.Next(); wanted && (s.wakeAt == 0 || at < s.wakeAt) {
		s.wakeAt = at
		s.later(at*ms-s.x.now, func() {
			if s.wakeAt == at {
				s.wakeAt = 0
				s.logic.tick()
			}
		})
	}
}

func (s *seat) later(d int64, what func()) { s.x.at(s.x.now+d, func() { s.do(what) }) }

// whenCommitted does something when all is committed that the log was handed.
func (s *seat) whenCommitted(do func()) {
	w := waiting{s.handed, do}
	if s.x.plant == answersEarly && s.logic != nil || s.x.plant == readsEarly && s.logic == nil {
		w.to = 0
	}
	if s.waiting = append(s.waiting, w); w.to <= s.committed {
		s.later(0, s.release)
	}
}

func (s *seat) release() {
	for len(s.waiting) > 0 && s.waiting[0].to <= s.committed {
		first := s.waiting[0]
		s.waiting = s.waiting[1:]
		first.do()
	}
}

// load makes the coordinator that the log tells.
func (s *seat) load() {
	s.x.trace("%d coordinates in term %d, from offset %d", s.h.id, s.term, s.committed)
	s.x.seen.coordinators++
	s.logic = s.x.open(s)
	for _, b := range s.x.log {
		if b.BaseOffset() >= s.committed {
			break
		}
		it := record.Iterate(b[record.HeaderSize:], b.Count())
		for it.Next() {
			if err := s.logic.replay(it.Key(), it.Value()); err != nil {
				s.x.violate("the batch at %d cannot be read: %v", b.BaseOffset(), err)
			}
		}
	}
	s.logic.loaded()
}

// append hands a batch to the log. Those that come close together are one write,
// which may be torn.
func (s *seat) append(b record.Batch) {
	record.SetBaseOffset(b, s.handed)
	s.handed = b.LastOffset() + 1
	if s.batches = append(s.batches, b); len(s.batches) == 1 {
		s.later(s.x.pick(20*ms), s.propose)
	}
}

// propose begins anew from the log if that refuses, as it does during a transfer.
func (s *seat) propose() {
	if !s.leads() {
		return
	}
	s.h.do(func() {
		if err := s.h.member.Propose(s.batches...); err != nil {
			s.dropped = true
			delete(s.x.terms, s.term)
		}
		s.batches = nil
	})
}

// confirm does something once most members have confirmed that the seat leads, as
// the actors have their partition do.
func (s *seat) confirm(do func()) {
	switch x := s.x; {
	case x.plant == asksNobody:
		do()
	case s.leads():
		x.questions++
		question := strconv.Itoa(x.questions)
		x.unconfirmed[question] = func() {
			if s.leads() {
				s.later(0, do)
			}
		}
		s.h.do(func() { s.h.member.ReadIndex([]byte(question)) })
	}
}

// reach brings a request to any of those who take themselves for the coordinator.
func (x *coordinated) reach(request func(logic)) {
	x.seats = slices.DeleteFunc(x.seats, (*seat).over)
	if len(x.seats) == 0 {
		return
	}
	s := x.seats[x.pick(int64(len(x.seats)))]
	if s.logic == nil {
		return
	}
	if slices.ContainsFunc(x.seats, func(o *seat) bool { return o.term > s.term && o.logic != nil }) {
		x.seen.deposed++
	}
	s.do(func() { request(s.logic) })
}

// surely brings a message soon, and once.
func (x *coordinated) surely(do func()) { x.within(2*ms, do) }

// slowly brings a message once, perhaps behind later ones.
func (x *coordinated) slowly(do func()) {
	if x.chance(x.fates.slow) {
		x.within(3*second, do)
		return
	}
	x.surely(do)
}

// anyhow does to a message what the fates say.
func (x *coordinated) anyhow(do func()) {
	if x.chance(x.fates.drop) {
		return
	}
	if x.slowly(do); x.chance(x.fates.repeat) {
		x.slowly(do)
	}
}

// patience is how long a client waits for an answer.
const patience = 300 * ms

// insist sends a question by carry until an answer comes back in time.
func insist[T any](x *coordinated, carry func(func()), send func(answer func(T)), then func(T)) {
	over := false
	first := func(do func()) {
		if !over {
			over = true
			do()
		}
	}
	carry(func() {
		send(func(answer T) { carry(func() { first(func() { then(answer) }) }) })
	})
	x.at(x.now+patience, func() { first(func() { insist(x, carry, send, then) }) })
}

// coordination lives through the world of a seed.
type coordination func(t testing.TB, seed uint64, p plant, trace func(string, ...any)) *coordinated

// inEveryWorld fails at the first world with a violation.
func inEveryWorld(t *testing.T, live coordination) (all tally) {
	first, count, trace := sim.Seeds(t, 4, 32, uint64(tier.Count(32, 10_000)))
	switch {
	case *simSeed != 0:
		first, count, trace = *simSeed, 1, t.Logf
	case *simSeeds > 0:
		first, count = max(1, *simFirst), uint64(*simSeeds)
	}
	began := time.Now()
	for seed := first; seed < first+count; seed++ {
		x := live(t, seed, sound, trace)
		if x.fault != "" {
			t.Fatalf("seed %d (again with -run %s -sim.seed %d): %s", seed, t.Name(), seed, x.fault)
		}
		if seed%16 == 1 && live(t, seed, sound, nil).digest != x.digest {
			t.Fatalf("seed %d does not give the same world again", seed)
		}
		all.coordinators += x.seen.coordinators
		all.deposed += x.seen.deposed
		all.acknowledged += x.seen.acknowledged
	}
	totals.Add(totals.Seeds, int(count))
	d := time.Since(began)
	t.Logf("%d worlds from seed %d in %v, %.0f a minute: %d coordinators, %d requests to one that had a successor",
		count, first, d.Round(time.Millisecond), float64(count)/d.Minutes(), all.coordinators, all.deposed)
	return all
}

func TestTheSimulationFindsBugsPlantedInCoordinators(t *testing.T) {
	if tier.Sample() {
		t.Skip("the simulation is tested where there is time: with SLUICE_LONG=1, without -short")
	}
	for name, p := range map[string]struct {
		live  coordination
		plant plant
		from  uint64 // where it was found once
	}{
		"groups are answered before the commit":   {drained, answersEarly, 1},
		"groups are read before the commit":       {drained, readsEarly, 1},
		"a fenced member may commit":              {drained, fencesNobody, 1},
		"transactions go on before the commit":    {transacted, answersEarly, 1},
		"transactions are read before the commit": {transacted, readsEarly, 1},
		"a deposed coordinator's marker counts":   {transacted, markersTimeless, 54},
		"a deposed coordinator vouches":           {transacted, asksNobody, 675},
		"a deposed coordinator tells offsets":     {drained, asksNobody, 1439},
		"a marker that was overtaken counts":      {transacted, markersInAnyOrder, 1368},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := p.from; seed < p.from+uint64(*simBugs); seed++ {
				if x := p.live(t, seed, p.plant, nil); x.fault != "" {
					t.Logf("seed %d: %.150s", seed, x.fault)
					return
				}
			}
			t.Errorf("%d worlds with this bug, and nothing was noticed", *simBugs)
		})
	}
}
