package e2e

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// standing is what cluster info says of a node.
type standing struct {
	State             string
	Leaders, Replicas int
}

// standings are those of all nodes as this one sees them, by number from 1.
func (m *member) standings() []standing {
	m.c.t.Helper()
	var info struct{ Nodes []standing }
	m.ask(&info, "cluster", "info")
	return append([]standing{{}}, info.Nodes...)
}

// holds counts the replicas of a topic on each node, by its number.
func (c *cluster) holds(topic string) []int {
	c.t.Helper()
	counts := make([]int, len(c.nodes))
	until(c.t, "a node tells of "+topic, func() bool {
		d, err := c.topic(c.admin(), topic)
		clear(counts)
		for _, p := range d.Partitions {
			for _, node := range p.Replicas {
				counts[node]++
			}
		}
		return err == nil
	})
	return counts
}

// prints runs a command, and wants these words in its output.
func (m *member) prints(line string, words ...string) {
	t := m.c.t
	t.Helper()
	out := m.do(strings.Fields(line)...)
	t.Logf("sluice %s\n%s", line, out)
	for _, want := range words {
		if !strings.Contains(out, want) {
			t.Errorf("%s does not say %q", line, want)
		}
	}
}

// The manual's cluster commands, while records are written to nodes that share a secret.
// TestDocsRun runs them as they are printed, without load.
func TestTheManualsClusterCommandsWorkUnderLoad(t *testing.T) {
	onlyAtFullCounts(t)
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte(rand.Text()+rand.Text()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := prepareCluster(t, clusterSettings{args: []string{"--cluster-key", key}})
	describes.Store(t.Name(), c.describe)
	for _, m := range c.nodes[1:] {
		m.begin() // to wait for them is up to the first command
	}
	n1 := c.nodes[1]
	n1.prints("cluster health --wait 60s", "healthy: 3 nodes")
	n1.prints("topic create orders --partitions 6 --replicas 3")
	n1.prints("cluster info", c.seeds()...)
	c.awaitInSync("orders", 6, 3)
	tr := c.writeTo(choices(t, 2160), "orders", 6, 3)

	n1.prints("cluster drain n2")
	if is := n1.standings()[2]; is.State != "draining" || is.Leaders != 0 || is.Replicas < 6 {
		t.Errorf("n2 after the drain: %+v, want it draining, with its replicas and no leader", is)
	}
	until(t, "clients are told that n2 leads nothing", func() bool { return c.leads("orders")[2] == 0 })

	n1.prints("cluster drain n2 --off")
	n1.prints("scale topic orders --partitions 12", "12 partitions")
	until(t, "n2 leads again", func() bool { return n1.standings()[2].State == "alive" && c.leads("orders")[2] > 0 })
	c.awaitInSync("orders", 12, 3)
	tr.load.Grow(12)
	tr.partitions = 12
	tr.heals()

	n1.prints("cluster move orders/3 --to n3,n1,n2")
	until(t, "orders-3 is on all three nodes, and n3 leads", func() bool {
		d, err := c.topic(c.admin(), "orders")
		return err == nil && slices.Equal(d.Partitions[3].Replicas, []int32{3, 1, 2}) && d.Partitions[3].Leader == 3
	})
	n1.prints("cluster balance --dry-run", "PARTITION")

	// Something to balance.
	n1.do("cluster", "move", "orders/0", "orders/1", "orders/2", "orders/3", "orders/4", "orders/5", "--to", "n1,n2,n3")
	until(t, "n1 leads half of all", func() bool { return c.leads("orders")[1] >= 6 })
	for range 2 { // the first one has moved nothing
		n1.prints("cluster balance --dry-run", "orders-")
	}
	n1.do("cluster", "balance")
	until(t, "three nodes lead 4 partitions each", func() bool { return slices.Equal(c.leads("orders")[1:], []int{4, 4, 4}) })

	c.add().begin()
	n1.prints("cluster add n4", "n4 has joined")
	until(t, "four nodes have 9 replicas each", func() bool { return slices.Equal(c.holds("orders")[1:], []int{9, 9, 9, 9}) })
	until(t, "four nodes lead 3 partitions each", func() bool { return slices.Equal(c.leads("orders")[1:], []int{3, 3, 3, 3}) })
	c.nodes[4].prints("cluster health --wait 60s", "healthy: 4 nodes")
	tr.heals()
	tr.gap("the manual's commands", moveGap)
	tr.judge()
	c.stopAll()
}
