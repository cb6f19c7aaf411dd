package cluster

import (
	"crypto/rand"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// standing is what cluster info says of a node.
type standing struct {
	State             string
	Leaders, Replicas int
}

// standings are those of all nodes as this one sees them, by number from 1.
func standings(m *harness.Member) []standing {
	m.C.T.Helper()
	var info struct{ Nodes []standing }
	m.Ask(&info, "cluster", "info")
	return append([]standing{{}}, info.Nodes...)
}

// holds counts the replicas of a topic on each node, by its number.
func holds(c *harness.Cluster, topic string) []int {
	c.T.Helper()
	counts := make([]int, len(c.Nodes))
	harness.Until(c.T, "a node tells of "+topic, func() bool {
		d, err := c.Topic(c.Admin(), topic)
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
func prints(m *harness.Member, line string, words ...string) {
	t := m.C.T
	t.Helper()
	out := m.Do(strings.Fields(line)...)
	t.Logf("sluice %s\n%s", line, out)
	harness.MustContain(t, out, words...)
}

// The manual's cluster commands, while records are written to nodes that share a secret.
// TestDocsRun runs them as they are printed, without load.
func TestTheManualsClusterCommandsWorkUnderLoad(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	harness.WriteFile(t, key, rand.Text()+rand.Text()+"\n")
	c := harness.PrepareCluster(t, harness.ClusterSettings{Args: []string{"--cluster-key", key}})
	harness.Describes.Store(t.Name(), c.Describe)
	for _, m := range c.Nodes[1:] {
		m.Begin() // to wait for them is up to the first command
	}
	n1 := c.Nodes[1]
	prints(n1, "cluster health --wait 60s", "healthy: 3 nodes")
	prints(n1, "topic create orders --partitions 6 --replicas 3")
	prints(n1, "cluster info", c.Seeds()...)
	c.AwaitInSync("orders", 6, 3)
	tr := c.WriteTo(harness.Choices(t, 2160), "orders", 6, 3)

	prints(n1, "cluster drain n2")
	if is := standings(n1)[2]; is.State != "draining" || is.Leaders != 0 || is.Replicas < 6 {
		t.Errorf("n2 after the drain: %+v, want it draining, with its replicas and no leader", is)
	}
	harness.Until(t, "clients are told that n2 leads nothing", func() bool { return c.Leads("orders")[2] == 0 })

	prints(n1, "cluster drain n2 --off")
	prints(n1, "scale topic orders --partitions 12", "12 partitions")
	harness.Until(t, "n2 leads again", func() bool { return standings(n1)[2].State == "alive" && c.Leads("orders")[2] > 0 })
	c.AwaitInSync("orders", 12, 3)
	tr.Load.Grow(12)
	tr.Partitions = 12
	tr.Heals()

	prints(n1, "cluster move orders/3 --to n3,n1,n2")
	harness.Until(t, "orders-3 is on all three nodes, and n3 leads", func() bool {
		d, err := c.Topic(c.Admin(), "orders")
		return err == nil && slices.Equal(d.Partitions[3].Replicas, []int32{3, 1, 2}) && d.Partitions[3].Leader == 3
	})
	prints(n1, "cluster balance --dry-run", "PARTITION")

	// Something to balance.
	n1.Do("cluster", "move", "orders/0", "orders/1", "orders/2", "orders/3", "orders/4", "orders/5", "--to", "n1,n2,n3")
	harness.Until(t, "n1 leads half of all", func() bool { return c.Leads("orders")[1] >= 6 })
	for range 2 { // the first one has moved nothing
		prints(n1, "cluster balance --dry-run", "orders-")
	}
	n1.Do("cluster", "balance")
	// Traffic comes before counts, and the new partitions have had less. TestWithoutTrafficABalanceIsExactOrFails has the exact counts.
	between := func(counts []int, least, most int) bool {
		return slices.Min(counts[1:]) >= least && slices.Max(counts[1:]) <= most
	}
	harness.Until(t, "three nodes lead about 4 partitions each", func() bool { return between(c.Leads("orders"), 3, 5) })

	c.Add().Begin()
	prints(n1, "cluster add n4", "n4 has joined")
	harness.Until(t, "four nodes have about 9 replicas each", func() bool { return between(holds(c, "orders"), 7, 11) })
	harness.Until(t, "four nodes lead about 3 partitions each", func() bool { return between(c.Leads("orders"), 2, 5) })
	prints(c.Nodes[4], "cluster health --wait 60s", "healthy: 4 nodes")
	tr.Heals()
	tr.Gap("the manual's commands", moveGap)
	tr.Judge()
	c.StopAll()
}
