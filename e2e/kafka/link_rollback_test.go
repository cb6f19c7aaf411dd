package kafka

import (
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestARefusedRollbackChangesNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, here := newSite(t, "--acls", "--broker-configs", "allow.everyone.if.no.acl.found=true"), newSite(t)
	old.create("orders", 1)
	old.produce(old.client(), "orders", "a")
	old.tool("acl allow ANONYMOUS read describe-configs --topic orders")
	old.tool("acl allow ANONYMOUS describe --group new")
	here.sluice(0, "mirrors 1 topic", "link create old --skip acls --from "+old.addr)
	here.sluice(1, "needs WRITE on topic orders", "link promote old --copy-back")
	here.until("link status old", "orders 0 mirroring")
	here.sluice(0, "now writable", "link promote old")
	producer := here.client()
	here.commit("new", "orders", here.produce(producer, "orders", "b", "c"))

	here.sluice(1, "needs WRITE on topic orders", "link rollback old --dry-run")
	here.sluice(1, "needs WRITE on topic orders", "link rollback old")
	old.tool("acl allow ANONYMOUS write --topic orders")
	here.sluice(1, "needs READ on group new", "link rollback old")
	old.tool("acl allow ANONYMOUS read --group new")
	harness.MustContain(t, here.sluice(0, "1 topic with 1 partition would go back", "link rollback old --dry-run"), "again with --copy-back")
	here.produce(producer, "orders", "d")
	here.sluice(0, "gained 3 records", "link rollback old")
	old.wantCommitted("new", "orders", 2)
	here.sluice(0, "equal on both sides up to the promotion", "link verify old")
	here.sluice(0, "rolled back already", "link rollback old")

	here.sluice(0, "now writable", "link failover old --topics orders")
	here.produce(producer, "orders", "e")
	here.sluice(0, "gained 4 records", "link rollback old")
	wantSameDump(t, old.dumps("orders"), here.dumps("orders"))
}

func TestATopicThatCannotGoBackHoldsUpNoOther(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	for _, topic := range []string{"app.plain", "app.wider", "app.late", "app.large", "other"} {
		old.create(topic, 1, "max.message.bytes=1000")
	}
	here.sluice(0, "mirrors 5 topics", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old --topics app.*")
	here.create("app.new", 1)
	here.tool("kafka-topics --alter --topic app.wider --partitions 2")
	here.tool("topic alter app.large --config max.message.bytes=100000")
	old.produce(old.client(), "app.late", "late")
	here.sluice(1, "app.late-0: offsets 0 to 0 are only at the source", "link verify old")
	producer, large := here.client(), ""
	for range 200 {
		large += rand.Text()
	}
	for _, topic := range []string{"app.plain", "app.wider", "app.late", "app.large"} {
		here.produce(producer, topic, "first")
	}
	here.produce(producer, "app.large", large)
	here.tool("topic alter app.large --config max.message.bytes=1000") // so that only the write fails

	harness.MustContain(t, here.sluice(1, "only these topics have gone back: app.plain", "link rollback old --topics app.*"),
		"do not go back: app.new", "problem: app.wider: give it 2 partitions", "problem: app.late", "problem: app.large")
	for _, topic := range []string{"app.wider", "app.late", "app.large"} {
		here.produce(producer, topic, "still writable")
	}
	here.sluice(1, "was rolled back", "link promote old --topics app.plain")

	old.tool("kafka-topics --alter --topic app.wider --partitions 2")
	old.tool("topic alter app.large --config max.message.bytes=100000")
	here.sluice(0, "3 topics with 4 partitions read-only", "link rollback old --topics app.* --force")
	wantSameDump(t, old.dumps("app.plain", "app.wider", "app.large"), here.dumps("app.plain", "app.wider", "app.large"))
	old.produce(old.client(), "other", "goes on")
	old.produce(old.client(), "app.plain", "back home")
	here.tool("topic delete app.plain --yes")
	here.until("link status old", "other 0 mirroring 0 1 1 0", "app.plain 0 mirroring 0 2 2 0", "!problem")
}

func TestARollbackFindsRejectedRecordsBeforeItWrites(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	limits := map[string]string{
		"large":   "max.message.bytes=100",
		"aged":    "message.timestamp.before.max.ms=600000",
		"ahead":   "message.timestamp.after.max.ms=1000",
		"keyless": "cleanup.policy=compact",
	}
	for topic := range limits {
		old.create(topic, 1)
	}
	old.create("compressible", 1, "max.message.bytes=1000")
	here.sluice(0, "mirrors 5 topics", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old")
	here.tool("topic alter compressible --config max.message.bytes=100000")
	producer := here.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for topic, config := range limits {
		old.tool("topic alter " + topic + " --config " + config)
		harness.Must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("fits")}).FirstErr())
	}
	harness.Must(t, producer.ProduceSync(t.Context(),
		&kgo.Record{Topic: "large", Value: []byte(rand.Text() + rand.Text() + rand.Text())},
		&kgo.Record{Topic: "aged", Timestamp: time.Now().Add(-time.Hour)},
		&kgo.Record{Topic: "ahead", Timestamp: time.Now().Add(time.Hour / 2)},
		&kgo.Record{Topic: "keyless"},
		&kgo.Record{Topic: "compressible", Value: []byte(strings.Repeat("x", 5000))},
	).FirstErr())

	dry := here.sluice(1, "1 topic with 1 partition would go back", "link rollback old --dry-run")
	done := here.sluice(1, "have gone back: compressible", "link rollback old")
	for topic, config := range limits {
		for _, output := range []string{dry, done} {
			harness.MustContain(t, output, topic+": partition 0: the record at offset 1", config, "max.message.bytes is 100000 here")
		}
		ends, err := old.admin.ListEndOffsets(t.Context(), topic)
		if err != nil || ends[topic][0].Offset != 0 {
			t.Errorf("the refused topic %s was written to: %v, %v", topic, ends, err)
		}
	}
}

