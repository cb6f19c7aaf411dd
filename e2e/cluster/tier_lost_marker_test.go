package cluster

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestARestoreThatLacksAnAbortMarkerServesNoAbortedRecords(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 1, "--tier-backup")
	c.StartAll()
	// In "crowded" two transactions are open at the lost offset, which has room for one marker.
	producers := map[string]*kgo.Client{}
	for _, id := range []string{"other", "alone", "crowded"} {
		producers[id] = c.NewClient(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
		harness.Must(t, producers[id].BeginTransaction())
	}
	topics := []string{"alone", "crowded"}
	uploaded := func(suffix string) {
		harness.Until(t, "both topics have an object "+suffix, func() bool { return len(store.named(suffix)) == 2 })
	}
	c.Create("alone", 1, 1)
	c.Create("crowded", 1, 1)
	harness.ProduceTo(t, c.Client(), "alone", 1, "first")
	harness.ProduceTo(t, producers["other"], "crowded", 1, "undecided")
	for _, topic := range topics {
		harness.ProduceTo(t, producers[topic], topic, 1, "aborted")
	}
	uploaded("-1.records")
	for _, topic := range topics {
		harness.Must(t, producers[topic].EndTransaction(t.Context(), kgo.TryAbort))
	}
	uploaded(".2-2.records")
	for _, topic := range topics {
		harness.ProduceTo(t, c.Client(), topic, 1, "next")
		inTransaction(t, producers[topic], kgo.TryCommit, func() { harness.ProduceTo(t, producers[topic], topic, 1, "committed") })
	}
	harness.Must(t, producers["other"].EndTransaction(t.Context(), kgo.TryAbort))
	c.StopAll()
	for _, object := range store.named(".2-2.records") {
		harness.Must(t, os.Remove(object))
	}

	fresh := store.cluster(t, 1, "--tier-backup")
	fresh.StartAll()
	out, stderr, code := harness.Call(t, "restore", "--from-tier", "--server", fresh.Nodes[1].Data)
	if said := out + stderr; code != 1 || !strings.Contains(said, "offsets 2 to 2 is missing") || !strings.Contains(said, "replace offsets 3 to 3") {
		t.Errorf("the restore exits with %d, and must name the missing and the replaced offset: %s", code, said)
	}
	wantCommitted(t, fresh, "alone", "first next committed")
	wantCommitted(t, fresh, "crowded", "committed")
}
