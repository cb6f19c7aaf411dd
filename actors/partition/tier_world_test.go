package partition

import (
	"maps"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
)

// simTier is the object store of a world, and the uploader of each node. It follows the steps of tierstore.Writer,
// with a manifest standing for its objects.
type simTier struct {
	w         *world
	manifests map[tierstore.FileID]tierstore.Span
	writing   map[*core]bool
	// deletable is the highest log start that anybody has asked for.
	deletable           record.Offset
	uploads, remoteOnly int
}

func (s *simTier) run(stop *bool) {
	if *stop {
		return
	}
	w := s.w
	w.after(20*ms+w.pick(100*ms), func() { s.run(stop) })
	for _, id := range w.ids { // deposed leaders too
		if n := w.nodes[id]; n.core != nil && n.core.view.Leading {
			n.do(func() { s.step(n, n.core) })
		}
	}
}

func (s *simTier) step(n *simNode, c *core) {
	w := s.w
	if to := c.view.Start + record.Offset(w.pick(int64(c.view.HW-c.view.Start)+1)); w.plant == evictsEarly && !c.tier.Head().Empty() {
		c.trims.BeginLocallyAt(to, func(record.Offset, error) {})
	} else if w.chance(0.3) {
		c.heads.Evict(to)
	}
	lead, err := c.heads.Leader(c.meter.peak())
	if err != nil || s.writing[c] {
		return
	}
	next := lead.Head
	if next.Empty() {
		next.Start = max(next.Start, lead.LocalStart)
	}
	switch {
	case w.chance(0.01): // switched off
		next, s.deletable = tierstore.Head{}, max(s.deletable, next.End)
	case w.chance(0.05) && !next.Empty(): // an object is missing, and still local
		next.End, next.Manifest = lead.LocalStart, tierstore.FileID{Term: lead.Term, Nonce: w.rand.Uint32()}
	case c.view.Stable <= max(next.Start, next.End):
		return
	default:
		next.End, next.Manifest = c.view.Stable, tierstore.FileID{Term: lead.Term, Nonce: w.rand.Uint32()}
	}
	s.writing[c] = true
	delay := w.pick(300 * ms)
	if w.chance(0.1) {
		delay = w.pick(3 * second)
	}
	w.after(delay, func() {
		maps.DeleteFunc(s.manifests, func(id tierstore.FileID, _ tierstore.Span) bool {
			return id != lead.Head.Manifest && (id.Term <= lead.Term || w.plant == sweepsLaterTerms)
		})
		if s.manifests[next.Manifest] = (tierstore.Span{First: next.Start, End: next.End}); n.core != c {
			return
		}
		n.do(func() {
			c.heads.Propose(lead.Term, next, func(_ tierstore.Head, err error) {
				if delete(s.writing, c); err == nil {
					s.uploads++
					delete(s.manifests, lead.Head.Manifest)
				}
			})
		})
	})
}

// look checks that every offset that nobody has deleted is in one of the tiers.
func (s *simTier) look(n *simNode) {
	c, h := n.core, n.shared.tier.Head()
	start := record.Offset(n.shared.logStart.Load())
	if !c.view.Unclean && start > s.deletable {
		s.w.violate("node %d starts at %d, and only records below %d were to be deleted", n.id, start, s.deletable)
	}
	if s.w.leader() != n || c.view.Term < s.newestTerm() {
		return
	}
	if start < s.w.truth.deleted {
		s.w.violate("leader %d starts at %d, and records below %d were deleted", n.id, start, s.w.truth.deleted)
	}
	if start < c.view.Start {
		s.remoteOnly++
		if m, ok := s.manifests[h.Manifest]; !ok || m.First > start || m.End < c.view.Start {
			s.w.violate("leader %d needs offsets %d to %d from the tier, which has %+v (%v)", n.id, start, c.view.Start, m, ok)
		}
	}
}

func (s *simTier) newestTerm() (term uint64) {
	for _, n := range s.w.nodes {
		term = max(term, n.disk.image.last.Term)
	}
	return term
}

func simulateTiered(t *testing.T, seed uint64, p plant, trace func(string, ...any)) *world {
	return simulate(t, seed, p, trace, func(w *world, stop *bool) {
		w.table, w.tier = false, &simTier{w: w, manifests: map[tierstore.FileID]tierstore.Span{}, writing: map[*core]bool{}}
		w.tier.run(stop)
	})
}

func TestTieredReplicasLoseNoOffsetInEveryWorld(t *testing.T) {
	first, count, trace := sim.Seeds(t, 2, 15, uint64(tier.Count(30, 10_000)))
	uploads, remoteOnly := 0, 0
	for seed := first; seed < first+count; seed++ {
		w := simulateTiered(t, seed, sound, trace)
		if w.fault != "" {
			t.Fatalf("SLUICE_SEED=%d: %s", seed, w.fault)
		}
		w.run(5 * second)
		for _, id := range w.replicas {
			if got, want := w.nodes[id].shared.tier.Head(), w.nodes[w.replicas[0]].shared.tier.Head(); got != want {
				t.Fatalf("SLUICE_SEED=%d: node %d has the head %+v, another %+v", seed, id, got, want)
			}
		}
		uploads, remoteOnly = uploads+w.tier.uploads, remoteOnly+w.tier.remoteOnly
	}
	totals.Add(totals.Seeds, int(count))
	if t.Logf("%d seeds from %d: %d uploads", count, first, uploads); uploads < int(count) || remoteOnly == 0 {
		t.Errorf("%d uploads, and the tier was needed %d times: nothing was tried", uploads, remoteOnly)
	}
}

func TestTheWorldFindsPlantedFaultsOfTiering(t *testing.T) {
	tier.Long(t)
	for p, name := range map[plant]string{evictsEarly: "records are evicted before their upload", sweepsLaterTerms: "a deposed leader sweeps"} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(50) {
				if w := simulateTiered(t, seed, p, nil); w.fault != "" {
					t.Logf("seed %d: %.150s", seed, w.fault)
					return
				}
			}
			t.Error("not found in 50 worlds")
		})
	}
}
