package replica_test

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
	"github.com/sluicehq/sluice/persistence/record"
)

var (
	simSeeds = flag.Int("sim.seeds", 0, "worlds to simulate; 0: 20, 300 if SLUICE_LONG=1, up to 10,000 if SLUICE_FULL=1")
	simBugs  = flag.Int("sim.bugs", 8000, "worlds in which a planted bug must be noticed")
	simFirst = flag.Uint64("sim.first", 0, "the first of them; 0: 1, or any if SLUICE_FULL=1")
	simSeed  = flag.Uint64("sim.seed", 0, "the one world to simulate, with its trace")
)

// worlds is how many worlds are simulated.
func worlds() uint64 {
	switch {
	case *simSeeds > 0:
		return uint64(*simSeeds)
	case os.Getenv("SLUICE_FULL") == "1":
		return uint64(tier.Count(300, 10_000))
	case tier.Sample():
		return 20
	}
	return 300
}

// history is a world with a life that its seed decides.
type history struct {
	*world
	size    int
	damaged bool // disks lose what they have, and say so; the members stay what they are
}

func newHistory(t testing.TB, seed uint64, b replica.Bug) *history {
	lazy := seed%2 == 1
	size := 3
	if seed/2%4 == 3 {
		size = 5
	}
	x := &history{world: newWorld(t, seed, size, lazy, b), size: size}
	x.damaged = seed/8%2 == 1
	x.crowded = seed%3 == 0
	if x.chance(0.7) {
		x.fates = fates{drop: x.rand.Float64() * 0.1, repeat: x.rand.Float64() * 0.1, slow: x.rand.Float64() * 0.1, stall: x.rand.Float64() * 0.03}
	}
	if seed/16%2 == 1 {
		x.add(uint64(size+1), x.hosts[1].founders)
	}
	return x
}

// live is a history from its beginning to its end.
func (x *history) live() {
	for _, id := range x.ids {
		if int(id) <= x.size {
			x.hosts[id].start()
		}
	}
	x.load()
	x.run(2 * second)
	x.age()
}

// age is what a group has to bear, and that it goes on all the same.
func (x *history) age() {
	for range 12 {
		if x.fault != "" {
			return
		}
		x.suffer()
		x.run(x.pick(2 * second))
	}
	x.heal()
}

// load has clients write, and ask.
func (x *history) load() {
	x.at(x.now+x.pick(100*ms), func() {
		h := x.hosts[x.ids[x.pick(int64(len(x.ids)))]]
		if h.member != nil && h.member.Leading() {
			var values []string
			for range 1 + x.pick(3) {
				x.values++
				values = append(values, strconv.Itoa(x.values))
			}
			h.propose(values...)
		}
		if h.member != nil && x.chance(0.1) {
			h.ask()
		}
		x.load()
	})
}

// suffer is one thing that goes wrong, or is wanted.
func (x *history) suffer() {
	h := x.hosts[x.ids[x.pick(int64(len(x.ids)))]]
	other := x.hosts[x.ids[x.pick(int64(len(x.ids)))]]
	switch x.pick(14) {
	case 0, 1:
		h.stop("kill")
		x.back(h)
	case 2, 3:
		h.stop("crash")
		x.back(h)
	case 4: // all at once
		for _, id := range x.ids {
			x.hosts[id].stop("crash")
			x.back(x.hosts[id])
		}
	case 5, 6:
		x.trace("cut %d>%d", h.id, other.id)
		x.cut[[2]uint64{h.id, other.id}] = true
		if x.chance(0.5) {
			x.cut[[2]uint64{other.id, h.id}] = true
		}
	case 7:
		x.trace("cuts end")
		clear(x.cut)
	case 8:
		if l := x.leader(); l != nil {
			for _, id := range x.ids {
				x.cut[[2]uint64{l.id, id}] = true
			}
			x.trace("cut %d>all", l.id)
		}
	case 9:
		if l := x.leader(); l != nil {
			x.trace("transfer %d>%d", l.id, h.id)
			l.do(func() { l.member.Transfer(h.id) })
		}
	case 10:
		if x.damaged && x.spare() {
			how := []string{"damage", "damage", "wipe"}[x.pick(3)]
			if how == "wipe" && x.values%2 == 0 && len(h.founders) > 1 {
				how = "another disk"
			}
			h.stop(how)
			x.back(h)
		}
	case 11, 12:
		if !x.damaged {
			x.rearrange(h)
		}
	case 13:
		if h.member != nil {
			h.compact(h.next - record.Offset(x.pick(20)))
		}
	}
}

