package node_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	deploys "github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/node"
)

// A node that joins is not told how many have begun the cluster.
func TestTopicsHaveAsManyReplicasByDefaultWhoeverLeads(t *testing.T) {
	tier.Slow(t)
	one := member(t, "n1", t.TempDir())
	defer stop(t, one)
	two := withKafka(t, t.TempDir(), func(c *config.Node) {
		c.Name, c.Cluster = "n2", config.Cluster{Listen: "127.0.0.1:0", Routes: []string{"nats://" + one.Cluster.ClusterAddr()}}
	})
	defer stop(t, two)
	if err := two.ClusterAdmin.Drain(soon(t), admin.DrainNode{Node: "n1", Remove: true}); err != nil {
		t.Fatal(err)
	}
	until(t, "the node that joined leads the metadata", func() bool { return two.Cluster.Broker().Leaders.ControllerNode() == 2 })
	asks := kadm.NewClient(client(t, two))
	made, err := asks.CreateTopic(soon(t), 1, -1, nil, "orders")
	if err != nil || made.ReplicationFactor != 1 {
		t.Errorf("a topic has %d replicas (%v), want 1", made.ReplicationFactor, err)
	}
	described, err := asks.DescribeBrokerConfigs(soon(t), 2)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range described[0].Configs {
		if c.Key == "default.replication.factor" && c.MaybeValue() != "1" {
			t.Errorf("%s is shown as %s, want 1", c.Key, c.MaybeValue())
		}
	}
}

// Those that are left cannot take it in: it was the only one to decide that.
func TestANodeThatLostItsDirectorySaysWhatToDoWhereNobodyCanTakeItIn(t *testing.T) {
	tier.Long(t)
	one := member(t, "n1", t.TempDir())
	two := member(t, "n2", t.TempDir(), "nats://"+one.Cluster.ClusterAddr())
	defer stop(t, two)
	stop(t, one)
	again, err := node.Open(node.Options{
		Config: config.Node{Name: "n1", Dir: t.TempDir(), Flush: "always", Cluster: config.Cluster{Listen: "127.0.0.1:0", Routes: []string{"nats://" + two.Cluster.ClusterAddr()}}},
		Log:    slog.New(slog.NewTextHandler(testLog{t}, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer stop(t, again)
	go again.Serve(t.Context()) // it does not
	until(t, "it says how the cluster goes on", func() bool { return strings.Contains(again.Reporter.Status().Waiting, "sluice cluster recover") })
}

// Commands compare the host's name with that of the node that they asked.
func TestAStandaloneNodeHostsAgentsUnderItsName(t *testing.T) {
	t.Parallel()
	n := withKafka(t, t.TempDir())
	defer stop(t, n)
	conf := tailToFile(place(t), "memory")
	for _, placement := range []string{"", "node=n1", "node=1"} {
		top := topology(t, conf)
		top.Agents[0].Placement.Text = placement
		if _, err := n.Agents.Registry().Commit(soon(t), top, conf); err != nil {
			t.Fatalf("placement %q: %v", placement, err)
		}
		var hosts []deploys.Host
		until(t, "the agent is assigned", func() bool {
			hosts = n.Agents.Registry().Shares()[0].Nodes["a1"]
			return len(hosts) > 0
		})
		if hosts[0].Name != "n1" {
			t.Errorf("placement %q: the agent is on %q, want n1", placement, hosts[0].Name)
		}
	}
}

func TestADrainThatNamesNoNodeIsRefused(t *testing.T) {
	tier.Medium(t)
	n := withKafka(t, t.TempDir())
	defer stop(t, n)
	if err := n.ClusterAdmin.Drain(soon(t), admin.DrainNode{}); !errors.Is(err, admin.ErrNotFound) {
		t.Errorf("got %v; want %v", err, admin.ErrNotFound)
	}
}
