package kafka

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// newDrillSites returns a primary, and a standby that has a topic and a user of its own.
func newDrillSites(t *testing.T) (east, west *site) {
	tier.Long(t)
	t.Parallel()
	east, west = newSite(t), newSite(t)
	east.create("orders", 2)
	east.create("table", 1, "cleanup.policy=compact")
	east.create("idle", 1)
	for _, topic := range []string{"orders", "table", "idle"} {
		east.produce(east.client(), topic, "a", "b")
		east.commit("job", topic, 1)
	}
	east.deploy("10")
	east.tool("user create alice --generate")
	east.sluice(0, "", "link allow-standby User:ANONYMOUS")
	west.create("local", 1)
	west.tool("user create local --generate")
	west.sluice(0, "was created", "link create main --standby --from "+east.addr)
	west.until("link verify main", "equal on both sides")
	return east, west
}

// drill begins a rehearsal, is careless in it, and kills the standby.
func (s *site) drill() {
	s.t.Helper()
	harness.MustContain(s.t, s.sluice(0, "now writable", "link failover main --rehearse"), "point: ", "topology flow starts at the failover")
	s.transact(s.client(kgo.TransactionalID("test")), kgo.TryCommit, "orders", "drill")
	s.produce(s.client(), "table", "drill")
	s.create("drill", 1)
	s.commit("drill", "idle", 2)
	s.commit("job", "idle", 2)
	s.commit("job", "orders", 3)
	s.tool("user create drill --generate")
	s.tool("user delete alice --yes")
	s.tool("topic alter idle --config retention.ms=1234")
	_, deleteErr := s.admin.DeleteTopic(s.t.Context(), "idle")
	trimmed, _ := s.admin.DeleteRecords(s.t.Context(), kadm.Offsets{"idle": {0: {At: 1}}})
	harness.MustContain(s.t, fmt.Sprint(deleteErr), "POLICY_VIOLATION")
	harness.MustContain(s.t, fmt.Sprint(trimmed.Error()), "POLICY_VIOLATION")
	s.node.Kill()
	s.node.Start()
	s.until("health", "in a rehearsal")
}

func (s *site) wantNoDrill() {
	s.t.Helper()
	s.wantCommitted("job", "orders", 1)
	s.wantCommitted("job", "idle", 1)
	s.until("user list", "alice", "local", "!drill")
	s.until("topic list", "local", "!drill")
	s.until("group list", "!drill")
	s.until("topic describe idle", "!1234")
	s.until("health", "!in a rehearsal")
	if records := fmt.Sprint(s.dumps("orders", "table", "idle")); strings.Contains(records, "drill") || strings.Count(records, `"a"="a"`) != 6 {
		s.t.Errorf("want only the primary's records, got %s", records)
	}
}

func TestOnlyForceStopsALivePrimary(t *testing.T) {
	east, west := newDrillSites(t)
	harness.MustContain(t, west.sluice(1, "is running", "link failover main"), "link promote main", "--rehearse", "--force")
	west.sluice(0, "paused", "link pause main")
	west.node.Kill()
	west.node.Start()
	west.sluice(1, "is running", "link failover main")
	west.sluice(78, "only one", "link failover main --force --rehearse")
	west.sluice(0, "mirroring", "link resume main")

	west.sluice(0, "is not fenced", "link failover main --topics idle")
	east.sluice(0, "", "undeploy flow")
	producer := east.client()
	go func() {
		for producer.ProduceSync(t.Context(), &kgo.Record{Topic: "idle"}).FirstErr() == nil {
			time.Sleep(20 * time.Millisecond)
		}
	}()
	west.sluice(1, "producers still write to idle", "link promote main --timeout 0s")
	east.sluice(1, "still the primary", "link reverse main --from "+west.addr)
	east.produce(east.client(), "orders", "c")

	west.sluice(0, "now writable", "link failover main --force")
	west.sluice(0, "now writable", "link failover main")
	east.until("health", "sluice link reverse")
}

func TestARehearsalLeavesNothingBehind(t *testing.T) {
	east, west := newDrillSites(t)
	for range 2 {
		open := east.client(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
		harness.Must(t, open.BeginTransaction())
		east.produce(open, "orders", "open")
		west.sluice(0, "equal", "link verify main")
		west.drill()
		for _, verb := range []string{"promote", "reverse", "delete"} {
			west.sluice(1, "link resume main", "link "+verb+" main")
		}
		west.sluice(78, "cannot become the cluster", "cluster unfence --accept-loss")
		harness.Must(t, open.EndTransaction(t.Context(), kgo.TryCommit))
		east.produce(east.client(), "idle", "c")
		if said := west.sluice(0, "orders is copied again", "link resume main"); strings.Contains(said, "idle is copied again") {
			t.Errorf("a topic that was only read is copied again:\n%s", said)
		}
		west.sluice(0, "equal", "link verify main")
		west.wantNoDrill()
	}
	east.until("health", "!fenced")
}

func TestAPrimaryMayDieDuringARehearsal(t *testing.T) {
	east, west := newDrillSites(t)
	west.drill()
	west.sluice(1, "is running", "link failover main")
	last := east.produce(east.client(), "orders", "late", "later")
	west.until("link status main", "orders 0 promoted 0 2 4 2")
	east.node.Kill()
	west.sluice(1, "keep this copy", "link resume main")
	west.sluice(1, "has not finished ending", "link failover main --rehearse")
	harness.MustContain(t, west.sluice(0, "generation: 2", "link failover main"), "lost: orders-0: offsets 2 to 3", "topology flow is deployed")
	west.wantNoDrill()
	if at := west.produce(west.client(), "orders", "c"); at <= last+2 {
		t.Errorf("the first record after the failover has offset %d, want one after a gap", at)
	}

	east.node.Start()
	east.sluice(0, "orders: saved 2 records", "link reverse main --from "+west.addr)
	east.until("link verify main", "equal on both sides")
}

func TestTheEndOfARehearsalKeepsATopicsOnlyCopy(t *testing.T) {
	east, west := newDrillSites(t)
	west.drill()
	east.tool("topic delete table --yes")
	west.sluice(1, "topic table was deleted", "link resume main")
	west.until("topic list", "table")
	west.sluice(0, "is mirroring", "link resume main --accept-source")
	west.sluice(0, "equal", "link verify main")
}
