package replica_test

import (
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
	"github.com/sluicehq/sluice/persistence"
)

const (
	// livenessBound is how long a healthy majority may take to serve after a minority fell sick.
	livenessBound = 10 * second
	// ackBound is how long a write may take from then on.
	ackBound = second
)

// clinic is a group of which a minority falls sick, again and again.
type clinic struct {
	*history
	busy bool // clients write all the time; otherwise the group is quiescent when it falls sick
}

func newClinic(t testing.TB, seed uint64) *clinic {
	size := 3 + 2*int(seed/2%2)
	c := &clinic{history: &history{world: newWorld(t, seed, size, seed%2 == 1, replica.NoBug), size: size}, busy: seed/4%2 == 1}
	for _, id := range c.ids {
		c.hosts[id].start()
		c.at(c.pick(second), c.hosts[id].watchdog)
	}
	if c.busy {
		c.load()
	}
	return c
}

// write reports whether a leader acknowledges a new record within d.
func (c *clinic) write(d int64) bool {
	var by *host
	var term, index uint64
	return c.until(d, func() bool {
		if by != nil && by.member != nil && by.member.Leading() && by.member.Term() == term {
			return by.applied >= index
		}
		c.values++
		if by = c.leader(); by == nil || by.stuck || by.propose(fmt.Sprint(c.values)) != nil {
			by = nil
		} else {
			term, index = by.member.Term(), by.last
		}
		return false
	})
}

func (c *clinic) live() {
	for round := range 6 {
		for range 3 {
			if !c.write(30 * second) {
				c.violate("no write is acknowledged although all are healthy: %s", c.state())
				return
			}
		}
		c.run(5 * second)
		fault := c.infect
		if round%3 == 2 {
			fault = c.breakLinks
		}
		sick := fault()
		c.run(livenessBound)
		leader := c.leader()
		for range 5 {
			if !c.write(ackBound) {
				c.violate("%s, and a healthy majority acknowledges no write in time: %s", sick, c.state())
			}
			c.run(second)
		}
		if now := c.leader(); now != leader && c.fault == "" {
			c.violate("%s, and leadership moves again: %s", sick, c.state())
		}
		for _, id := range c.ids {
			c.hosts[id].slow = 0
			c.hosts[id].dropsEntries = false
			c.hosts[id].unstick()
		}
		c.run(20 * second) // what a stalled disk was given lands
		c.heal()
	}
}

// infect makes a minority sick, mostly with the leader among it, and corrupts entries of any host.
func (c *clinic) infect() (what string) {
	c.corruptEntries()
	hosts := []*host{c.leader()}
	for _, i := range c.rand.Perm(c.size) {
		if h := c.hosts[c.ids[i]]; h != hosts[0] {
			hosts = append(hosts, h)
		}
	}
	if hosts[0] == nil || c.chance(0.25) {
		hosts = hosts[1:]
	}
	for _, h := range hosts[:c.size/2] {
		how := []string{"slow", "stalled", "stuck", "restarted", "wiped"}[c.pick(5)]
		switch how {
		case "slow":
			h.slow = second + c.pick(2*second)
		case "stalled":
			h.slow = 18 * second
		case "stuck":
			h.stuck = true
		case "restarted": // it reads what it applies again
			h.stop("kill")
			c.back(h)
		case "wiped": // the leader reads all it has
			h.stop("wipe")
			c.back(h)
		}
		what += fmt.Sprintf("node %d is %s ", h.id, how)
	}
	c.trace("%s", what)
	return what
}

// breakLinks damages links of the leader, without a transport that notices or relays.
func (c *clinic) breakLinks() (what string) {
	leader := c.leader()
	other := leader.id%uint64(c.size) + 1
	switch c.pick(4) {
	case 0:
		what = fmt.Sprintf("node %d does not reach node %d", leader.id, other)
		c.cut[[2]uint64{leader.id, other}] = true
	case 1:
		what = fmt.Sprintf("node %d does not hear node %d", leader.id, other)
		c.cut[[2]uint64{other, leader.id}] = true
	default:
		what = fmt.Sprintf("the entries of node %d reach nobody", leader.id)
		leader.dropsEntries = true
	}
	c.trace("%s", what)
	c.write(tick) // an idle group has nothing to notice
	return what
}

