package cluster

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func produceEach(t *testing.T, c *harness.Cluster, topic string, values ...string) {
	t.Helper()
	producer := c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, value := range values {
		harness.ProduceTo(t, producer, topic, 1, value)
	}
}

func TestTierBackupRefillsWhatARepairDrops(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 1, "--tier-backup")
	c.StartAll()
	m := c.Nodes[1]
	c.Create("orders", 1, 1)
	produceEach(t, c, "orders", "trimmed", "damaged-first", "kept")
	till := c.NewClient(kgo.TransactionalID("till"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		harness.Must(t, till.BeginTransaction())
		harness.ProduceTo(t, till, "orders", 1, map[kgo.TransactionEndTry]string{kgo.TryAbort: "damaged-aborted", kgo.TryCommit: "damaged-committed"}[end])
		harness.Must(t, till.EndTransaction(t.Context(), end))
	}
	m.Stop()
	m.Start()
	store.down()
	produceEach(t, c, "orders", "local")
	var trim kadm.Offsets
	trim.AddOffset("orders", 0, 1, -1)
	_, err := c.Admin().DeleteRecords(t.Context(), trim)
	harness.Must(t, err)
	m.Kill()
	repairWithoutBatches(t, m, "damaged")

	t.Log("without the store, readers would skip its records")
	m.Begin()
	harness.Until(t, "health names the partition", func() bool {
		stdout, stderr, code := harness.Call(t, "cluster", "health", "--server", m.Data)
		if code == 0 {
			t.Fatalf("the cluster is healthy without the partition:\n%s", stdout)
		}
		return strings.Contains(stdout+stderr, "without a leader: orders-0")
	})
	m.Kill()
	store.up()
	for _, last := range []string{"one", "two"} {
		m.Start()
		produceEach(t, c, "orders", last)
		if got, want := c.ReadCommitted("orders", 1, last)[0], "damaged-first kept damaged-committed local one"; !strings.HasPrefix(got, want) {
			t.Errorf("the topic has %q, want %q first", got, want)
		}
		if health := m.Do("cluster", "health", "--all", "--wait", "60s"); strings.Contains(health, "the tier keeps records") {
			t.Errorf("the refill has left records in the tier:\n%s", health)
		}
		m.Kill()
	}
}

func TestTierBackupThatIsDamagedReplacesNoRepairedLog(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 1, "--tier-backup")
	c.StartAll()
	m := c.Nodes[1]
	c.Create("orders", 1, 1)
	produceEach(t, c, "orders", "first")
	m.Stop()
	objects := store.named(".records")
	m.Start()
	produceEach(t, c, "orders", "damaged", "last")
	m.Stop()
	harness.Must(t, os.Remove(objects[0]))
	repairWithoutBatches(t, m, "damaged")
	m.Start()
	if got := c.ReadCommitted("orders", 1, "last")[0]; got != "first last" {
		t.Errorf("the topic has %q, want what the repair has left", got)
	}
	harness.MustContain(t, m.Do("cluster", "health", "--all", "--wait", "60s"), "records of orders in")
}

func TestTierBackupRefillsAStandaloneNodeThatHasLostBadger(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := directoryStore(t).cluster(t, 1, "--tier-backup")
	c.StartAll()
	m, large := c.Nodes[1], strings.Repeat("x", 40_000)
	c.Create("orders", 1, 1, "retention.ms", "86400001")
	produceEach(t, c, "orders", "small", large, "inline")
	var position kadm.Offsets
	position.AddOffset("orders", 0, 2, -1)
	harness.Must(t, c.Admin().CommitAllOffsets(t.Context(), "billing", position))
	m.Stop()
	harness.Must(t, os.RemoveAll(filepath.Join(m.Data, "badger")))
	mustNameTopics(t, 74, "check", m.Data)
	mustNameTopics(t, 0, "repair", m.Data, "--accept-loss")

	m.Start()
	produceEach(t, c, "orders", "last")
	if got := strings.Replace(c.ReadCommitted("orders", 1, "last")[0], large, "large", 1); got != "small large inline last" {
		t.Errorf("the topic has %q", got)
	}
	harness.MustContain(t, m.Do("topic", "describe", "orders"), "retention.ms=86400001")
	harness.Until(t, "the group has its offset", func() bool {
		offsets, _ := c.Admin().FetchOffsets(t.Context(), "billing")
		offset, _ := offsets.Lookup("orders", 0)
		return offset.At == 2
	})
	m.Do("cluster", "health", "--all", "--wait", "60s")
}

