package kafka

import (
	"crypto/rand"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/tier"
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
	here.sluice(0, "1 topic with 1 partition would go back", "link rollback old --dry-run")
	here.produce(producer, "orders", "d")
	here.sluice(0, "3 records more", "link rollback old")
	old.wantCommitted("new", "orders", 2)
	here.sluice(0, "rolled back already", "link rollback old")

	here.sluice(0, "now writable", "link failover old --topics orders")
	here.produce(producer, "orders", "e")
	here.sluice(0, "4 records more", "link rollback old")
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
	producer, large := here.client(), ""
	for range 200 {
		large += rand.Text()
	}
	for _, topic := range []string{"app.plain", "app.wider", "app.late", "app.large"} {
		here.produce(producer, topic, "first")
	}
	here.produce(producer, "app.large", large)

	harness.MustContain(t, here.sluice(1, "only these topics have gone back: app.plain", "link rollback old --topics app.*"),
		"do not go back: app.new", "problem: app.wider: give it 2 partitions", "problem: app.late", "problem: app.large", "max.message.bytes is 100000 here")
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
