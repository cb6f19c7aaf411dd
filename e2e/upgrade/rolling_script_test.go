package upgrade

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// The script was written for d669fc4d, where a restart ended a drain and health ignored links.
// It first upgrades the cluster, and then restarts it again with the drains that it has left.
func TestAScriptThatDrainsRestartsAndWaitsRunsToItsEndWithAPausedLink(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	source := harness.Standalone(t)
	source.Start()
	source.C.Create("copied", 1, 1)

	c := startReleased(t, harness.ClusterSettings{})
	first := c.Nodes[1]
	traffic := c.Begin(harness.Choices(t, 1501), "orders", 6, 3)
	c.Create("pairs", 3, 2)
	first.Do("link", "create", "old", "--from", source.Kafka)
	first.Do("link", "pause", "old")

	for range 2 {
		for _, m := range c.Nodes[1:] {
			drainRestartAndWait(t, m)
			traffic.Flows(100)
		}
	}
	traffic.Judge()

	harness.Until(t, "the wait prints the paused link", func() bool {
		return strings.Contains(first.Do("cluster", "health", "--wait", harness.StillMax.String()), "the link is paused")
	})
	harness.ExpectExit(t, 1, "the link is paused", "cluster", "health", "--wait", "1s", "--all", "--server", first.Data)
	harness.ExpectExit(t, 1, "node n3 is drained", "cluster", "health", "--server", first.Data)
	harness.ExpectExit(t, 0, "node n1 is drained", "health", "--live", "--server", first.Data)
	c.StopAll()
}

// nodeInfo is what a script reads of a node in sluice cluster info.
type nodeInfo struct {
	Name, State string
	Fallback    bool
}

func describeNode(asked *harness.Member, name string) nodeInfo {
	var info struct{ Nodes []nodeInfo }
	asked.Ask(&info, "cluster", "info")
	for _, n := range info.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nodeInfo{}
}

func drainRestartAndWait(t *testing.T, m *harness.Member) {
	t.Helper()
	m.Do("cluster", "drain", m.Name(), "--wait", harness.StillMax.String())
	drained := describeNode(m, m.Name())
	if drained.State != "draining" || drained.Fallback {
		t.Errorf("after its drain the node is %+v", drained)
	}
	upgrade(m)
	m.Do("cluster", "health", "--wait", harness.StillMax.String())
}
