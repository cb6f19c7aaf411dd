package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// untilWaitsFor waits until the node's log and sluice health both have the words.
func untilWaitsFor(t *testing.T, n *harness.Node, data, words string) {
	t.Helper()
	n.UntilSaid(words)
	harness.Until(t, "sluice health says "+words, func() bool {
		out, _, code := harness.Call(t, "health", "--server", data)
		return code == 1 && strings.Contains(out, words)
	})
}

func TestABrokerNamesTheSettingThatOpensTheSoleVotersPort(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir, nodes := harness.WorkDir(t), kraftNodes(t, 1, "broker,controller", "broker")
	shared := kraftQuorum(nodes, true) + "listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT\ninter.broker.listener.name=CLIENT\n"
	voter, broker := nodes[0], nodes[1]
	voter.begin(t, dir, shared)
	voter.MustBeReady()
	broker.begin(t, dir, shared)
	untilWaitsFor(t, broker.Node, filepath.Join(dir, "2"), "SLUICE_BOOTSTRAP=n1")
	voter.Stop()
	voter.begin(t, dir, shared, "--bootstrap", "n1")
	broker.MustBeReady()
}

func TestNodesWithoutBootstrapSayThatNoneHasACluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 2})
	for _, m := range c.Nodes[1:] {
		m.Args = nil
		m.Begin()
	}
	untilWaitsFor(t, c.Nodes[2].Is(), c.Nodes[2].Data, "the same --bootstrap (SLUICE_BOOTSTRAP), such as n1,n2")
}

func TestANodeWithAnotherKeySaysSo(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 2})
	for _, m := range c.Nodes[1:] {
		key := filepath.Join(c.Dir, m.Name()+".key")
		harness.WriteFile(t, key, "a secret that only "+m.Name()+" has")
		m.Args = append(m.Args, "--cluster-key", key)
		m.Begin()
	}
	untilWaitsFor(t, c.Nodes[2].Is(), c.Nodes[2].Data, "every node needs the same --cluster-key")
}
