package broker_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

// loseBadger leaves a stopped node repaired, without the logs that had no segment.
func loseBadger(t *testing.T, c *brokertest.Cluster, node int32) {
	t.Helper()
	dir := c.Copy(node)
	if err := os.Remove(filepath.Join(dir, "badger", "MANIFEST")); err != nil {
		t.Fatal(err)
	}
	if _, err := persistence.Repair(dir, true, persistence.Options{Log: slog.New(slog.DiscardHandler), MinFree: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	c.Restore(node, dir)
}

func createOrdersOn(t *testing.T, c *brokertest.Cluster, replicas ...int32) partition.ID {
	t.Helper()
	announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: "orders", Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: replicas}})
	return partition.ID{Topic: "orders"}
}

// awaitTexts waits until the replica on each of the nodes is clean and holds want.
func awaitTexts(t *testing.T, c *brokertest.Cluster, id partition.ID, want string, nodes ...int32) {
	t.Helper()
	for _, node := range nodes {
		eventually(t, "the replica holds "+want, func() bool {
			ref, err := c.Nodes[node].Catalog.Partition(id)
			return err == nil && !ref.Status().Unclean && texts(ref) == want
		})
	}
}

func TestARepairedNodeDoesNotElectAControllerThatLacksATopic(t *testing.T) {
	tier.Long(t)
	c := brokertest.StartCluster(t, "", "", "")
	c.Stop(3)
	id := createOrdersOn(t, c, 1, 2)
	appendTo(t, c.Nodes[1], id, "acknowledged")
	c.Stop(1)
	c.Stop(2)
	loseBadger(t, c, 2)
	c.Start(2)
	c.Start(3)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	if err := c.Nodes[3].Registrar.AwaitCluster(ctx); err == nil {
		t.Fatal("nodes 2 and 3 elected a controller, but only node 1 knows the topic")
	}
	c.Start(1)
	awaitTexts(t, c, id, "acknowledged", 1, 2)
}

func TestARepairedNodeDoesNotElectALeaderThatLacksRecords(t *testing.T) {
	tier.Long(t)
	c := brokertest.StartCluster(t, "", "", "")
	c.Add(4, "")
	id := createOrdersOn(t, c, 4, 2, 3)
	appendTo(t, c.Nodes[4], id, "first")
	awaitTexts(t, c, id, "first", 3)
	c.Stop(3)
	appendTo(t, c.Nodes[4], id, "second")
	c.Stop(4)
	c.Stop(2)
	loseBadger(t, c, 2)
	c.Start(3)
	c.Start(2)
	eventually(t, "the repaired node runs its replica", func() bool {
		_, err := c.Nodes[2].Catalog.Partition(id)
		return err == nil
	})
	<-time.After(3 * time.Second) // several election timeouts
	c.Start(4)
	appendTo(t, c.Nodes[4], id, "third")
	awaitTexts(t, c, id, "first second third", 2, 3, 4)
}

func TestAPartitionThatARepairLostWithItsOnlyReplicaReusesNoOffset(t *testing.T) {
	tier.Slow(t)
	c := brokertest.StartCluster(t, "", "", "")
	id := createOrdersOn(t, c, 2)
	appendTo(t, c.Nodes[2], id, "lost")
	c.Stop(2)
	loseBadger(t, c, 2)
	c.Start(2)
	var a partition.Appended
	eventually(t, "it takes records", func() bool {
		to, err := c.Nodes[2].Appender.Target(id)
		if err == nil {
			a = appended(to, batchOf(t, "again"))
		}
		return err == nil && a.Err == nil
	})
	if a.Base == 0 {
		t.Error("offset 0 was assigned twice")
	}
}
