package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestTwentyHostsInNamespacesDeliverEveryLineOnce(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	network := harness.NewMachines(t)
	hostsDeliverEveryLineOnce(newEdgeFleet(t, 3, network.Addr(254)), 20, time.Minute, network.Add)
}

func TestEdgeHostsDeliverEveryLineOnce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	hostsDeliverEveryLineOnce(newEdgeFleet(t, 3, "127.0.0.1"), 3, 0, func(int) []string { return nil })
}

func hostsDeliverEveryLineOnce(f *edgeFleet, count int, outage time.Duration, machine func(int) []string) {
	t := f.T
	for i := 1; i <= count; i++ {
		h := f.host(fmt.Sprintf("web-%02d", i), "--label", "role=web")
		h.wrap = machine(i)
		h.start()
	}
	web, other := f.hosts[:count], f.host("db-1", "--label", "role=db").start()
	f.awaitConnected(count + 1)
	stop := task.Background(t.Context(), func(writing context.Context) {
		for ; writing.Err() == nil; time.Sleep(100 * time.Millisecond) {
			for _, h := range web {
				h.write(10)
			}
		}
	})
	defer stop()

	f.run(0, fmt.Sprintf("done, %d of %[1]d hosts updated", count), "deploy", f.topology(), "--rollout", "1,10%,100%", "--soak", "2s", "--timeout", "2m")
	bad := f.topology("topic: lines", "topic: '${host:label.none}'")
	harness.MustContain(t, f.run(78, fmt.Sprintf("hosts: +0 ~%d -0 =0", count), "plan", bad), "the host has no label none")
	f.run(78, fmt.Sprintf("rolled back after 1 of %d hosts: host web-01", count), "deploy", bad, "--rollout", "1,10%,100%", "--timeout", "2m")
	harness.MustContain(t, f.run(0, "", "topology", "history", "web"), "rolled back to 1", "User:admin")
	if outage > 0 { // this one starts, and fails with its first events
		f.run(78, "after 1 of 20 hosts: host web-01: agent/web/sink/out: User:edge has no ACL", "deploy", f.topology("topic: lines", "topic: secret"), "--rollout", "1,100%")
	}
	for _, h := range web[1:] {
		if h.Said("cannot run a version")+h.Said("no ACL") > 0 {
			t.Errorf("%s got a bad version:\n%s", h.name, h.Messages())
		}
	}
	for _, m := range f.Others() {
		f.eventually("agent/web/sink/out", "actor", "tree", "--node", "web-02", "--server", m.Data)
	}

	web[0].Kill()
	web[0].start()
	for _, m := range f.Others() {
		m.Kill()
	}
	back := time.After(outage)
	for i := 1; i < count; i += 2 {
		web[i].Kill()
		harness.ExpectExit(t, 0, "agent web ", "topology", "describe", "web", "--server", web[i].start().data)
	}
	<-back
	f.StartAll()
	f.awaitConnected(count + 1)
	web[count-1].Kill()
	f.Nodes[3].Kill()
	web[count-1].start()
	stop()
	if duplicates := f.awaitLines(); duplicates != 0 {
		t.Errorf("%d lines are in the topic twice", duplicates)
	}
	f.awaitLedger()
	if other.Said("topology deployed") > 0 {
		t.Errorf("a host with other labels got the topology:\n%s", other.Messages())
	}
}

func TestARolloutGoesOnWithTheNextController(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	f := newEdgeFleet(t, 3, "127.0.0.1")
	for _, name := range []string{"a", "b", "away"} {
		f.host(name, "--label", "role=web").start().write(10)
	}
	f.hosts[2].Kill()
	f.awaitConnected(2)
	deploy := harness.Start(t, filepath.Join(f.Dir, "deploy"), harness.Command(nil, "deploy", f.topology(), "--rollout", "1", "--timeout", "2m", "--server", f.Nodes[1].Data))
	deploy.UntilSaid("1 of 3 hosts updated")
	var status admin.ClusterStatus
	harness.Must(t, json.Unmarshal([]byte(f.run(0, "", "cluster", "info", "-o", "json")), &status))
	f.Nodes[status.Controller].Kill()
	f.Nodes[status.Controller].Start()
	if deploy.ExitCode() != 0 || deploy.Said("done, 2 of 3 hosts updated; 1 not connected") != 1 {
		t.Fatal(deploy.Messages())
	}
	f.hosts[2].start()
	f.awaitLines()
}

