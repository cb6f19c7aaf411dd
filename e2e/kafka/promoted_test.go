package kafka

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func newSiteWithACLs(t *testing.T) *site {
	return newSite(t, "--acls", "--super-users", "ANONYMOUS")
}

// awaitLinkPass returns once the link has copied all that has happened at old. topic must be a mirror.
func awaitLinkPass(old, here *site, topic string) {
	old.t.Helper()
	for range 2 { // the first pass may have begun earlier
		group := fmt.Sprint("marker-", time.Now().UnixNano())
		old.commit(group, topic, 0)
		here.until("group list", group)
	}
}

// joinGroup returns a member that has its assignment, and commits nothing.
func (s *site) joinGroup(group string, topics ...string) *kgo.Client {
	s.t.Helper()
	member := s.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...), kgo.DisableAutoCommit())
	s.until("kafka-consumer-groups --describe --state --group "+group, "Stable")
	return member
}

func TestTidyingUpTheSourceChangesNothingForPromotedTopics(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old := newSiteWithACLs(t)
	tidyUpAfterAPromotion(old, "--from "+old.addr, old.node.Kill)
}

func TestTidyingUpKafkaChangesNothingForPromotedTopics(t *testing.T) {
	kafka, old := startKafka(t, "kafka")
	login := filepath.Join(t.TempDir(), "client.properties")
	harness.Must(t, os.WriteFile(login, []byte(`security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="alice-secret";
`), 0o600))
	tidyUpAfterAPromotion(old, "--from "+kafka.Values["sasl_plaintext"]+" --from-config "+login, func() { kafka.Kill(t, "kafka") })
}

// tidyUpAfterAPromotion moves the application shop, and leaves depot. The link may log in as alice.
func tidyUpAfterAPromotion(old *site, from string, switchOff func()) {
	here := newSiteWithACLs(old.t)
	for _, topic := range []string{"eu.orders", "eu.carts", "eu.drafts", "eu.stock"} {
		old.create(topic, 1)
		old.produce(old.client(), topic, "a", "b", "c")
	}
	old.commit("billing", "eu.orders", 2)
	for _, group := range []string{"deleted", "reset", "split"} {
		old.commit(group, "eu.orders", 1)
		old.commit(group, "eu.stock", 1)
	}
	for _, command := range []string{
		"acl allow alice all --topic * --group * --transactional-id * --cluster",
		"acl allow shop write --topic eu. --transactional-id shop- --prefix",
		"acl allow shop read --topic eu.orders --group billing",
		"acl allow depot write --topic eu.stock --transactional-id depot",
		"acl deny shop write --topic eu.orders",
		"kafka-configs --alter --user shop --add-config producer_byte_rate=111111",
		"kafka-configs --alter --entity-type groups --entity-name billing --add-config consumer.session.timeout.ms=55555",
	} {
		old.tool(command)
	}
	here.sluice(0, "mirrors 4 topics", "link create old "+from)
	awaitLinkPass(old, here, "eu.stock")
	member := old.joinGroup("split", "eu.stock")
	here.sluice(0, "a copied ACL denies", "link promote old --topics eu.orders,eu.carts,eu.drafts")
	member.Close()

	here.tool("kafka-acls --remove --force --deny-principal User:shop --operation Write --topic eu.orders")
	here.tool("kafka-topics --delete --topic eu.drafts")
	here.commit("reset", "eu.stock", 2)
	here.node.Kill()
	here.node.Start()
	old.commit("reset", "eu.stock", 3)
	old.commit("split", "eu.stock", 3)
	old.commit("billing", "eu.orders", 0)
	for _, command := range []string{
		"kafka-acls --remove --force --topic eu. --transactional-id shop- --resource-pattern-type prefixed",
		"kafka-acls --remove --force --group billing --transactional-id depot",
		"acl deny shop write --topic *",
		"acl deny alice all --group billing",
		"acl deny alice read describe-configs --topic eu.orders",
		"kafka-configs --alter --user shop --add-config producer_byte_rate=1",
		"kafka-configs --alter --user depot --add-config producer_byte_rate=222222",
		"kafka-configs --alter --entity-type groups --entity-name billing --delete-config consumer.session.timeout.ms",
		"kafka-configs --alter --topic eu.orders --add-config retention.ms=77777777",
		"kafka-consumer-groups --delete --group deleted",
		"kafka-topics --delete --topic eu.carts",
		"kafka-topics --delete --topic eu.drafts",
	} {
		old.tool(command)
	}
	old.create("eu.drafts", 2)
	old.trim("eu.orders", 1)
	awaitLinkPass(old, here, "eu.stock")

	here.sluice(0, "allowed", "acl check shop write --topic eu.orders")
	here.sluice(0, "allowed", "acl check shop write --transactional-id shop-1")
	here.sluice(0, "allowed", "acl check shop read --group billing")
	here.sluice(1, "denied", "acl check shop write --topic eu.stock")
	here.sluice(1, "denied", "acl check depot write --transactional-id depot")
	here.until("kafka-configs --describe --entity-type users", "111111", "222222")
	here.until("kafka-configs --describe --entity-type groups --entity-name billing", "55555")
	here.until("kafka-topics --describe", "eu.carts", "!eu.drafts", "!77777777")
	here.wantCommitted("billing", "eu.orders", 2)
	here.sluice(0, `topic prefix "eu." was removed at the source, and so from the mirrors`, "link status old")
	here.sluice(0, `prefix "shop-" was removed only at the source`, "link status old")
	here.sluice(0, "eu.carts: it is not compared", "link verify old")
	here.sluice(1, "eu.carts: it is not compared", "link verify old --topics .*")
	here.sluice(0, "now writable", "link promote old --topics eu.stock")
	for group, offset := range map[string]int64{"deleted": 1, "reset": 2, "split": 3} {
		here.wantCommitted(group, "eu.stock", offset)
	}

	switchOff()
	here.until("link status old", "all topics are promoted")
	here.sluice(0, "", "link status old")
	here.sluice(0, "", "health")
	here.sluice(1, "at the source", "link verify old")
	here.sluice(0, "now writable", "link promote old")
	here.sluice(0, "deleted", "link delete old")
}

