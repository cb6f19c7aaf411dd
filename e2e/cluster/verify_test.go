package cluster

import (
	"os"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// mustPassAfterAnOutage ends the run. It must have felt an outage, and found nothing wrong.
func mustPassAfterAnOutage(t *testing.T, v *harness.VerifyRun) harness.VerifyResult {
	t.Helper()
	v.AwaitWrites()
	r, code := v.Interrupt()
	if code != 0 || r.Verdict != "passed" || !r.Interrupted || r.Acknowledged == 0 || r.Found != r.Acknowledged || r.SlowestAckSeconds < 0.3 {
		t.Errorf("exit code %d: %+v", code, r)
	}
	return r
}

func TestVerifyPassesOnThreeNodesUnderChaos(t *testing.T) {
	tier.Long(t)
	verifyUnderChaos(t, "kill-node NODE --for 1s", "partition NODE --for 2s")
}

func TestVerifyPassesUnderEveryOtherFaultOfANode(t *testing.T) {
	tier.Full(t)
	verifyUnderChaos(t, "pause-node NODE --for 4s", "drop NODE --percent 30 --for 3s", "delay NODE --delay 300ms --jitter 100ms --for 3s",
		"slow-disk NODE --delay 200ms --for 3s", "fill-disk NODE --for 3s", "shift-clock NODE --offset 1h --for 3s",
		"partition NODE --one-way --for 3s", "kill-node n1 n2 n3 --for 1s")
}

// verifyUnderChaos injects the faults one after another. NODE is the leader of a partition.
func verifyUnderChaos(t *testing.T, faults ...string) {
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("verify", 3, 3)
	v := harness.StartVerify(t, c.Admin(), "--bootstrap-server", strings.Join(c.Seeds(), ","))
	for i, fault := range faults {
		victim := c.Leader("verify", int32(i%3))
		c.Others(victim)[0].Do(strings.Fields("chaos " + strings.Replace(fault, "NODE", victim.Name(), 1))...)
		c.AwaitInSync("verify", 3, 3)
		v.AwaitWrites()
	}
	r := mustPassAfterAnOutage(t, v)
	totals.Records(r.Acknowledged, r.Lost)
}

// A node that is restored from an older copy of its disk has dropped acknowledged records.
func TestVerifyCatchesANodeThatWentBackToAnOlderDisk(t *testing.T) {
	tier.Full(t)
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: 1})
	n := c.Nodes[1]
	v := harness.StartVerify(t, c.Admin(), "--bootstrap-server", n.Kafka)
	n.Stop()
	older := n.Data + ".older"
	if err := os.CopyFS(older, os.DirFS(n.Data)); err != nil {
		t.Fatal(err)
	}
	n.Start()
	v.AwaitWrites()
	n.Stop()
	// Without its owner file the copy passes for a volume snapshot, and does not wait for peers.
	if err := os.Remove(older + "/node"); err != nil {
		t.Fatal(err)
	}
	n.Data = older
	n.Start()
	v.AwaitWrites()
	if r, code := v.Interrupt(); code != 1 || r.Verdict != "failed" || r.Lost == 0 || r.Found+r.Lost != r.Acknowledged {
		t.Errorf("exit code %d: %+v", code, r)
	}
}
