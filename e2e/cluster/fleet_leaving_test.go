package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

// acl allows or removes the hosts' right to write.
func (f *edgeFleet) acl(verb ...string) {
	f.T.Helper()
	args := slices.Concat([]string{"acl"}, verb, []string{"edge", "write", "--topic", "later", "--bootstrap-server", f.Nodes[1].Kafka, "--command-config", f.login()})
	harness.ExpectExit(f.T, 0, "", args...)
}

func TestAnEphemeralHostSaysWhatStaysAndTheLedgerKeepsIt(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	f.Create("later", 1, 1)
	f.run(0, "", "deploy", f.topology("topic: lines", "topic: later"))
	token := f.newToken("--ephemeral", "--principal", "User:edge")
	h := f.host("spot", "--label", "role=web", "--token-file", token, "--drain", "4s").start()
	h.write(40)
	f.await("it holds the lines", func(v admin.Fleet) bool { return v.Ledger.Held == 40 })
	h.write(2)
	if h.Terminate(); h.ExitCode() != 1 || h.Said("42 events were not delivered") != 1 {
		t.Fatalf("exit code %d, want 1 for 42 events:\n%s", h.ExitCode(), h.Messages())
	}
	f.eventually("it has left, and 42 events stayed", "fleet", "list")
	f.Nodes[1].Kill() // the report was stored before the host exited
	f.Nodes[1].Start()
	f.eventually("it has left, and 42 events stayed", "fleet", "list")
	f.run(1, "42 events not delivered", "fleet", "remove", "spot")
	f.run(0, "", "fleet", "remove", "spot", "--force")
	harness.MustContain(t, f.run(0, "", "fleet", "list"), "received 42", "unaccounted 42", "1 removed host; 42 events")

	f.acl("allow")
	h.args = append(h.args, "--drain", "30s")
	h.start()
	f.awaitConnected(1)
	h.write(8)
	h.Stop()
	f.await("all is delivered, and counted once", func(v admin.Fleet) bool {
		return v.Totals.Left == 1 && v.Removed.Hosts == 0 && v.Ledger.Received == 50 && v.Ledger.Delivered == 50 && v.Topics["later"] == 50
	})
}

func TestARemovedAgentDeliversItsBacklogAcrossAKill(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	f.Create("later", 1, 1)
	h := f.host("web-1", "--label", "role=web", "--drain", "5m").start()
	f.awaitConnected(1)
	forbidden := f.topology("topic: lines", "topic: later")
	f.run(0, "User:edge has no ACL to write", "plan", forbidden)
	f.run(0, "", "deploy", forbidden)
	h.write(30)
	undeploy := harness.Start(t, filepath.Join(f.Dir, "undeploy"), harness.Command(nil, "undeploy", "web", "--server", f.Nodes[1].Data))
	undeploy.UntilSaid("30 events left to deliver on 1 host")
	h.Kill()
	h.write(5) // its source has stopped
	h.start()
	f.acl("allow")
	f.await("the backlog has arrived, and the agent is gone", func(v admin.Fleet) bool {
		return v.Topics["later"] == 30 && v.Ledger.Received == 30 && v.Totals.Connected == 1 && len(v.Hosts[0].Topologies) == 0
	})
	if undeploy.ExitCode() != 0 {
		t.Error(undeploy.Messages())
	}
}

func TestAnUndeployFailsIfItLeavesEventsUndeliveredOrLinesUnread(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	h := f.host("web-1", "--label", "role=web", "--drain", "2s").start()
	f.awaitConnected(1)
	f.run(0, "", "deploy", f.topology("topic: lines", "topic: secret", "{type: file}", "{type: memory, capacity: 100}"))
	h.write(5000)
	f.await("it is behind", func(v admin.Fleet) bool { return v.Hosts[0].UnreadBytes > 0 && v.Ledger.Held >= 100 })
	harness.MustContain(t, f.run(1, "", "undeploy", "web"), "events became dead letters", "of files stayed unread")
	f.run(0, "bytes of its files unread", "fleet", "describe", "web-1")
}

