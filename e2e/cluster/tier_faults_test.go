package cluster

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

// tierStore is a store that a test can stop, and list with the store's own client.
type tierStore struct {
	url      string
	env      []string
	down, up func()
	files    func() []string
}

func directoryStore(t *testing.T) tierStore {
	dir := filepath.Join(harness.WorkDir(t), "tier")
	harness.Must(t, os.Mkdir(dir, 0o700))
	return tierStore{
		url:  "file://" + dir,
		down: func() { harness.Must(t, os.Rename(dir, dir+".away")) },
		up:   func() { harness.Must(t, os.Rename(dir+".away", dir)) },
		files: func() (paths []string) {
			_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error { // nodes delete meanwhile
				if err == nil && !e.IsDir() {
					paths = append(paths, path)
				}
				return nil
			})
			return paths
		},
	}
}

func s3Store(t *testing.T) tierStore {
	s := peers.StartS3(t)
	return tierStore{
		url: "s3://" + s.Bucket + "/tier", env: append(s.Env(), "HADOOP_CONF_DIR="+t.TempDir()),
		down: func() { s.Kill(t, "s3") }, up: func() { s.Restart(t, "s3") },
		files: func() []string { return slices.Collect(maps.Keys(s.List(t, "tier"))) },
	}
}

func hdfsStore(t *testing.T) tierStore {
	return storeOn(t, peers.StartHDFS(t, "HDFS_PROPERTIES=dfs.replication=1")) // all DataNodes share one disk
}

func storeOn(t *testing.T, h *peers.HDFS) tierStore {
	return tierStore{
		url: h.URL + "/tier", env: []string{"HADOOP_CONF_DIR=" + h.ConfDir},
		down: func() { h.Kill(t, "nn") }, up: func() { h.RestartNameNode(t, "nn") },
		files: func() (paths []string) {
			listing, err := h.Try("dfs", "-ls", "-R", "/tier")
			if err != nil { // a directory was deleted meanwhile
				return []string{err.Error()}
			}
			for line := range strings.Lines(string(listing)) {
				if line[0] == '-' {
					paths = append(paths, strings.TrimSpace(line[strings.Index(line, "/tier"):]))
				}
			}
			return paths
		},
	}
}

func (s tierStore) named(suffix string) []string {
	return slices.DeleteFunc(s.files(), func(path string) bool { return !strings.HasSuffix(path, suffix) })
}

// cluster returns nodes that use the store, and do not run yet.
func (s tierStore) cluster(t *testing.T, nodes int, args ...string) *harness.Cluster {
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: nodes, Args: append([]string{"--tier", s.url, "--tier-interval", "1s"}, args...)})
	for _, m := range c.Nodes[1:] {
		m.Wrap = append([]string{"env"}, s.env...)
	}
	harness.Describes.Store(t.Name(), c.Describe)
	return c
}

func anyNodeHas(c *harness.Cluster, metric string, value func(float64) bool) func() bool {
	return func() bool {
		time.Sleep(100 * time.Millisecond)
		return slices.ContainsFunc(c.Nodes[1:], func(m *harness.Member) bool { return value(harness.SumOfMetric(m.Is(), metric+"{")) })
	}
}

func TestTierInADirectorySurvivesFaultsAndTheLossOfAllDisks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	keys := filepath.Join(harness.WorkDir(t), "keys")
	harness.NewKeyFile(t, keys)
	testTier(t, directoryStore(t), 20e6, "", "--encryption-key-file", keys, "--tier-compression", "zstd")
}

// SLUICE_TIER_GB is another size; above 5, the outage still fills the volumes.
func TestTierTakesTenGigabytesThroughSmallVolumes(t *testing.T) {
	tier.Full(t)
	for name, store := range map[string]func(*testing.T) tierStore{"S3": s3Store, "HDFS": hdfsStore} {
		t.Run(name, func(t *testing.T) { testTier(t, store(t), tierBytes(), "1000000000", "--tier-interval", "5s") })
	}
}

func TestTierOnSecureHDFS(t *testing.T) {
	tier.Full(t)
	h := peers.AsHDFS(peers.Start(t, "hdfs-secure"))
	h.Run(t, "dfs", "-chmod", "777", "/")
	store := storeOn(t, h)
	store.env = append(store.env, "KRB5_CONFIG="+h.Values["krb5conf"], "KRB5CCNAME="+t.TempDir()+"/absent")
	c := store.cluster(t, 1, "--tier-principal", "flume", "--tier-keytab", h.Keytab("flume"))
	c.StartAll()
	c.Create("orders", 1, 1, "remote.storage.enable", "true", "local.retention.bytes", "0")
	load := newBulkLoad(c, "orders", 1)
	load.write(10e6, nil)
	load.awaitEvicted()
	load.check()
}

