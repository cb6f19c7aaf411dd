package kafka

import (
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestALinkFollowsItsSourceAndIsPromotedAndRolledBack(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	acls := []string{"--acls", "--broker-configs", "super.users=User:ANONYMOUS"}
	old, here := newSite(t, acls...), newSite(t, acls...)
	old.create("orders", 2, "retention.ms=123456789")
	old.create("emptied", 1)
	here.create("own", 1)
	// These two get the same producer id, and send the same sequences.
	producer, early := old.client(), here.client()
	old.produce(producer, "orders", "a", "b", "c")
	here.produce(early, "own", "x")
	old.trim("emptied", old.produce(producer, "emptied", "a", "b")+1)
	txn := old.client(kgo.TransactionalID("t"), kgo.TransactionTimeout(10*harness.StillMax))
	old.transact(txn, kgo.TryAbort, "orders", "aborted")
	old.tool("acl allow User:alice read --topic orders")
	old.tool("acl allow User:mallory read --topic own")
	old.commit("dropped", "orders", 1)

	here.sluice(0, "would copy 2 topics with 3 partitions", "link plan --from "+old.addr)
	here.sluice(0, "mirrors 2 topics", "link create old --from "+old.addr)
	if err := here.client().ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("produce to a mirror: got %v, want %v", err, kerr.PolicyViolation)
	}
	here.until("acl list", "User:alice", "!mallory")
	here.until("kafka-consumer-groups --describe --group dropped", "orders")
	old.tool("kafka-consumer-groups --delete --group dropped")
	here.sluice(0, "equal on both sides", "link verify old")
	old.create("later", 1)
	old.trim("orders", 1)
	old.tool("kafka-topics --alter --topic orders --partitions 3")
	old.tool("kafka-configs --alter --entity-type topics --entity-name orders --add-config segment.ms=777777 --delete-config retention.ms")
	old.tool("kafka-acls --remove --force --topic orders")
	setQuota(old)
	harness.Must(t, txn.BeginTransaction())
	old.produce(txn, "orders", "open")
	here.until("link status old", "later 0 mirroring", "orders 2 mirroring", "orders 0 mirroring 1 6 6 0", "emptied 0 mirroring 2 2 2 0")
	here.until("kafka-configs --describe --entity-type topics --entity-name orders", "777777", "!123456789")
	here.until("acl list", "!User:alice")
	wantSameDump(t, here.dumps("orders", "emptied"), old.dumps("orders", "emptied"))

	here.sluice(1, "a transaction is open", "link promote old --timeout 0s")
	here.sluice(1, "--delete-topics", "link delete old")
	harness.Must(t, txn.EndTransaction(t.Context(), kgo.TryCommit))
	old.commit("billing", "orders", 2)
	here.sluice(0, "3 topics with 5 partitions now writable", "link promote old")
	here.wantCommitted("billing", "orders", 2)
	here.until("kafka-consumer-groups --describe --group dropped", "!orders")
	wantQuota(here)
	here.node.Kill()
	here.node.Start()
	if at := here.produce(early, "orders", "new"); at != 7 {
		t.Fatalf("the first record after the promotion is at offset %d, want 7", at)
	}
	here.transact(here.client(kgo.TransactionalID("t")), kgo.TryAbort, "orders", "aborted here")
	here.commit("billing", "orders", here.produce(early, "orders", "read", "unread"))
	here.produce(here.client(kgo.ProducerBatchMaxBytes(4<<20)), "later", "a", strings.Repeat("fits compressed ", 1<<16), "b")

	here.sluice(0, "gained 6 records", "link rollback old")
	old.wantCommitted("billing", "orders", 9)
	harness.MustContain(t, strings.Join(old.dump("orders", 1), "\n"), `0@7 "new"`, `0@9 "unread"`, "end 10")
	here.sluice(0, "deleted", "link delete old --delete-topics")
	here.sluice(0, "mirrors 3 topics", "link create again --from "+old.addr)
	here.sluice(0, "equal on both sides", "link verify again")
}

