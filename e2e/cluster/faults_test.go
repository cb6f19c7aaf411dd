package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Bounds of the silence of a partition, with room for a machine that is busy
// with other tests; the tests log what they were.
const (
	killGap      = 6 * time.Second  // its leader was killed
	isolationGap = 10 * time.Second // its leader was cut off or stopped
	drainGap     = 2 * time.Second  // its leader was told to stop
	moveGap      = 5 * time.Second  // replicas have come back: its leader is elected again
)

// The smallest story of three nodes: what was acknowledged is there when the
// node that said so is gone.
func TestWhatThreeNodesAcknowledgedIsThereWhenTheLeaderIsKilled(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2000), "orders", 1, 3)
	leader := c.Leader("orders", 0)
	leader.Kill()
	tr.Flows(500)
	if is := c.Leader("orders", 0); is == leader {
		t.Errorf("%s leads, which was killed", is.Name())
	}
	tr.Gap("kill -9 of the leader", killGap)
	leader.Start()
	tr.Judge()
	c.StopAll()
}

// The same where the nodes meet at a NATS server outside: no route between them
// breaks to tell that one is gone.
func TestNothingIsLostWhenLeadersAreKilledOverAnExternalNATSServer(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{NATSURL: "nats://" + natsServer(t)})
	rnd := harness.Choices(t, 2005)
	tr := c.Begin(rnd, "orders", 3, 3)
	for range 5 {
		tr.Load.Mark()
		leader := c.Leader("orders", rnd.Int32N(3))
		leader.Kill()
		tr.Flows(300)
		tr.Heals()
		tr.Gap("kill -9 of "+leader.Name(), killGap)
		leader.Start()
		c.AwaitInSync("orders", 3, 3)
	}
	tr.Judge()
	c.StopAll()
}

// Nodes are killed one after the other, each again as soon as the one before is
// back: at any time two of three are there.
func TestNothingIsLostWhileNodesAreKilledInTurn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	rnd := harness.Choices(t, 2010)
	tr := c.Begin(rnd, "orders", 6, 3)
	for i := range harness.Times(3, 6, 100) {
		tr.Load.Mark()
		m := c.Nodes[1+rnd.IntN(3)]
		if i%2 == 0 {
			m = c.Leader("orders", rnd.Int32N(6))
		}
		m.Kill()
		tr.Flows(300)
		tr.Heals()
		tr.Gap("kill -9 of "+m.Name(), killGap)
		time.Sleep(time.Duration(rnd.IntN(300)) * time.Millisecond)
		m.Start()
		c.AwaitInSync("orders", 6, 3)
	}
	tr.Judge()
	c.StopAll()
}

// A node that was stopped in its tracks wakes up and still believes that it leads.
// Nothing that it says then may count.
func TestALeaderThatWasStoppedForAWhileAcknowledgesNothingOfItsOwn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	rnd := harness.Choices(t, 2020)
	tr := c.Begin(rnd, "orders", 3, 3)
	for range harness.Times(1, 2, 30) {
		tr.Load.Mark()
		leader := c.Leader("orders", rnd.Int32N(3))
		leader.Pause()
		tr.Heals()
		tr.Gap("SIGSTOP of "+leader.Name(), isolationGap)
		time.Sleep(time.Duration(rnd.IntN(harness.Times(1000, 2000, 20_000))) * time.Millisecond)
		leader.Resume()
		tr.Flows(300)
		c.AwaitInSync("orders", 3, 3)
	}
	tr.Judge()
	c.StopAll()
}

// The network is cut in every way in which it breaks: on one side there is a
// majority, or nothing is acknowledged until it heals.
func TestNothingIsLostWhenTheNetworkIsCut(t *testing.T) {
	tier.Long(t)
	for i, way := range []struct {
		name    string
		break_  func(l *harness.Links, victim int)
		serving bool // a majority can still serve
	}{
		{"one node is cut off", func(l *harness.Links, n int) { l.Around(n, harness.Cut) }, true},
		{"one node hears nothing and nobody is told", func(l *harness.Links, n int) { l.Around(n, harness.Silent) }, true},
		{"one node hears but is not heard", func(l *harness.Links, n int) {
			for pair := range l.All {
				if pair[0] == n {
					l.Set(n, pair[1], harness.Silent)
				}
			}
		}, true},
		{"two nodes do not reach each other", func(l *harness.Links, n int) { l.Between(n, n%3+1, harness.Cut) }, true},
		{"nobody reaches anybody", func(l *harness.Links, _ int) {
			for pair := range l.All {
				l.Between(pair[0], pair[1], harness.Cut)
			}
		}, false},
		{"everything is slow", func(l *harness.Links, _ int) {
			for pair := range l.All {
				l.Between(pair[0], pair[1], harness.Slow)
			}
		}, true},
	} {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			c := harness.NewCluster(t, harness.ClusterSettings{Proxied: true})
			rnd := harness.Choices(t, 2030+i)
			tr := c.Begin(rnd, "orders", 3, 3)
			for range harness.Times(1, 1, 20) {
				tr.Load.Mark()
				victim := c.Leader("orders", rnd.Int32N(3))
				harness.Until(t, "records go over direct connections", func() bool { return victim.DirectPeers() == 2 })
				way.break_(c.Links, victim.Number)
				time.Sleep(2 * time.Second) // until then who leads may not have noticed
				if way.serving {
					tr.Heals()
					tr.Gap(way.name, isolationGap)
				} else {
					time.Sleep(2 * time.Second)
				}
				c.Links.Heal()
				t.Logf("healed: every partition acknowledges after %d ms", tr.Heals().Milliseconds())
				c.AwaitInSync("orders", 3, 3)
			}
			tr.Judge()
			c.StopAll()
		})
	}
}

