package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

// clusterAsSeen is the cluster as m sees it.
func clusterAsSeen(m *harness.Member) (s admin.ClusterStatus) {
	m.C.T.Helper()
	m.Ask(&s, "cluster", "info")
	return s
}

// isNamed waits until the other nodes, m's own probe, its metrics and the console say why it is sick.
func isNamed(m *harness.Member, cause, text string) {
	t := m.C.T
	t.Helper()
	other := m.C.Others(m)[0]
	harness.Until(t, "cluster health names "+m.Name()+": "+text, func() bool {
		out, errs, code := harness.Call(t, "cluster", "health", "--server", "http://"+other.HTTP)
		return code == 1 && slices.ContainsFunc(strings.Split(out+errs, "\n"), func(line string) bool {
			return strings.Contains(line, "on node "+m.Name()) && strings.Contains(line, text)
		})
	})
	if out, errs, _ := harness.Call(t, "health", "--server", "http://"+m.HTTP); !strings.Contains(out+errs, text) {
		t.Errorf("health of %s does not say %q: %s%s", m.Name(), text, out, errs)
	}
	chaosAwait(m, fmt.Sprintf(`sluice_node_unhealthy\{cause="%s".*\} 1`, cause))
	harness.Until(t, "the console's overview has "+text, func() bool { return strings.Contains(other.Is().Get("/api/v1/overview"), text) })
}

// coordinatorOf is the node that coordinates a group, as a healthy node says.
func coordinatorOf(c *harness.Cluster, a *kadm.Client, group string) (m *harness.Member) {
	c.T.Helper()
	harness.Until(c.T, "the group has a coordinator", func() bool {
		found := a.FindGroupCoordinators(c.T.Context(), group)[group]
		if found.Err == nil && found.NodeID > 0 {
			m = c.Nodes[found.NodeID]
		}
		return m != nil
	})
	return m
}

func TestANodeWithAStalledDiskGivesWayAndIsNamed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("idle", 6, 3)
	coordinatorOf(c, c.Admin(), "readers")
	tr := c.Begin(harness.Choices(t, 3200), "orders", 3, 3)
	sick := c.Nodes[clusterAsSeen(c.Nodes[1]).Controller]
	healthy := c.Others(sick)[0]

	sick.Do("chaos", "stall-disk", sick.Name(), "--for", "1h", "--detach")
	harness.Until(t, "it leads nothing, idle partitions, coordinators and the metadata included", func() bool {
		s := clusterAsSeen(healthy)
		n, _ := s.Named(sick.Name())
		return n.Leaders == 0 && len(s.Leaderless) == 0 && s.Controller > 0 && s.Controller != n.Number
	})
	tr.Heals()
	isNamed(sick, "slow_disk", "the disk is stalled")
	if _, _, code := harness.Call(t, "health", "--server", "http://"+sick.HTTP); code == 0 {
		t.Error("the node is ready while its disk is stalled")
	}
	// Clients ask any broker for a producer id.
	if answer, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(t.Context(), c.Client().Broker(int(sick.Number))); err != nil || answer.ErrorCode != 0 {
		t.Errorf("InitProducerId on the stalled node: %+v, %v", answer, err)
	}
	healthy.Do("topic", "create", "later", "--partitions", "3", "--replicas", "3")

	sick.Do("chaos", "heal")
	healthy.Do("cluster", "health", "--all", "--wait", "60s")
	tr.Judge()
	c.StopAll()
}

func TestLeadersStayWhereAllDisksAreEquallySlow(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Args: []string{"--broker-configs", "auto.leader.rebalance.enable=false"}})
	c.Create("orders", 6, 3)
	epochs := func() (list []int32) {
		topic, err := c.Topic(c.Admin(), "orders")
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range topic.Partitions.Sorted() {
			list = append(list, p.LeaderEpoch)
		}
		return list
	}
	c.AwaitInSync("orders", 6, 3)
	before := epochs()
	c.Nodes[1].Do("chaos", "slow-disk", "n1", "n2", "n3", "--delay", "1s", "--for", "8s")
	time.Sleep(2 * time.Second)
	if after := epochs(); !slices.Equal(before, after) {
		t.Errorf("the leader epochs went from %v to %v", before, after)
	}
	c.StopAll()
}

func TestALeaderWhoseActorIsDownIsReplacedAndNamed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("idle", 3, 3)
	a := c.Admin()
	coordinator := func() *harness.Member { return coordinatorOf(c, a, "readers") }
	coordinator()
	time.Sleep(4 * time.Second) // until the groups are quiescent

	type target struct {
		fault, actor string
		leader       func() *harness.Member
	}
	partition := func(n int32) func() *harness.Member { return func() *harness.Member { return c.Leader("idle", n) } }
	for _, x := range []target{
		{"kill-actor", "broker/partition/idle-0", partition(0)},
		{"pause-actor", "broker/partition/idle-1", partition(1)},
		{"kill-actor", "broker/group/GROUP", coordinator},
		{"kill-actor", "broker/controller", func() *harness.Member { return c.Nodes[max(clusterAsSeen(c.Nodes[1]).Controller, 1)] }},
	} {
		offsets, err := c.Topic(a, "__consumer_offsets")
		if err != nil {
			t.Fatal(err)
		}
		path := strings.Replace(x.actor, "GROUP", fmt.Sprint(broker.Slot("readers", len(offsets.Partitions))), 1)
		sick := x.leader()
		sick.Do("chaos", x.fault, path, "--node", sick.Name(), "--for", "1h", "--detach")
		harness.Until(t, "another node takes over from "+path, func() bool { return x.leader() != sick })
		isNamed(sick, "actor_down", path)
		sick.Do("chaos", "heal")
		sick.Do("cluster", "health", "--all", "--wait", "60s")
	}
	// The actor that reports the others is reported too.
	sick := c.Nodes[1]
	sick.Do("chaos", "kill-actor", "watchdog", "--node", sick.Name(), "--for", "1h", "--detach")
	isNamed(sick, "actor_down", "watchdog")
	sick.Do("chaos", "heal")
	c.Nodes[2].Do("cluster", "health", "--all", "--wait", "60s")
	c.StopAll()
}
