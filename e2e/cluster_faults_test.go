package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"
)

// Bounds of the silence of a partition, with room for a machine that is busy
// with other tests; the tests log what they were.
const (
	killGap  = 6 * time.Second  // its leader was killed
	cutGap   = 10 * time.Second // its leader was cut off or stopped
	drainGap = 2 * time.Second  // its leader was told to stop
	moveGap  = 5 * time.Second  // replicas have come back: its leader is elected anew
)

// The smallest story of three nodes: what was acknowledged is there when the
// node that said so is gone.
func TestWhatThreeNodesAcknowledgedIsThereWhenTheLeaderIsKilled(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2000), "orders", 1, 3)
	leader := c.leader("orders", 0)
	leader.kill()
	tr.flows(500)
	if is := c.leader("orders", 0); is == leader {
		t.Errorf("%s leads, which was killed", is.name())
	}
	tr.gap("kill -9 of the leader", killGap)
	leader.start()
	tr.judge()
	c.stopAll()
}

// The same where the nodes meet at a NATS server outside: no route between them
// breaks to tell that one is gone.
func TestNothingIsLostWhenLeadersAreKilledOverAnExternalNATSServer(t *testing.T) {
	onlyAtFullCounts(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{natsURL: "nats://" + natsServer(t)})
	rnd := choices(t, 2005)
	tr := c.begin(rnd, "orders", 3, 3)
	for range 5 {
		tr.load.Mark()
		leader := c.leader("orders", rnd.Int32N(3))
		leader.kill()
		tr.flows(300)
		tr.heals()
		tr.gap("kill -9 of "+leader.name(), killGap)
		leader.start()
		c.awaitInSync("orders", 3, 3)
	}
	tr.judge()
	c.stopAll()
}

// Nodes are killed one after the other, each again as soon as the one before is
// back: at any time two of three are there.
func TestNothingIsLostWhileNodesAreKilledInTurn(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	rnd := choices(t, 2010)
	tr := c.begin(rnd, "orders", 6, 3)
	for i := range times(3, 6, 100) {
		tr.load.Mark()
		m := c.nodes[1+rnd.IntN(3)]
		if i%2 == 0 {
			m = c.leader("orders", rnd.Int32N(6))
		}
		m.kill()
		tr.flows(300)
		tr.heals()
		tr.gap("kill -9 of "+m.name(), killGap)
		time.Sleep(time.Duration(rnd.IntN(300)) * time.Millisecond)
		m.start()
		c.awaitInSync("orders", 6, 3)
	}
	tr.judge()
	c.stopAll()
}

// A node that was stopped in its tracks wakes up and still believes that it leads.
// Nothing that it says then may count.
func TestALeaderThatWasStoppedForAWhileAcknowledgesNothingOfItsOwn(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	rnd := choices(t, 2020)
	tr := c.begin(rnd, "orders", 3, 3)
	for range times(1, 2, 30) {
		tr.load.Mark()
		leader := c.leader("orders", rnd.Int32N(3))
		leader.pause()
		tr.heals()
		tr.gap("SIGSTOP of "+leader.name(), cutGap)
		time.Sleep(time.Duration(rnd.IntN(times(1000, 2000, 20_000))) * time.Millisecond)
		leader.resume()
		tr.flows(300)
		c.awaitInSync("orders", 3, 3)
	}
	tr.judge()
	c.stopAll()
}

// The network is cut in every way in which it breaks: on one side there is a
// majority, or nothing is acknowledged until it heals.
func TestNothingIsLostWhenTheNetworkIsCut(t *testing.T) {
	long(t)
	for i, way := range []struct {
		name    string
		break_  func(l *links, victim int)
		serving bool // a majority can still serve
	}{
		{"one node is cut off", func(l *links, n int) { l.around(n, cut) }, true},
		{"one node hears nothing and nobody is told", func(l *links, n int) { l.around(n, silent) }, true},
		{"one node hears but is not heard", func(l *links, n int) {
			for pair := range l.all {
				if pair[0] == n {
					l.set(n, pair[1], silent)
				}
			}
		}, true},
		{"two nodes do not reach each other", func(l *links, n int) { l.between(n, n%3+1, cut) }, true},
		{"nobody reaches anybody", func(l *links, _ int) {
			for pair := range l.all {
				l.between(pair[0], pair[1], cut)
			}
		}, false},
		{"everything is slow", func(l *links, _ int) {
			for pair := range l.all {
				l.between(pair[0], pair[1], slow)
			}
		}, true},
	} {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, clusterSettings{proxied: true})
			rnd := choices(t, 2030+i)
			tr := c.begin(rnd, "orders", 3, 3)
			for range times(1, 1, 20) {
				tr.load.Mark()
				victim := c.leader("orders", rnd.Int32N(3))
				way.break_(c.links, victim.number)
				time.Sleep(2 * time.Second) // until then who leads may not have noticed
				if way.serving {
					tr.heals()
					tr.gap(way.name, cutGap)
				} else {
					time.Sleep(2 * time.Second)
				}
				c.links.heal()
				t.Logf("healed: every partition acknowledges after %d ms", tr.heals().Milliseconds())
				c.awaitInSync("orders", 3, 3)
			}
			tr.judge()
			c.stopAll()
		})
	}
}

