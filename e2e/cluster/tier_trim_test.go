package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func trimBefore(t *testing.T, admin *kadm.Client, topic string, partition int32, offset int64) {
	t.Helper()
	trimmed, err := admin.DeleteRecords(t.Context(), kadm.OffsetsFromRecords(kgo.Record{Topic: topic, Partition: partition, Offset: offset - 1}))
	harness.Must(t, errors.Join(err, trimmed.Error()))
}

func TestOldDisksUndoTrims(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	// The old disks have a, b and c of each topic.
	topics := []struct {
		name, newer string
		trim        int64
		want, note  string
	}{
		{"all", "", 3, "a b c", "all-0 has offsets 0 to 2 back"},
		{"part", "d", 2, "a b c d", "part-0 has offsets 0 to 1 back"},
		{"hole", "d e", 4, "a b c e", "hole-0 may lack records at offsets 3 to 3"},
		{"emptied", "d", 4, "a b c", "emptied-0 may lack records at offsets 3 to 3"},
		{"expired", "", 0, "a b c", "topic expired keeps retention.ms="},
		{"deleted", "d", 0, "a b c d", "topic deleted is kept"},
		{"app-repartition", "", 2, "c", ""},
		{"tiered", "", 3, "a b c", "tiered-0 has offsets 0 to 2 back"},
		{"tiered-part", "", 2, "a b c", "tiered-part-0 has offsets 0 to 1 back"},
	}
	for _, from := range []string{"file", "snapshot"} {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			store := directoryStore(t)
			n := newBackedUpNode(t, store)
			for _, topic := range topics {
				args := []string{"create", topic.name, "--partitions", "1"}
				if strings.HasPrefix(topic.name, "tiered") {
					args = append(args, "-c", "remote.storage.enable=true")
				}
				n.topic(0, "", args...)
				harness.CallWith(t, "a\nb\nc\n", "topic", "produce", topic.name, "--bootstrap-server", n.Addr)
			}
			n.Stop()
			revert, backup := n.snapshot(), filepath.Join(n.Dir, "backup")
			harness.ExpectExit(t, 0, "", "backup", n.Data(), backup)
			restoreFile := func(flags ...string) {
				harness.Must(t, os.RemoveAll(n.Data()))
				harness.ExpectExit(t, 0, "", append([]string{"restore", backup, n.Data()}, flags...)...)
			}
			n.Start()
			for _, topic := range topics {
				for value := range strings.FieldsSeq(topic.newer) {
					n.put(topic.name, value)
				}
				trimBefore(t, n.admin, topic.name, 0, topic.trim)
			}
			n.topic(0, "", "alter", "expired", "--config", "retention.ms=1")
			n.Stop()
			n.Start()
			n.topic(0, "", "delete", "deleted", "--yes")
			n.Stop()

			if revert(); from == "file" {
				restoreFile("--rehearse")
				n.Start()
				n.restore(1, "topic hole does not catch up", "--from-tier")
				n.wantValues("hole", "a b c")
				n.Stop()
				restoreFile()
			}
			n.Start()
			for _, topic := range topics {
				n.restore(0, topic.note, "--from-tier")
				n.wantValues(topic.name, topic.want)
			}
			n.restore(0, "now owns", "--take-over-tier", "--yes")
			n.Stop()
			if files := strings.Join(store.files(), " "); strings.Contains(files, "/staged/") {
				t.Errorf("staged files are left: %s", files)
			}
			fresh := newBackedUpNode(t, store)
			fresh.restore(0, "complete: ", "--from-tier")
			for _, topic := range topics {
				fresh.wantValues(topic.name, topic.want)
			}
		})
	}
}