func TestAHostIsToldWhyItCannotJoin(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	once, revoked := f.newToken("--max-hosts", "1"), f.newToken()
	f.run(0, "revoked", "fleet", "token", "revoke", filepath.Base(revoked))
	f.host("first", "--token-file", once).start()
	altered := func(part int) string {
		parts := strings.Split(strings.TrimSpace(harness.LinesOfFiles(t, f.token)[1]), ".")
		parts[part] = strings.Repeat("A", len(parts[part]))
		path := fmt.Sprint(f.token, part)
		harness.WriteFile(t, path, strings.Join(parts, "."))
		return path
	}
	refused := map[string]*harness.Node{}
	for want, args := range map[string][]string{
		"is not a join token":              {"--token-file", altered(0)},
		"does not know this join token":    {"--token-file", altered(2)},
		"belongs to another cluster":       {"--token-file", altered(3)},
		"is expired":                       {"--token-file", f.newToken("--ttl", "1ms"), "--host-name", "late"},
		"is used up":                       {"--token-file", once},
		"is revoked":                       {"--token-file", revoked},
		"does not allow the label role=db": {"--token-file", f.newToken("--label", "role=web"), "--label", "role=db"},
		"another host has joined as first": {"--host-name", "first"},
		"n1 is a node of the cluster":      {"--host-name", "n1"},
	} {
		h := f.host("second", args...)
		refused[want] = harness.Start(t, h.data+".stderr", harness.Command(nil, h.args...))
	}
	for want, n := range refused {
		if n.IsReady() || n.ExitCode() != 78 || n.Said(want) == 0 {
			t.Errorf("want exit code 78 and %q:\n%s", want, n.Messages())
		}
	}
	f.await("the host with the expired token is shown", func(v admin.Fleet) bool {
		return strings.Contains(fmt.Sprint(v.Refused), "{late ")
	})
}

func TestAHostThatIsClonedRestoredOrCutOffLosesNothing(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	f.run(0, "no host matches", "deploy", f.topology())
	h := f.host("web-1", "--label", "role=web").start()
	h.write(600)
	f.awaitLines()
	f.awaitLedger()
	h.Stop()
	clone, renamed := f.host("web-1", "--label", "role=web"), f.host("web-2")
	harness.CopyDir(t, h.data, clone.data)
	harness.CopyDir(t, h.data, renamed.data)
	h.start()
	harness.Until(t, "the original is connected", func() bool { return h.Said(`msg="connected to`) >= 2 })
	harness.ExpectExit(t, 78, "belongs to host web-1, not web-2", renamed.args...)
	clone.start().UntilSaid("has a cloned disk")
	f.await("the host counts as failing", func(v admin.Fleet) bool { return v.Totals.Failing == 1 })
	clone.Stop()

	// The copy never sees the next lines, and gives their positions to others.
	h.write(600)
	f.awaitLines()
	h.Kill()
	f.Nodes[1].Stop()
	harness.Must(t, os.Rename(filepath.Join(h.logs, "app.log"), filepath.Join(f.Dir, "old.log")))
	h.write(1500)
	clone.start()
	harness.Until(t, "the copy's sink has tried them", func() bool {
		out, _, _ := harness.Call(t, "topology", "describe", "--server", clone.data)
		return strings.Contains(out, "BACKOFF") && strings.Contains(out, "received 1500")
	})
	clone.Kill()
	f.Nodes[1].Start()
	clone.start()
	f.awaitLines()

	cutOff := func(said string, args ...string) (nextToken string) {
		f.run(0, "", args...)
		clone.UntilSaid(said)
		h.write(10)
		next := f.newToken("--principal", "User:edge", "--ephemeral")
		harness.Must(t, os.Rename(next, f.token))
		f.awaitLines()
		return filepath.Base(next)
	}
	cutOff("is revoked", "fleet", "token", "revoke", cutOff("was removed", "fleet", "remove", "web-1", "--force"))

	rebuilt := f.host("web-1")
	harness.ExpectExit(t, 78, "another host has joined as web-1", rebuilt.args...)
	clone.Stop()
	rebuilt.start()
}

