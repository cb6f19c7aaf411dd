package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Partitions are added while records are written, and a group reads all of them.
func TestPartitionsAreAddedUnderLoad(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2100), "orders", 3, 3)
	g := harness.NewBilling(c)
	soon := kgo.HeartbeatInterval(200 * time.Millisecond) // a member hears of a rebalance
	members := []func(){g.Joins("member 0", soon), g.Joins("member 1", soon)}
	harness.Until(t, "the group reads", func() bool { return g.Read() > 0 })
	for range harness.Times(1, 1, 4) {
		tr.Load.Mark()
		more := tr.Partitions + 6
		began := time.Now()
		harness.ExpectExit(t, 0, "", "scale", "topic", "orders", "--partitions", strconv.Itoa(int(more)), "--bootstrap-server", c.Nodes[1].Kafka)
		tr.Load.Grow(more)
		tr.Partitions = more
		tr.Heals()
		t.Logf("6 partitions more: each of them acknowledges %d ms after the command", time.Since(began).Milliseconds())
		tr.Gap("partitions are added", moveGap)
	}
	tr.Judge()
	g.AwaitAll(tr)
	for _, leave := range members {
		leave()
	}
	g.Verify()
	c.StopAll()
}

// A topic loses and gains replicas while records are written.
func TestReplicasAreTakenAwayAndAddedUnderLoad(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2110), "orders", 3, 3)
	for range harness.Times(1, 1, 10) {
		for _, n := range []int{1, 3} {
			tr.Load.Mark()
			harness.ExpectExit(t, 0, "", "scale", "topic", "orders", "--replicas", strconv.Itoa(n), "--server", "http://"+c.Nodes[2].HTTP)
			took := c.AwaitInSync("orders", 3, n)
			tr.Heals()
			t.Logf("%d replicas after %d ms", n, took.Milliseconds())
			tr.Gap("replicas become "+strconv.Itoa(n), moveGap)
		}
	}
	tr.Judge()
	c.StopAll()
}

// Partitions move from node to node while records are written, and a node that
// moves them away or takes them is killed. Two in three moves are overtaken by the next.
func TestPartitionsMoveUnderLoadAlsoWhenANodeIsKilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: 4})
	rnd := harness.Choices(t, 2120)
	tr := c.Begin(rnd, "orders", 4, 3)
	a := c.Admin()
	var moves kadm.AlterPartitionAssignmentsReq
	for round := range harness.Times(2, 4, 100) {
		for p := range tr.Partitions {
			without := 1 + rnd.IntN(4)
			var on []int32
			for n := 1; n <= 4; n++ {
				if n != without {
					on = append(on, int32(n))
				}
			}
			rnd.Shuffle(len(on), func(i, j int) { on[i], on[j] = on[j], on[i] })
			moves.Assign("orders", p, on)
		}
		if answer, err := a.AlterPartitionAssignments(t.Context(), moves); err != nil {
			t.Fatalf("move: %v", err)
		} else if err := answer.Error(); err != nil {
			t.Fatalf("move: %v", err)
		}
		if round%2 == 1 {
			m := c.Nodes[1+rnd.IntN(4)]
			m.Kill()
			tr.Heals()
			m.Start()
		}
		if round%3 == 1 {
			awaitMoved(c, "orders", moves["orders"])
		}
		tr.Heals()
	}
	awaitMoved(c, "orders", moves["orders"])
	tr.Heals()
	tr.Gap("moves and kills", moveGap+killGap)
	tr.Judge()
	c.StopAll()
}

// awaitMoved waits until every node says that the partitions of a topic are on these
// nodes and in sync there. One alone may not have heard of the move yet.
func awaitMoved(c *harness.Cluster, topic string, to map[int32][]int32) {
	c.T.Helper()
	for node := 1; node < len(c.Nodes); node++ {
		harness.Until(c.T, fmt.Sprintf("node %d has the partitions of %s on %v", node, topic, to), func() bool {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
			answer, err := req.RequestWith(c.T.Context(), c.Client().Broker(node))
			if err != nil || len(answer.Topics[0].Partitions) != len(to) {
				return false
			}
			return !slices.ContainsFunc(answer.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
				return p.ErrorCode != 0 || !slices.Equal(p.Replicas, to[p.Partition]) || len(p.ISR) != len(p.Replicas)
			})
		})
	}
}

// A fourth node joins, takes its share, and one of the first is drained and
// leaves for good.
func TestANodeJoinsAndAnotherIsRemoved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2130), "orders", 6, 3)
	fourth := c.Add()
	fourth.Start()
	server := "http://" + fourth.HTTP
	harness.ExpectExit(t, 0, "", "cluster", "remove", "n1", "--server", server, "--wait", "60s")
	c.Nodes[1].Stop()
	a := c.Admin()
	harness.Until(t, "no replica is on the removed node", func() bool {
		d, err := c.Topic(a, "orders")
		if err != nil {
			return false
		}
		for _, p := range d.Partitions {
			if slices.Contains(p.Replicas, 1) || len(p.ISR) != 3 {
				return false
			}
		}
		return true
	})
	tr.Heals()
	tr.Gap("n4 joins and n1 is removed", moveGap)
	tr.Judge()
	for _, m := range c.Nodes[2:] {
		m.Stop()
	}
}
