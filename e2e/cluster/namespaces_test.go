package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/tier"
)

// machines are network namespaces on one bridge, one for each node of a cluster:
// packets between two of them can vanish, with nobody told, as on a real network
// and as no proxy can have it.
type machines struct {
	t    *testing.T
	name string // of the bridge, and the beginning of the namespaces'
	net  string // the first three numbers of the addresses
}

// whyNoMachines is "" where there can be some.
func whyNoMachines() string {
	if os.Getuid() != 0 {
		return "only root can make network namespaces"
	}
	if _, err := exec.LookPath("ip"); err != nil {
		return "no ip (of iproute2) to make network namespaces with"
	}
	if _, err := exec.LookPath("nsenter"); err != nil {
		return "no nsenter (of util-linux) to enter network namespaces with"
	}
	return ""
}

// reserveBridge adds the first bridge that no test of any process has. Its number is that of its network.
func reserveBridge(t *testing.T) *machines {
	t.Helper()
	for id := range 250 {
		m := &machines{t: t, name: fmt.Sprintf("sluice%d", id), net: fmt.Sprintf("10.199.%d.", id)}
		out, err := m.ip("link", "add", m.name, "type", "bridge")
		if err == nil {
			t.Cleanup(func() { _, _ = m.ip("link", "del", m.name) })
			return m
		}
		if !strings.Contains(string(out), "File exists") {
			t.Skipf("no bridge of network namespaces here: %v: %s", err, out)
		}
	}
	t.Fatal("the bridges sluice0 to sluice249 all exist; delete those that killed tests have left")
	return nil
}

// spread gives each node that has not started a machine of its own.
func spread(c *harness.Cluster) *machines {
	c.T.Helper()
	m := newMachines(c.T)
	for _, node := range c.Nodes[1:] {
		addr := m.addr(node.Number)
		node.Kafka, node.HTTP, node.Listen = addr+":9092", addr+":8080", addr+":7422"
		node.Args, node.Wrap = append(node.Args, "--insecure-public"), m.add(node.Number)
	}
	return m
}

// newMachines returns a network without machines. The test's own address in it is number 254.
func newMachines(t *testing.T) *machines {
	t.Helper()
	if why := whyNoMachines(); why != "" {
		t.Skip(why)
	}
	m := reserveBridge(t)
	for _, args := range [][]string{{"addr", "add", m.net + "254/24", "dev", m.name}, {"link", "set", m.name, "up"}} {
		if out, err := m.ip(args...); err != nil {
			t.Skipf("no bridge of network namespaces here: ip %s: %v: %s", strings.Join(args, " "), err, out)
		}
	}
	return m
}

// add makes machine n, and returns the command that runs a program on it.
func (m *machines) add(n int) (wrap []string) {
	t := m.t
	space, port, addr := m.space(n), fmt.Sprintf("%sv%d", m.name, n), m.addr(n)
	t.Cleanup(func() { _, _ = m.ip("netns", "del", space) })
	m.must("netns", "add", space)
	m.must("link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", space)
	t.Cleanup(func() { _, _ = m.ip("link", "del", port) }) // with its namespace it would go too late for the next test
	m.must("link", "set", port, "master", m.name, "up")
	m.must("-n", space, "addr", "add", addr+"/24", "dev", "eth0")
	m.must("-n", space, "link", "set", "eth0", "up")
	m.must("-n", space, "link", "set", "lo", "up")
	// Not ip netns exec: that copies all mounts, and keeps alive the disks whose plugs
	// other tests pull.
	return []string{"nsenter", "--net=/var/run/netns/" + space}
}

func (m *machines) space(n int) string { return fmt.Sprintf("%sn%d", m.name, n) }
func (m *machines) addr(n int) string  { return fmt.Sprint(m.net, n) }

func (m *machines) ip(args ...string) ([]byte, error) {
	return exec.Command("ip", args...).CombinedOutput()
}

func (m *machines) must(args ...string) {
	m.t.Helper()
	if out, err := m.ip(args...); err != nil {
		m.t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// mute has the packets from one node to another vanish: they are sent to a card
// that nobody has.
func (m *machines) mute(from, to int) {
	m.t.Helper()
	m.must("-n", m.space(from), "neigh", "replace", m.addr(to), "lladdr", "02:00:00:00:00:01", "dev", "eth0", "nud", "permanent")
}

// heal lets all packets arrive.
func (m *machines) heal(nodes int) {
	m.t.Helper()
	for n := 1; n <= nodes; n++ {
		m.must("-n", m.space(n), "neigh", "flush", "dev", "eth0", "nud", "permanent")
	}
}

// Packets vanish between nodes that go on to serve clients: who is cut off
// acknowledges nothing, the others go on, and all are one again afterwards.
func TestNothingIsLostWhenPacketsVanish(t *testing.T) {
	tier.Long(t)
	for i, way := range []struct {
		name string
		cut  func(m *machines, victim, a, b int)
	}{
		{"from and to one node", func(m *machines, victim, a, b int) {
			for _, other := range []int{a, b} {
				m.mute(victim, other)
				m.mute(other, victim)
			}
		}},
		{"from one node", func(m *machines, victim, a, b int) {
			m.mute(victim, a)
			m.mute(victim, b)
		}},
		{"to one node", func(m *machines, victim, a, b int) {
			m.mute(a, victim)
			m.mute(b, victim)
		}},
		{"between two nodes", func(m *machines, victim, a, _ int) {
			m.mute(a, victim)
			m.mute(victim, a)
		}},
	} {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			// Half of the cases replicate over direct connections.
			c := harness.PrepareCluster(t, harness.ClusterSettings{Args: []string{"--cluster-lines", []string{"any", "off"}[i%2]}})
			m := spread(c)
			c.StartAll()
			rnd := harness.Choices(t, 2300+i)
			tr := c.Begin(rnd, "orders", 3, 3)
			for range harness.Times(1, 1, 20) {
				tr.Load.Mark()
				victim := c.Leader("orders", rnd.Int32N(3)).Number
				way.cut(m, victim, victim%3+1, (victim+1)%3+1)
				time.Sleep(2 * time.Second) // until then who leads may not have noticed
				tr.Heals()
				tr.Gap(way.name, cutGap)
				time.Sleep(time.Duration(rnd.IntN(harness.Times(1000, 2000, 20_000))) * time.Millisecond)
				m.heal(3)
				t.Logf("healed: every partition acknowledges after %d ms", tr.Heals().Milliseconds())
				c.AwaitInSync("orders", 3, 3)
			}
			tr.Judge()
			c.StopAll()
		})
	}
}
