package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// nodeZero matches the number under which broker 0 is stored.
var nodeZero = regexp.MustCompile(`(^|[^\d.])1000000([^\d.]|$)`)

func startFromZero(t *testing.T, dir string, nodes []*kraftNode) *kadm.Client {
	t.Helper()
	for _, n := range nodes {
		n.begin(t, dir, kraftQuorum(nodes, true)+"listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT\n")
	}
	for _, n := range nodes {
		n.MustBeReady()
	}
	client := harness.NewClient(t, kgo.SeedBrokers(nodes[1].client))
	t.Cleanup(client.Close)
	return kadm.NewClient(client)
}

func awaitBrokers(t *testing.T, admin *kadm.Client, want ...int32) {
	t.Helper()
	harness.Until(t, fmt.Sprint("the brokers to be ", want), func() bool {
		brokers, err := admin.ListBrokers(t.Context())
		return err == nil && slices.Equal(brokers.NodeIDs(), want)
	})
}

func TestBrokerZeroIsZeroWhereverItShows(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const both = "broker,controller"
	dir, nodes := harness.WorkDir(t), kraftNodes(t, 0, both, both, both)
	admin := startFromZero(t, dir, nodes)
	awaitBrokers(t, admin, 0, 1, 2)
	kafka, server := []string{"--bootstrap-server", nodes[1].client}, []string{"--server", filepath.Join(dir, "1")}
	var shown []string
	run := func(where []string, args ...string) string {
		out := harness.ExpectExit(t, 0, "", append(args, where...)...)
		shown = append(shown, strings.Join(args, " ")+"\n"+out)
		return out
	}

	run(kafka, "topic", "create", "orders", "--partitions", "3")
	run(kafka, "kafka-topics", "--create", "--topic", "pinned", "--replica-assignment", "1")
	moved, err := admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"pinned": {0: {0}}})
	if err != nil || moved.Error() != nil {
		t.Fatalf("reassign to broker 0: %v, %v", err, moved.Error())
	}
	harness.Until(t, "broker 0 to lead", func() bool {
		topics, err := admin.ListTopics(t.Context(), "pinned")
		p := topics["pinned"].Partitions[0]
		return err == nil && p.Leader == 0 && slices.Equal(p.Replicas, []int32{0}) && slices.Equal(p.ISR, []int32{0})
	})
	run(kafka, "kafka-configs", "--alter", "--broker", "0", "--add-config", "log.retention.ms=7654321")
	if out := run(kafka, "kafka-configs", "--describe", "--broker", "0", "--all"); !strings.Contains(out, "log.retention.ms=7654321") || !strings.Contains(out, "node.id=0 ") {
		t.Errorf("the configs of broker 0:\n%s", out)
	}
	run(kafka, "topic", "describe", "orders")
	run(kafka, "kafka-metadata-quorum", "describe", "--status")
	run(server, "cluster", "info")
	run(server, "cluster", "move", "pinned/0", "--to", "0,2")
	run(server, "cluster", "drain", "0")
	run(server, "cluster", "info", "-o", "json")
	for _, n := range nodes[:2] {
		for _, path := range []string{"status", "cluster", "cluster/quorum", "overview", "topics", "topic?topic=pinned", "topic?topic=orders"} {
			answer := n.Get("/api/v1/" + path)
			if !strings.HasPrefix(answer, "200") {
				t.Errorf("%s: %s", path, answer)
			}
			shown = append(shown, path+"\n"+answer)
		}
		shown = append(shown, "metrics\n"+n.Get("/metrics"), "log\n"+harness.LastLines(n.Stderr, 1000))
	}
	for _, n := range nodes {
		n.Kill()
	}
	plan, _, _ := harness.Call(t, "cluster", "recover", filepath.Join(dir, "1"), "--lost", "n0,n2")
	if !strings.Contains(plan, "[0 1 2]") {
		t.Errorf("the plan of a recovery:\n%s", plan)
	}
	for _, text := range append(shown, "cluster recover\n"+plan) {
		what, output, _ := strings.Cut(text, "\n")
		for line := range strings.Lines(output) {
			if at := nodeZero.FindStringIndex(line); at != nil {
				t.Errorf("%s shows the stored number: %s", what, line[max(0, at[0]-150):at[1]])
			}
		}
	}
}

func TestAClusterThatHasShown1000000KeepsIt(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	harness.ForRelease(t, harness.SixthRelease-1, checkBroker1000000)
}

func checkBroker1000000(t *testing.T, from harness.Release) {
	const both = "broker,controller"
	d := from.Data(t, "broker-1000000")
	dir, nodes := d.Dir, kraftNodes(t, 0, both, both, both)
	for _, n := range nodes {
		n.client, n.controller = d.Addr(), d.Addr()
	}
	restart := func(wrap []string) {
		for _, n := range nodes {
			n.wrap = wrap
		}
		awaitBrokers(t, startFromZero(t, dir, nodes), 1, 2, 1000000)
		for _, n := range nodes {
			n.Stop()
		}
	}
	d.Written(nil, restart)
	restart(nil)
	if owner := harness.LastLines(filepath.Join(dir, "0", "node"), 1); !strings.Contains(owner, `"name":"n1000000"`) {
		t.Errorf("after the upgrade, the node is %s", owner)
	}
	if err := os.RemoveAll(filepath.Join(dir, "0")); err != nil { // a replaced disk
		t.Fatal(err)
	}
	restart(nil)
}

func TestALoneNodeGetsIDZeroOnlyWithANewDirectory(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	used, fresh := harness.WorkDir(t), harness.WorkDir(t)
	for _, start := range []struct {
		dir  string
		flag []string
		want int32
	}{{used, nil, 1}, {used, []string{"--broker-id", "0"}, 1}, {fresh, []string{"--broker-id", "0"}, 0}, {fresh, []string{"--broker-id", "0"}, 0}} {
		args := []string{"serve", "--data", filepath.Join(start.dir, "data"), "--kafka", "127.0.0.1:0", "--http", "127.0.0.1:0", "--ready-json"}
		n := harness.Start(t, filepath.Join(start.dir, "stderr"), harness.Command(nil, append(args, start.flag...)...))
		n.MustBeReady()
		client := harness.NewClient(t, kgo.SeedBrokers(n.Kafka))
		awaitBrokers(t, kadm.NewClient(client), start.want)
		client.Close()
		n.Stop()
	}
}
