package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/tier"
)

func TestACopyBackSurvivesKillsAndALateWriteHoldsUpOnlyItsTopic(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	old.create("orders", 1)
	old.create("late", 1)
	here.sluice(0, "mirrors 2 topics", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old --copy-back")
	here.transact(here.client(kgo.TransactionalID("t")), kgo.TryAbort, "orders", "aborted")
	here.commit("billing", "orders", here.produce(here.client(), "orders", "read", "unread"))
	here.produce(here.client(), "late", "first")
	old.until("group describe billing", "orders 0 1 2 1")
	here.until("link list", "COPY-BACK-LAG", "promoted 2 0 0 0")

	old.node.Kill()
	here.produce(here.client(), "orders", "during the outage")
	here.until("link status old", "nothing is copied back")
	here.node.Kill()
	old.node.Start()
	old.produce(old.client(), "late", "forgotten")
	here.node.Start()
	here.commit("audit", "late", here.produce(here.client(), "late", "second")+1)
	here.until("link status old", "late: partition 0", "offsets 1 to 1")

	here.sluice(1, "have gone back: orders", "link rollback old")
	harness.MustContain(t, strings.Join(old.dump("orders", 1), "\n"), `0@0 "read"`, `0@2 "during the outage"`, "end 3")
	here.sluice(0, "before the late writes", "link rollback old --force")
	harness.MustContain(t, strings.Join(old.dump("late", 1), "\n"), `0@1 "forgotten"`, `0@2 "second"`, "end 3")
	old.wantCommitted("audit", "late", 1)
}
