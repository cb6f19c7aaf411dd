package upgrade

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestTieringIsRefusedUntilEveryNodeIsUpgraded(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, store := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 2}), "--tier=file://"+harness.WorkDir(t)
	upgraded, old := c.Nodes[1], c.Nodes[2]
	upgraded.Args, old.Wrap = append(upgraded.Args, store), harness.AsReleased(t)
	c.StartAll()
	c.Create("orders", 1, 2)
	enable := []string{"topic", "alter", "orders", "-c", "remote.storage.enable=true", "--bootstrap-server", upgraded.Kafka}
	harness.ExpectExit(t, 1, "", enable...) // in the words of whichever node is asked
	old.Stop()
	old.Args, old.Wrap = append(old.Args, store), nil
	old.Start()
	c.AwaitInSync("orders", 1, 2)
	harness.ExpectExit(t, 0, "", enable...)
}
