package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestCommandsTellWhatAHostRefusesOrHolds(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	h := f.host("web-1", "--label", "role=web", "--drain", "3s").start()

	f.run(0, "", "deploy", f.topology("LOGS", f.secure), "--no-wait")
	f.run(78, "--allow-read", "deploy", f.topology("LOGS", f.secure))
	f.run(0, "was refused:\n  host web-1", "topology", "list")
	f.run(0, "version 1 does not run", "topology", "describe", "--node", "web-1")

	forbidden := f.topology("topic: lines", "topic: secret")
	f.run(0, "", "deploy", forbidden, "--no-wait")
	h.write(20)
	f.await("the host fails", func(v admin.Fleet) bool { return v.Totals.Failing == 1 && v.Ledger.Held == 20 })
	harness.MustContain(t, f.run(0, "", "deploy", forbidden), "done, 1 of 1 host updated", "something fails on 1 host", "no ACL")
	f.run(0, "not running: agent/web/sink/out on web-1", "topology", "list")
	f.run(1, "add --node HOST", "tap", "web.out")
	f.run(1, "web/sink/out", "tap", "web.typo", "--node", "web-1")

	h.Kill()
	f.Nodes[1].Stop()
	f.Nodes[1].Start()
	f.eventually("unknown", "fleet", "list", "--topology", "web")
	f.run(1, "may hold events", "fleet", "remove", "web-1")

	h.args = h.args[:len(h.args)-2] // without --allow-read
	h.start().UntilSaid("but not working yet: topology/web")
	h.Stop()
	h.args = append(h.args, "--allow-read", h.logs)
	h.start()
	f.await("the host is back", func(v admin.Fleet) bool { return v.Totals.Failing == 1 && v.Hosts[0].Stranded == 0 })
	f.run(1, "such as 20 on web-1", "undeploy", "web")
}

func TestTheClusterListsAndPurgesTheDeadLettersOfItsHosts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 3, "127.0.0.1")
	f.run(0, "", "deploy", f.topology())
	for _, name := range []string{"web-1", "web-2"} {
		h := f.host(name, "--label", "role=web")
		harness.WriteFile(t, filepath.Join(h.logs, "app.log"), strings.Repeat("x", 2000)+"\n")
	}
	harness.ExpectExit(t, 0, "", "topic", "alter", "lines", "--config", "max.message.bytes=1000", "--bootstrap-server", f.Nodes[1].Kafka, "--command-config", f.login())
	for _, h := range f.hosts {
		h.start()
	}
	f.await("both report a letter", func(v admin.Fleet) bool { return v.Hosts[0].DeadLetters+v.Hosts[1].DeadLetters == 2 })
	harness.MustContain(t, f.run(0, "", "dlq", "list"), "web/out  web-1", "web/out  web-2")
	f.run(1, "leave out --topic", "dlq", "redrive", "web/out", "--node", "web-1", "--topic", "lines")

	f.hosts[1].Stop()
	f.run(1, "the dead letters of web-2 are left out", "dlq", "list")
	f.hosts[1].start()
	f.awaitConnected(2)
	f.eventually("web-2", "dlq", "list")
	f.run(0, "", "dlq", "purge", "web/out", "--yes")
	f.await("none is left", func(v admin.Fleet) bool { return v.Hosts[0].DeadLetters+v.Hosts[1].DeadLetters == 0 })
}