func TestATrimThatCannotBeUndoneFailsTheRestore(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	n := newBackedUpNode(t, store)
	n.create("orders")
	n.topic(0, "", "alter", "orders", "-c", "retention.ms=-1")
	n.produce("orders", 12)
	n.awaitLocalStart("orders", 10)
	n.topic(0, "", "create", "local", "--partitions", "1", "-c", "remote.storage.enable=true")
	n.put("local", "trimmed")
	n.Stop()
	revert := n.snapshot()
	n.Start()
	n.put("local", "newer")
	trimBefore(t, n.admin, "local", 0, 1)
	trimBefore(t, n.admin, "orders", 0, 5)
	harness.Until(t, "the first object is deleted", func() bool { return len(store.named(".0-4.records")) == 0 })
	n.Stop()
	revert()
	n.Start()
	_, losses, _ := harness.Call(t, "restore", "--from-tier", "--server", n.Data())
	harness.MustContain(t, losses, "orders-0 drops offsets 0 to 4", "local-0 drops offsets 0 to 0")
	n.restore(1, "cannot get them back", "--from-tier")
	n.wantValues("local", "newer")
}

func TestBackupsOfThreeNodesUndoTrims(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := directoryStore(t).cluster(t, 3, "--tier-backup")
	c.StartAll()
	c.Create("orders", 3, 3)
	producer := c.NewClient(kgo.TransactionalID("shop"), kgo.TransactionTimeout(10*time.Minute))
	for _, value := range []string{"old", "aborted", "new"} { // at offsets 0, 2 and 4
		harness.Must(t, producer.BeginTransaction())
		if harness.ProduceTo(t, producer, "orders", 3, value); value == "aborted" {
			for _, m := range c.Nodes[1:] {
				m.BackUp()
			}
		}
		harness.Must(t, producer.EndTransaction(t.Context(), value != "aborted"))
	}
	trimBefore(t, c.Admin(), "orders", 0, 4)
	trimBefore(t, c.Admin(), "orders", 1, 1)
	c.StopAll()
	for _, m := range c.Nodes[1:] {
		harness.Must(t, os.RemoveAll(m.Data))
		m.Restore()
	}
	c.StartAll()
	t.Log(c.Nodes[1].Do("restore", "--from-tier"))
	harness.ProduceTo(t, c.NewClient(), "orders", 3, "last")
	for partition, got := range c.ReadCommitted("orders", 3, "last") {
		if strings.TrimSpace(got) != "old new last" {
			t.Errorf("partition %d has %q", partition, got)
		}
	}
}

func TestAnInterruptedCatchUpUndoesATrim(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := directoryStore(t).cluster(t, 1, "--tier-backup", "--bootstrap-expect", "1", "--broker-configs", "remote.log.manager.fetch.max.bytes.per.second=2000000")
	c.StartAll()
	c.Create("orders", 1, 1)
	load, n := newBulkLoad(c, "orders", 1), c.Nodes[1]
	load.write(20e6, nil)
	n.BackUp()
	trimBefore(t, c.Admin(), "orders", 0, int64(load.sent))
	load.write(1e5, nil)
	n.Stop()
	harness.Must(t, os.RemoveAll(n.Data))
	n.Restore()
	n.Start()
	harness.Until(t, "a part is downloaded", func() bool { return harness.SumOfMetric(n.Is(), "sluice_tier_downloaded_bytes_total{") > 5e6 })
	t.Log("restores that ended before the kill:", n.Is().Said("restored from the tier"))
	n.Kill()
	n.Start()
	harness.ExpectExit(t, 0, "orders-0 has offsets 0 to", "restore", "--from-tier", "--server", n.HTTP)
	load.check()
}

func TestATopicThatOnlyASnapshotHasReusesNoOffset(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newBackedUpNode(t, directoryStore(t), "--tier-backup-grace", "0s")
	n.topic(0, "", "create", "orders", "--partitions", "1")
	n.put("orders", "a")
	n.Stop()
	revert := n.snapshot()
	n.Start()
	n.put("orders", "lost")
	n.topic(0, "", "delete", "orders", "--yes")
	n.Stop()
	revert()
	n.Start()
	n.restore(0, "topic orders is kept", "--from-tier")
	if next := n.offset("orders", -1); next < 2 {
		t.Errorf("offset %d is given out again", next)
	}
	n.put("orders", "b")
	n.wantValues("orders", "a b")
}
