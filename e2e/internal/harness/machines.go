package harness

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Machines are network namespaces on one bridge, one for each node of a cluster:
// packets between two of them can vanish, with nobody told, as on a real network
// and as no proxy can have it.
type Machines struct {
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
func reserveBridge(t *testing.T) *Machines {
	t.Helper()
	for id := range 250 {
		m := &Machines{t: t, name: fmt.Sprintf("sluice%d", id), net: fmt.Sprintf("10.199.%d.", id)}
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

// Spread gives each node that has not started a machine of its own.
func Spread(c *Cluster) *Machines {
	c.T.Helper()
	m := NewMachines(c.T)
	for _, node := range c.Nodes[1:] {
		addr := m.Addr(node.Number)
		node.Kafka, node.HTTP, node.Listen = addr+":9092", addr+":8080", addr+":7422"
		node.Args, node.Wrap = append(node.Args, "--insecure-public"), m.Add(node.Number)
	}
	return m
}

// NewMachines returns a network without machines. The test's own address in it is number 254.
func NewMachines(t *testing.T) *Machines {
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

// Add makes machine n, and returns the command that runs a program on it.
func (m *Machines) Add(n int) (wrap []string) {
	t := m.t
	space, port, addr := m.Space(n), fmt.Sprintf("%sv%d", m.name, n), m.Addr(n)
	m.must("netns", "add", space)
	t.Cleanup(func() { _, _ = m.ip("netns", "del", space) })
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

// Space is the name of the network namespace of machine n.
func (m *Machines) Space(n int) string { return fmt.Sprintf("%sn%d", m.name, n) }

// Addr is the IP address of machine n.
func (m *Machines) Addr(n int) string { return fmt.Sprint(m.net, n) }

func (m *Machines) ip(args ...string) ([]byte, error) {
	return exec.Command("ip", args...).CombinedOutput()
}

func (m *Machines) must(args ...string) {
	m.t.Helper()
	if out, err := m.ip(args...); err != nil {
		m.t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// Mute has the packets from one node to another vanish: they are sent to a card
// that nobody has.
func (m *Machines) Mute(from, to int) {
	m.t.Helper()
	m.must("-n", m.Space(from), "neigh", "replace", m.Addr(to), "lladdr", "02:00:00:00:00:01", "dev", "eth0", "nud", "permanent")
}

// Unmute undoes Mute on the first machines.
func (m *Machines) Unmute(nodes int) {
	m.t.Helper()
	for n := 1; n <= nodes; n++ {
		m.must("-n", m.Space(n), "neigh", "flush", "dev", "eth0", "nud", "permanent")
	}
}

// Drop has machine to discard the packets of machine from that are longer than above bytes, as
// a link with a wrong MTU does; with 0 it discards all. It needs nft.
func (m *Machines) Drop(from, to, above int) {
	m.t.Helper()
	m.nft(to, fmt.Sprintf("table inet faults { chain input { type filter hook input priority 0; ip saddr %s meta length > %d drop; }; }", m.Addr(from), above))
}

// Accept undoes each Drop on machine n.
func (m *Machines) Accept(n int) {
	m.t.Helper()
	m.nft(n, "flush ruleset")
}

// Throttle limits what machine n sends to a rate of tc, such as 128kbit; "" ends that.
func (m *Machines) Throttle(n int, rate string) error {
	args := []string{"-n", m.Space(n), "qdisc", "replace", "dev", "eth0", "root", "tbf", "rate", rate, "burst", "8k", "latency", "1s"}
	if rate == "" {
		args = append(args[:7], "pfifo")
	}
	if out, err := exec.Command("tc", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("tc %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

func (m *Machines) nft(n int, rules string) {
	m.t.Helper()
	c := exec.Command("nsenter", "--net=/var/run/netns/"+m.Space(n), "nft", "-f", "-")
	c.Stdin = strings.NewReader(rules + "\n")
	if out, err := c.CombinedOutput(); err != nil {
		m.t.Fatalf("nft on machine %d: %s: %v: %s", n, rules, err, out)
	}
}
