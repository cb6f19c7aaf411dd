package cluster

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

var (
	stopNode = (*harness.Member).Stop
	killNode = (*harness.Member).Kill
	loseDisk = (*harness.Member).LoseDisk
)

func TestTwoReplicasTakeRecordsWhileEachNodeIsStoppedOrKilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	verifyTwoReplicas(t, 3, stopNode, killNode)
}

func TestTwoReplicasTakeRecordsWhileEachDiskIsLost(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	verifyTwoReplicas(t, 3, loseDisk)
}

func TestTwoReplicasOnFourNodesTakeRecordsWhileEachIsDown(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	verifyTwoReplicas(t, 4, stopNode, killNode, loseDisk)
}

// verifyTwoReplicas takes each node down in each way, under sluice verify.
func verifyTwoReplicas(t *testing.T, nodes int, outages ...func(*harness.Member)) {
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: nodes, Args: harness.TwoReplicaArgs()})
	v := harness.StartVerify(t, c.Admin(), "--replicas", "2", "--partitions", "6", "--bootstrap-server", strings.Join(c.Seeds(), ","))
	ledger := c.NewLedger("ledger", 2)
	ledger.Write()
	for _, takeDown := range outages {
		for _, m := range c.Others() {
			m.Do("cluster", "health", "--wait", harness.StillMax.String())
			takeDown(m)
			v.AwaitWrites()
			ledger.Write()
			m.Start()
		}
	}
	c.AwaitInSync("verify", 6, 2)
	c.AwaitInSync("__consumer_offsets", harness.Coordinators, 2)
	c.AwaitInSync("__transaction_state", harness.Coordinators, 2)
	ledger.AwaitLayout(2, 3)
	ledger.Check()
	r := mustPassAfterAnOutage(t, v)
	totals.Records(r.Acknowledged, r.Lost)
}