func TestAnotherLinkFromTheSameSourceChangesNothingForPromotedTopics(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, unrelated, here := newSiteWithACLs(t), newSite(t), newSiteWithACLs(t)
	old.create("eu.orders", 1)
	old.create("eu.stock", 1)
	old.commit("billing", "eu.orders", 0)
	old.tool("acl allow shop read --topic eu. --group bill --prefix")
	old.tool("acl allow shop write --topic eu.orders")
	here.sluice(0, "mirrors 1 topic", "link create shop --topics eu.orders --from "+old.addr)
	here.sluice(0, "now writable", "link promote shop")

	old.tool("acl deny shop write --topic *")
	here.sluice(0, "only for each mirror topic", "link plan --topics eu.stock --from "+old.addr)
	here.sluice(0, "mirrors 1 topic", "link create depot --topics eu.stock --from "+old.addr)
	here.sluice(0, "deleted", "link delete shop")
	old.tool("kafka-acls --remove --force --topic eu. --group bill --resource-pattern-type prefixed")
	awaitLinkPass(old, here, "eu.stock")
	here.sluice(0, "allowed", "acl check shop write --topic eu.orders")
	here.sluice(0, "allowed", "acl check shop read --topic eu.orders")
	here.sluice(0, "allowed", "acl check shop read --group billing")
	here.sluice(1, "denied", "acl check shop read --topic eu.stock")
	here.sluice(0, "stays as a literal ACL on eu.orders", "link status depot")

	unrelated.create("logs", 1)
	unrelated.tool("kafka-configs --alter --client agent --add-config producer_byte_rate=111111")
	here.sluice(0, "mirrors 1 topic", "link create logs --from "+unrelated.addr)
	here.until("kafka-configs --describe --entity-type clients", "111111")
}

