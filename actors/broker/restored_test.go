package broker_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/backup"
)

var quietStore = persistence.Options{Log: slog.New(slog.DiscardHandler), MinFree: 1 << 20}

func backUp(t *testing.T, c *brokertest.Cluster, node int32) []byte {
	t.Helper()
	from, err := backup.OpenStopped(c.Copy(node), backup.Header{}, quietStore)
	if err != nil {
		t.Fatal(err)
	}
	file, err := io.ReadAll(from)
	if closeErr := from.Close(); err != nil || closeErr != nil {
		t.Fatal(err, closeErr)
	}
	return file
}

func restore(t *testing.T, c *brokertest.Cluster, node int32, file []byte) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "restored")
	if _, err := backup.Restore(t.Context(), bytes.NewReader(file), dir, backup.RestoreOptions{Log: quietStore.Log}); err != nil {
		t.Fatal(err)
	}
	c.Restore(node, dir)
	return dir
}

// settledOn waits until every running node knows that id has exactly these replicas, and no other has one.
func settledOn(t *testing.T, c *brokertest.Cluster, id partition.ID, nodes ...int32) {
	t.Helper()
	eventually(t, id.String()+" has its replicas", func() bool {
		for n, is := range c.Nodes {
			topic, known := is.Catalog.Controller().Image().Topic(id.Topic)
			_, err := is.Catalog.Partition(id)
			if c.Up(n) && (!known || topic.Partitions[0].Target != nil || !slices.Equal(topic.Partitions[0].Replicas, nodes) || (err == nil) != slices.Contains(nodes, n)) {
				return false
			}
		}
		return true
	})
}

func moveAndSettle(t *testing.T, c *brokertest.Cluster, id partition.ID, nodes ...int32) {
	t.Helper()
	moved, err := c.Nodes[1].Catalog.Controller().MoveReplicas(within(t), []controller.Placement{{Topic: id.Topic, Replicas: nodes}})
	if err != nil || moved[0].Err != nil {
		t.Fatal(err, moved)
	}
	settledOn(t, c, id, nodes...)
}

func TestBackupsAcrossMovesComeBackOrAreNamed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	c.Add(4, "")
	c.Add(5, "")
	create := func(name string, nodes ...int32) partition.ID {
		announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: name, Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: nodes}})
		id := partition.ID{Topic: name}
		appendTo(t, c.Nodes[1], id, "acknowledged")
		awaitTexts(t, c, id, "acknowledged", nodes...)
		return id
	}
	lost, left, halved := create("lost", 3), create("left", 3), create("halved", 4, 3, 2)
	files := map[int32][]byte{1: backUp(t, c, 1), 4: backUp(t, c, 4), 5: backUp(t, c, 5)}
	moveAndSettle(t, c, lost, 1)
	moveAndSettle(t, c, halved, 4, 1, 5) // n4's backup has voters that have no log
	eventually(t, "n3 has deleted what has moved", func() bool {
		var set backup.Set
		files[3] = backUp(t, c, 3)
		if err := set.Add(t.Context(), bytes.NewReader(files[3]), nil, nil); err != nil {
			t.Fatal(err)
		}
		_, partitions := set.Missing()
		return len(partitions) == 2
	})
	moveAndSettle(t, c, left, 1) // only n3's backup has it, and n2's metadata places it on n1
	files[2] = backUp(t, c, 2)

	var set backup.Set
	dirs := map[int32]string{}
	for n, file := range files {
		if err := set.Add(t.Context(), bytes.NewReader(file), nil, nil); err != nil {
			t.Fatal(err)
		}
		c.Stop(n)
		dirs[n] = restore(t, c, n, file)
	}
	if nodes, partitions := set.Missing(); len(nodes) > 0 || len(partitions) != 1 || partitions[0].Name != "lost-0" {
		t.Errorf("the backups lack nodes %v and partitions %v, want only lost-0", nodes, partitions)
	}
	for n := range files {
		c.Start(n)
	}
	awaitTexts(t, c, left, "acknowledged", 1)
	awaitTexts(t, c, halved, "acknowledged", 1, 4, 5)
	settledOn(t, c, left, 1)
	settledOn(t, c, halved, 4, 1, 5)
	eventually(t, "the missing partition is named, and no other", func() bool {
		held := c.Nodes[1].HeldLogs.HeldPartitions()
		return len(held) == 1 && strings.HasPrefix(held[0], "partition lost-0 is offline: no node has a complete copy")
	})
	if leader, _, led := c.Nodes[2].Leaders.Leader(lost); led {
		t.Errorf("node %d serves the missing partition", leader)
	}

	c.Stop(1)
	vouchFor(t, dirs[1])
	c.Start(1)
	appendTo(t, c.Nodes[2], lost, "new")
	if ref, err := c.Nodes[1].Catalog.Partition(lost); err != nil || ref.HighWatermark() <= 2 {
		t.Errorf("the new record reuses an offset, or n1 has no replica: %v", err)
	}
}