// spare says whether a disk may be damaged so that the others can do without it.
func (x *history) spare() bool {
	if x.lazy || x.unclean() > 0 {
		return false
	}
	l := x.leader()
	return l != nil && len(l.member.Status().Conf.GetVoters()) >= 2
}

func (x *history) unclean() (n int) {
	for _, id := range x.ids {
		h := x.hosts[id]
		if h.robbed || h.disk.unclean || h.member != nil && h.member.Unclean() || h.disk.seen.kv["cu"] != "" {
			n++
		}
	}
	return n
}

// back starts a node again, in a while.
func (x *history) back(h *host) {
	x.at(x.now+x.pick(3*second), func() {
		if h.member == nil && x.fault == "" {
			h.start()
		}
	})
}

// rearrange has other members: h comes, goes or changes its part.
func (x *history) rearrange(h *host) {
	l := x.leader()
	if l == nil {
		return
	}
	conf := l.member.Status().Conf
	voters := conf.GetVoters()
	kinds := []raftpb.ConfChangeType{raftpb.ConfChangeAddNode, raftpb.ConfChangeAddLearnerNode, raftpb.ConfChangeRemoveNode}
	kind := kinds[x.pick(3)]
	if kind != raftpb.ConfChangeAddNode && len(voters) <= 2 {
		kind = raftpb.ConfChangeAddNode
	}
	changes := []*raftpb.ConfChangeSingle{single(kind, h.id)}
	if o := x.hosts[x.ids[x.pick(int64(len(x.ids)))]]; o != h && x.chance(0.5) {
		changes = append(changes, single(raftpb.ConfChangeAddNode, o.id))
	}
	for _, c := range changes {
		if o := x.hosts[c.GetNodeId()]; o.life == 0 {
			o.start()
		}
	}
	x.trace("members of %v: %v", conf, changes)
	l.change(changes...)
}

// heal mends everything, and sees that the group goes on.
func (x *history) heal() {
	if x.fault != "" {
		return
	}
	x.trace("all is well again")
	x.fates = fates{}
	clear(x.cut)
	for _, id := range x.ids {
		if h := x.hosts[id]; h.member == nil && h.life > 0 {
			h.start()
		}
	}
	if !x.until(60*second, x.agreed) && x.fault == "" {
		x.violate("the group does not go on after everything was mended: %s", x.state())
	}
}

// agreed says whether there is a leader that everyone follows up to its end.
func (x *history) agreed() bool {
	l := x.leader()
	if l == nil {
		return false
	}
	conf := l.member.Status().Conf
	end := uint64(len(x.chain)) - 1
	if l.applied != end || len(conf.GetVotersOutgoing()) > 0 {
		return false
	}
	for _, id := range append(append([]uint64{}, conf.GetVoters()...), conf.GetLearners()...) {
		h := x.hosts[id]
		if h.life == 0 {
			continue // it was added before it was there
		}
		if h.member == nil || h.applied+100 < end || h.member.Unclean() || h.member.Leader() != l.id {
			return false
		}
	}
	return true
}

func (x *history) state() (s string) {
	for _, id := range x.ids {
		h := x.hosts[id]
		if h.member == nil {
			s += fmt.Sprintf("\n%d: down", id)
			continue
		}
		st := h.member.Status()
		s += fmt.Sprintf("\n%d: term %d lead %d commit %d last %d applied %d unclean %v quiet %v conf %v progress %v", id, st.Term, st.Lead, st.Commit, st.Last, h.applied, st.Unclean, st.Quiet, st.Conf, st.Progress)
	}
	return s
}