func TestATopicDeletedAtTheSourceHoldsUpNoLaterCopyBack(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	old.create("orders", 1)
	old.create("stock", 1)
	here.sluice(0, "mirrors 2 topics", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old --topics orders")
	old.tool("kafka-topics --delete --topic orders")
	here.sluice(1, "is refused", "link promote old --copy-back --topics orders")
	for range 2 {
		here.sluice(0, "orders is not copied back", "link promote old --copy-back")
	}
	here.commit("depot", "stock", here.produce(here.client(), "stock", "a"))
	old.until("group list", "depot")
	here.sluice(0, "", "link status old")
}

func TestADryRunOfPromoteFindsOffsetsThatAreRejectedHere(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, here := newSite(t), newSite(t, "--broker-configs", "offset.metadata.max.bytes=1")
	old.create("orders", 1)
	old.create("stock", 1)
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", LeaderEpoch: -1, Metadata: "too long"})
	harness.Must(t, kadm.NewClient(old.client()).CommitAllOffsets(t.Context(), "billing", offsets))
	here.sluice(0, "mirrors 2 topics", "link create old --from "+old.addr)
	here.until("link status old", "OFFSET_METADATA_TOO_LARGE")
	here.sluice(1, "OFFSET_METADATA_TOO_LARGE", "link promote old --dry-run --topics orders")
	here.sluice(0, "would be writable", "link promote old --dry-run --topics stock")
}

func TestADryRunOfPromoteNotesClientsAndRefusesProblems(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	for _, topic := range []string{"orders", "busy", "lost"} {
		old.create(topic, 1)
		old.produce(old.client(), topic, "a", "b")
		old.commit("of-"+topic, topic, 1)
	}
	here.sluice(0, "mirrors 3 topics", "link create old --from "+old.addr)
	awaitLinkPass(old, here, "orders")
	old.joinGroup("of-busy", "busy")
	txn := old.client(kgo.TransactionalID("t"), kgo.TransactionTimeout(10*harness.StillMax))
	harness.Must(t, txn.BeginTransaction())
	old.produce(txn, "busy", "open")
	harness.MustContain(t, here.sluice(0, "would be writable", "link promote old --dry-run"), "a transaction is open", "of-busy still consumes")

	old.tool("kafka-topics --delete --topic lost")
	here.commit("of-orders", "orders", 2)
	harness.MustContain(t, here.sluice(1, "would be refused", "link promote old --dry-run"), "lost: the topic was deleted", "of-orders is further here")
	here.sluice(78, "matches no topic", "link promote old --dry-run --topics typo")
	here.until("link status old", "orders 0 mirroring", "busy 0 mirroring")

	old.commit("of-orders", "orders", 2)
	here.sluice(0, "1 topic with 1 partition now writable", "link promote old --topics orders --timeout 0s")
	old.node.Kill()
	here.sluice(0, "1 topic with 1 partition now writable", "link promote old --topics orders --timeout 0s")
	here.sluice(1, "would be refused", "link promote old --dry-run")
}

func TestARolledBackTopicMovesInASecondTime(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	for name, topics := range map[string]string{"promoted alone": "--topics orders", "promoted with the link": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, here := newSiteWithACLs(t), newSiteWithACLs(t)
			old.create("orders", 1)
			old.create("stock", 1)
			old.commit("billing", "orders", old.produce(old.client(), "orders", "a", "b"))
			old.tool("acl allow first read --topic orders")
			here.sluice(0, "mirrors 2 topics", "link create old --from "+old.addr)
			here.sluice(0, "now writable", "link promote old "+topics)
			here.transact(here.client(kgo.TransactionalID("t")), kgo.TryAbort, "orders", "x", "y", "z")
			here.commit("billing", "orders", here.produce(here.client(), "orders", "c"))
			here.sluice(0, "", "link rollback old --topics orders")

			old.tool("kafka-acls --remove --force --topic orders")
			old.tool("acl allow second read --topic orders")
			old.commit("billing", "orders", old.produce(old.client(), "orders", "d"))
			here.tool("kafka-topics --delete --topic orders")
			here.until("link status old", "orders 0 mirroring 0 4 4 0")
			here.sluice(0, "now writable", "link promote old --topics orders")
			here.until("acl list", "second", "!first")
			here.wantCommitted("billing", "orders", 3)
			wantSameDump(t, here.dumps("orders"), old.dumps("orders"))
		})
	}
}

func TestADryRunLeavesAStandbyAndItsPrimaryAlone(t *testing.T) {
	tier.Full(t)
	east, west := newDrillSites(t)
	west.sluice(0, "topology flow runs at the source", "link promote main --dry-run")
	east.produce(east.client(), "orders", "c")
	east.sluice(0, "", "undeploy flow")
	west.until("link status main", "flow was undeployed at the source")

	east.deploy("10")
	west.sluice(1, "undeploy it there now", "link promote main --timeout 0s")
	east.sluice(0, "", "undeploy flow")
	west.sluice(0, "topology flow is deployed", "link promote main")
}
