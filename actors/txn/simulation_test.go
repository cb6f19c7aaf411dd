package txn

import (
	"strconv"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
	"github.com/sluicehq/sluice/persistence/record"
)

// simulate lets clients do transactions while coordinators fall and messages are
// lost, late and repeated. Then all is well again, and it is looked at what is in
// the partitions.
func simulate(seed uint64, p plant, trace func(string, ...any)) *cluster {
	s := newCluster(seed, p)
	if trace != nil {
		s.Trace = func(f string, args ...any) { trace("%9.3f "+f, append([]any{float64(s.Now()) / 1000}, args...)...) }
	}
	s.Fates = sim.Fates{Drop: 0.05 * s.Rand.Float64(), Repeat: 0.1 * s.Rand.Float64(), Late: 0.1 * s.Rand.Float64()}
	for i := range int64(4) {
		s.join("id"+strconv.FormatInt(i, 10), i == 0)
	}
	var trouble func()
	over := false
	trouble = func() {
		switch {
		case over:
			return
		case s.Chance(0.2): // another producer of the same id
			s.join("id"+strconv.FormatInt(1+s.Pick(3), 10), false)
		default:
			s.stop(s.Chance(0.5))
			s.After(s.Pick(2*sim.Second), s.start)
		}
		s.After(s.Pick(5*sim.Second), trouble)
	}
	s.After(sim.Second, trouble)
	s.Run(30 * sim.Second)
	over, s.Fates = true, sim.Fates{}
	s.Run(6 * sim.Second) // what is late comes
	s.start()
	for _, c := range s.clients {
		c.stopped = true
	}
	if !s.Until(sim.Minute, s.settled) {
		s.Violate("C8: a minute after all is well a transaction is open, or a client waits")
	}
	s.check()
	return s
}

// settled says that no client is busy and no transaction open.
func (s *cluster) settled() bool {
	for _, c := range s.clients {
		if !c.idle {
			return false
		}
	}
	for _, p := range s.partitions {
		if p.state.LastStable(p.next) != p.next {
			return false
		}
	}
	return true
}

// check compares what readers of committed records see with what clients know.
func (s *cluster) check() {
	seen := map[string]int{}
	for _, p := range s.partitions {
		open := map[int64][]string{}
		for _, b := range p.log {
			id := b.ProducerID()
			if !b.Control() {
				open[id] = append(open[id], valueOf(b))
				continue
			}
			if committed(b) {
				for _, v := range open[id] {
					seen[v]++
				}
			}
			delete(open, id)
		}
	}
	for _, t := range s.txns {
		there := 0
		for _, v := range t.values {
			if seen[v] > 1 {
				s.Violate("C3: %s is there %d times", v, seen[v])
			}
			there += seen[v]
		}
		switch {
		case t.known && t.commit && there < len(t.values):
			s.Violate("C7: of a committed transaction only %d of %q are seen", there, t.values)
		case t.known && !t.commit && there > 0, !t.asked && there > 0:
			s.Violate("C7: of a transaction that was not committed %d of %q are seen", there, t.values)
		case there > 0 && there < len(t.values):
			s.Violate("C7: %d of %q are seen", there, t.values)
		}
	}
}

func valueOf(b record.Batch) string {
	it := record.Iterate(b[record.HeaderSize:], b.Count())
	it.Next()
	return string(it.Value())
}

func committed(marker record.Batch) bool {
	it := record.Iterate(marker[record.HeaderSize:], 1)
	it.Next()
	return it.Key()[3] == 1
}

func TestTransactionsAreWholeInEveryWorld(t *testing.T) {
	first, count, trace := sim.Seeds(t, 30, 300, uint64(tier.Count(300, 10_000)))
	done, lives := 0, 0
	for seed := first; seed < first+count; seed++ {
		s := simulate(seed, sound, trace)
		if s.Fault() != "" {
			t.Fatalf("SLUICE_SEED=%d: %s", seed, s.Fault())
		}
		lives += s.life
		for _, x := range s.txns {
			if x.known {
				done++
			}
		}
	}
	totals.Add(totals.Seeds, int(count))
	t.Logf("%d worlds: %d transactions came to an end that their client knows, %d coordinators", count, done, lives)
	if done < 20*int(count) {
		t.Errorf("%d transactions in %d worlds: nothing was tried", done, count)
	}
}

func TestTheSameSeedIsTheSameWorld(t *testing.T) {
	if tier.Sample() {
		t.Skip("it tests the test, and runs with SLUICE_LONG=1, without -short")
	}
	sim.SameAgain(t, func(seed uint64) *sim.World { return simulate(seed, sound, nil).World })
}

func TestTheSimulationFindsEveryPlantedFault(t *testing.T) {
	if tier.Sample() {
		t.Skip("it tests the test, and runs with SLUICE_LONG=1, without -short")
	}
	for p, name := range map[plant]string{
		decidesEarly: "the end is answered before the log has it", forgetsMarkers: "markers are forgotten with the coordinator",
		asksNobody: "a late batch begins a transaction that nobody ends", takesOldMarkers: "a marker counts twice",
	} {
		t.Run(name, func(t *testing.T) {
			sim.Finds(t, func(seed uint64) *sim.World { return simulate(seed, p, nil).World })
		})
	}
}
