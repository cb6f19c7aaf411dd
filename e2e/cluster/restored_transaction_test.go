package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/tier"
)

func TestARestoreCommitsNoTransactionThatWasAbortedAfterTheBackup(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("orders", 2, 3)
	txn := c.NewClient(kgo.TransactionalID("t"), kgo.TransactionTimeout(10*time.Minute), kgo.MaxVersions(kversion.V3_5_0()))
	inTransaction(t, txn, kgo.TryAbort, func() {
		harness.ProduceTo(t, txn, "orders", 2, "aborted")
		for _, m := range c.Nodes[1:] {
			m.BackUp()
		}
	})
	harness.Must(t, txn.BeginTransaction())
	harness.ProduceTo(t, txn, "orders", 1, "lost")
	for _, m := range c.Nodes[1:] {
		m.LoseDisk()
		m.Restore()
	}
	c.StartAll()
	harness.ProduceTo(t, c.NewClient(), "orders", 2, "last")
	if txn.EndTransaction(t.Context(), kgo.TryCommit) == nil {
		t.Error("a transaction whose records are lost was committed")
	}
	if got := c.ReadCommitted("orders", 2, "last"); !slices.Equal(got, []string{"last", "last"}) {
		t.Errorf("the partitions have %q, want only the last records", got)
	}
}