func TestARollbackStrandsAndDeletesNothingSilently(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	h := f.host("web-1", "--label", "role=web").start()
	h.write(50)
	f.run(78, "host web-1 holds 50 events of agents or channels that it no longer has", "deploy", f.topology("topic: lines", "topic: secret"), "--soak", "1m")
	f.run(1, "--force", "fleet", "remove", "web-1")
	f.run(78, "changes its partitions", "deploy", f.topology("agents:", "topics: {lines: {partitions: 4}}\nagents:"))
	f.run(78, "deletes records", "deploy", f.topology("agents:", "topics: {lines: {configs: {retention.ms: 1000}}}\nagents:"))
	f.run(0, "", "deploy", f.topology())
	f.awaitLines()

	slow := harness.Start(t, filepath.Join(f.Dir, "deploy"), harness.Command(nil, "deploy", f.topology("batchSize: 100", "batchSize: 50"), "--soak", "1h", "--server", f.Nodes[1].Data))
	slow.UntilSaid("1 of 1 host updated")
	f.run(0, "done, 1 of 1 host updated", "topology", "rollback", "web")
	slow.UntilSaid("has replaced version")
	h.write(50)
	f.awaitLines()
	f.run(0, "", "undeploy", "web")
	h.Stop()
	f.awaitConnected(0)
	h.start()
	f.awaitConnected(1)
	f.awaitLedger()
}

func TestHostsFollowANewCertificate(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	h := f.host("web-1", "--label", "role=web").start()
	f.run(0, "", "deploy", f.topology())
	pin := func(token string) string { return filepath.Ext(harness.LinesOfFiles(t, token)[1]) }
	f.run(0, "", "fleet", "token", "revoke", filepath.Base(f.token))
	early := f.newToken()
	f.run(0, "", "fleet", "token", "revoke", filepath.Base(early))
	f.run(0, "", "fleet", "remove", "web-1", "--force")
	next := f.newToken("--principal", "User:edge")
	if pin(early) != pin(f.token) || pin(next) == pin(f.token) {
		t.Fatalf("the pins are %q, %q and %q; want a new one only when no host is left", pin(f.token), pin(early), pin(next))
	}
	h.UntilSaid("not connected to the cluster")
	h.write(50)
	harness.Must(t, os.Rename(next, f.token))
	f.awaitLines()
	f.awaitLedger()
}

func TestAHeaderNamesOnlySchemasThatTheHostAllows(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	f, out := newEdgeFleet(t, 1, "127.0.0.1"), t.TempDir()
	h := f.host("web-1", "--label", "role=web", "--allow-write", out).start()
	allowed, other := filepath.Join(h.logs, "a.avsc"), filepath.Join(f.Dir, "a.avsc")
	harness.WriteFile(t, allowed, `"string"`)
	harness.WriteFile(t, other, `"string"`)
	f.run(0, "", "deploy", f.topology(
		"batchSize: 100", "interceptors: {i: {type: regex_extractor, regex: '(.+)', serializers: s, serializers.s.name: flume.avro.schema.url}}",
		"type: kafka", "type: file_roll", `kafka: {bootstrap.servers: "this-node:9092", topic: lines}`,
		"sink.directory: "+out+", sink.serializer: org.apache.flume.sink.hdfs.AvroEventSerializer$Builder"))
	harness.WriteFile(t, filepath.Join(h.logs, "app.log"), allowed+"\n"+other+"\nfile://"+other+"\n")
	f.await("one event is written, and two are dead letters", func(v admin.Fleet) bool { return v.Ledger.Delivered == 1 && v.Ledger.DeadLettered == 2 })
	h.UntilSaid("--allow-read")
}

