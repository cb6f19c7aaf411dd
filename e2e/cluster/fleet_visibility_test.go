package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestWhatIsWrongOnHostsShowsOnEveryNodeWithoutNamingThem(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 3, "127.0.0.1")
	for _, name := range []string{"web-1", "web-2"} {
		f.host(name, "--label", "role=web").start()
	}
	// The sinks may not write, so each host fills its channel and then stops reading.
	f.run(0, "", "deploy", f.topology("topic: lines", "topic: secret", "{type: file}", "{type: file, capacity: 100, transactionCapacity: 100}"), "--no-wait")
	f.hosts[0].write(1)
	f.hosts[1].write(50_000)
	f.await("both fail, and one is behind", func(v admin.Fleet) bool {
		return v.Totals.Failing == 2 && v.Hosts[1].UnreadBytes > 100_000 && v.Hosts[1].Fill == 1
	})

	f.eventually("agent/web/sink/out", "topology", "describe", "web")
	f.eventually("web-1,web-2", "topology", "describe", "web")
	harness.MustContain(t, f.run(0, "", "topology", "describe", "web", "-o", "json"), `"failures"`, `"count": 2`, `"agentStatus"`)
	f.run(0, filepath.Join(f.hosts[1].logs, "app.log"), "topology", "files", "--node", "web-2")
	f.run(0, "use --node for their files", "topology", "files", "web")
	f.run(0, "unread bytes", "fleet", "describe", "web-2")
	f.run(2, "want one of backlog", "fleet", "list", "--sort", "size")
	if list := f.run(0, "FILL", "fleet", "list", "--sort", "fill"); strings.Index(list, "web-2") > strings.Index(list, "web-1") {
		t.Errorf("the host with the full channel is not first:\n%s", list)
	}
	for _, node := range f.Others() {
		client, err := admin.NewClient(node.Data)
		harness.Must(t, err)
		harness.Until(t, node.Name()+" has the metrics", func() bool {
			text, err := client.Raw(t.Context(), "/metrics")
			return err == nil && harness.SumOfSamples(string(text), "sluice_fleet_max_unread_bytes") > 100_000 &&
				harness.SumOfSamples(string(text), "sluice_fleet_max_channel_fill_ratio") == 1 &&
				harness.SumOfSamples(string(text), "sluice_fleet_max_disk_used_ratio") > 0
		})
	}
}
