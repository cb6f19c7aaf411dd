package broker_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// hugeReserve makes every volume count as full.
const hugeReserve = 1 << 60

// restartWithReserve restarts nodes, and returns when the cluster knows them again.
func restartWithReserve(t *testing.T, c *brokertest.Cluster, reserve int64, nodes ...int32) {
	t.Helper()
	c.MinFree = reserve
	for _, n := range nodes {
		c.Stop(n)
	}
	for _, n := range nodes {
		c.Start(n)
	}
	for _, n := range nodes {
		if err := c.Nodes[n].Registrar.AwaitCluster(within(t)); err != nil {
			t.Fatalf("node %d: %v", n, err)
		}
	}
}

func awaitReplica(t *testing.T, n *brokertest.Node, id partition.ID, what string, is func(partition.Ref) bool) {
	t.Helper()
	eventually(t, what, func() bool {
		ref, err := n.Catalog.Partition(id)
		return err == nil && is(ref)
	})
}

func awaitHighWatermark(t *testing.T, n *brokertest.Node, id partition.ID, hw record.Offset) {
	t.Helper()
	awaitReplica(t, n, id, "the replica catches up", func(r partition.Ref) bool { return r.HighWatermark() == hw })
}

// trim deletes the records below to, through whichever node leads.
func trim(t *testing.T, c *brokertest.Cluster, id partition.ID, to record.Offset) {
	t.Helper()
	eventually(t, "trim "+id.String(), func() bool {
		for n, is := range c.Nodes {
			if ref, err := is.Catalog.Partition(id); c.Up(n) && err == nil && ref.Leading() {
				done := make(chan error, 1)
				ref.DeleteRecords(to, func(_ record.Offset, err error) { done <- err })
				select {
				case err := <-done:
					return err == nil
				case <-within(t).Done():
					t.Fatalf("the trim of %s is not committed", id)
				}
			}
		}
		return false
	})
}

func awaitRefusal(t *testing.T, n *brokertest.Node, id partition.ID) {
	t.Helper()
	eventually(t, "records are refused for lack of space", func() bool {
		to, err := n.Appender.Target(id)
		if err != nil {
			return false
		}
		err = appended(to, batchOf(t, "refused")).Err
		if err == nil {
			t.Fatal("a record was accepted")
		}
		return errors.Is(err, partition.ErrNoSpace)
	})
}

func TestAFullClusterCommitsOffsetsTrimsAndDeletes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	makeTopic(t, c, "orders", 1)
	id := partition.ID{Topic: "orders"}
	appendTo(t, c.Nodes[1], id, "a")
	restartWithReserve(t, c, hugeReserve, 1, 2, 3)
	awaitRefusal(t, c.Nodes[1], id)

	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.SetVersion(7)
	commit.Group, commit.Generation = "first-group", -1
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}}}
	eventually(t, "a new group commits", func() bool {
		done := make(chan kmsg.Response, 1)
		c.Nodes[1].Coordination.Coordinate(commit.Group, commit, func(r kmsg.Response) { done <- r })
		resp := (<-done).(*kmsg.OffsetCommitResponse)
		return len(resp.Topics) == 1 && resp.Topics[0].Partitions[0].ErrorCode == 0
	})

	trim(t, c, id, 1)
	for _, n := range c.Nodes {
		awaitReplica(t, n, id, "every replica is trimmed", func(r partition.Ref) bool { return r.LogStart() == 1 })
	}
	results, err := c.Nodes[2].Catalog.Controller().DeleteTopics(within(t), []controller.TopicRef{{Name: "orders"}})
	if err != nil || results[0].Err != nil {
		t.Fatal(err, results)
	}
}

func TestAFullNodeGivesUpLeadershipIsTrimmedAndRejoins(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	makeTopic(t, c, "orders", 1)
	id := partition.ID{Topic: "orders"}
	for range 4 {
		appendTo(t, c.Nodes[1], id, "before")
	}
	awaitHighWatermark(t, c.Nodes[3], id, 4)
	restartWithReserve(t, c, hugeReserve, 3)
	full := c.Nodes[3]
	eventually(t, "the others know of the full disk", func() bool {
		disk, ok := c.Nodes[1].Disks.FullDisk(3)
		return ok && disk.Free > 0
	})

	eventually(t, "the controller is another node, and knows too", func() bool {
		control := c.Nodes[1].Leaders.ControllerNode()
		if control != 1 && control != 2 {
			return false
		}
		_, ok := c.Nodes[control].Disks.FullDisk(3)
		return ok
	})
	announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: "pairs", Partitions: 3, Factor: 2})
	pairs, _ := c.Nodes[1].Catalog.Controller().Image().Topic("pairs")
	for _, p := range pairs.Partitions {
		if slices.Contains(p.Replicas, 3) {
			t.Errorf("a new partition was placed on the full node: %v", p.Replicas)
		}
	}
	if moves, err := c.Nodes[1].Catalog.Controller().Balance(within(t), true); err != nil || slices.ContainsFunc(moves, func(r controller.Result) bool {
		return r.Topic.Name == "pairs" && slices.Contains(r.Topic.Partitions[0].Target, 3)
	}) {
		t.Errorf("balance moves replicas to the full node, or fails: %v", err)
	}

	makeTopic(t, c, "new", 3)
	eventually(t, "the full node leads nothing", func() bool {
		for i := range int32(3) {
			if node, _, ok := c.Nodes[1].Leaders.Leader(partition.ID{Topic: "new", Index: i}); !ok || node == 3 {
				return false
			}
		}
		return c.Nodes[1].Leaders.ControllerNode() != 3
	})

	for range 4 {
		appendTo(t, c.Nodes[1], id, "not on node 3")
	}
	trim(t, c, id, 2) // the entry that says so lies behind records that node 3 refuses
	awaitReplica(t, full, id, "the full follower is trimmed", func(r partition.Ref) bool { return r.LogStart() == 2 && r.LogEnd() == 4 })
	trim(t, c, id, 6)
	awaitReplica(t, full, id, "the full follower gets a snapshot", func(r partition.Ref) bool { return r.LogStart() == 6 })

	restartWithReserve(t, c, 0, 3)
	awaitHighWatermark(t, c.Nodes[3], id, 8)
	eventually(t, "the others know that there is space", func() bool {
		_, isFull := c.Nodes[1].Disks.FullDisk(3)
		return !isFull
	})
}

