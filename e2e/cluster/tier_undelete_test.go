package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestADeletedTopicComesBackWhole(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	n := newBackedUpNode(t, store)
	topics := []string{"tiered", "plain", "table"}
	n.create("tiered")
	n.topic(0, "", "create", "plain", "--partitions", "2")
	n.topic(0, "", "create", "table", "--partitions", "1", "-c", "cleanup.policy=compact")
	var values []string
	put := func(value string) {
		values = append(values, value)
		for _, topic := range topics {
			n.put(topic, value)
		}
	}
	lose := func(value string, meanwhile func()) {
		t.Helper()
		put(value)
		n.topic(0, "", append([]string{"delete", "--yes"}, topics...)...)
		meanwhile()
		n.restore(0, "", "--from-tier", "--topics", strings.Join(topics, ","))
		for _, topic := range topics {
			n.wantValues(topic, strings.Join(values, " "))
		}
	}
	restart := func() {
		n.Stop()
		n.Start()
	}
	put("a")
	harness.Must(t, n.admin.CommitAllOffsets(t.Context(), "readers", kadm.OffsetsFromRecords(kgo.Record{Topic: "table"})))
	restart()
	lose("b", restart)
	if offsets, err := n.admin.FetchOffsets(t.Context(), "readers"); err != nil || offsets["table"][0].At != 1 {
		t.Errorf("the group has %v, %v; want offset 1", offsets, err)
	}
	lose("c", func() { n.topic(0, "", "create", "plain") })
	if ends, err := n.admin.ListEndOffsets(t.Context(), "table"); err != nil || ends["table"][0].Offset != 3 {
		t.Errorf("three records end at %v, %v; want no gap", ends, err)
	}
	store.down()
	lose("d", func() {
		n.Kill()
		n.Start()
		store.up()
	})
	lose("e", func() {
		n.Stop()
		n.startEmpty()
		n.awaitWarning("run sluice restore --from-tier")
		n.restore(0, "", "--from-tier")
	})
}

func TestADeletedTopicComesBackWithAllThatProducersWereTold(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := directoryStore(t).cluster(t, 3, "--tier-backup", "--tier-interval", "1h")
	c.StartAll()
	c.Create("tiered", 1, 3, "remote.storage.enable", "true")
	c.Create("plain", 1, 3)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var load sync.WaitGroup
	var acked [2]atomic.Int64
	topics := []string{"tiered", "plain"}
	for i, topic := range topics {
		txn := c.NewClient(kgo.TransactionalID(topic))
		for value, end := range map[string]kgo.TransactionEndTry{"committed": kgo.TryCommit, "never": kgo.TryAbort} {
			harness.Must(t, txn.BeginTransaction())
			harness.ProduceTo(t, txn, topic, 1, value)
			harness.Must(t, txn.EndTransaction(ctx, end))
		}
		harness.Must(t, txn.BeginTransaction())
		harness.ProduceTo(t, txn, topic, 1, "never")
		client := c.NewClient(kgo.AllowIdempotentProduceCancellation())
		load.Go(func() {
			for ctx.Err() == nil && client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr() == nil {
				acked[i].Add(1)
			}
		})
	}
	harness.Until(t, "records are acknowledged", func() bool { return min(acked[0].Load(), acked[1].Load()) > 100 })
	_, err := c.Admin().DeleteTopics(ctx, topics...)
	harness.Must(t, err)
	c.Nodes[1].Kill()
	cancel()
	load.Wait()
	c.Nodes[1].Start()
	if report := c.Nodes[2].Do("restore", "--from-tier", "--topics", "tiered,plain"); strings.Contains(report, "may lack") {
		t.Errorf("the ends are not known: %s", report)
	}
	for i, topic := range topics {
		harness.ProduceTo(t, c.NewClient(), topic, 1, "last")
		got := c.ReadCommitted(topic, 1, "last")[0]
		if int64(strings.Count(got, "v")) < acked[i].Load() || !strings.Contains(got, "committed") || strings.Contains(got, "never") {
			t.Errorf("%s has %q; want the committed transaction and %d records", topic, got, acked[i].Load())
		}
	}
}

func TestADeletedTopicFreesAFullDiskAndItsLossIsCounted(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	n := newBackedUpNode(t, store)
	n.Stop()
	harness.Must(t, os.RemoveAll(n.Data()))
	harness.Small(t, n.Data(), "512m")
	n.Start()
	n.topic(0, "", "create", "plain", "--partitions", "1")
	n.put("plain", "a")
	n.Stop()
	store.down()
	n.Start()
	n.put("plain", "b")
	n.put("plain", "c")
	filler := harness.Fill(t, n.Data(), 100<<20)
	n.topic(0, "", "delete", "plain", "--yes")
	harness.Until(t, "the logs are dropped", func() bool { return strings.Contains(fmt.Sprint(n.Messages()), "dropping the logs") })
	harness.Must(t, os.Remove(filler))
	store.up()
	n.restore(1, "plain-0 has lost 2 offsets", "--from-tier", "--topics", "plain")
	n.wantValues("plain", "a")
}

