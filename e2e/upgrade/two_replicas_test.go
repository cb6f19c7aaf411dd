package upgrade

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func upgradeInTurn(c *harness.Cluster, ledger *harness.Ledger) {
	for _, m := range c.Others() {
		upgrade(m)
		m.Do("cluster", "health", "--wait", harness.StillMax.String())
		ledger.Write()
	}
}

// stopInTurn waits only as the manual's rolling restart does.
func stopInTurn(c *harness.Cluster, ledger *harness.Ledger) {
	for _, m := range c.Others() {
		m.Do("cluster", "health", "--wait", harness.StillMax.String())
		m.Stop()
		ledger.Write()
		ledger.Check()
		m.Start()
	}
}

func TestTwoReplicasOfTheReleaseGetAThirdVoter(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startReleased(t, harness.ClusterSettings{Args: harness.TwoReplicaArgs()})
	ledger := c.NewLedger("ledger", 2)
	ledger.Write()
	c.AwaitCopies("ledger", harness.Coordinators, 2)
	upgradeInTurn(c, ledger)
	ledger.AwaitLayout(2, 3)
	stopInTurn(c, ledger)
}

// The release's default there was two replicas.
func TestAClusterOfTwoOfTheReleaseOpensWholeAndGrowsToThree(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startReleased(t, harness.ClusterSettings{Nodes: 2, Args: harness.CoordinatorArgs()})
	ledger := c.NewLedger("ledger", 2)
	ledger.Write()
	upgradeInTurn(c, ledger)
	ledger.AwaitLayout(2, 2)
	ledger.Check()
	c.Nodes[1].Do("topic", "create", "later", "--partitions", "2")
	c.AwaitInSync("later", 2, 1)

	c.Add().Start()
	ledger.AwaitLayout(2, 3)
	stopInTurn(c, ledger)
}
