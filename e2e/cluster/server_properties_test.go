package cluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// kraftNode is one file of a KRaft cluster.
type kraftNode struct {
	id                 int
	roles              string
	client, controller string   // addresses
	more               string   // further lines
	wrap               []string // see harness.Command
	*harness.Node
}

func kraftNodes(t *testing.T, firstID int, roles ...string) (nodes []*kraftNode) {
	for i, r := range roles {
		nodes = append(nodes, &kraftNode{id: firstID + i, roles: r, client: harness.FreeAddr(t), controller: harness.FreeAddr(t)})
	}
	return nodes
}

// kraftQuorum is the line that lists the controllers, with their ids or without.
func kraftQuorum(nodes []*kraftNode, ids bool) string {
	var voters, servers []string
	for _, n := range nodes {
		if strings.Contains(n.roles, "controller") {
			voters, servers = append(voters, fmt.Sprint(n.id, "@", n.controller)), append(servers, n.controller)
		}
	}
	if ids {
		return "controller.quorum.voters=" + strings.Join(voters, ",") + "\n"
	}
	return "controller.quorum.bootstrap.servers=" + strings.Join(servers, ",") + "\n"
}

// begin starts the node from its file alone, but for the admin port: other tests run beside this one.
func (n *kraftNode) begin(t *testing.T, dir, shared string, flags ...string) {
	t.Helper()
	var listeners []string
	if strings.Contains(n.roles, "broker") {
		listeners = append(listeners, "CLIENT://"+n.client)
	}
	if strings.Contains(n.roles, "controller") {
		listeners = append(listeners, "CONTROLLER://"+n.controller)
	}
	path := filepath.Join(dir, fmt.Sprint(n.id))
	text := fmt.Sprintf("process.roles=%s\nnode.id=%d\nlisteners=%s\ncontroller.listener.names=CONTROLLER\nlog.dirs=%s\n", n.roles, n.id, strings.Join(listeners, ","), path)
	harness.WriteFile(t, path+".properties", text+shared+n.more)
	args := append([]string{"serve", "--server-properties", path + ".properties", "--http", "127.0.0.1:0", "--ready-json"}, flags...)
	n.Node = harness.Start(t, path+".stderr", harness.Command(n.wrap, args...))
}

func TestKRaftFilesFormACluster(t *testing.T) {
	const both = "broker,controller"
	for name, c := range map[string]struct {
		tier    func(testing.TB)
		firstID int
		roles   []string
		ids     bool
		want    []int32
	}{
		"voters from id 0":     {tier.Long, 0, []string{both, both, both}, true, []int32{0, 1, 2}},
		"bootstrap servers":    {tier.Full, 1, []string{both, both, both}, false, []int32{1, 2, 3}},
		"separate controllers": {tier.Long, 1, []string{"controller", "controller", "controller", "broker", "broker", "broker"}, true, []int32{4, 5, 6}},
	} {
		t.Run(name, func(t *testing.T) {
			c.tier(t)
			t.Parallel()
			dir, nodes := harness.WorkDir(t), kraftNodes(t, c.firstID, c.roles...)
			for _, n := range nodes {
				n.begin(t, dir, kraftQuorum(nodes, c.ids)+"listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT\nnum.partitions=3\n")
			}
			for _, n := range nodes {
				n.MustBeReady()
			}
			last := nodes[len(nodes)-1]
			client := harness.NewClient(t, kgo.SeedBrokers(last.client), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("orders"), kgo.RecordDeliveryTimeout(harness.StillMax))
			defer client.Close()
			if err := client.ProduceSync(t.Context(), kgo.StringRecord("before")).FirstErr(); err != nil {
				t.Fatal(err)
			}
			topics, err := kadm.NewClient(client).ListTopics(t.Context(), "orders")
			if err != nil || len(topics["orders"].Partitions) != 3 {
				t.Fatalf("got %v, %v; want three partitions", topics, err)
			}
			for _, p := range topics["orders"].Partitions {
				if got := slices.Sorted(slices.Values(p.Replicas)); !slices.Equal(got, c.want) {
					t.Errorf("partition %d is on %v, want %v", p.Partition, got, c.want)
				}
			}
			if _, stderr, code := harness.Call(t, "topic", "create", "wide", "--replicas", "4", "--bootstrap-server", last.client); code == 0 || !strings.Contains(stderr, "there are 3") {
				t.Errorf("four replicas on three brokers: exit code %d, %s", code, stderr)
			}
			nodes[0].Stop()
			if _, stderr, code := harness.Call(t, "topic", "create", "after", "--replicas", "2", "--bootstrap-server", last.client); code != 0 {
				t.Errorf("without the first controller: %s", stderr)
			}
			if err := client.ProduceSync(t.Context(), kgo.StringRecord("after")).FirstErr(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestASASLControllerListenerKeepsOutANodeWithAnotherPassword(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir, nodes := harness.WorkDir(t), kraftNodes(t, 1, "broker,controller", "broker,controller", "broker,controller")
	for i, n := range nodes {
		n.more = `listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="kafka" password="` +
			[]string{"shared", "shared", "another"}[i] + `";`
		n.begin(t, dir, kraftQuorum(nodes, true)+"listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT\nsasl.mechanism.controller.protocol=PLAIN\n", "--bootstrap-expect", "2")
	}
	nodes[0].MustBeReady()
	nodes[1].MustBeReady()
	harness.Until(t, "the third node to be told of its key", func() bool { return nodes[2].Said("key") > 1 })
	if nodes[0].Said("peer=3") > 0 || nodes[2].Said("peer connected") > 0 {
		t.Errorf("the node with another password got in\n%s", nodes[2].Messages())
	}
}
