package cluster

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/cluster/metacopy"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func repairWithoutBadger(t *testing.T, m *harness.Member) {
	t.Helper()
	harness.Must(t, os.RemoveAll(filepath.Join(m.Data, "badger")))
	harness.ExpectExit(t, 0, "repaired", "repair", m.Data, "--accept-loss")
}

// removeMetadataCopy makes the data directory one that an earlier release has left.
func removeMetadataCopy(t *testing.T, m *harness.Member) {
	t.Helper()
	harness.Must(t, os.Remove(filepath.Join(m.Data, metacopy.Name)))
}

func TestTierServesItsRecordsAfterARepairWithoutBadger(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 3)
	c.StartAll()
	only, large := c.Nodes[3], strings.Repeat("x", 40_000)
	producer := c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	topics := map[string]string{"evicted": "0", "local": "-2"} // an outdated head, and none
	for topic, retention := range topics {
		c.Create(topic, 1, 1, "remote.storage.enable", "true", "local.retention.bytes", retention)
		only.Do("cluster", "move", topic+"/0", "--to", only.Name())
		for _, value := range []string{large, "inline", "also"} {
			harness.ProduceTo(t, producer, topic, 1, value)
			awaitTier(t, only.Kafka, topic, "is uploaded", func(u tierstore.Usage, end int64) bool { return u.TieredEnd == end })
		}
	}
	store.down()
	for topic := range topics {
		harness.ProduceTo(t, producer, topic, 1, large)
	}
	only.Kill()
	store.up()
	repairWithoutBadger(t, only)
	for _, last := range []string{"one", "two"} {
		only.Start()
		for topic := range topics {
			harness.ProduceTo(t, c.NewClient(), topic, 1, last)
			got := strings.ReplaceAll(c.ReadCommitted(topic, 1, last)[0], large, "large")
			if want := "large inline also large one"; !strings.HasPrefix(got, want) {
				t.Errorf("%s has %q, want %q first", topic, got, want)
			}
			awaitTier(t, only.Kafka, topic, "is uploaded", func(u tierstore.Usage, end int64) bool { return u.TieredEnd == end })
		}
		only.Do("cluster", "health", "--all", "--wait", "60s")
		only.Kill()
	}
}

func TestTierBackupKeepsWhatAnEarlierRepairHasDropped(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 1, "--tier-backup")
	c.StartAll()
	c.Create("orders", 1, 1)
	m, damaged := c.Nodes[1], strings.Repeat("x", 40_000)
	for _, value := range []string{"first", damaged, "third"} {
		harness.ProduceTo(t, c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression())), "orders", 1, value)
	}
	m.Stop()
	source := filepath.Base(filepath.Join(store.named(".records")[0], "../../.."))
	segments, _ := filepath.Glob(filepath.Join(m.Data, "segments/*/*.seg"))
	for _, path := range segments {
		content, err := os.ReadFile(path)
		harness.Must(t, err)
		harness.Must(t, os.WriteFile(path, bytes.Replace(content, []byte("xxxx"), []byte("xxxy"), 1), 0o600))
	}
	harness.ExpectExit(t, 0, "repaired", "repair", m.Data, "--accept-loss")
	asEarlierRepair(t, m)
	m.Start()
	harness.Until(t, "health names the old backup", func() bool {
		return strings.Contains(m.Is().Get("/api/v1/status"), "records of orders in "+source)
	})
	_, err := c.Admin().DeleteTopic(t.Context(), "orders")
	harness.Must(t, err)
	m.Do("restore", "--from-tier", "--topics", "orders", "--source", source)
	if got := strings.Replace(c.ReadCommitted("orders", 1, "third")[0], damaged, "second", 1); got != "first second third" {
		t.Errorf("the restored topic has %q", got)
	}
}

func TestTierRestoreNamesTheRecoveredTopicThatIsInItsWay(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 1, "--tier-backup")
	c.StartAll()
	c.Create("orders", 1, 1)
	m, large := c.Nodes[1], strings.Repeat("x", 40_000)
	for _, value := range []string{large, "inline"} {
		harness.ProduceTo(t, c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression())), "orders", 1, value)
	}
	m.Stop()
	dir := filepath.Join(store.named(".records")[0], "../..")
	recovered := "recovered-" + filepath.Base(dir)
	removeMetadataCopy(t, m)
	repairWithoutBadger(t, m)
	m.Start()
	c.ReadCommitted(recovered, 1, large)

	restore := []string{"restore", "--from-tier", "--topics", "orders", "--source", filepath.Base(filepath.Dir(dir)), "--server", m.Data}
	if _, stderr, code := harness.Call(t, restore...); code == 0 || !strings.Contains(stderr, recovered) {
		t.Errorf("the restore exits with %d and says %q, want it to name %s", code, stderr, recovered)
	}
	_, err := c.Admin().DeleteTopic(t.Context(), recovered)
	harness.Must(t, err)
	harness.ExpectExit(t, 0, "", restore...)
	if got := strings.Replace(c.ReadCommitted("orders", 1, "inline")[0], large, "large", 1); got != "large inline" {
		t.Errorf("the restored topic has %q", got)
	}
}