// corruptEntries damages a few entries, each on a minority: it stays intact somewhere when another minority is wiped.
func (c *clinic) corruptEntries() {
	for range 3 {
		entries := c.hosts[c.ids[0]].disk.seen.entries
		e := entries[c.pick(int64(len(entries)))]
		id := persistence.EntryID{Index: e.Index, Term: e.Term}
		if e.Count() == 0 || slices.ContainsFunc(c.ids, func(n uint64) bool {
			_, err := c.hosts[n].disk.find(id)
			return err != nil || c.hosts[n].corrupt[id]
		}) {
			continue
		}
		for _, i := range c.rand.Perm(c.size)[:c.size/2] {
			h := c.hosts[c.ids[i]]
			if h.corrupt == nil {
				h.corrupt = map[persistence.EntryID]bool{}
			}
			h.corrupt[id] = true
		}
	}
}

// While a majority is healthy and connected, writes are acknowledged within a bound.
func TestSimulationOfSickNodes(t *testing.T) {
	tier.Slow(t)
	first, count, repairs := uint64(1), max(8, worlds()/5), 0
	if *simSeed != 0 {
		first, count = *simSeed, 1
	}
	for seed := first; seed < first+count; seed++ {
		c := newClinic(t, seed)
		if *simSeed != 0 {
			c.trace = func(format string, args ...any) {
				t.Logf("%9.3f "+format, append([]any{float64(c.now) / float64(second)}, args...)...)
			}
		}
		if c.live(); c.fault != "" {
			t.Fatalf("seed %d (again with -run TestSimulationOfSickNodes -sim.seed %d): %s", seed, seed, c.fault)
		}
		for _, h := range c.hosts {
			repairs += h.repairs
		}
	}
	if repairs == 0 && count > 1 {
		t.Error("no world has met a read error")
	}
	totals.Add(totals.Seeds, int(count))
}

// In this world the watchdog always runs just after raft has forgotten who is active.
func TestAStalledLeaderTransfersLeadershipWhenItsWatchdogIsInStepWithRaft(t *testing.T) {
	tier.Medium(t)
	c := newClinic(t, 124)
	if c.live(); c.fault != "" {
		t.Error(c.fault)
	}
}

func TestAQuiescentLeaderTransfersLeadershipAfterATransferThatFailed(t *testing.T) {
	c := newClinic(t, 0)
	c.write(30 * second)
	sick := c.leader()
	c.crowded = true // idle groups become quiescent within the pause between two attempts
	c.spoil = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgTimeoutNow }
	sick.slow = 18 * second
	c.run(8 * second)
	c.spoil = nil
	if c.run(livenessBound); c.leader() == sick || c.fault != "" {
		t.Errorf("the stalled node still leads: %s %s", c.fault, c.state())
	}
}

func TestALeaderThatCommitsNothingTransfersLeadershipAndRefusesToLeadAgain(t *testing.T) {
	c := newClinic(t, 0)
	c.write(30 * second)
	sick := c.leader()
	sick.dropsEntries = true
	if !c.write(livenessBound) || sick.stalls != 1 {
		t.Fatalf("no write is acknowledged, or the stall is reported %d times: %s %s", sick.stalls, c.fault, c.state())
	}
	next := c.leader()
	next.do(func() { next.member.Transfer(sick.id) })
	if c.run(2 * second); c.leader() != next {
		t.Errorf("leadership has moved again: %s", c.state())
	}
}

func TestALeaderStaysWhileItsFollowersAreSlowToWrite(t *testing.T) {
	c := newClinic(t, 0)
	c.write(30 * second)
	leader, term := c.leader(), c.leader().member.Term()
	for _, h := range c.hosts {
		h.slow = 12 * second
	}
	if !c.write(30*second) || leader.member.Term() != term {
		t.Errorf("no write is acknowledged in term %d: %s %s", term, c.fault, c.state())
	}
}

func TestALeaderIsElectedWhenEveryDiskIsSlowerThanTheElectionTimeout(t *testing.T) {
	for seed := uint64(0); seed < 8; seed += 2 {
		c := newClinic(t, seed)
		if !c.write(30 * second) {
			t.Fatalf("seed %d: no write is acknowledged: %s", seed, c.state())
		}
		for _, h := range c.hosts {
			h.slow = 3 * second
		}
		if c.leader().stop("kill"); !c.write(60*second) || c.fault != "" {
			t.Errorf("seed %d: no write is acknowledged after the leader died: %s %s", seed, c.fault, c.state())
		}
	}
}
