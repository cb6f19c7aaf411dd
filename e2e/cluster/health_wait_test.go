package cluster

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func wantNextStopDelayed(asked *harness.Member, text string) {
	t := asked.C.T
	t.Helper()
	out, errs, code := harness.Call(t, "cluster", "health", "--wait", "1ms", "--server", "http://"+asked.HTTP)
	if code != 1 || !strings.Contains(out, text) || strings.Contains(out, "drained") {
		t.Errorf("%s answers with exit code %d, want 1 and %q, and no drain:\n%s%s", asked.Name(), code, text, out, errs)
	}
}

func TestTheNextStopWaitsForANodeThatWasJustKilledOrFrozen(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	asked, other := c.Nodes[1], c.Nodes[2]
	asked.Do("cluster", "health", "--wait", "1m")
	other.Pause()
	wantNextStopDelayed(asked, "n2")
	other.Resume()
	asked.Do("cluster", "health", "--wait", "1m")

	other.Kill()
	other.Begin()
	asked.Do("cluster", "health", "--wait", "1m")
	other.Do("health")
}

func TestTheNextStopWaitsForANodeThatIsStillStopping(t *testing.T) {
	tier.Long(t)
	store := hangingBucket(t)
	c := harness.NewCluster(t, harness.ClusterSettings{Args: []string{"--tier", store.url, "--tier-backup", "--drain", "2m"}})
	c.Create("orders", 3, 3)
	c.Nodes[1].Do("cluster", "health", "--wait", "1m")
	store.down()
	defer store.up()
	stopping := c.Nodes[2].Took()
	beginStop(stopping)
	wantNextStopDelayed(c.Nodes[1], "n2")
	wantNextStopDelayed(c.Nodes[2], "node n2 is stopping")
	store.up()
	wantCleanExit(stopping)
}