// repairWithoutBatches damages the batches of a stopped node that match, and repairs it.
func repairWithoutBatches(t *testing.T, m *harness.Member, pattern string) {
	t.Helper()
	store, err := persistence.Open(m.Data, persistence.Options{})
	harness.Must(t, err)
	lost := regexp.MustCompile(pattern)
	for _, log := range store.RaftLogs() {
		for at := log.Start(); at < log.Next(); {
			b, err := log.ReadBatches(at, log.Next(), 1, nil)
			if harness.Must(t, err); lost.Match(b) {
				harness.Must(t, log.Corrupt(at))
			}
			at = record.Batch(b).LastOffset() + 1
		}
	}
	harness.Must(t, store.Close())
	harness.ExpectExit(t, 0, "repaired", "repair", m.Data, "--accept-loss")
}

func TestTierCatchUpFillsTheGapOfARepair(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := directoryStore(t).cluster(t, 1, "--tier-backup")
	c.StartAll()
	c.Create("orders", 1, 1)
	m := c.Nodes[1]
	for _, value := range []string{"first", "damaged", "third"} {
		harness.ProduceTo(t, c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression())), "orders", 1, value)
	}
	m.Stop()
	old := filepath.Join(t.TempDir(), "old")
	harness.CopyDir(t, m.Data, old)
	m.Start()
	c.Create("later", 1, 1) // the tier's metadata is now newer than the copy's
	m.Stop()
	harness.Must(t, os.RemoveAll(m.Data))
	harness.CopyDir(t, old, m.Data)
	repairWithoutBatches(t, m, "damaged")
	harness.ExpectExit(t, 0, "", "cluster", "recover", m.Data, "--as-is", "--accept-loss")
	m.Start()
	m.Do("restore", "--from-tier")
	if got := c.ReadCommitted("orders", 1, "third")[0]; got != "first damaged third" {
		t.Errorf("after the catch-up the topic has %q", got)
	}
}

func TestTierTakeOverNamesEveryTopicThatARepairLeftAGapIn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := directoryStore(t).cluster(t, 1, "--tier-backup")
	c.StartAll()
	m, topics := c.Nodes[1], strings.Split("abcdefghijkl", "")
	producer := c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, topic := range topics {
		c.Create(topic, 1, 1)
		harness.ProduceTo(t, producer, topic, 1, "damaged")
		harness.ProduceTo(t, producer, topic, 1, "last")
	}
	m.Stop()
	repairWithoutBatches(t, m, "damaged")
	asEarlierRepair(t, m)
	m.Start()
	harness.Until(t, "health names the old backup", func() bool { return strings.Contains(m.Is().Get("/api/v1/status"), "the tier keeps records") })
	out := m.Do("restore", "--take-over-tier", "--dry-run")
	for _, topic := range topics {
		harness.MustContain(t, out, "records of "+topic+" in")
	}
}

// asEarlierRepair deletes the keys that the repairs of earlier releases did not write.
func asEarlierRepair(t *testing.T, m *harness.Member) {
	t.Helper()
	store, err := persistence.Open(m.Data, persistence.Options{})
	harness.Must(t, err)
	for _, log := range store.RaftLogs() {
		harness.Must(t, store.Do(&persistence.Write{Deletes: [][]byte{log.StateKey(persistence.KeyRepair), log.StateKey(persistence.KeyConfState, persistence.KeyUnchecked)}}))
	}
	harness.Must(t, store.Close())
}

func TestTierTakeOverNeedsALeaderForEachPartition(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := directoryStore(t).cluster(t, 3, "--tier-backup")
	c.StartAll()
	c.Create("orders", 1, 1)
	harness.ProduceTo(t, c.NewClient(), "orders", 1, "first")
	c.StopAll()
	for _, m := range c.Nodes[1:] {
		harness.Must(t, os.RemoveAll(m.Data))
	}
	c.StartAll()
	c.Nodes[1].Do("restore", "--from-tier")
	only := c.Leader("orders", 0)
	other := c.Others(only)[0]
	only.Stop()
	harness.ExpectExit(t, 78, "no leader could compare", "restore", "--take-over-tier", "--yes", "--server", other.Data)
	only.Start()
	other.Do("restore", "--take-over-tier", "--yes")
}

func TestTierOutlivesARepairThatLosesItsTopicsConfig(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := directoryStore(t).cluster(t, 1)
	c.StartAll()
	c.Create("orders", 1, 1)
	m := c.Nodes[1]
	change := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}, {Name: "local.retention.bytes", Value: new("0")}}
	_, err := c.Admin().AlterTopicConfigs(t.Context(), change, "orders")
	harness.Must(t, err)
	harness.ProduceTo(t, c.NewClient(), "orders", 1, "tiered")
	uploaded := func(u tierstore.Usage, end int64) bool { return u.TieredEnd == end }
	awaitTier(t, m.Kafka, "orders", "is uploaded", uploaded)
	m.Stop()
	removeMetadataCopy(t, m)
	repairWithoutBatches(t, m, "remote.storage.enable")
	m.Start()
	harness.ProduceTo(t, c.NewClient(), "orders", 1, "last")
	awaitTier(t, m.Kafka, "orders", "is uploaded", uploaded)
	if got := c.ReadCommitted("orders", 1, "last")[0]; got != "tiered last" {
		t.Errorf("after the repair the topic has %q", got)
	}
}