func TestAMovedPartitionThatLostItsOnlyDiskIsNamedAndCanGoOn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	id := createOrdersOn(t, c, 2)
	moveAndSettle(t, c, id, 3)
	appendTo(t, c.Nodes[1], id, "lost")
	c.Stop(3)
	dir := t.TempDir()
	c.Restore(3, dir)
	c.Start(3)
	eventually(t, "the partition is named", func() bool {
		return strings.Contains(strings.Join(c.Nodes[3].HeldLogs.HeldPartitions(), ""), "orders-0 is offline: no node has")
	})
	if _, err := c.Nodes[3].Catalog.Partition(id); err == nil {
		t.Error("an empty replica runs")
	}
	c.Stop(3)
	vouchFor(t, dir)
	c.Start(3)
	appendTo(t, c.Nodes[1], id, "new")
}

func TestAPartitionMovesAlthoughItsBootstrapVoterHadNotStartedIt(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	c.Stop(2)
	id := createOrdersOn(t, c, 2)
	moved, err := c.Nodes[1].Catalog.Controller().MoveReplicas(within(t), []controller.Placement{{Topic: id.Topic, Replicas: []int32{3}}})
	if err != nil || moved[0].Err != nil {
		t.Fatal(err, moved)
	}
	c.Start(2)
	settledOn(t, c, id, 3)
	appendTo(t, c.Nodes[1], id, "first")
}

func vouchFor(t *testing.T, dir string) {
	t.Helper()
	store, err := persistence.Open(dir, quietStore)
	if err != nil {
		t.Fatal(err)
	}
	if err, closeErr := broker.Vouch(store, true), store.Close(); err != nil || closeErr != nil {
		t.Fatal(err, closeErr)
	}
}

func TestABackupFromBeforeTheClusterGrewAcknowledgesNothingAlone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, id := founded(t)
	file := backUp(t, c, 1)
	c.Add(2, "")
	c.Add(3, "")
	moveAndSettle(t, c, id, 1, 2, 3)
	appendTo(t, c.Nodes[1], id, "second")
	awaitTexts(t, c, id, "first second", 1, 2, 3)
	eventually(t, "all three vote on the metadata", func() bool {
		return !slices.ContainsFunc([]int32{1, 2, 3}, func(n int32) bool {
			s := c.Nodes[n].Metadata().Status()
			return len(s.Voters) != 3 || s.Joint()
		})
	})
	for n := range c.Nodes {
		c.Stop(n)
	}
	restore(t, c, 1, file)
	c.Start(1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if err := c.Nodes[1].Registrar.AwaitCluster(ctx); err == nil || !strings.Contains(c.Nodes[1].Registrar.CopyWaits(), "--as-is") {
		t.Fatalf("the restored node has registered with itself (%v), or does not say why not: %q", err, c.Nodes[1].Registrar.CopyWaits())
	}
	c.Start(2)
	c.Start(3)
	appendTo(t, c.Nodes[1], id, "third")
	awaitTexts(t, c, id, "first second third", 1, 2, 3)
}