func TestALinkStopsAndSaysWhyRatherThanOverwrite(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	producer := old.client()
	for _, topic := range []string{"both", "overtaken", "recreated", "shorter", "rewritten", "stray"} {
		old.create(topic, 1)
		old.produce(producer, topic, "first")
	}
	old.create("empty", 1)
	old.node.Stop()
	earlier := filepath.Join(old.node.Dir, "earlier")
	harness.CopyDir(t, old.node.Data(), earlier)
	old.node.Start()
	old.produce(producer, "shorter", "lost")
	old.produce(producer, "rewritten", "lost")
	here.create("both", 1)

	here.sluice(78, "is this cluster", "link create self --from "+here.addr)
	here.sluice(78, "not a regular expression", "link create old --topics * --from "+old.addr)
	here.sluice(1, "both: a topic of this name exists here", "link create old --from "+old.addr)
	old.sluice(1, "circle", "link create back --topics shorter --from "+here.addr)
	here.sluice(0, "updated", "link update old --exclude both")
	here.sluice(0, "1 topic with 1 partition now writable", "link promote old --topics stray")
	here.sluice(0, "equal", "link verify old")
	kept := here.dumps("both", "overtaken", "recreated", "shorter", "rewritten")

	old.node.Kill()
	here.until("health", "unhealthy: link/old", "at the source")
	here.sluice(0, "paused", "link pause old")
	here.sluice(1, "the link is paused", "link status old")
	here.until("health", "ready, but not healthy", "the link is paused")
	here.sluice(1, "the link is paused", "health")
	here.sluice(1, "the link is paused", "cluster health")
	here.sluice(0, "ready", "health --ready")
	harness.Must(t, errors.Join(os.RemoveAll(old.node.Data()), os.Rename(earlier, old.node.Data())))
	old.node.Start()
	producer = old.client()
	old.produce(producer, "rewritten", "other", "more")
	old.produce(producer, "stray", "late")
	old.trim("overtaken", old.produce(producer, "overtaken", "missed", "missed", "kept"))
	old.trim("empty", old.produce(producer, "empty", "missed", "kept"))
	old.tool("topic delete recreated --yes")
	old.create("recreated", 1)
	here.sluice(0, "mirroring", "link resume old")
	here.until("link status old", "deleted offsets 1 to 2", "recreated at the source", "ends at offset 1, and the copy at 2", "other records at offset 1", "wrote to the source after the promotion")
	harness.MustContain(t, here.sluice(1, "differs", "link verify old"), "the records at offset 1 differ", "offsets 1 to 1 are only here")
	here.sluice(1, "gave up", "link promote old --timeout 0s")
	wantSameDump(t, here.dumps("both", "overtaken", "recreated", "shorter", "rewritten"), kept)

	here.sluice(0, "updated", "link update old --skip-gaps")
	here.tool("topic delete recreated shorter rewritten --yes")
	here.until("link verify old --topics overtaken,recreated,shorter,rewritten", "equal on both sides")
	here.until("link status old", "note: overtaken: partition 0: the source deleted offsets 1 to 2")
	here.until("link status old", "note: empty: partition 0: the source deleted offsets 0 to 0")
	old.node.Kill()
	here.node.Kill()
	here.node.Start()
	here.until("link status old", "wrote to the source after the promotion")
}

func TestALinkThatMissedATombstoneIsUnhealthyUntilItCopiesAgain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, here := newSite(t, "--broker-configs", "log.cleaner.backoff.ms=100"), newSite(t)
	producer := old.client()
	for _, topic := range []string{"deleted", "updated"} {
		old.create(topic, 1, "cleanup.policy=compact", "delete.retention.ms=1", "segment.ms=100", "min.cleanable.dirty.ratio=0.01")
		old.produce(producer, topic, "stays", "gone")
	}
	here.sluice(0, "was created", "link create old --from "+old.addr)
	here.sluice(0, "equal", "link verify old")
	here.sluice(0, "paused", "link pause old")
	harness.Must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "deleted", Key: []byte("gone")}).FirstErr())
	harness.Until(t, "the source has compacted offset 2 away", func() bool {
		time.Sleep(300 * time.Millisecond)
		old.produce(producer, "deleted", "more")
		old.produce(producer, "updated", "more")
		return !strings.Contains(strings.Join(append(old.dump("deleted", 1), old.dump("updated", 1)...), ""), "0@2 ")
	})
	here.sluice(0, "mirroring", "link resume old")
	here.until("health", "the last value of 1 key", "delete the topic here")
	here.sluice(1, "verifying the copy of link old: deleted", "cluster health")
	here.sluice(0, "", "link update old --throttle 1MiB") // which restarts its work
	time.Sleep(time.Second)
	here.sluice(1, "verifying the copy", "health")
	here.until("link promote old --timeout 0s --topics updated", "now writable") // the link has verified it
	here.sluice(1, "the last value of 1 key", "link verify old")
	here.sluice(1, "run sluice link verify", "link promote old --timeout 0s")
	here.tool("topic delete deleted --yes")
	here.until("link verify old --topics deleted", "equal")
	here.sluice(0, "", "cluster health --all --wait 30s")
}

func TestAProducerThatKeepsItsIDFromKafkaLosesNoBatch(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	here := newSite(t)
	here.create("orders", 1)
	client := here.client()
	here.produce(client, "orders", "a")
	for id := range int64(3) { // Kafka's first ones
		batch := kmsg.RecordBatch{Magic: 2, ProducerID: id, NumRecords: 1, Records: (&kmsg.Record{Length: 7, Value: []byte("b")}).AppendTo(nil)}
		batch.Length = int32(len(batch.AppendTo(nil)) - 12)
		batch.CRC = int32(crc32.Checksum(batch.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
		topics, err := here.admin.ListTopics(t.Context(), "orders")
		harness.Must(t, err)
		request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
			Topic: "orders", TopicID: topics["orders"].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.AppendTo(nil)}},
		}}}
		response, err := request.RequestWith(t.Context(), client.SeedBrokers()[0])
		harness.Must(t, err)
		if got := response.Topics[0].Partitions[0]; got.ErrorCode != 0 || got.BaseOffset != id+1 {
			t.Fatalf("the first batch of producer %d: offset %d, error %d; want offset %d", id, got.BaseOffset, got.ErrorCode, id+1)
		}
	}
}