func TestAStandbyKeepsPromotedTopicsAndSaysThatTheWayBackIsGone(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, east, west := newSiteWithACLs(t), newSiteWithACLs(t), newSiteWithACLs(t)
	old.create("orders", 1)
	old.create("stock", 1)
	old.tool("acl allow shop write --topic orders")
	east.sluice(0, "mirrors 2 topics", "link create old --from "+old.addr)
	east.sluice(0, "", "link allow-standby User:ANONYMOUS")
	west.sluice(0, "was created", "link create main --standby --from "+east.addr)
	east.sluice(0, "now writable", "link promote old --topics orders --copy-back")
	old.tool("kafka-acls --remove --force --topic orders")
	west.until("link verify main", "equal on both sides")
	east.node.Kill()

	const gone = "can no longer copy it back"
	west.sluice(0, gone, "link failover main")
	awaitLinkPass(old, west, "stock")
	west.sluice(0, "allowed", "acl check shop write --topic orders")
	west.sluice(0, gone, "link status old")
	west.sluice(1, gone, "link rollback old")
	west.sluice(0, "now writable", "link promote old")
	harness.MustContain(t, west.sluice(1, gone, "link rollback old"), "have gone back: stock")
}

func TestARolledBackTopicStaysReadOnlyAndDoesNotBlockAFailback(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, east, west := newSite(t), newSite(t), newSite(t)
	old.create("orders", 1)
	east.sluice(0, "mirrors 1 topic", "link create old --from "+old.addr)
	east.sluice(0, "now writable", "link promote old")
	east.sluice(0, "read-only here", "link rollback old")
	east.sluice(0, "", "link allow-standby User:ANONYMOUS")
	west.sluice(0, "was created", "link create main --standby --from "+east.addr)
	const readOnly = "orders stays read-only"
	west.sluice(0, readOnly, "link promote main")
	if _, _, code := harness.CallWith(t, "a\n", "topic", "produce", "orders", "--bootstrap-server", west.addr); code == 0 {
		t.Error("the standby accepts a record that the topic's consumers at the source never get")
	}
	east.sluice(0, "mirrors 1 topic", "link reverse main --from "+west.addr)
	east.sluice(0, readOnly, "link promote main")
	east.sluice(0, "1 topic with 1 partition now writable", "link failover main --topics orders")
	east.produce(east.client(), "orders", "b")
}

func TestARollbackSkipsNoRecordOfAPartitionThatWasRemovedAndAddedAgain(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	write := func(s *site, value string) {
		producer := s.client()
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: 1, Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	old.create("orders", 2)
	write(old, "before")
	here.sluice(0, "mirrors 1 topic", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old")
	here.tool("topic alter orders --config scale=ordered --config scale.settle.ms=1000")
	here.tool("topic trim orders --partition 1 --before end --yes")
	here.tool("scale topic orders --partitions 1")
	here.until("link rollback old --dry-run", "partitions from 1 on were removed here")
	here.tool("scale topic orders --partitions 2")
	write(here, "after")
	here.sluice(1, "partition 1 was removed here and added again", "link rollback old")
	harness.MustContain(t, here.sluice(0, "gained 1 record", "link rollback old --force"), "scale=ordered does not go back")
}

func TestARollbackDeletesKeysThoughCompactionIsOffAgain(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	write := func(s *site, key string, value []byte) {
		if err := s.client().ProduceSync(t.Context(), &kgo.Record{Topic: "table", Key: []byte(key), Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	old.create("table", 1)
	write(old, "gone", []byte("1"))
	here.sluice(0, "mirrors 1 topic", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old")
	here.tool("topic alter table -c cleanup.policy=compact -c segment.ms=500 -c max.compaction.lag.ms=500 -c delete.retention.ms=2000")
	write(here, "gone", nil)
	write(here, "kept", []byte("1"))
	const consume = "kafka-console-consumer --topic table --from-beginning --property print.key=true --max-messages "
	here.until(consume+"1", "kept")
	here.tool("topic alter table -c cleanup.policy=delete")
	here.sluice(0, "gained 2 records", "link rollback old")
	harness.MustContain(t, old.tool(consume+"3"), "gone\tnull")
}

func TestARollbackLeavesOutDeletedRecordsOnlyByForce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	old.create("orders", 1)
	here.sluice(0, "mirrors 1 topic", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old")
	here.trim("orders", here.produce(here.client(), "orders", "a", "b", "c"))
	here.sluice(1, "has deleted 2 offsets", "link rollback old --dry-run")
	here.sluice(1, "has deleted 2 offsets", "link rollback old")
	here.produce(here.client(), "orders", "still writable")
	harness.MustContain(t, here.sluice(0, "gained 2 records", "link rollback old --force"), "the source lacks their records")
}
