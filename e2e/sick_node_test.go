package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/runtime/admin"
)

// clusterAsSeen is the cluster as m sees it.
func (m *member) clusterAsSeen() (s admin.ClusterStatus) {
	m.c.t.Helper()
	m.ask(&s, "cluster", "info")
	return s
}

// isNamed waits until the other nodes, m's own probe, its metrics and the console say why it is sick.
func (m *member) isNamed(cause, text string) {
	t := m.c.t
	t.Helper()
	other := m.c.others(m)[0]
	until(t, "cluster health names "+m.name()+": "+text, func() bool {
		out, errs, code := call(t, "cluster", "health", "--server", "http://"+other.http)
		return code == 1 && slices.ContainsFunc(strings.Split(out+errs, "\n"), func(line string) bool {
			return strings.Contains(line, "on node "+m.name()) && strings.Contains(line, text)
		})
	})
	if out, errs, _ := call(t, "health", "--server", "http://"+m.http); !strings.Contains(out+errs, text) {
		t.Errorf("health of %s does not say %q: %s%s", m.name(), text, out, errs)
	}
	m.chaosAwait(fmt.Sprintf(`sluice_node_unhealthy\{cause="%s".*\} 1`, cause))
	until(t, "the console's overview has "+text, func() bool { return strings.Contains(other.is().get("/api/v1/overview"), text) })
}

// coordinatorOf is the node that coordinates a group, as a healthy node says.
func (c *cluster) coordinatorOf(a *kadm.Client, group string) (m *member) {
	c.t.Helper()
	until(c.t, "the group has a coordinator", func() bool {
		found := a.FindGroupCoordinators(c.t.Context(), group)[group]
		if found.Err == nil && found.NodeID > 0 {
			m = c.nodes[found.NodeID]
		}
		return m != nil
	})
	return m
}

func TestANodeWithAStalledDiskGivesWayAndIsNamed(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	c.create("idle", 6, 3)
	c.coordinatorOf(c.admin(), "readers")
	tr := c.begin(choices(t, 3200), "orders", 3, 3)
	sick := c.nodes[c.nodes[1].clusterAsSeen().Controller]
	healthy := c.others(sick)[0]

	sick.do("chaos", "stall-disk", sick.name(), "--for", "1h", "--detach")
	until(t, "it leads nothing, idle partitions, coordinators and the metadata included", func() bool {
		s := healthy.clusterAsSeen()
		n, _ := s.Named(sick.name())
		return n.Leaders == 0 && len(s.Leaderless) == 0 && s.Controller > 0 && s.Controller != n.Number
	})
	tr.heals()
	sick.isNamed("slow_disk", "the disk is stalled")
	if _, _, code := call(t, "health", "--server", "http://"+sick.http); code == 0 {
		t.Error("the node is ready while its disk is stalled")
	}
	// Clients ask any broker for a producer id.
	if answer, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(t.Context(), c.client().Broker(int(sick.number))); err != nil || answer.ErrorCode != 0 {
		t.Errorf("InitProducerId on the stalled node: %+v, %v", answer, err)
	}
	healthy.do("topic", "create", "later", "--partitions", "3", "--replicas", "3")

	sick.do("chaos", "heal")
	healthy.do("cluster", "health", "--wait", "60s")
	tr.judge()
	c.stopAll()
}

func TestLeadersStayWhereAllDisksAreEquallySlow(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{args: []string{"--broker-configs", "auto.leader.rebalance.enable=false"}})
	c.create("orders", 6, 3)
	epochs := func() (list []int32) {
		topic, err := c.topic(c.admin(), "orders")
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range topic.Partitions.Sorted() {
			list = append(list, p.LeaderEpoch)
		}
		return list
	}
	c.awaitInSync("orders", 6, 3)
	before := epochs()
	c.nodes[1].do("chaos", "slow-disk", "n1", "n2", "n3", "--delay", "1s", "--for", "8s")
	time.Sleep(2 * time.Second)
	if after := epochs(); !slices.Equal(before, after) {
		t.Errorf("the leader epochs went from %v to %v", before, after)
	}
	c.stopAll()
}

func TestALeaderWhoseActorIsDownGivesWayAndIsNamed(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	c.create("idle", 3, 3)
	a := c.admin()
	coordinator := func() *member { return c.coordinatorOf(a, "readers") }
	coordinator()
	time.Sleep(4 * time.Second) // until the groups are quiescent

	type target struct {
		fault, actor string
		leader       func() *member
	}
	partition := func(n int32) func() *member { return func() *member { return c.leader("idle", n) } }
	for _, x := range []target{
		{"kill-actor", "broker/partition/idle-0", partition(0)},
		{"pause-actor", "broker/partition/idle-1", partition(1)},
		{"kill-actor", "broker/group/GROUP", coordinator},
		{"kill-actor", "broker/controller", func() *member { return c.nodes[max(c.nodes[1].clusterAsSeen().Controller, 1)] }},
	} {
		offsets, err := c.topic(a, "__consumer_offsets")
		if err != nil {
			t.Fatal(err)
		}
		path := strings.Replace(x.actor, "GROUP", fmt.Sprint(broker.Slot("readers", len(offsets.Partitions))), 1)
		sick := x.leader()
		sick.do("chaos", x.fault, path, "--node", sick.name(), "--for", "1h", "--detach")
		until(t, "another node takes over from "+path, func() bool { return x.leader() != sick })
		sick.isNamed("actor_down", path)
		sick.do("chaos", "heal")
		sick.do("cluster", "health", "--wait", "60s")
	}
	c.stopAll()
}