// The leader has a record that no follower has stored. Nothing behind it can be
// committed until a full follower takes it.
func TestAFullFollowerThatIsNeededForAQuorumTakesTheUncommittedTail(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	makeTopic(t, c, "orders", 1)
	id := partition.ID{Topic: "orders"}
	appendTo(t, c.Nodes[1], id, "a")
	leader, _, _ := c.Nodes[1].Leaders.Leader(id)
	full, down := leader%3+1, (leader+1)%3+1
	awaitHighWatermark(t, c.Nodes[full], id, 1)
	ref, err := c.Nodes[leader].Catalog.Partition(id)
	if err != nil {
		t.Fatal(err)
	}
	c.Net.Isolate(leader)
	ref.Append(partition.Append{Batch: batchOf(t, "tail"), Origin: partition.Sink, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: func(partition.Appended) {}})
	c.Stop(down)
	c.Stop(full)
	if ref.LogEnd() != 2 {
		t.Skip("the leadership moved before the record was appended")
	}
	restartWithReserve(t, c, hugeReserve, full)

	trim(t, c, id, 1)
	awaitRefusal(t, c.Nodes[leader], id)
}

// withFullNode returns a cluster whose node 3 is full, and a partition with one
// record on the given nodes.
func withFullNode(t *testing.T, replicas ...int32) (*brokertest.Cluster, partition.ID) {
	t.Helper()
	c := brokertest.StartCluster(t, "", "", "")
	id := partition.ID{Topic: "orders"}
	makeTopic(t, c, id.Topic, 1)
	if len(replicas) == 2 { // no third voter, so that the majority needs the full node
		if err := c.Nodes[1].Catalog.Controller().Drain(within(t), controller.Drain{Node: 2, Lasting: true}); err != nil {
			t.Fatal(err)
		}
	}
	send(t, c, id.Topic, replicas...)
	arrives(t, c, id.Topic, replicas...)
	appendTo(t, c.Nodes[1], id, "before")
	restartWithReserve(t, c, hugeReserve, 3)
	eventually(t, "the full disk is known", func() bool {
		_, ok := c.Nodes[1].Disks.FullDisk(3)
		control := c.Nodes[1].Leaders.ControllerNode()
		return ok && (control == 1 || control == 2)
	})
	return c, id
}

func TestAMoveToAFullNodeIsRefusedAndOneUnderWayWaitsForSpace(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, id := withFullNode(t, 1)
	results, err := c.Nodes[1].Catalog.Controller().MoveReplicas(within(t), []controller.Placement{{Topic: id.Topic, Replicas: []int32{3}}})
	if err != nil || results[0].Err == nil || !strings.Contains(results[0].Err.Error(), "node n3 has no room for partition orders-0") {
		t.Fatalf("a move to the full node: %v, %v", results, err)
	}
	c.Stop(3) // now it cannot be measured
	send(t, c, id.Topic, 3)
	restartWithReserve(t, c, hugeReserve, 3)
	awaitReplica(t, c.Nodes[1], id, "the full node follows", func(r partition.Ref) bool {
		peers := r.Status().Peers
		return len(peers) == 1 && peers[0].Match > 0
	})
	for range 3 {
		appendTo(t, c.Nodes[1], id, "meanwhile")
	}
	restartWithReserve(t, c, 0, 3)
	arrives(t, c, id.Topic, 3)
	awaitHighWatermark(t, c.Nodes[3], id, 4)
}

func TestAFullLeaderDoesNotTransferLeadershipToAReplicaThatLeaves(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c, id := withFullNode(t, 1, 3)
	send(t, c, id.Topic, 3)
	arrives(t, c, id.Topic, 3)
	awaitReplica(t, c.Nodes[3], id, "it leads after a few elections", func(r partition.Ref) bool {
		return r.Leading() && r.LeaderEpoch() < 20
	})
}

func TestAFullNodeThatCannotApplyMetadataNamesTheDisk(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c, _ := withFullNode(t, 1)
	defer c.Nodes[3].HoldMetadata()()
	announce(t, c.Nodes[1].Broker, newTopic("later", 1))
	eventually(t, "the error names the full disk", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		err := c.Nodes[3].Catalog.Controller().CatchUp(ctx)
		return err != nil && strings.Contains(err.Error(), "the disk of node 3 is full")
	})
}
