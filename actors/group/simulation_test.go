package group

import (
	"testing"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// simulate lets members of two groups, one of each protocol, come, sleep and go
// while coordinators fall. Then all is well again, and every partition must have
// found its one reader.
func simulate(seed uint64, p plant, trace func(string, ...any)) *cluster {
	s := newCluster(seed, p)
	if trace != nil {
		s.Trace = func(f string, args ...any) { trace("%9.3f "+f, append([]any{float64(s.Now()) / 1000}, args...)...) }
	}
	groups := []string{"classic", "newer"}
	for i := range 4 {
		s.member(groups[i%2], i%2 == 1)
	}
	over := false
	var trouble func()
	trouble = func() {
		if over {
			return
		}
		s.After(s.Pick(4*sim.Second), trouble)
		m := s.members[s.Pick(int64(len(s.members)))]
		for m.gone {
			m = s.member(m.group, m.newer)
		}
		switch s.Pick(5) {
		case 0, 1:
			s.stop()
			s.After(s.Pick(2*sim.Second), s.start)
		case 2:
			n := int(s.Pick(2))
			s.member(groups[n], n == 1)
		case 3:
			m.leave(s.Chance(0.5))
		case 4:
			m.asleep = true
			s.After(s.Pick(15*sim.Second), func() { m.asleep = false })
		}
	}
	s.After(5*sim.Second, trouble)
	s.Run(60 * sim.Second)
	over = true
	s.Run(15 * sim.Second) // who sleeps awakes
	s.start()
	for i, g := range groups {
		s.member(g, i == 1)
	}
	if !s.Until(sim.Minute, s.settled) {
		s.Violate("C11: a minute after all is well a partition has not one reader")
	}
	return s
}

// settled says that every partition of every group is read by one member.
func (s *cluster) settled() bool {
	readers := map[simPartition]int{}
	for _, m := range s.members {
		for p, at := range m.owned {
			if !m.gone && at >= 0 {
				readers[simPartition{m.group, p}]++
			}
		}
	}
	for _, n := range readers {
		if n != 1 {
			return false
		}
	}
	return len(readers) == 2*simPartitions
}

func TestGroupsKeepTheirPromisesInEveryWorld(t *testing.T) {
	first, count, trace := sim.Seeds(t, 20, 100, uint64(tier.Count(100, 10_000)))
	commits, lives := 0, 0
	for seed := first; seed < first+count; seed++ {
		s := simulate(seed, sound, trace)
		if s.Fault() != "" {
			t.Fatalf("SLUICE_SEED=%d: %s", seed, s.Fault())
		}
		commits, lives = commits+s.commits, lives+s.life
	}
	totals.Add(totals.Seeds, int(count))
	t.Logf("%d worlds: %d commits acknowledged, %d coordinators", count, commits, lives)
	if commits < 100*int(count) {
		t.Errorf("%d commits in %d worlds: nothing was tried", commits, count)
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
		answersEarly: "a commit is answered before the log has it", fencesNobody: "members that are none any more commit",
		forgetsGroups: "groups are forgotten with their coordinator",
	} {
		t.Run(name, func(t *testing.T) {
			sim.Finds(t, func(seed uint64) *sim.World { return simulate(seed, p, nil).World })
		})
	}
}
