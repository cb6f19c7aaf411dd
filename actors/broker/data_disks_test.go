package broker_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// diskCluster is three nodes and one partition, whose records are on their data disks.
type diskCluster struct {
	*brokertest.Cluster
	t        *testing.T
	id       partition.ID
	replicas []int32 // the first leader is the first
	written  int
}

func startDiskCluster(t *testing.T, factor int16) *diskCluster {
	t.Helper()
	t.Parallel()
	c := &diskCluster{Cluster: brokertest.StartClusterWithDisks(t, 3), t: t, id: partition.ID{Topic: "orders"}}
	announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: c.id.Topic, Partitions: 1, Factor: factor})
	c.write(1)
	topic, _ := c.Nodes[1].Catalog.Controller().Image().Topic(c.id.Topic)
	c.replicas = slices.Clone(topic.Partitions[0].Replicas)
	c.awaitWhole(c.replicas...)
	at := slices.Index(c.replicas, c.awaitISR(len(c.replicas)))
	c.replicas[0], c.replicas[at] = c.replicas[at], c.replicas[0]
	return c
}

// write appends a record that is too large for Badger and the shared segments.
func (c *diskCluster) write(through int32) {
	c.t.Helper()
	appendTo(c.t, c.Nodes[through], c.id, fmt.Sprintf("record %d.", c.written)+strings.Repeat("x", 512<<10))
	c.written++
}

func (c *diskCluster) breakDisks(nodes ...int32) {
	c.t.Helper()
	for _, n := range nodes {
		c.Disk(n).Broken.Store(true)
	}
	for _, n := range nodes {
		awaitReplica(c.t, c.Nodes[n], c.id, "the replica is offline", func(r partition.Ref) bool { return r.DiskState() != partition.DiskWorks })
	}
}

// restart starts nodes again, with their working disks or without any.
func (c *diskCluster) restart(mounted bool, nodes ...int32) {
	c.t.Helper()
	for _, n := range nodes {
		c.Stop(n)
		c.Disk(n).Broken.Store(false)
		from, to := c.Disk(n).Dir, c.Disk(n).Dir+".unmounted"
		if mounted {
			from, to = to, from
		}
		if err := os.Rename(from, to); err != nil && !errors.Is(err, os.ErrNotExist) {
			c.t.Fatal(err)
		}
	}
	for _, n := range nodes {
		c.Start(n)
	}
}

// awaitWhole waits until the replicas of nodes serve every record, and checks that no loss was declared.
func (c *diskCluster) awaitWhole(nodes ...int32) {
	c.t.Helper()
	for _, n := range nodes {
		awaitReplica(c.t, c.Nodes[n], c.id, fmt.Sprint("every record is on node ", n), func(r partition.Ref) bool {
			if r.HighWatermark() > record.Offset(100*c.written) {
				c.t.Fatalf("the log has an offset gap, up to %d", r.HighWatermark())
			}
			data, err := r.Read(0, r.HighWatermark(), 64<<20, nil)
			for i := range c.written {
				if !strings.Contains(string(data), fmt.Sprintf("record %d.", i)) {
					return false
				}
			}
			return err == nil && r.DiskState() == partition.DiskWorks
		})
	}
}

func (c *diskCluster) awaitISR(size int) (leader int32) {
	c.t.Helper()
	eventually(c.t, fmt.Sprint("an ISR of ", size), func() bool {
		var isr []int32
		leader, _, isr, _ = c.Nodes[1].Leaders.Leadership(c.id)
		return len(isr) == size
	})
	return leader
}

// awaitProblem waits until every node knows of a problem of one, which must stay ready.
func (c *diskCluster) awaitProblem(of int32, text string) {
	c.t.Helper()
	for _, asked := range c.Nodes {
		eventually(c.t, "health says "+text, func() bool {
			return slices.ContainsFunc(asked.Watchdog.Problems(of), func(p health.Problem) bool { return strings.Contains(p.Reason, text) && !p.Blocks })
		})
	}
}

// expectKept checks that the replicas of nodes stay offline through several attempts to refill them.
func (c *diskCluster) expectKept(nodes ...int32) {
	c.t.Helper()
	for _, n := range nodes {
		c.awaitProblem(n, "1 replica (orders-0) will be refilled once")
	}
	<-time.After(6 * time.Second)
	for _, n := range nodes {
		if ref, _ := c.Nodes[n].Catalog.Partition(c.id); ref.Offline() == nil {
			c.t.Fatalf("node %d has discarded its log", n)
		}
	}
}

func TestReplicasOnFailedDisksAreRefilled(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, test := range map[string]struct {
		factor   int16
		from, to int // of the replicas
		atStart  bool
		rare     bool
	}{
		"the leader":                  {factor: 3, to: 1},
		"the leader and a follower":   {factor: 3, to: 2},
		"a follower":                  {factor: 3, from: 2, to: 3, rare: true},
		"both followers":              {factor: 3, from: 1, to: 3, rare: true},
		"the leader of two":           {factor: 2, to: 1, rare: true},
		"the follower of two":         {factor: 2, from: 1, to: 2, rare: true},
		"one of three from its start": {factor: 3, to: 1, atStart: true, rare: true},
		"one of two from its start":   {factor: 2, to: 1, atStart: true, rare: true},
	} {
		t.Run(name, func(t *testing.T) {
			if test.rare {
				tier.Full(t)
			}
			c := startDiskCluster(t, test.factor)
			failed := c.replicas[test.from:test.to]
			if test.atStart {
				c.restart(false, failed...)
			} else {
				c.breakDisks(failed...)
			}
			c.awaitWhole(c.replicas...)
			c.write(1)
			c.awaitWhole(c.replicas...)
			c.awaitISR(len(c.replicas))
			c.awaitProblem(failed[0], "sluice disk remove "+c.Disk(failed[0]).Dir)
		})
	}
}