func tierBytes() int {
	if gigabytes, err := strconv.ParseFloat(os.Getenv("SLUICE_TIER_GB"), 64); err == nil {
		return int(gigabytes * 1e9)
	}
	return 10e9
}

func testTier(t *testing.T, store tierStore, size int, volume string, args ...string) {
	c, rnd := store.cluster(t, 3, args...), harness.Choices(t, 3900)
	for _, m := range c.Nodes[1:] {
		if volume != "" {
			harness.Small(t, m.Data, volume)
			m.Data = filepath.Join(m.Data, "data")
		}
	}
	c.StartAll()
	c.Create("orders", 3, 3, "remote.storage.enable", "true", "local.retention.bytes", strconv.Itoa(size/400), "segment.bytes", strconv.Itoa(size/40))
	c.Create("plain", 2, 3, "max.message.bytes", "4242")
	load := newBulkLoad(c, "orders", 3)
	stop := load.transact()
	faults := []func(*harness.Member){(*harness.Member).Kill, (*harness.Member).LoseDisk, (*harness.Member).Stop, (*harness.Member).Kill}
	if volume == "" {
		faults = faults[:1]
	}
	for _, fault := range faults {
		leader := c.Leader("orders", rnd.Int32N(3))
		load.write(size/10, func() { fault(leader) })
		load.write(size/10, leader.Start)
		c.AwaitInSync("orders", 3, 3)
	}
	load.write(size/5, func() {
		store.down()
		harness.Until(t, "uploads fail", anyNodeHas(c, "sluice_tier_failing", func(n float64) bool { return n > 0 }))
		if size > 5e9 {
			full, acked := anyNodeHas(c, "sluice_store_writable", func(n float64) bool { return n == 0 }), int64(0)
			harness.UntilStill(t, "a full disk refuses records", func() (bool, bool) {
				was := acked
				acked = load.acked.Load()
				return full(), acked > was
			})
		} else {
			load.awaitAcks(load.sent)
		}
		store.up()
	})
	stop()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", Partition: 1, At: 17, LeaderEpoch: -1, Metadata: "note"})
	harness.Until(t, "the offset is committed", func() bool { return c.Admin().CommitAllOffsets(t.Context(), "billing", offsets) == nil })
	load.awaitEvicted()
	load.check()
	t.Logf("read %d records of %d bytes and %d committed transactions; %d were aborted", load.sent, bulkBytes, len(load.committed), load.aborted)
	harness.Until(t, "each partition has one manifest, and no upload is left over", func() bool { return leakless(store.files(), 3) })
	ends, err := c.Admin().ListEndOffsets(t.Context(), "orders")
	harness.Must(t, err)

	fresh := store.cluster(t, 3, args...)
	fresh.StartAll()
	var restored admin.TierRestored
	harness.Until(t, "the catalog has the group", func() bool {
		out, _, _ := harness.Call(t, "restore", "--from-tier", "--dry-run", "--server", fresh.Nodes[1].HTTP)
		return strings.Contains(out, "billing")
	})
	for _, m := range c.Nodes[1:] {
		m.LoseDisk()
	}
	n1 := fresh.Nodes[1]
	n1.Ask(&restored, "restore", "--from-tier")
	if len(restored.Partitions) != 3 || !slices.Equal(restored.Empty, []string{"plain"}) {
		t.Fatalf("restored %+v", restored)
	}
	for _, p := range restored.Partitions {
		if want := ends["orders"][p.Partition].Offset; p.Start != 0 || p.End != want || p.Next <= p.End {
			t.Errorf("restored %+v; want offsets 0 to %d, and a gap", p, want-1)
		}
	}
	harness.MustContain(t, n1.Do("topic", "describe", "plain", "orders"), "max.message.bytes=4242", "2 partitions, 3 replicas", "UPLOAD-LAG")
	if got, err := fresh.Admin().FetchOffsets(t.Context(), "billing"); err != nil || got["orders"][1].At != 17 || got["orders"][1].Metadata != "note" {
		t.Errorf("the restored group has %v, %v", got, err)
	}
	if id, _, err := fresh.Client().ProducerID(t.Context()); err != nil || id < 1e15 {
		t.Errorf("a new producer has the id %d, %v; want one that the old cluster never gave out", id, err)
	}
	again := newBulkLoad(fresh, "orders", 3)
	again.sent, again.committed = load.sent, load.committed
	again.acked.Store(int64(load.sent))
	fresh.AwaitInSync("orders", 3, 3)
	again.write(3e6, fresh.Nodes[2].LoseDisk)
	fresh.Nodes[2].Start()
	fresh.AwaitInSync("orders", 3, 3)
	again.awaitEvicted()
	if out := harness.ExpectExit(t, 2, "--yes", "restore", "--take-over-tier", "--server", n1.HTTP); strings.Contains(out, "would delete") {
		t.Errorf("a take-over after a whole restore: %s", out)
	}
	n1.Do("restore", "--take-over-tier", "--yes")
	harness.Until(t, "only objects are left of the old cluster", func() bool {
		return !slices.ContainsFunc(store.files(), func(path string) bool {
			return strings.Contains(path, restored.Source) && !strings.Contains(path, ".records") && !strings.Contains(path, ".page")
		})
	})
	again.check()

	n1.Do("topic", "trim", "orders", "--partition", "0", "--before", strconv.FormatInt(restored.Partitions[0].End+1, 10), "--yes") // into the gap
	harness.Until(t, "the trim reaches the old cluster's objects", func() bool {
		return !slices.ContainsFunc(store.files(), func(path string) bool {
			return strings.Contains(path, restored.Source) && strings.Contains(path, "/0/")
		})
	})
	again.write(1e6, nil)
	again.awaitEvicted()

	n1.Do("topic", "delete", "orders", "--yes")
	harness.Until(t, "the prefix is empty", func() bool { return len(store.files()) == 0 })
}

