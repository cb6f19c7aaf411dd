package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

// member starts a node of a cluster: its first one, or one that finds it at a route.
func member(t *testing.T, name, dir string, routes ...string) *node.Node {
	t.Helper()
	c := config.Node{Name: name, Dir: dir, Flush: "always", Cluster: config.Cluster{Listen: "127.0.0.1:0", Routes: routes}}
	if len(routes) == 0 {
		c.Cluster.Bootstrap = []string{name}
	}
	n, err := node.Start(node.Options{Config: c, Log: slog.New(slog.NewTextHandler(testLog{t}, nil))})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

var orders = partition.ID{Topic: "orders"}

// second starts another node beside one, which leads a topic that both have.
func second(t *testing.T, one *node.Node) *node.Node {
	t.Helper()
	two := member(t, "n2", t.TempDir(), "nats://"+one.Cluster.ClusterAddr())
	made, err := one.Cluster.Broker().Catalog.Controller().CreateTopics(soon(t), []controller.NewTopic{{Name: orders.Topic, Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {1, 2}}}}, false)
	if err != nil || made[0].Err != nil {
		t.Fatal(err, made)
	}
	until(t, "both nodes have the topic, and the first leads", func() bool {
		leader, _, inSync, ok := two.Cluster.Broker().Leaders.Leadership(orders)
		return ok && leader == 1 && len(inSync) == 2
	})
	return two
}

// The time of a stop is that of the sinks, and one that cannot deliver uses up all of it.
func TestOthersTakeOverWhileASinkOfAStoppingNodeCannotDeliver(t *testing.T) {
	tier.Slow(t)
	dir := place(t)
	appendLines(t, filepath.Join(dir, "in", "app.log"), 0, 100)
	one := member(t, "n1", filepath.Join(dir, "data"))
	shop := controller.Deployment{Name: "shop", Text: "x", Agents: []controller.Agent{{Name: "a1"}, {Name: "a2"}}}
	if _, err := one.Cluster.Broker().Catalog.Controller().Deploy(soon(t), shop); err != nil { // to the only node
		t.Fatal(err)
	}
	stuck := strings.ReplaceAll(tailToFile(dir, "memory"), dir+"/out", dir+"/nowhere")
	deploy(t, one, stuck+strings.ReplaceAll(tailToFile(t.TempDir(), "memory"), "a1.", "a2."))
	until(t, "the channel is full", func() bool { return one.Reporter.Status().Ledger.Held == 100 })
	two := second(t, one)
	defer stop(t, two)

	ctx, cut := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- one.Stop(ctx) }()
	until(t, "the other node leads", func() bool {
		leader, _, ok := two.Cluster.Broker().Leaders.Leader(orders)
		return ok && leader == 2
	})
	waits := func(n *node.Node) string { // for the first node, as n knows
		var agents []string
		for _, a := range n.Cluster.Broker().Catalog.Controller().Image().Assignments() {
			if a.Node != 2 || a.Waits != 0 {
				agents = append(agents, a.Agent)
			}
		}
		return fmt.Sprint(agents)
	}
	until(t, "the other node may run the agent that has stopped, and no more", func() bool { return waits(two) == "[a1]" })
	select {
	case err := <-stopped:
		t.Fatalf("the node has stopped (%v): this shows nothing", err)
	default:
	}
	cut()
	if err := <-stopped; err != nil {
		t.Error(err)
	}
	if still := waits(one); still != "[]" {
		t.Errorf("the node has stopped, and the other one waits with %s", still)
	}
}

// Without the first node the second could not elect itself.
func TestANodeThatIsNotToWaitForItsSinksHandsOverWhatItLeads(t *testing.T) {
	tier.Slow(t)
	one := member(t, "n1", t.TempDir())
	two := second(t, one)
	defer stop(t, two)
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if err := one.Stop(ctx); err != nil {
		t.Error(err)
	}
	if leader, _, ok := two.Cluster.Broker().Leaders.Leader(orders); !ok || leader != 2 {
		t.Errorf("node %d leads (%v), want the one that is left", leader, ok)
	}
}
