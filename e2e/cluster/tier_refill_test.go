package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// wantCommitted appends "last" to a topic of one partition, and checks what precedes it.
func wantCommitted(t *testing.T, c *harness.Cluster, topic, want string) (last *kgo.Record) {
	t.Helper()
	last = harness.ProduceTo(t, c.Client(), topic, 1, "last")
	if got := c.ReadCommitted(topic, 1, "last")[0]; strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(got), "last")) != want {
		t.Errorf("%s has %q, want %q and the last", topic, got, want)
	}
	return last
}

func TestTierBackupRefillsTheOnlyReplica(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 3, "--tier-backup")
	c.StartAll()
	only := c.Nodes[3]
	topics := map[string][]string{"plain": nil, "table": {"cleanup.policy", "compact"}, "tiered": {"remote.storage.enable", "true"}, "empty": nil}
	for topic, configs := range topics {
		c.Create(topic, 1, 1, configs...)
		only.Do("cluster", "move", topic+"/0", "--to", only.Name())
	}
	producer := c.NewClient(kgo.TransactionalID("shop"), kgo.TransactionTimeout(10*time.Minute))
	send := func(client *kgo.Client, value string) {
		for _, topic := range []string{"plain", "table", "tiered"} {
			harness.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)}).FirstErr())
		}
	}
	for _, value := range []string{"aborted", "committed", "open"} {
		harness.Must(t, producer.BeginTransaction())
		if send(producer, value); value != "open" {
			harness.Must(t, producer.EndTransaction(t.Context(), value == "committed"))
		}
	}
	send(c.Client(), "tail") // the open transaction keeps it from the tier
	only.Stop()
	harness.Must(t, os.RemoveAll(only.Data))

	store.down()
	only.Start()
	harness.Until(t, "the node says why the partitions are offline", func() bool {
		return strings.Contains(only.Is().Get("/api/v1/status"), "tiered-0 has lost its log, and is offline until it is refilled from the tier (partitions: 4)")
	})
	harness.Until(t, "cluster health names a partition", func() bool {
		out, stderr, code := harness.Call(t, "cluster", "health", "--server", c.Nodes[1].HTTP)
		return code != 0 && strings.Contains(out+stderr, "has lost its log")
	})
	only.Kill()
	only.Start()
	defer time.AfterFunc(time.Second, store.up).Stop() // the producer comes first
	send(c.Client(), "last")
	wantCommitted(t, c, "empty", "")
	check := func(c *harness.Cluster) {
		for _, topic := range []string{"plain", "table", "tiered"} {
			if got := c.ReadCommitted(topic, 1, "last")[0]; strings.TrimSpace(got) != "committed tail last" {
				t.Errorf("%s has %q", topic, got)
			}
		}
	}
	only.Kill()
	only.Start()
	check(c)

	c.StopAll()
	fresh := store.cluster(t, 1, "--tier-backup")
	fresh.StartAll()
	fresh.Nodes[1].Do("restore", "--from-tier")
	check(fresh)
}

func TestTierBackupRefillSurvivesAKill(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 3, "--tier-backup", "--broker-configs", "remote.log.manager.fetch.max.bytes.per.second=2000000")
	c.StartAll()
	c.Create("orders", 1, 1, "segment.bytes", "1048576")
	load, only := newBulkLoad(c, "orders", 1), c.Leader("orders", 0)
	load.write(20e6, nil)
	only.Stop()
	harness.Must(t, os.RemoveAll(only.Data))
	only.Start()
	harness.Until(t, "a part is downloaded", func() bool { return harness.SumOfMetric(only.Is(), "sluice_tier_downloaded_bytes_total{") > 5e6 })
	t.Log("refills that ended before the kill:", only.Is().Said("is refilled from the tier;"))
	only.Kill()
	only.Start()
	load = load.again()
	load.write(1e5, nil)
	load.check()
}

func TestTierBackupRefillsThePartitionOfARemovedNode(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	move := func(gone *harness.Member) {
		other := gone.C.Others(gone)[0]
		other.Do("cluster", "move", "orders/0", "--to", other.Name(), "--wait", "0")
	}
	for name, giveUp := range map[string]func(*harness.Member){
		"an empty node stands in": (*harness.Member).Start,
		"a move was ordered first": func(gone *harness.Member) {
			move(gone)
			gone.Start()
		},
		"it is declared lost": func(gone *harness.Member) {
			move(gone)
			for _, m := range gone.C.Others(gone) {
				m.Stop()
				m.Do("cluster", "recover", m.Data, "--lost", gone.Name(), "--as-is", "--accept-loss")
				m.Start()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := directoryStore(t)
			c, gone := clusterWithOneReplica(t, store)
			harness.ProduceTo(t, c.Client(), "orders", 1, "uploaded")
			harness.Until(t, "the record is uploaded", func() bool { return len(store.named(".manifest.copy")) > 0 })
			store.down()
			lost := harness.ProduceTo(t, c.Client(), "orders", 1, "lost")
			gone.LoseDisk()
			store.up()
			other := c.Others(gone)[0]
			other.Do("cluster", "remove", gone.Name(), "--wait", "0")
			giveUp(gone)
			harness.Until(t, "the partition has left the node", func() bool {
				topic, err := c.Topic(c.Admin(), "orders")
				return err == nil && !slices.Contains(topic.Partitions[0].Replicas, int32(gone.Number))
			})
			if last := wantCommitted(t, c, "orders", "uploaded"); last.Offset <= lost.Offset {
				t.Errorf("offset %d is given out again", last.Offset)
			}
		})
	}
}

func TestTierBackupRefillKeepsADamagedBackup(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	c, only := clusterWithOneReplica(t, store)
	harness.ProduceTo(t, c.Client(), "orders", 1, "missing")
	harness.Until(t, "the record is uploaded", func() bool { return len(store.named(".0-0.records")) > 0 })
	harness.ProduceTo(t, c.Client(), "orders", 1, "intact")
	only.Stop()
	harness.Must(t, os.RemoveAll(only.Data))
	object := store.named(".0-0.records")[0]
	harness.Must(t, os.Remove(object))
	only.Start()
	wantCommitted(t, c, "orders", "intact")
	harness.Until(t, "health names the old backup", func() bool {
		return strings.Contains(only.Is().Get("/api/v1/status"), "records of orders in "+filepath.Base(filepath.Join(object, "../../..")))
	})
}

// A restore point would count input as consumed whose results only the offline replica has.
func TestAnOfflinePartitionHoldsUpNoOtherTopicsBackup(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	c, only := clusterWithOneReplica(t, store)
	c.Create("plain", 1, 3)
	only.Kill()
	harness.ProduceTo(t, c.NewClient(), "plain", 1, "later")
	harness.Until(t, "the record is uploaded", func() bool { return len(store.named(".manifest.copy")) > 0 })
	for _, m := range c.Others(only) {
		m.Kill()
	}
	fresh := store.cluster(t, 1, "--tier-backup")
	fresh.StartAll()
	fresh.Nodes[1].Do("restore", "--from-tier")
	wantCommitted(t, fresh, "plain", "later")
}

// clusterWithOneReplica starts three nodes with a backup, and returns the one that has "orders".
func clusterWithOneReplica(t *testing.T, store tierStore) (*harness.Cluster, *harness.Member) {
	c := store.cluster(t, 3, "--tier-backup")
	c.StartAll()
	c.Create("orders", 1, 1)
	return c, c.Leader("orders", 0)
}