func TestALeavingHostReadsWhatItsSourcesWereWaitingFor(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const taildir = `type: taildir, filegroups: {app: "LOGS/${host:name}/app.log"}`
	f := newEdgeFleet(t, 1, "127.0.0.1")
	token := f.newToken("--ephemeral", "--principal", "User:edge")
	logs := filepath.Join(f.Dir, "logs")
	start := func(name string, replacements ...string) *edgeHost {
		f.run(0, "", "deploy", f.topology(replacements...), "--no-wait")
		h := f.host(name, "--label", "role=web", "--token-file", token, "--allow-write", logs).start()
		f.eventually(fmt.Sprint("web@", len(f.hosts)), "fleet", "describe", name)
		return h
	}
	h := start("multiline", "batchSize: 100", "multiline: true, multilinePattern: '^ ', multilinePatternBelong: previous, multilineEventTimeoutSeconds: 0")
	h.write(3)
	h.Stop()
	h = start("spool", taildir, `type: spooldir, pollDelay: 600000, spoolDir: "`+logs+`/${host:name}"`)
	h.write(3)
	h.Stop()
	h = start("missing", "/app.log", "/none/app.log")
	if h.Terminate(); h.ExitCode() != 1 {
		t.Errorf("exit code %d, want 1 for a source that fails:\n%s", h.ExitCode(), h.Messages())
	}
	f.eventually("it has left, and source log fails", "fleet", "list")
	f.awaitLines()
}

func TestAnUndeployFailsIfAHostLeavesWithItsBacklog(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	f.run(0, "", "deploy", f.topology("topic: lines", "topic: secret"))
	h := f.host("spot", "--label", "role=web", "--token-file", f.newToken("--ephemeral"), "--drain", "8s").start()
	h.write(30)
	f.await("it holds the lines", func(v admin.Fleet) bool { return v.Ledger.Held == 30 })
	undeploy := harness.Start(t, filepath.Join(f.Dir, "undeploy"), harness.Command(nil, "undeploy", "web", "--server", f.Nodes[1].Data))
	undeploy.UntilSaid("30 events left to deliver")
	if h.Terminate(); undeploy.ExitCode() != 1 || undeploy.Said("such as 30 on spot") == 0 {
		t.Errorf("want exit code 1 for 30 events:\n%s", undeploy.Messages())
	}
}

func TestARenamedOrReimagedHostJoins(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	f.run(0, "", "deploy", f.topology("${host:name}", "web-1"))
	h := f.host("web-1", "--label", "role=web").start()
	h.write(20)
	f.awaitLedger()
	h.Stop()
	f.await("it is stopped", func(v admin.Fleet) bool { return v.Totals.Stopped == 1 && v.Hosts[0].Health == "ok" })

	clone := slices.Concat(h.args, []string{"--host-name", "web-3", "--data", h.data + "-clone"})
	harness.CopyDir(t, h.data, h.data+"-clone")
	h.args = append(h.args, "--host-name", "web-2")
	harness.ExpectExit(t, 78, "pass --host-name web-1", append(slices.Clone(h.args), "--token-file", filepath.Join(f.Dir, "none"))...)
	h.start().write(20)
	f.await("it has its new name", func(v admin.Fleet) bool { return len(v.Hosts) == 1 && v.Hosts[0].Name == "web-2" })
	f.awaitLedger()
	harness.ExpectExit(t, 78, "has a cloned disk", clone...)

	h.Kill()
	harness.Must(t, os.RemoveAll(h.data))
	harness.Must(t, os.Remove(filepath.Join(h.logs, "app.log")))
	h.start().write(20)
	if duplicates := f.awaitLines(); duplicates != 0 {
		t.Errorf("%d lines are in the topic twice", duplicates)
	}
	f.awaitLedger()
}

func TestAPlanFindsWhatHostsWouldRefuse(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 3, "127.0.0.1")
	f.host("web-1", "--label", "role=web", "--allow-read", "/srv/sluice-test").start()
	f.host("web-2", "--label", "role=web").start()
	f.host("web-3", "--label", "role=web").start()
	f.awaitConnected(3)
	f.run(0, "hosts: +3", "plan", f.topology())
	f.run(78, "error: host web-2 and 1 more: ", "plan", f.topology("LOGS/${host:name}", "/srv/sluice-test"))
	f.run(0, "acl allow User:edge write --topic for-web-3", "plan", f.topology("topic: lines", "topic: 'for-${host:name}'"))
}

func TestUndeployKeepsInputThatFoundNoRoom(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	f.host("web-1", "--label", "role=web", "--allow-exec", "--drain", "2s").start()
	f.awaitConnected(1)
	f.run(0, "", "deploy", "--no-wait", f.topology("topic: lines", "topic: forbidden", "{type: file}", "{type: memory, capacity: 100}",
		`taildir, filegroups: {app: "LOGS/${host:name}/app.log"}`, "exec, command: seq 130"))
	f.await("the command's output is read", func(v admin.Fleet) bool { return v.Ledger.Received >= 100 })
	f.run(1, "130 events became dead letters", "undeploy", "web")
}

func TestPlanChecksTheACLsOfAgentsOnNodes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	f.run(0, "User:agent-central has no ACL to write Topic:lines", "plan",
		f.topology("type: logger", `type: kafka, kafka: {bootstrap.servers: "this-node:9092", topic: lines}`))
}