// Who asks a node whether it is ready, such as a load balancer, learns that the
// others go on without it.
func TestANodeIsNotReadyWhileItIsFenced(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Proxied: true})
	n := c.Nodes[3].Is()
	for _, isolate := range []func(){
		func() { c.Links.Around(3, harness.Cut) },
		func() { // it hears and is not heard
			c.Links.Set(3, 1, harness.Silent)
			c.Links.Set(3, 2, harness.Silent)
		},
	} {
		isolate()
		n.UntilReason(`"ready":false`, "this node")
		c.Links.Heal()
		n.UntilReady()
	}
	c.StopAll()
}

// Each node in turn is told to stop, and started again: who reads or writes meets
// no error, and hardly a pause.
func TestARollingRestartIsSilentForNobody(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2040), "orders", 6, 3)
	for range harness.Times(1, 1, 10) {
		for _, m := range c.Nodes[1:] {
			tr.Load.Mark()
			m.Stop()
			tr.Heals()
			tr.Gap("SIGTERM of "+m.Name(), drainGap)
			m.Start()
			c.AwaitInSync("orders", 6, 3)
		}
	}
	tr.Judge()
	c.StopAll()
}

// A node comes back with nothing: it is filled from the others, and never says
// what an empty log would say.
func TestANodeThatLostItsDirectoryIsFilledAgain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	rnd := harness.Choices(t, 2050)
	tr := c.Begin(rnd, "orders", 3, 3)
	for range harness.Times(1, 1, 10) {
		m := c.Leader("orders", rnd.Int32N(3))
		m.LoseDisk()
		tr.Flows(300)
		m.Start()
		took := c.AwaitInSync("orders", 3, 3)
		t.Logf("%s is in sync again after %d ms", m.Name(), took.Milliseconds())
		// The filled one must do as well as any other.
		other := c.Others(m)[rnd.IntN(2)]
		tr.Load.Mark()
		other.Kill()
		tr.Heals()
		tr.Gap("kill -9 beside a node that was filled", killGap)
		other.Start()
		c.AwaitInSync("orders", 3, 3)
	}
	tr.Judge()
	c.StopAll()
}

// A node comes back with a copy of its directory from before: it has forgotten
// what it acknowledged since, and nothing counts that it says of it.
func TestANodeOnAnOldCopyOfItsDirectoryIsBroughtUp(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	rnd := harness.Choices(t, 2055)
	tr := c.Begin(rnd, "orders", 3, 3)
	told := map[*harness.Member]int{} // how often each has had to say so
	for i := range harness.Times(1, 1, 20) {
		m := c.Leader("orders", rnd.Int32N(3))
		m.Kill()
		old := filepath.Join(t.TempDir(), strconv.Itoa(i))
		harness.CopyDir(t, m.Data, old)
		m.Start()
		c.AwaitInSync("orders", 3, 3)
		tr.Flows(300)
		m.Kill()
		if err := errors.Join(os.RemoveAll(m.Data), os.Rename(old, m.Data)); err != nil {
			t.Fatal(err)
		}
		m.Start()
		c.AwaitInSync("orders", 3, 3)
		told[m]++
		if m.Is().Said("this node's data directory is an old copy") != told[m] {
			t.Errorf("%s does not say that its store is an old copy:\n%s", m.Name(), m.Is().Messages())
		}
		other := c.Others(m)[rnd.IntN(2)]
		tr.Load.Mark()
		other.Kill()
		tr.Heals()
		tr.Gap("kill -9 beside a node that was brought up", killGap)
		other.Start()
		c.AwaitInSync("orders", 3, 3)
	}
	tr.Judge()
	c.StopAll()
}

// All nodes are killed at the same moment and come back together.
func TestNothingIsLostWhenAllNodesAreKilledAtOnce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	rnd := harness.Choices(t, 2060)
	tr := c.Begin(rnd, "orders", 3, 3)
	for range harness.Times(1, 2, 50) {
		tr.Flows(300)
		var all sync.WaitGroup
		for _, m := range c.Nodes[1:] {
			all.Go(m.Kill)
		}
		all.Wait()
		c.StartAll()
		tr.Flows(300)
		t.Logf("every partition acknowledges %d ms after the nodes were ready", tr.Heals().Milliseconds())
	}
	tr.Judge()
	c.StopAll()
}

// One node's volume is full. It says so and steps down, the others go on, and it
// comes back when there is room.
func TestANodeWithAFullVolumeStepsDownAndComesBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	rnd := harness.Choices(t, 2070)
	m := c.Nodes[1+rnd.IntN(3)]
	harness.Small(t, m.Data, "256m")
	c.StartAll()
	tr := c.Begin(rnd, "orders", 6, 3)
	for range harness.Times(1, 1, 20) {
		tr.Load.Mark()
		filler := harness.Fill(t, m.Data, 1<<20)
		m.Is().UntilReason("503", "space")
		tr.Heals()
		tr.Gap("a full volume on "+m.Name(), isolationGap)
		harness.Until(t, m.Name()+" leads nothing", func() bool { return c.Leads("orders")[m.Number] == 0 })
		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
		m.Is().UntilReady()
		c.AwaitInSync("orders", 6, 3)
	}
	tr.Judge()
	c.StopAll()
}