// Who asks a node whether it is ready, such as a load balancer, learns that the
// others go on without it.
func TestANodeIsNotReadyWhileItIsFenced(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{proxied: true})
	n := c.nodes[3].is()
	for _, part := range []func(){
		func() { c.links.around(3, cut) },
		func() { // it hears and is not heard
			c.links.set(3, 1, silent)
			c.links.set(3, 2, silent)
		},
	} {
		part()
		n.untilReason(`"ready":false`, "this node")
		c.links.heal()
		n.untilReady()
	}
	c.stopAll()
}

// Each node in turn is told to stop, and started again: who reads or writes meets
// no error, and hardly a pause.
func TestARollingRestartIsSilentForNobody(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2040), "orders", 6, 3)
	for range times(1, 1, 10) {
		for _, m := range c.nodes[1:] {
			tr.load.Mark()
			m.stop()
			tr.heals()
			tr.gap("SIGTERM of "+m.name(), drainGap)
			m.start()
			c.awaitInSync("orders", 6, 3)
		}
	}
	tr.judge()
	c.stopAll()
}

// A node comes back with nothing: it is filled from the others, and never says
// what an empty log would say.
func TestANodeThatLostItsDirectoryIsFilledAgain(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	rnd := choices(t, 2050)
	tr := c.begin(rnd, "orders", 3, 3)
	for range times(1, 1, 10) {
		m := c.leader("orders", rnd.Int32N(3))
		m.kill()
		if err := os.RemoveAll(m.data); err != nil {
			t.Fatal(err)
		}
		tr.flows(300)
		m.start()
		took := c.awaitInSync("orders", 3, 3)
		t.Logf("%s is in sync again after %d ms", m.name(), took.Milliseconds())
		// The filled one must do as well as any other.
		other := c.others(m)[rnd.IntN(2)]
		tr.load.Mark()
		other.kill()
		tr.heals()
		tr.gap("kill -9 beside a node that was filled", killGap)
		other.start()
		c.awaitInSync("orders", 3, 3)
	}
	tr.judge()
	c.stopAll()
}

// A node comes back with a copy of its directory from before: it has forgotten
// what it acknowledged since, and nothing counts that it says of it.
func TestANodeOnAnOldCopyOfItsDirectoryIsBroughtUp(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	rnd := choices(t, 2055)
	tr := c.begin(rnd, "orders", 3, 3)
	told := map[*member]int{} // how often each has had to say so
	for i := range times(1, 1, 20) {
		m := c.leader("orders", rnd.Int32N(3))
		m.kill()
		old := filepath.Join(t.TempDir(), strconv.Itoa(i))
		copyDir(t, m.data, old)
		m.start()
		c.awaitInSync("orders", 3, 3)
		tr.flows(300)
		m.kill()
		if err := errors.Join(os.RemoveAll(m.data), os.Rename(old, m.data)); err != nil {
			t.Fatal(err)
		}
		m.start()
		c.awaitInSync("orders", 3, 3)
		told[m]++
		if m.is().said("this node's data directory is an old copy") != told[m] {
			t.Errorf("%s does not say that its store is an old copy:\n%s", m.name(), m.is().messages())
		}
		other := c.others(m)[rnd.IntN(2)]
		tr.load.Mark()
		other.kill()
		tr.heals()
		tr.gap("kill -9 beside a node that was brought up", killGap)
		other.start()
		c.awaitInSync("orders", 3, 3)
	}
	tr.judge()
	c.stopAll()
}

// All nodes are killed at the same moment and come back together.
func TestNothingIsLostWhenAllNodesAreKilledAtOnce(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	rnd := choices(t, 2060)
	tr := c.begin(rnd, "orders", 3, 3)
	for range times(1, 2, 50) {
		tr.flows(300)
		var all sync.WaitGroup
		for _, m := range c.nodes[1:] {
			all.Go(m.kill)
		}
		all.Wait()
		c.startAll()
		tr.flows(300)
		t.Logf("every partition acknowledges %d ms after the nodes were ready", tr.heals().Milliseconds())
	}
	tr.judge()
	c.stopAll()
}

// One node's volume is full. It says so and steps down, the others go on, and it
// comes back when there is room.
func TestANodeWithAFullVolumeStepsDownAndComesBack(t *testing.T) {
	long(t)
	t.Parallel()
	c := prepareCluster(t, clusterSettings{})
	rnd := choices(t, 2070)
	m := c.nodes[1+rnd.IntN(3)]
	small(t, m.data, "256m")
	c.startAll()
	tr := c.begin(rnd, "orders", 6, 3)
	for range times(1, 1, 20) {
		tr.load.Mark()
		ballast := fill(t, m.data, 1<<20)
		m.is().untilReason("503", "space")
		tr.heals()
		tr.gap("a full volume on "+m.name(), cutGap)
		until(t, m.name()+" leads nothing", func() bool { return c.leads("orders")[m.number] == 0 })
		if err := os.Remove(ballast); err != nil {
			t.Fatal(err)
		}
		m.is().untilReady()
		c.awaitInSync("orders", 6, 3)
	}
	tr.judge()
	c.stopAll()
}