// leakless reports that there is a manifest for each partition, and no offset in two objects.
func leakless(files []string, partitions int) bool {
	firsts := map[string]bool{}
	for _, path := range files {
		switch filepath.Ext(path) {
		case ".tmp":
			return false
		case ".manifest":
			partitions--
		case ".records":
			first, _, _ := strings.Cut(strings.Split(filepath.Base(path), ".")[1], "-")
			if first = filepath.Dir(path) + " " + first; firsts[first] {
				return false
			}
			firsts[first] = true
		}
	}
	return partitions == 0
}

func TestTierOfAClusterIsNotHarmedByItsCopiesOrNeighbours(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	original := newTieredNode(t, store, "--tier-interval", "1s")
	original.create("orders")
	original.produce("orders", 6)
	original.awaitLocalStart("orders", 5)
	backup := filepath.Join(original.Dir, "backup")
	harness.ExpectExit(t, 0, "", "backup", original.Data(), backup)
	original.produce("orders", 6)
	original.awaitLocalStart("orders", 11)
	_, err := original.admin.AlterShareGroupOffsets(t.Context(), "workers", kadm.OffsetsFromRecords(kgo.Record{Topic: "orders", Offset: 2}))
	harness.Must(t, err)

	rehearsal := newTieredNode(t, store, "--tier-interval", "1s")
	harness.Until(t, "the catalog has the share group", func() bool {
		out, _, _ := harness.Call(t, "restore", "--from-tier", "--dry-run", "--server", rehearsal.Data())
		return strings.Contains(out, "workers") && strings.Contains(out, "0-11")
	})
	objects := store.named(".records")
	harness.ExpectExit(t, 0, "0-11", "restore", "--from-tier", "--keep-offsets", "--server", rehearsal.Data())
	harness.ExpectExit(t, 0, "this cluster restored", "restore", "--from-tier", "--server", rehearsal.Data())
	if got, err := rehearsal.admin.DescribeShareGroupOffsets(t.Context(), "workers"); err != nil || got["workers"].Offsets["orders"][0].StartOffset != 3 {
		t.Errorf("the restored share group has %+v, %v", got, err)
	}
	rehearsal.Kill()
	rehearsal.Start()
	rehearsal.tags = slices.Clone(original.tags)
	rehearsal.produce("orders", 2)
	rehearsal.wantOffsets("orders", 0, 14)

	copied := newTieredNode(t, store, "--tier-interval", "1s")
	neighbour := newTieredNode(t, store)
	neighbour.create("other")
	harness.Until(t, "the neighbour has a catalog", func() bool { return strings.Contains(neighbour.Run.Get("/api/v1/tier"), `"restorePoint"`) })
	harness.ExpectExit(t, 78, "several clusters", "restore", "--from-tier", "--server", copied.Data())
	copied.Kill()
	harness.Must(t, os.RemoveAll(copied.Data()))
	harness.ExpectExit(t, 0, "", "restore", backup, copied.Data())
	copied.Start()
	harness.ExpectExit(t, 0, "so this is a rehearsal", "restore", "--from-tier", "--server", copied.Data())
	copied.tags = slices.Clone(original.tags)
	copied.produce("orders", 2)
	copied.wantOffsets("orders", 0, 12)

	for _, n := range []*tieredNode{rehearsal, copied} {
		n.awaitWarning("rehearsal")
		harness.ExpectExit(t, 78, "the original is running", "restore", "--take-over-tier", "--yes", "--accept-loss", "--server", n.Data())
		harness.ExpectExit(t, 0, "", "topic", "delete", "orders", "--yes", "--bootstrap-server", n.Addr)
	}
	harness.Until(t, "only the original's objects are left", func() bool { return slices.Equal(store.named(".records"), objects) })
	original.wantOffsets("orders", 0, 12)
}
