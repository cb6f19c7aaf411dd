package partition_test

import (
	"errors"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAbortedRecordsAreNotCommittedAfterAllReplicasAreTruncated(t *testing.T) {
	tier.Medium(t)
	c := newCluster(t, 3)
	c.start(orders, c.nodes)
	var hint producers.MarkerHint
	end := func(producer int64, epoch int16, o partition.Origin, commit bool) {
		_, leader := c.leader(orders)
		marker := partitionlog.AppendMarker(nil, producer, epoch, partitionlog.Marker{Commit: commit}, time.Now().UnixMilli())
		hint.Put(marker)
		appendMarker(t, leader, marker, o)
	}
	const oldProtocol, newProtocol, stillOpen = 1, 2, 3
	for _, producer := range []int64{oldProtocol, newProtocol, stillOpen} {
		c.produce(orders, txnBatch(producer, 0))
	}
	end(oldProtocol, 0, partitionlog.CoordinatorV1, false)
	end(newProtocol, 1, partitionlog.Coordinator, false)
	truncateAll(t, c, 3, 5)
	hint.LastAbort = 3

	_, leader := c.leader(orders)
	if a := produce(t, leader, txnBatch(oldProtocol, 1)); !errors.Is(a.Err, partition.ErrOutOfOrder) {
		t.Errorf("the next transaction's batch got %v, want it refused", a.Err)
	}
	offsets := make(chan error, 1)
	leader.Append(partition.Append{Batch: txnBatch(oldProtocol, -1), Origin: partition.Coordinator, LeaderEpoch: -1, Done: func(a partition.Appended) { offsets <- a.Err }})
	if err := <-offsets; !errors.Is(err, partition.ErrTxnState) {
		t.Errorf("the next transaction's group offsets got %v, want them refused", err)
	}
	end(oldProtocol, 0, partitionlog.CoordinatorV1, true)
	end(newProtocol, 2, partitionlog.Coordinator, true)
	end(stillOpen, 1, partitionlog.Coordinator, true)
	c.produce(orders, txnBatch(oldProtocol, 1))
	c.produce(orders, txnBatch(oldProtocol, 2))
	end(oldProtocol, 0, partitionlog.CoordinatorV1, true)
	aborted, err := leader.AbortedIn(0, leader.HighWatermark(), true)
	if err != nil || len(aborted) != 2 || aborted[0].First != 0 || aborted[1].First != 1 {
		t.Errorf("aborted are %+v, %v; want the transactions at offsets 0 and 1", aborted, err)
	}
}

func TestACommitThatMayRepeatATrimmedMarkerAborts(t *testing.T) {
	for name, tc := range map[string]struct {
		stale       bool
		decidedIn   time.Duration // from the first commit
		wantAborted int
	}{
		"the same commit, after a loss": {stale: true, wantAborted: 1},
		"a later commit, after a loss":  {stale: true, decidedIn: time.Hour},
		"the next commit":               {decidedIn: time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1)
			c.start(orders, c.nodes)
			_, leader := c.leader(orders)
			commit := func(at time.Time, stale bool) {
				marker := partitionlog.AppendMarker(nil, 1, 0, partitionlog.Marker{Commit: true}, at.UnixMilli())
				producers.MarkerHint{Stale: stale}.Put(marker)
				appendMarker(t, leader, marker, partitionlog.CoordinatorV1)
			}
			first := time.Now()
			c.produce(orders, txnBatch(1, 0))
			commit(first, false)
			open := c.produce(orders, txnBatch(1, 1))
			trimmed := make(chan error, 1)
			leader.DeleteRecords(open, func(_ record.Offset, err error) { trimmed <- err })
			if err := <-trimmed; err != nil {
				t.Fatal(err)
			}
			commit(first.Add(tc.decidedIn), tc.stale)
			if aborted, err := leader.AbortedIn(open, leader.HighWatermark(), true); err != nil || len(aborted) != tc.wantAborted {
				t.Errorf("aborted are %+v, %v; want %d", aborted, err, tc.wantAborted)
			}
		})
	}
}

func TestAnAbortThatIsKnownByItsTimeIsNotCommitted(t *testing.T) {
	tier.Medium(t)
	c := newCluster(t, 3)
	c.start(orders, c.nodes)
	now := time.Now().UnixMilli()
	end := func(producer int64, commit bool, at int64) {
		_, leader := c.leader(orders)
		marker := partitionlog.AppendMarker(nil, producer, 0, partitionlog.Marker{Commit: commit}, at)
		producers.MarkerHint{LastAbort: producers.AbortAfter(now)}.Put(marker)
		appendMarker(t, leader, marker, partitionlog.CoordinatorV1)
	}
	const abortLost, abortKept = 1, 2
	c.produce(orders, txnBatch(abortLost, 0))
	end(abortLost, true, now-1)
	c.produce(orders, txnBatch(abortKept, 0))
	end(abortKept, false, now+1)
	c.produce(orders, txnBatch(abortKept, 1))
	c.produce(orders, txnBatch(abortLost, 1))
	end(abortLost, false, now+1)
	c.produce(orders, txnBatch(abortLost, 2))
	truncateAll(t, c, 6, 8)

	end(abortLost, true, now+2)
	end(abortKept, true, now+2)
	_, leader := c.leader(orders)
	aborted, err := leader.AbortedIn(0, leader.HighWatermark(), true)
	if err != nil || len(aborted) != 2 || aborted[0].First != 2 || aborted[1].First != 5 {
		t.Errorf("aborted are %+v, %v; want the transactions at offsets 2 and 5", aborted, err)
	}
}

func txnBatch(producer int64, sequence int32) record.Batch {
	return by(transactional(batch("a")), producer, 0, sequence)
}

func appendMarker(t *testing.T, leader partition.Ref, marker record.Batch, o partition.Origin) {
	t.Helper()
	done := make(chan error, 1)
	leader.Append(partition.Append{Batch: marker, Origin: o, LeaderEpoch: -1, Done: func(a partition.Appended) { done <- a.Err }})
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// truncateAll damages an offset on all replicas of a log that ends at end, repairs them and starts them again.
func truncateAll(t *testing.T, c *cluster, at, end record.Offset) {
	for _, m := range c.nodes {
		r, _ := m.replica(orders)
		c.until("every replica has all", func() bool { return r.HighWatermark() == end })
	}
	for _, m := range c.nodes {
		c.kill(m)
	}
	for _, m := range c.nodes {
		m.open()
		damageErr := m.store.RaftLogs()[0].Corrupt(at)
		m.close()
		_, err := persistence.Repair(m.dir, true, persistence.Options{})
		if err := errors.Join(damageErr, err); err != nil {
			t.Fatal(err)
		}
		c.revive(m)
	}
	c.start(orders, c.nodes)
}
