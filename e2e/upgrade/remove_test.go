package upgrade

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestTheCommandOfTheReleaseRemovesANodeWithDeadLettersOnlyWithAbandon(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	binary := harness.LastRelease(t).Binary(t)
	c := harness.NewCluster(t, harness.ClusterSettings{})
	holder := leaveDeadLetters(t, c)
	other := c.Others(holder)[0]
	remove := func(flags ...string) (output, state string, err error) {
		args := append([]string{"cluster", "remove", holder.Name(), "--server", "http://" + other.HTTP}, flags...)
		out, err := exec.CommandContext(t.Context(), binary, args...).CombinedOutput()
		t.Logf("%v: %s", flags, out)
		return string(out), describeNode(other, holder.Name()).State, err
	}
	if _, state, err := remove("--wait", "1s"); err == nil || state != "alive" {
		t.Fatalf("without --abandon: got %v, and the node is %s; want a failure that changes nothing", err, state)
	}
	if out, state, err := remove("--wait", "60s", "--abandon"); err != nil || state != "gone" || !strings.Contains(out, "dead letters") {
		t.Fatalf("with --abandon: got %v, and the node is %s; want it gone, and its letters named", err, state)
	}
	c.StopAll()
}

// leaveDeadLetters undeploys an agent with events in a memory channel, and returns its node.
func leaveDeadLetters(t *testing.T, c *harness.Cluster) (holder *harness.Member) {
	file := filepath.Join(t.TempDir(), "stuck.conf")
	harness.WriteFile(t, file, `a.sources = r
a.channels = c
a.sources.r.type = org.apache.flume.source.StressSource
a.sources.r.maxTotalEvents = 20
a.sources.r.channels = c
a.channels.c.type = memory
`)
	holder = c.Nodes[1]
	holder.Do("deploy", file, "--no-wait")
	harness.Until(t, "a node holds the events", func() bool {
		holder = c.Nodes[1+holder.Number%3]
		return strings.Contains(holder.Is().Get("/api/v1/status"), `"held":20`)
	})
	harness.Call(t, "undeploy", "stuck", "--server", "http://"+holder.HTTP) // its exit code may report the letters
	harness.Until(t, "they are dead letters", func() bool { return strings.Contains(holder.Is().Get("/api/v1/status"), `"letters":20`) })
	return holder
}