func TestAnEdgeTopologyIsTestedWithoutHosts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := &edgeFleet{Cluster: harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})}
	f.topology("batchSize: 100", `headers: {app: {key: "${host:label.dc}/${host:name}"}}`)
	file, text := filepath.Join(f.Dir, "web_test.yaml"), `topology: web.yaml
timeout: 2m
tests:
  - name: a line has its host as the key
    given: [{source: log, events: [one]}]
    expect: [{topic: lines, events: [{body: one, key: ams/web-1}]}]
`
	harness.WriteFile(t, file, text)
	harness.ExpectExit(t, 78, "give host.label.KEY", "test", file)
	harness.WriteFile(t, file, text+"sys: {host.name: web-1, host.label.dc: ams}\n")
	harness.ExpectExit(t, 0, "a line has its host", "test", file)
}

func TestAClusterDoesOnAHostOnlyWhatItsOwnerAllows(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	conf := filepath.Join(f.Dir, "flume.conf")
	harness.WriteFile(t, conf, "own.channels = c\nown.sinks = k\nown.channels.c.type = memory\nown.sinks.k.type = logger\nown.sinks.k.channel = c\n")
	f.host("web-1", "--label", "role=web").start()
	f.host("legacy", "--label", "role=web", "-n", "own", "-f", conf).start()
	f.awaitConnected(2)
	f.run(78, "--allow-read", "deploy", f.topology("LOGS", f.secure))
	f.run(78, "--allow-exec", "deploy", f.topology(`type: taildir, filegroups: {app: "LOGS/${host:name}/app.log"}`, "type: exec, command: date"))
	f.run(0, "hosts: +1 ~0 -0 =0", "deploy", f.topology())

	f.eventually("flume@local", "fleet", "list")
	f.eventually("tapping own/sink/k", "tap", "k", "--node", "legacy", "--for", "10ms")
	f.eventually("", "dlq", "list", "--node", "web-1")
	f.eventually("source/log", "topology", "describe", "--node", "web-1")
	f.run(0, "wrote", "debug", "bundle", filepath.Join(f.Dir, "b.zip"), "--node", "web-1", "--cpu-profile", "0")
	client, err := admin.NewClient(f.Nodes[1].Data)
	harness.Must(t, err)
	host := client.On("web-1")
	if text, err := host.Raw(t.Context(), "/api/v1/debug/definitions"); err != nil || !bytes.Contains(text, []byte("taildir")) || bytes.Contains(text, []byte("only-for-nodes")) {
		t.Errorf("the host has %s, %v; want its own agent only", text, err)
	}
	_, backup := host.Raw(t.Context(), "/api/v1/backup")
	for _, err := range []error{backup, host.Undeploy(t.Context(), "web"), client.On("legacy").KillActor(t.Context(), "agent/own")} {
		harness.MustContain(t, fmt.Sprint(err), "does not serve this to its cluster")
	}
	harness.Until(t, "the overview has web on one host", func() bool {
		overview, err := client.Overview(t.Context(), admin.OverviewQuery{})
		return err == nil && slices.ContainsFunc(overview.Agents, func(a admin.AgentState) bool { return a.Name == "web" && a.Hosts == 1 })
	})
	f.run(0, "", "undeploy", "web")
	f.eventually("0 hosts", "fleet", "list", "--topology", "web")
}

func TestANodeWithoutAKafkaListenerGetsNoPartition(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: 1})
	second := c.Add()
	second.Kafka = ""
	second.Start()
	c.Nodes[1].Do("topic", "create", "t", "--partitions", "4", "--replicas", "1")
	c.Nodes[1].Do("cluster", "balance")
	var status admin.ClusterStatus
	if c.Nodes[1].Ask(&status, "cluster", "info"); len(status.Nodes) != 2 || status.Nodes[1].Replicas != 0 {
		t.Errorf("the nodes are %+v, want no replica on n2", status.Nodes)
	}
	harness.Until(t, "n1 cannot be removed, for want of a Kafka listener", func() bool {
		_, stderr, _ := harness.Call(t, "cluster", "remove", "n1", "--server", c.Nodes[1].Data)
		return strings.Contains(stderr, "no live node has a Kafka listener")
	})
}