func TestAnUndeleteNamesTheOffsetsOfAGroupWithMembers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newBackedUpNode(t, directoryStore(t))
	n.topic(0, "", "create", "plain", "other", "--partitions", "1")
	n.put("plain", "read")
	n.put("plain", "unread")
	n.put("other", "a")
	harness.Must(t, n.admin.CommitAllOffsets(t.Context(), "readers", kadm.OffsetsFromRecords(kgo.Record{Topic: "plain"})))
	n.Stop()
	n.Start()
	n.restore(78, "#restore-from-backup-files", "--from-tier", "--topics", "plain")
	n.topic(0, "", "delete", "plain", "--yes")
	member := n.newClient(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("other"))
	harness.Must(t, member.PollFetches(t.Context()).Err())

	report := harness.ExpectExit(t, 0, "has members", "restore", "--from-tier", "--topics", "plain", "--server", n.Data())
	_, flags, _ := strings.Cut(report, "each of: ")
	flags, _, _ = strings.Cut(flags, "\n")
	member.LeaveGroup()
	harness.ExpectExit(t, 0, "", append([]string{"group", "seek", "readers", "--bootstrap-server", n.Addr}, strings.Fields(flags)...)...)
	if offsets, err := n.admin.FetchOffsets(t.Context(), "readers"); err != nil || offsets["plain"][0].At != 1 {
		t.Errorf("the group has %v, %v; want offset 1", offsets, err)
	}
}

func TestTierBackupOutlastsStartsWithWrongFlags(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store, mistyped := directoryStore(t), directoryStore(t)
	n := newBackedUpNode(t, store, "--tier-backup-grace", "876000h")
	restart := func(args ...string) {
		n.Stop()
		n.Args = args
		n.Start()
	}
	n.topic(0, "", "create", "plain", "mistake", "--partitions", "1")
	n.put("plain", "a")
	n.put("mistake", "a")
	restart(n.Args...)
	n.topic(0, "", "delete", "mistake", "--yes")

	const inACentury = "the backup goes on only until 21"
	restart("--tier", store.url)
	n.awaitWarning(inACentury)
	harness.ExpectExit(t, 0, inACentury, "cluster", "health", "--wait", "30s", "--server", n.Data())
	restart()
	harness.ExpectExit(t, 0, "restart it with --tier", "cluster", "health", "--wait", "30s", "--server", n.Data())
	n.put("plain", "b")
	restart("--tier", mistyped.url, "--tier-backup")
	harness.Until(t, "the backup moves", func() bool { return len(mistyped.named(".records")) > 0 })
	restart("--tier", store.url, "--tier-backup")
	harness.Until(t, "the backup returns", func() bool { return strings.Contains(fmt.Sprint(n.Messages()), "continues its earlier backup") })
	n.Stop()

	n = backedUpNode{newTieredNode(t, store)}
	n.restore(0, "complete: ", "--from-tier")
	n.awaitWarning(inACentury)
	n.restore(0, "", "--from-tier", "--topics", "mistake")
	n.wantValues("plain", "a b")
	n.wantValues("mistake", "a")
	n.restore(0, "now owns", "--take-over-tier", "--yes")

	restart("--tier", store.url, "--tier-backup-grace", "0s")
	harness.Until(t, "the backup is deleted", func() bool { return len(store.named(".records")) == 0 })
}

func TestAnUndeleteFailsIfTheOnlyReplicaWasLostToo(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	c, only := clusterWithOneReplica(t, store)
	harness.ProduceTo(t, c.Client(), "orders", 1, "uploaded")
	harness.Until(t, "the record is uploaded", func() bool { return len(store.named(".manifest.copy")) > 0 })
	only.LoseDisk()
	other := c.Others(only)[0]
	harness.Until(t, "the topic is deleted", func() bool {
		_, err := c.Admin().DeleteTopic(t.Context(), "orders")
		return err == nil || errors.Is(err, kerr.UnknownTopicOrPartition)
	})
	only.Start()
	harness.ExpectExit(t, 1, "orders may lack", "restore", "--from-tier", "--topics", "orders", "--server", other.HTTP)
	wantCommitted(t, c, "orders", "uploaded")
}
