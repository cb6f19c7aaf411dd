package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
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

func TestATransactionThatLostRecordsWithADiskIsRepeated(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("orders", 3, 1)
	var producers []*kgo.Client
	for id, versions := range map[string]*kversion.Versions{"v1": kversion.V3_5_0(), "v2": kversion.Stable()} {
		p := c.NewClient(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.MaxVersions(versions))
		harness.Must(t, p.BeginTransaction())
		harness.ProduceTo(t, p, "orders", 3, "partial")
		producers = append(producers, p)
	}
	c.Nodes[1].LoseDisk()
	c.Nodes[1].Start()
	for _, p := range producers {
		if err := p.EndTransaction(t.Context(), kgo.TryCommit); !errors.Is(err, kerr.UnknownProducerID) {
			t.Fatalf("the commit of a transaction with lost records returns %v, want it refused", err)
		}
		inTransaction(t, p, kgo.TryCommit, func() { harness.ProduceTo(t, p, "orders", 3, "whole") })
	}
	harness.ProduceTo(t, c.NewClient(), "orders", 3, "last")
	if got := c.ReadCommitted("orders", 3, "last"); !slices.Equal(got, slices.Repeat([]string{"whole whole last"}, 3)) {
		t.Errorf("the partitions have %q, want only the repeated transactions", got)
	}
}
