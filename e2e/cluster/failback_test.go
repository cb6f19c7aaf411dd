package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// linkedSite is one of two clusters with the link "main" and the topic "orders".
type linkedSite struct {
	*harness.Member
	registry string
}

func newLinkedSite(t *testing.T) linkedSite {
	m := harness.Standalone(t)
	registry, _ := m.WithRegistry()
	m.Start()
	return linkedSite{m, registry}
}

// register adds a primitive type, under its name.
func (s linkedSite) register(name string) {
	s.C.T.Helper()
	file := s.Data + ".avsc"
	harness.WriteFile(s.C.T, file, `"`+name+`"`)
	harness.ExpectExit(s.C.T, 0, name, "schema", "register", name, file, "--schema-registry", s.registry)
}

func (s linkedSite) subjects() string {
	s.C.T.Helper()
	return harness.ExpectExit(s.C.T, 0, "", "schema", "list", "--schema-registry", s.registry)
}

func (s linkedSite) write(client *kgo.Client, value string) {
	s.C.T.Helper()
	harness.Must(s.C.T, client.ProduceSync(s.C.T.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr())
}

func (s linkedSite) mustHave(topic, values string) {
	s.C.T.Helper()
	want := strings.Fields(values)
	harness.MustDeliver(s.C.T, s.C.ReadCommitted(topic, 1, want[len(want)-1]), []string{values})
}

func (s linkedSite) awaitHealth(says string) {
	s.C.T.Helper()
	harness.Until(s.C.T, "health says "+says, func() bool {
		out, errs, _ := harness.Call(s.C.T, "health", "--server", s.Data)
		return strings.Contains(out+errs, says)
	})
}

func (s linkedSite) follow(primary linkedSite) string {
	s.C.T.Helper()
	return harness.ExpectExit(s.C.T, 0, "mirrors", "link", "reverse", "main", "--from", primary.Kafka, "--server", s.Data)
}

func TestAFailbackTruncatesOnlyWhatDiffers(t *testing.T) {
	t.Parallel()
	east, west := newLinkedSite(t), newLinkedSite(t)
	east.C.Create("orders", 1, 1)
	east.Do("link", "allow-standby", "User:ANONYMOUS")
	east.write(east.C.NewClient(), "shared")
	east.register("string")
	east.BackUp()
	txn := east.C.NewClient(kgo.TransactionalID("t"), kgo.TransactionTimeout(10*time.Minute))
	harness.Must(t, txn.BeginTransaction())
	east.write(txn, "open")
	west.Do("link", "create", "main", "--standby", "--from", east.Kafka)
	west.Do("link", "verify", "main")

	// The primary commits a transaction that the standby aborts.
	west.Do("link", "pause", "main")
	harness.Must(t, txn.EndTransaction(t.Context(), kgo.TryCommit))
	east.write(east.C.NewClient(), "late")
	east.register("int")
	east.Do("user", "create", "carol", "--generate")
	east.Kill()
	west.Do("link", "failover", "main")
	west.write(west.C.NewClient(), "west")
	east.Begin()
	if east.C.NewClient().ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr() == nil {
		t.Fatal("the old primary has taken a write while it started")
	}
	east.awaitHealth("sluice link reverse main --from " + west.Kafka)
	east.Is().MustBeReady()
	harness.MustContain(t, east.subjects(), "int")
	said := east.follow(west)
	harness.MustContain(t, said, "saved 2 records", "user carol was only here")
	east.Do("link", "verify", "main")
	east.mustHave("orders.cut-1", "open late")
	harness.MustDeliver(t, strings.Fields(east.subjects()), []string{"string"})

	// The other way round, with a primary that keeps running.
	east.Do("link", "pause", "main")
	west.write(west.C.NewClient(), "lost")
	east.Do("link", "failover", "main", "--force")
	west.awaitHealth("sluice link reverse")
	if said += west.follow(east); strings.Contains(said, "orders is copied again") {
		t.Errorf("a topic was copied again:\n%s", said)
	}
	east.Kill()
	east.Start()
	east.write(east.C.NewClient(), "east")
	east.mustHave("orders", "shared west east")
	west.mustHave("orders", "shared west east")
	west.mustHave("orders.cut-2", "lost")

	// A backup from before all that lacks records below its end.
	east.LoseDisk()
	west.Do("link", "failover", "main")
	east.Restore()
	east.Start()
	east.awaitHealth("sluice link reverse")
	harness.MustContain(t, east.follow(west), "orders is copied again")
	east.mustHave("orders", "shared west east")
}

func TestTheSchemasOfARehearsalAreDiscarded(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	east, west := newLinkedSite(t), newLinkedSite(t)
	east.register("string")
	west.Do("link", "create", "main", "--standby", "--from", east.Kafka)
	west.Do("link", "verify", "main")
	west.Do("link", "failover", "main", "--rehearse")
	west.register("int")
	west.Do("link", "resume", "main")
	west.Do("link", "verify", "main")
	harness.MustDeliver(t, strings.Fields(west.subjects()), []string{"string"})

	west.Do("link", "failover", "main", "--rehearse")
	west.register("int")
	east.Kill()
	west.Do("link", "failover", "main")
	west.register("long")
	harness.MustDeliver(t, strings.Fields(west.subjects()), []string{"long", "string"})
}

func TestAPrimaryIsAliveWhileItHasAQuorum(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	east, west := harness.NewCluster(t, harness.ClusterSettings{}), newLinkedSite(t)
	east.Create("orders", 1, 3)
	west.Do("link", "create", "main", "--standby", "--from", east.Nodes[1].Kafka)
	west.Do("link", "verify", "main")
	west.Kill()
	east.Nodes[1].Kill()
	west.Start()
	harness.ExpectExit(t, 1, "is running", "link", "failover", "main", "--server", west.Data)
	east.Nodes[2].Kill()
	west.Do("link", "failover", "main")
}