func TestTierPutsBackAGroupsOffsetsBeforeItsConsumersStart(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 1, "--tier-backup")
	c.StartAll()
	m := c.Nodes[1]
	c.Create("orders", 1, 1)
	c.Create("other", 1, 1)
	produceEach(t, c, "orders", "read", "unread")
	var position kadm.Offsets
	position.Add(kadm.Offset{Topic: "orders", At: 1, LeaderEpoch: -1, Metadata: "damaged"})
	harness.Must(t, c.Admin().CommitAllOffsets(t.Context(), "billing", position))
	c.NewClient(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("other"), kgo.DisableAutoCommit())
	harness.Until(t, "the group has a member, which the repair keeps", func() bool {
		groups, _ := c.Admin().DescribeGroups(t.Context(), "billing")
		return groups["billing"].State == "Stable"
	})
	m.Stop()
	repairWithoutBatches(t, m, "damaged")

	store.down()
	m.Begin()
	hasOffset := func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		offsets, err := c.Admin().FetchOffsets(ctx, "billing")
		offset, _ := offsets.Lookup("orders", 0)
		if err == nil && offset.At != 1 {
			t.Fatalf("a consumer is told %+v, want it to wait for offset 1", offsets)
		}
		return err == nil
	}
	harness.Until(t, "the coordinator runs", func() bool {
		groups, _ := c.Admin().DescribeGroups(t.Context(), "billing")
		return groups["billing"].State != ""
	})
	if hasOffset() {
		t.Fatal("the repair has kept the offset")
	}
	store.up()
	harness.Until(t, "the group has its offset", hasOffset)
	m.Do("cluster", "health", "--all", "--wait", "60s")
}

// mustNameTopics runs check or repair on a store that has the topic orders.
func mustNameTopics(t *testing.T, exit int, args ...string) {
	t.Helper()
	stdout, stderr, code := harness.Call(t, args...)
	if code != exit || !strings.Contains(stdout, "log topic/orders/") || regexp.MustCompile(`topic/[0-9a-f]{32}`).MatchString(stdout+stderr) {
		t.Errorf("%s exits with %d, want %d and names instead of ids:\n%s%s", args[0], code, exit, stdout, stderr)
	}
}

func TestTierBackupGoesOnWithoutAnOfflinePartition(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 1, "--tier-backup")
	m, disk := c.Nodes[1], filepath.Join(harness.WorkDir(t), "disk")
	withoutDisk := m.Args
	m.Args = append(withoutDisk, "--disk", disk)
	m.Start()
	c.Create("orders", diskPartitions, 1)
	harness.Must(t, newLargeRecords(c, "orders").write(2))
	checkRecords := rememberRecords(c, "orders")
	m.Stop()
	harness.Must(t, os.RemoveAll(disk))

	m.Start()
	c.Create("later", 1, 1)
	harness.Until(t, "there is a restore point without the offline partitions", func() bool {
		stdout, _, code := harness.Call(t, "cluster", "health", "--server", m.Data)
		return code != 0 && strings.Contains(stdout, "ago, without orders-")
	})
	produceEach(t, c, "later", "last")
	m.Stop()

	t.Log("a restore has what the tier had of them, and says what it cannot know")
	trial := store.cluster(t, 1, "--tier-backup")
	trial.StartAll()
	harness.MustContain(t, trial.Nodes[1].Do("restore", "--from-tier", "--rehearse"), "the restore point lacks orders-")
	trial.ReadCommitted("later", 1, "last")

	t.Log("a repair gives up the disk, and the backup refills them")
	mustNameTopics(t, 74, "check", m.Data)
	mustNameTopics(t, 0, "repair", m.Data, "--accept-loss", "--lost-disk", disk)
	m.Args = withoutDisk
	m.Start()
	m.Do("cluster", "health", "--all", "--wait", "60s")
	checkRecords()
	harness.Until(t, "a restore point has all partitions", func() bool { return !strings.Contains(m.Do("cluster", "health"), "lacks") })
}
