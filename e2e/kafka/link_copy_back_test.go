package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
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

func TestARollbackRefusesGroupsThatWouldSkipOrRepeatRecords(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	for _, name := range []string{"rewound", "running", "plain"} {
		old.create(name, 1)
		old.commit(name, name, old.produce(old.client(), name, "a", "b", "c")+1)
	}
	here.sluice(0, "mirrors 3 topics", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old")
	here.commit("rewound", "rewound", 1)
	here.commit("running", "running", here.produce(here.client(), "running", "d")+1)
	member := old.joinGroup("running", "running")

	refusals := []string{"group rewound is further at the source", "group running has members at the source"}
	harness.MustContain(t, here.sluice(1, "nothing was changed", "link rollback old --dry-run"), refusals...)
	harness.MustContain(t, here.sluice(1, "have gone back: plain", "link rollback old"), refusals...)
	harness.MustContain(t, strings.Join(old.dump("running", 1), "\n"), "end 3")
	member.Close()
	here.sluice(0, "goes back to where it is here", "link rollback old --force")
	old.wantCommitted("rewound", "rewound", 1)
	old.wantCommitted("running", "running", 4)
}

func TestACopyBackTrimsOnlyWhatIsDeletedHereAndReadAtTheSource(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	starts := map[string]string{"app-repartition": "start 2", "audited-repartition": "start 1", "unread-repartition": "start 0", "kept-repartition": "start 0", "orders": "start 0"}
	for topic := range starts {
		old.create(topic, 1, "retention.ms=-1")
	}
	here.sluice(0, "mirrors 5 topics", "link create old --groups app --from "+old.addr)
	here.sluice(0, "now writable", "link promote old --copy-back")
	producer := here.client(kgo.TransactionalID("app"))
	for topic := range starts {
		here.transact(producer, kgo.TryCommit, topic, "a", "b")
		here.transact(producer, kgo.TryCommit, topic, "c", "d")
		if topic != "unread-repartition" {
			here.commit("app", topic, 4)
		}
	}
	old.commit("audit", "audited-repartition", 1)
	old.until("group describe app", "app-repartition 0 3 4", "audited-repartition 0 3 4", "orders 0 3 4")
	here.until("link list", "promoted 5 0 0 0")
	here.commit("app", "app-repartition", 3) // a rewind follows
	old.until("group describe app", "app-repartition 0 2 4")
	for topic, to := range map[string]int64{"app-repartition": 3, "audited-repartition": 4, "unread-repartition": 5, "orders": 4} {
		here.trim(topic, to)
	}
	here.node.Kill() // a new copier trims at once
	here.node.Start()
	old.until("kafka-get-offsets --time earliest", "app-repartition:0:2", "audited-repartition:0:1")
	for topic, start := range starts {
		harness.MustContain(t, strings.Join(old.dump(topic, 1), "\n"), start, `0@2 "c"`, "end 4")
	}
}