func TestAnOnlyReplicaStaysOfflineAndReturnsWithItsDisk(t *testing.T) {
	tier.Full(t)
	c := startDiskCluster(t, 1)
	n := c.replicas[0]
	expectOffline := func() {
		t.Helper()
		c.awaitProblem(n, "there is no other copy")
		for asked, is := range c.Nodes {
			if _, _, led := is.Leaders.Leader(c.id); led || !is.Leaders.ReplicaOffline(c.id, n) {
				t.Errorf("node %d does not show the partition as offline", asked)
			}
		}
		ref, _ := c.Nodes[n].Catalog.Partition(c.id)
		refused := make(chan error, 1)
		ref.Append(partition.Append{Batch: batchOf(t, "refused"), LeaderEpoch: -1, Done: func(a partition.Appended) { refused <- a.Err }})
		_, readErr := ref.Read(0, 1, 1, nil)
		for _, err := range []error{readErr, ref.CheckEpoch(0), <-refused} {
			if !errors.Is(err, persistence.ErrOffline) {
				t.Errorf("got %v, want ErrOffline", err)
			}
		}
		if err := c.Nodes[n].Progress.AwaitAll(within(t)); err != nil {
			t.Errorf("a start would wait for the offline partition: %v", err)
		}
	}
	c.breakDisks(n)
	expectOffline()
	c.restart(false, n)
	expectOffline()
	c.restart(true, n)
	c.write(n)
	c.awaitWhole(n)

	c.breakDisks(n)
	if err := controller.FirstError(c.Nodes[n].Catalog.Controller().DeleteTopics(within(t), []controller.TopicRef{{Name: c.id.Topic}})); err != nil {
		t.Fatal(err)
	}
	c.awaitProblem(n, "No replica of this node needs it")
}

func TestReplicasComeBackWithTheirDisksWithoutARestart(t *testing.T) {
	tier.Long(t)
	c := startDiskCluster(t, 3)
	rename := func(from, to string) {
		for _, n := range c.replicas {
			if err := os.Rename(c.Disk(n).Dir+from, c.Disk(n).Dir+to); err != nil {
				t.Fatal(err)
			}
		}
	}
	for range 2 {
		rename("", ".unmounted")
		for _, n := range c.replicas {
			awaitReplica(t, c.Nodes[n], c.id, "the replica is offline", func(r partition.Ref) bool { return r.DiskState() != partition.DiskWorks })
		}
		rename(".unmounted", "")
		c.awaitWhole(c.replicas...)
		c.write(c.awaitISR(3))
		c.awaitWhole(c.replicas...)
	}
}

func TestNoLogIsDiscardedWhileAllDisksAreOffline(t *testing.T) {
	tier.Full(t)
	c := startDiskCluster(t, 3)
	c.breakDisks(1, 2, 3)
	c.expectKept(1, 2, 3)
	c.restart(true, c.replicas[1])
	c.awaitWhole(1, 2, 3)
}

func TestNoLogIsDiscardedForAReplicaThatLacksRecords(t *testing.T) {
	tier.Full(t)
	c := startDiskCluster(t, 3)
	ahead, behind := c.replicas[:2], c.replicas[2]
	c.Stop(behind)
	c.write(ahead[0])
	c.breakDisks(ahead...)
	c.Start(behind)
	c.expectKept(ahead...)
	c.restart(false, ahead...) // now they do not know where their logs end
	c.expectKept(ahead...)
	c.restart(true, ahead[1])
	c.awaitWhole(1, 2, 3)
}

func TestAMoveEndsAlthoughADiskFails(t *testing.T) {
	tier.Full(t)
	c := startDiskCluster(t, 2)
	leaves, stays := c.replicas[0], c.replicas[1]
	joins := 6 - leaves - stays
	c.Stop(joins)
	eventually(t, "the move is ordered", func() bool {
		move := []controller.Placement{{Topic: c.id.Topic, Replicas: []int32{stays, joins}}}
		return controller.FirstError(c.Nodes[stays].Catalog.Controller().MoveReplicas(within(t), move)) == nil
	})
	awaitReplica(t, c.Nodes[stays], c.id, "the move has begun", func(r partition.Ref) bool { return len(r.Status().Learners) == 1 })
	c.breakDisks(stays)
	c.Start(joins)
	arrives(t, c.Cluster, c.id.Topic, stays, joins)
	c.awaitWhole(stays, joins)
}

func TestARefillWaitsForRoom(t *testing.T) {
	tier.Full(t)
	c := startDiskCluster(t, 3)
	c.MinFree = hugeReserve
	c.restart(false, 3)
	c.awaitProblem(3, "the other disks lack the room")
	c.awaitISR(2)
	c.write(1)
	c.MinFree = 0
	c.restart(false, 3)
	c.awaitWhole(3)
}

func TestASlowDataDiskCostsOnlyTheLeadershipOfItsReplicas(t *testing.T) {
	tier.Full(t)
	c := startDiskCluster(t, 3)
	slow := c.replicas[0]
	c.Disk(slow).Slow.Store(true)
	c.awaitProblem(slow, "disk "+c.Disk(slow).Dir+" is slow")
	eventually(t, "another node leads", func() bool { return c.awaitISR(3) != slow })
	if err := c.Nodes[1].Balancer.Elect(within(t), c.id, slow); err == nil {
		t.Error("leadership went back to the slow disk")
	}
	makeTopic(t, c.Cluster, "elsewhere", 1)
	eventually(t, "the node leads a partition that is not on that disk", func() bool {
		return c.Nodes[1].Balancer.Elect(within(t), partition.ID{Topic: "elsewhere"}, slow) == nil
	})
}
