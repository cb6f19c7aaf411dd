package cluster

import (
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAFullNodeGainsADiskByARestart(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})
	m := c.Nodes[1]
	m.Data = harness.NewVolumeOfSize(t, "320M").Dir
	m.Start()
	c.Create("orders", diskPartitions, 1)
	written := make(chan error, 1)
	load := newLargeRecords(c, "orders")
	go func() { written <- load.write(240) }() // 150 MiB
	m.Is().UntilReason("503", "disk space")
	checkOldRecords := rememberRecords(c, "orders")

	m.Stop()
	addDisk(m)
	m.Start()
	harness.Must(t, <-written)
	m.Is().UntilReady()
	checkOldRecords()
	t.Logf("\n%s", m.Do("disk", "list"))
	m.Stop()
}

// With one replica, a disk that was taken for an empty one would cost records.
func TestAStartTakesNoUnmountedOrSwappedDiskForAnEmptyOne(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})
	m := c.Nodes[1]
	volumes := mountDisks(m)
	main, first, second := volumes[0], volumes[1], volumes[2]
	m.Start()
	c.Create("orders", diskPartitions, 1)
	harness.Must(t, newLargeRecords(c, "orders").write(2))
	checkRecords := rememberRecords(c, "orders")
	onFirst := describeDisk(m, first).Replicas
	if onFirst == 0 || describeDisk(m, second).Replicas == 0 {
		t.Fatalf("a data disk is unused:\n%s", m.Do("disk", "list"))
	}
	m.Stop()

	t.Log("a data disk is not mounted")
	first.Unmount()
	m.Start()
	awaitHealthNames(m, first, "not mounted")
	harness.Until(t, "exactly the partitions on the other disks have a leader", func() bool { return countLed(c, "orders") == diskPartitions-onFirst })
	harness.ExpectExit(t, 1, "still has", "disk", "remove", first.Dir, "--server", m.Data)
	m.Stop()
	mustBeUnused(t, first.Dir)

	t.Log("it is back, swapped with the other one")
	second.Unmount()
	first.Dir, second.Dir = second.Dir, first.Dir
	first.Mount()
	second.Mount()
	m.Start()
	m.Do("cluster", "health", "--all", "--wait", "60s")
	checkRecords()
	m.Stop()

	t.Log("the main disk is not mounted")
	main.Unmount()
	for range 2 { // the first attempt must leave nothing that passes for a store
		if n := m.Begin(); n.IsReady() || n.ExitCode() == 0 {
			t.Fatal("the node does not refuse to start")
		}
		harness.MustContain(t, harness.LastLines(m.Stderr(), 1), main.Dir, "not mounted")
	}
	main.Mount()
	m.Start()
	harness.Must(t, newLargeRecords(c, "orders").write(1))
	checkRecords()
	m.Stop()
}

// countLed counts the partitions of a topic that have a leader.
func countLed(c *harness.Cluster, topic string) (led int) {
	described, _ := c.Topic(c.Admin(), topic) // after an error it has no partitions
	for _, p := range described.Partitions {
		if p.Leader >= 0 {
			led++
		}
	}
	return led
}

func mustBeUnused(t *testing.T, mountPoint string) {
	t.Helper()
	if entries, err := os.ReadDir(mountPoint); err != nil || len(entries) > 0 {
		t.Errorf("the bare mount point has %v, and the error %v; want it empty", entries, err)
	}
}

func TestTheTierServesWhatARepairGivesUpWithADisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})
	m := c.Nodes[1]
	lost := mountDisks(m)[1]
	m.Args = append(m.Args, "--tier=file://"+t.TempDir(), "--tier-interval=1s")
	m.Start()
	checkRecords := fillTieredTopic(c, 1)
	m.Kill() // no snapshot has the tier's head

	lost.Unmount()
	m.Start()
	awaitHealthNames(m, lost, "not mounted")
	harness.ExpectExit(t, 1, "offline replica are left out: orders-", "cluster", "balance", "--server", m.Data)
	m.Stop()

	harness.ExpectExit(t, 0, "removed the disk", "repair", m.Data, "--accept-loss")
	unlistDisk(m, lost)
	m.Start()
	m.Do("cluster", "health", "--wait", "60s")
	checkRecords()
	m.Stop()
}

func TestTheTierServesWhatAllReplicasHaveLostWithTheirDisks(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	store, disks := t.TempDir(), map[*harness.Member]*harness.Volume{}
	for _, m := range c.Others() {
		m.Data = harness.NewVolumeOfSize(t, "320M").Dir // so that the data disk has more room
		disks[m] = addDisk(m)
		m.Args = append(m.Args, "--tier=file://"+store, "--tier-interval=1s")
	}
	c.StartAll()
	checkRecords := fillTieredTopic(c, 3)
	c.StopAll() // the snapshots have the tier's head

	for m, lost := range disks {
		lost.Unmount()
		harness.ExpectExit(t, 0, "removed the disk", "repair", m.Data, "--accept-loss")
		unlistDisk(m, lost)
	}
	c.StartAll()
	c.Nodes[1].Do("cluster", "health", "--all", "--wait", "90s")
	checkRecords()
	c.StopAll()
}

// fillTieredTopic makes the topic "orders", whose records are both on the disks and in the tier.
func fillTieredTopic(c *harness.Cluster, replicas int16) (checkRecords func()) {
	t := c.T
	_, err := c.Admin().CreateTopic(t.Context(), diskPartitions, replicas, map[string]*string{"remote.storage.enable": new("true")}, "orders")
	harness.Must(t, err)
	load := newLargeRecords(c, "orders")
	for p := range int32(diskPartitions / 2) { // these keep a record on the main disk
		harness.Must(t, load.client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: p}).FirstErr())
	}
	harness.Must(t, load.write(2))
	awaitUploads(c, "orders")
	return rememberRecords(c, "orders")
}

func awaitUploads(c *harness.Cluster, topic string) {
	ends, err := c.Admin().ListEndOffsets(c.T.Context(), topic)
	harness.Must(c.T, err)
	for p, end := range ends[topic] {
		harness.Until(c.T, "the tier has every record", func() bool {
			last, err := c.Admin().ListLatestRemoteOffsets(c.T.Context(), topic)
			return err == nil && last[topic][p].Offset == end.Offset-1
		})
	}
}
