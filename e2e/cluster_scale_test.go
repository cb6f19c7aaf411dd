package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Partitions are added while records are written, and a group reads all of them.
func TestPartitionsAreAddedUnderLoad(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2100), "orders", 3, 3)
	g := newBilling(c)
	soon := kgo.HeartbeatInterval(200 * time.Millisecond) // a member hears of a rebalance
	members := []func(){g.joins("member 0", soon), g.joins("member 1", soon)}
	until(t, "the group reads", func() bool { return g.read() > 0 })
	for range times(1, 1, 4) {
		tr.load.Mark()
		more := tr.partitions + 6
		began := time.Now()
		if out, errs, code := call(t, "scale", "topic", "orders", "--partitions", strconv.Itoa(int(more)), "--bootstrap-server", c.nodes[1].kafka); code != 0 {
			t.Fatalf("scale topic: exit code %d: %s%s", code, out, errs)
		}
		tr.load.Grow(more)
		tr.partitions = more
		tr.heals()
		t.Logf("6 partitions more: each of them acknowledges %d ms after the command", time.Since(began).Milliseconds())
		tr.gap("partitions are added", moveGap)
	}
	tr.judge()
	g.awaitAll(tr)
	for _, leave := range members {
		leave()
	}
	g.judge()
	c.stopAll()
}

// A topic loses and gains replicas while records are written.
func TestReplicasAreTakenAwayAndAddedUnderLoad(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2110), "orders", 3, 3)
	for range times(1, 1, 10) {
		for _, n := range []int{1, 3} {
			tr.load.Mark()
			if out, errs, code := call(t, "scale", "topic", "orders", "--replicas", strconv.Itoa(n), "--server", "http://"+c.nodes[2].http); code != 0 {
				t.Fatalf("scale topic --replicas %d: exit code %d: %s%s", n, code, out, errs)
			}
			took := c.awaitInSync("orders", 3, n)
			tr.heals()
			t.Logf("%d replicas after %d ms", n, took.Milliseconds())
			tr.gap("replicas become "+strconv.Itoa(n), moveGap)
		}
	}
	tr.judge()
	c.stopAll()
}

// Partitions move from node to node while records are written, and a node that
// moves them away or takes them is killed. Two in three moves are overtaken by the next.
func TestPartitionsMoveUnderLoadAlsoWhenANodeIsKilled(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{nodes: 4})
	rnd := choices(t, 2120)
	tr := c.begin(rnd, "orders", 4, 3)
	a := c.admin()
	var moves kadm.AlterPartitionAssignmentsReq
	for round := range times(2, 4, 100) {
		for p := range tr.partitions {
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
			m := c.nodes[1+rnd.IntN(4)]
			m.kill()
			tr.heals()
			m.start()
		}
		if round%3 == 1 {
			c.awaitMoved("orders", moves["orders"])
		}
		tr.heals()
	}
	c.awaitMoved("orders", moves["orders"])
	tr.heals()
	tr.gap("moves and kills", moveGap+killGap)
	tr.judge()
	c.stopAll()
}

// awaitMoved waits until every node says that the partitions of a topic are on these
// nodes and in sync there. One alone may not have heard of the move yet.
func (c *cluster) awaitMoved(topic string, to map[int32][]int32) {
	c.t.Helper()
	for node := 1; node < len(c.nodes); node++ {
		until(c.t, fmt.Sprintf("node %d has the partitions of %s on %v", node, topic, to), func() bool {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
			answer, err := req.RequestWith(c.t.Context(), c.client().Broker(node))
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
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2130), "orders", 6, 3)
	fourth := c.add()
	fourth.start()
	server := "http://" + fourth.http
	if out, errs, code := call(t, "cluster", "remove", "n1", "--server", server, "--wait", "60s"); code != 0 {
		t.Fatalf("cluster remove n1: exit code %d: %s%s", code, out, errs)
	}
	c.nodes[1].stop()
	a := c.admin()
	until(t, "no replica is on the removed node", func() bool {
		d, err := c.topic(a, "orders")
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
	tr.heals()
	tr.gap("n4 joins and n1 is removed", moveGap)
	tr.judge()
	for _, m := range c.nodes[2:] {
		m.stop()
	}
}