// Whatever goes wrong, what was committed stays so, everyone agrees on it, and
// the group goes on when it is over.
func TestSimulation(t *testing.T) {
	if *simSeed != 0 {
		x := newHistory(t, *simSeed, replica.NoBug)
		x.world.trace = func(format string, args ...any) {
			t.Logf("%9.3f "+format, append([]any{float64(x.now) / float64(second)}, args...)...)
		}
		x.live()
		if x.fault != "" {
			t.Fatalf("seed %d: %s", *simSeed, x.fault)
		}
		return
	}
	first := *simFirst
	switch {
	case first == 0 && os.Getenv("SLUICE_FULL") == "1":
		first = uint64(time.Now().UnixNano()) % 1e9
	case first == 0:
		first = 1 // the same worlds each time
	}
	t.Logf("worlds from seed %d", first)
	began, events, entries, losses := time.Now(), uint64(0), 0, 0
	for seed := first; seed < first+worlds(); seed++ {
		x := newHistory(t, seed, replica.NoBug)
		x.live()
		if x.fault != "" {
			t.Fatalf("seed %d (again with -run TestSimulation -sim.seed %d): %s", seed, seed, x.fault)
		}
		events, entries, losses = events+x.agenda.Count(), entries+len(x.chain), losses+x.losses
	}
	totals.Add(totals.Seeds, int(worlds()))
	d := time.Since(began)
	t.Logf("%d worlds from seed %d in %v, %.0f a minute: %d events, %d entries committed, %d losses reported", worlds(), first, d.Round(time.Millisecond), float64(worlds())/d.Minutes(), events, entries, losses)
}

// Worlds in which something was wrong once: in the member, in its memory, or in
// the simulated world itself.
func TestWhatTheSimulationFoundStaysMended(t *testing.T) {
	for _, seed := range []uint64{22721, 1002189, 2001271, 2014709, 2032707, 2043849, 2056367, 2062389, 3001769} {
		x := newHistory(t, seed, replica.NoBug)
		if x.live(); x.fault != "" {
			t.Errorf("seed %d: %s", seed, x.fault)
		}
	}
}

// A seed is worth something only if it gives the same world again.
func TestTheSameSeedGivesTheSameWorld(t *testing.T) {
	tier.Medium(t)
	for seed := uint64(1); seed <= 16; seed++ {
		x := newHistory(t, seed, replica.NoBug)
		x.live()
		y := newHistory(t, seed, replica.NoBug)
		y.live()
		if x.digest != y.digest || x.agenda.Count() != y.agenda.Count() {
			t.Fatalf("seed %d: digest %x after %d events, and %x after %d", seed, x.digest, x.agenda.Count(), y.digest, y.agenda.Count())
		}
	}
}

// What the simulation does not find when it is there, it does not guard against.
func TestTheSimulationFindsPlantedBugs(t *testing.T) {
	needsPlantedBugs(t)
	if tier.Sample() {
		t.Skip("the simulation is tested where there is time: with SLUICE_LONG=1, without -short")
	}
	for name, p := range map[string]struct {
		bug  replica.Bug
		from uint64 // where it was found once: not far from there it will be again
	}{
		"answers before the write is on disk":                  {replica.AckEarly, 100},
		"term and vote are not written":                        {replica.VoteForgotten, 1},
		"what the leader has is taken for committed":           {replica.CommitEarly, 1},
		"a leader goes on with what an unclean member had":     {replica.StaleMatch, 1},
		"an unclean member votes":                              {replica.UncleanVotes, 200},
		"an unclean member listens before it is welcome":       {replica.UncleanListens, 450},
		"a change of members is applied again after a restart": {replica.ChangeTwice, 1},
		"offsets that a loss took are used again":              {replica.OffsetsAgain, 1},
	} {
		t.Run(name, func(t *testing.T) {
			most := uint64(*simBugs)
			for seed := p.from; seed < p.from+most; seed++ {
				x := newHistory(t, seed, p.bug)
				if x.live(); x.fault != "" {
					line, _, _ := strings.Cut(x.fault, "\n")
					t.Logf("seed %d: %s", seed, line)
					return
				}
			}
			t.Errorf("%d worlds with this bug, and nothing was noticed", most)
		})
	}
}
