package partition

import (
	"testing"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// simulate runs a world for a while and answers with what went wrong, if
// anything.
func simulate(t testing.TB, seed uint64, p plant, trace func(string, ...any), extras ...func(w *world, stop *bool)) *world {
	size, founders := 3, 3
	switch {
	case seed%6 == 0:
		size, founders = 5, 5
	case seed%3 == 0:
		size = 5
	case seed%3 == 1:
		size = 4
	}
	w := newWorld(t, seed, size, founders)
	w.plant, w.table = p, seed%4 < 2
	if trace != nil {
		w.trace = func(f string, args ...any) { trace("%9.3f "+f, append([]any{float64(w.now) / 1e6}, args...)...) }
	}
	stop := false
	for _, extra := range extras {
		extra(w, &stop)
	}
	w.settle(founders)
	var clients []*client
	for i, kind := range []clientKind{plain, idempotent, idempotent, transactor, feeder} {
		clients = append(clients, w.client(kind, int64(i+1)))
	}
	w.reader(&stop)
	w.confirmer(&stop)
	w.administrator(&stop, size > founders)
	w.misfortune(&stop)
	if w.table {
		w.compactor(&stop)
	}
	w.run(15*second + w.pick(10*second))
	stop = true
	w.heal()
	for _, c := range clients {
		c.stopped = true
	}
	done := func() bool {
		for _, c := range clients {
			if !c.idle {
				return false
			}
		}
		return true
	}
	if !w.until(60*second, done) {
		w.violate("C11: clients are not served a minute after all is well")
	}
	settled := func() bool {
		lead := w.leader()
		if lead == nil || w.target != nil {
			return false
		}
		for _, v := range lead.shared.status.Load().Voters {
			if n := w.nodes[v]; n.hw != lead.hw || n.core.view.Unclean || n.core.view.Leader != lead.id {
				return false
			}
		}
		return lead.hw >= w.truth.end
	}
	if w.fault != "" {
		for _, id := range w.ids {
			if n := w.nodes[id]; n.core != nil {
				s := n.core.member.Status()
				w.trace("%d: conf %v, term %d, leader %d, commit %d of %d, quiet %v, unclean %v", id, s.Conf, s.Term, s.Lead, s.Commit, s.Last, s.Quiet, s.Unclean)
			}
		}
	}
	if w.fault == "" && !w.until(60*second, settled) {
		w.violate("C11: the replicas are not alike a minute after all is well")
	}
	for range 3 {
		w.run(w.pick(8 * second)) // the group may fall quiet
		if lead := w.leader(); w.fault == "" && lead != nil {
			voters := lead.shared.status.Load().Voters
			lead.do(func() { lead.core.reassign.Transfer(voters[w.pick(int64(len(voters)))], func(error) {}) })
		}
		if w.run(ms); w.fault == "" && !w.until(60*second, settled) {
			w.violate("C11: the replicas have no leader a minute after it was changed in all calm")
		}
	}
	if w.fault == "" {
		w.truth.check()
	}
	return w
}

// misfortune kills, cuts, damages and heals nodes.
func (w *world) misfortune(stop *bool) {
	var turn func()
	turn = func() {
		if *stop || w.fault != "" {
			return
		}
		w.after(200*ms+w.pick(2*second), turn)
		id := w.ids[w.pick(int64(len(w.ids)))]
		if lead := w.leader(); lead != nil && w.chance(0.4) {
			id = lead.id
		}
		n := w.nodes[id]
		switch w.pick(10) {
		case 0, 1, 2:
			w.truth.count.kills++
			n.stop(false)
			w.after(w.pick(3*second), func() {
				if n.core == nil && !n.away {
					n.start()
				}
			})
		case 3:
			w.isolate(id, true, true)
		case 4:
			w.isolate(id, w.chance(0.5), w.chance(0.5))
		case 5, 6:
			clear(w.cut)
			w.trace("no cuts")
		case 7:
			w.fates = fates{drop: 0.1 * w.rand.Float64(), repeat: 0.1 * w.rand.Float64(), slow: 0.1 * w.rand.Float64(), stall: 0.02 * w.rand.Float64()}
		case 8:
			w.fates = fates{}
		case 9:
			if w.clean() && n.core != nil {
				w.truth.count.kills++
				n.stop(true)
				w.after(w.pick(second), func() {
					if n.core == nil && !n.away {
						n.start()
					}
				})
			}
		}
	}
	w.after(second, turn)
}

// clean says that every node runs and has what it has promised: one may be
// damaged then.
func (w *world) clean() bool {
	for _, id := range w.ids {
		if n := w.nodes[id]; !n.away && (n.core == nil || n.core.view.Unclean) {
			return false
		}
	}
	return true
}

func TestReplicasKeepTheirPromisesInEveryWorld(t *testing.T) {
	first, count, trace := sim.Seeds(t, 5, 60, uint64(tier.Count(60, 10_000)))
	total := truth{}
	for seed := first; seed < first+count; seed++ {
		w := simulate(t, seed, sound, trace)
		if w.fault != "" {
			t.Fatalf("SLUICE_SEED=%d: %s", seed, w.fault)
		}
		total.count.acks += w.truth.count.acks
		total.count.kills += w.truth.count.kills
		total.count.moves += w.truth.count.moves
		total.count.trims += w.truth.count.trims
		total.count.snapshots += w.truth.count.snapshots
		total.count.compactions += w.truth.count.compactions
	}
	totals.Add(totals.Seeds, int(count))
	t.Logf("seeds %d to %d: %+v", first, first+count-1, total.count)
	if total.count.acks < 10*int(count) {
		t.Errorf("only %d batches were acknowledged in %d worlds: nothing was tried", total.count.acks, count)
	}
}

// Worlds that went wrong once.
func TestReplicasKeepTheirPromisesWhereTheyDidNotOnce(t *testing.T) {
	tier.Medium(t)
	for seed, what := range map[uint64]string{
		942:  "a leader that was deposed refused what its producer had gone on with",
		1779: "a replica that stopped while it was filled forgot who had aborted what came later",
	} {
		if w := simulate(t, seed, sound, nil); w.fault != "" {
			t.Errorf("SLUICE_SEED=%d: %s: %s", seed, what, w.fault)
		}
	}
}

func TestTheSameSeedIsTheSameWorld(t *testing.T) {
	if tier.Sample() {
		t.Skip("it tests the test, and runs with SLUICE_LONG=1, without -short")
	}
	for seed := range uint64(4) {
		a, b := simulate(t, seed, sound, nil), simulate(t, seed, sound, nil)
		if a.digest != b.digest || a.now != b.now {
			t.Errorf("seed %d: digests %x and %x", seed, a.digest, b.digest)
		}
	}
}

func TestTheWorldFindsEveryPlantedFault(t *testing.T) {
	if tier.Sample() {
		t.Skip("it tests the test, and runs with SLUICE_LONG=1, without -short")
	}
	for p, name := range map[plant]string{
		forgetsRepeats: "a new leader forgets the sequences of producers", reusesOffsets: "an offset is given twice",
		readsTooMuch: "readers see what is not committed", skipsAborts: "aborted transactions are forgotten",
		acksEarly: "appends are answered before they are committed", losesTrims: "deleted records come back",
		movesBatches: "replicas that were filled by several leaders have batches elsewhere",
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(200) {
				if w := simulate(t, seed, p, nil); w.fault != "" {
					t.Logf("seed %d: %.150s", seed, w.fault)
					return
				}
			}
			t.Error("not found in 200 worlds")
		})
	}
}
