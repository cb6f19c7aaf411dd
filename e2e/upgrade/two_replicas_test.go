package upgrade

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// startWithoutThirdVoters starts a cluster on the last release that has none.
func startWithoutThirdVoters(t *testing.T, settings harness.ClusterSettings) *harness.Cluster {
	released := harness.ReleaseBefore(t, harness.SixthRelease+1).Wrap(t)
	c := harness.PrepareCluster(t, settings)
	for _, m := range c.Others() {
		m.Wrap = released
	}
	c.StartAll()
	return c
}

func upgradeInTurn(c *harness.Cluster, ledger *harness.Ledger) {
	for _, m := range c.Others() {
		m.Stop()
		m.Wrap = nil
		m.Start()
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
	c := startWithoutThirdVoters(t, harness.ClusterSettings{Args: harness.TwoReplicaArgs()})
	ledger := c.NewLedger("ledger", 2)
	ledger.Write()
	c.AwaitCopies("ledger", harness.Coordinators, 2)
	upgradeInTurn(c, ledger)
	ledger.AwaitLayout(2, 3)
	stopInTurn(c, ledger)
}

// The first release stops at the record that enables third voters.
func TestThirdVotersRaiseTheFormatOnlyAfterTheLastUpgrade(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	last := c.Nodes[3]
	last.Wrap = harness.AsReleased(t)
	c.StartAll()
	c.Create("orders", 1, 2) // asks for third voters, and must do without
	for _, m := range c.Others() {
		if !hasFormat(m, "1") {
			t.Errorf("%s has left format 1 beside a node of the release", m.Name())
		}
	}

	last.Stop()
	last.Wrap = nil
	last.Start()
	for _, m := range c.Others() {
		harness.Until(t, m.Name()+" has format 3", func() bool { return hasFormat(m, "3") })
	}
}

// The release's default there was two replicas.
func TestAClusterOfTwoOfTheReleaseOpensWholeAndGrowsToThree(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startWithoutThirdVoters(t, harness.ClusterSettings{Nodes: 2, Args: harness.CoordinatorArgs()})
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
