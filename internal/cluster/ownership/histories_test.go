package ownership

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

const histories = 10_000

func TestNoHistoryHasASecondOwnerOrDisplacesALiveOne(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(histories) {
		w := newWorld(seed, seen)
		for range 30 {
			w.draw(w.clusters[w.IntN(len(w.clusters))])
			w.run(w.IntN(3) * w.IntN(6))
		}
		w.heal()
		w.run(20)
		if w.failure != "" {
			t.Fatalf("seed %d: %s\n%s", seed, w.failure, w.journal())
		}
	}
	for _, what := range []string{
		"clone", "outage", "restore", "take-over", "failover", "unfence", "reverse", "promote",
		"forced take-over", "forced failover", "forced unfence", "refused restore", "refused take-over", "refused failover", "refused unfence",
	} {
		if seen[what] < histories/100 {
			t.Errorf("%q happened only %d times", what, seen[what])
		}
	}
	t.Log(seen)
}

func newWorld(seed uint64, seen map[string]int) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), oracle: oracle{seen: seen, takeover: lineage.Generation{ID: "east"}}}
	w.skew[1] = time.Duration(w.IntN(8000)-4000) * time.Millisecond
	w.buckets = [2]*bucket{{}, {}}
	w.buckets[1] = w.buckets[w.IntN(2)]
	for site, name := range []string{"east", "west"} {
		w.ids++
		c := w.add(disk{site: site, Self: Self{Claim: Claim{Dir: w.ids, Lineage: lineage.Founded(name), Standby: site == 1}}}, Running)
		w.holders[site] = c
		w.buckets[site].dirs = append(w.buckets[site].dirs, &directory{Claim: c.Claim})
	}
	w.clusters[1].source = w.clusters[0].Lineage
	w.run(10)
	return w
}

func (w *world) run(ticks int) {
	for range ticks {
		w.now = w.now.Add(tick)
		for _, i := range w.Perm(len(w.clusters)) {
			if c := w.clusters[i]; c.up {
				w.now = w.now.Add(time.Millisecond)
				w.step(c)
			}
		}
		w.check()
	}
}

func (w *world) heal() {
	w.linkDown, w.buckets[0].down, w.buckets[1].down = false, false, false
	for _, c := range w.clusters {
		c.cutOff = false
	}
}

// draw has something happen to c.
func (w *world) draw(c *cluster) {
	switch n := w.IntN(20); {
	case n < 2:
		fault := []*bool{&w.linkDown, &w.buckets[c.site].down, &c.cutOff}
		*fault[w.IntN(len(fault))] = true
		w.note(c, "outage")
	case n < 5:
		w.heal()
		w.note(c, "heal")
	case n < 8:
		w.snapshots = append(w.snapshots, c.disk)
		if len(w.clusters) < 6 && n > 5 {
			w.clone(w.snapshots[w.IntN(len(w.snapshots))])
		}
	case !c.up:
		c.start(max(c.Disks, Restarted+Disks(w.IntN(2))))
		w.note(c, "start")
	case n < 11:
		if b := w.bucketOf(c); n == 8 && b != nil && c.writing > 0 {
			b.dir(c.Dir).beat.Stopped = true
		}
		c.up, c.writing = false, 0
		w.note(c, "stop")
	case c.request == nil:
		w.command(c)
	}
}

func (w *world) clone(d disk) {
	c := w.add(d, Remounted+Disks(w.IntN(3)))
	if c.Disks == Restored {
		w.branch(c, c.Lineage, lineage.Restore)
		c.fence = lineage.Fence{Kind: lineage.Restoring, By: ByTier}
	}
	w.note(c, "clone")
}

// command runs what an operator may try on c.
func (w *world) command(c *cluster) {
	var primary *cluster
	for _, other := range w.clusters {
		if !w.linkDown && other.site != c.site && other.owns() && !other.Standby {
			primary = other
		}
	}
	otherPrimary := func(l lineage.Lineage) func(Claim) bool {
		return func(other Claim) bool { return Claim{Lineage: l}.Competes(other) && other.Dir != c.Dir }
	}
	force, orderly := w.IntN(4) == 0, w.IntN(2) == 0
	switch {
	case c.fence.Kind == lineage.Restoring:
	case c.fence.By == ByTier && orderly:
		c.request = w.restore(c)
	case c.fence.By == ByTier:
		c.request = &request{"take-over", force, c.SameSite, func() {
			w.branch(c, c.Lineage, lineage.Recovery)
			w.newDirectory(c)
		}}
	case c.fence.By == ByLink && orderly && primary != nil && Claim{Lineage: primary.Lineage}.Supersedes(c.Claim):
		c.Lineage, c.source, c.Standby = primary.Lineage, primary.Lineage, true
		c.fence, c.wrote = lineage.Fence{}, false
		w.note(c, "reverse")
	case c.fence.By == ByLink:
		c.request = &request{"unfence", force, otherPrimary(c.Lineage), func() {
			w.branch(c, c.Lineage, lineage.Recovery)
			c.Lineage[len(c.Lineage)-1].Takeover = true
			c.fence = lineage.Fence{}
		}}
	case !c.Standby || !c.owns():
	case orderly && primary != nil: // its clients were stopped for this
		w.branch(c, primary.Lineage, lineage.Promotion)
		c.Standby, c.wrote = false, false
		w.tookOver(c, "promote", false)
	default:
		c.request = &request{"failover", force, otherPrimary(c.source), func() {
			w.branch(c, c.source, lineage.Failover)
			c.Standby = false
		}}
	}
}
