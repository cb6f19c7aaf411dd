package partition_test

import (
	"errors"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/internal/markerhint"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAbortedRecordsAreNotCommittedAfterAllReplicasAreTruncated(t *testing.T) {
	tier.Medium(t)
	c := newCluster(t, 3)
	c.start(orders, c.nodes)
	transactional := func(producer int64, sequence int32) record.Batch {
		b := batch("a")
		b[22] |= 1 << 4
		return by(b, producer, 0, sequence)
	}
	var hint markerhint.Hint
	end := func(producer int64, epoch int16, o partition.Origin, commit bool) {
		_, leader := c.leader(orders)
		done := make(chan error, 1)
		marker := partitionlog.AppendMarker(nil, producer, epoch, partitionlog.Marker{Commit: commit}, time.Now().UnixMilli())
		hint.Put(marker)
		leader.Append(partition.Append{Batch: marker, Origin: o, LeaderEpoch: -1, Done: func(a partition.Appended) { done <- a.Err }})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	const oldProtocol, newProtocol, stillOpen = 1, 2, 3
	for _, producer := range []int64{oldProtocol, newProtocol, stillOpen} {
		c.produce(orders, transactional(producer, 0))
	}
	end(oldProtocol, 0, partitionlog.CoordinatorV1, false)
	end(newProtocol, 1, partitionlog.Coordinator, false)
	truncateAll(t, c, 3, 5)
	hint.LastAbort = 3

	_, leader := c.leader(orders)
	if a := produce(t, leader, transactional(oldProtocol, 1)); !errors.Is(a.Err, partition.ErrOutOfOrder) {
		t.Errorf("the next transaction's batch got %v, want it refused", a.Err)
	}
	offsets := make(chan error, 1)
	leader.Append(partition.Append{Batch: transactional(oldProtocol, -1), Origin: partition.Coordinator, LeaderEpoch: -1, Done: func(a partition.Appended) { offsets <- a.Err }})
	if err := <-offsets; !errors.Is(err, partition.ErrTxnState) {
		t.Errorf("the next transaction's group offsets got %v, want them refused", err)
	}
	end(oldProtocol, 0, partitionlog.CoordinatorV1, true)
	end(newProtocol, 2, partitionlog.Coordinator, true)
	end(stillOpen, 1, partitionlog.Coordinator, true)
	c.produce(orders, transactional(oldProtocol, 1))
	c.produce(orders, transactional(oldProtocol, 2))
	end(oldProtocol, 0, partitionlog.CoordinatorV1, true)
	aborted, err := leader.AbortedIn(0, leader.HighWatermark(), true)
	if err != nil || len(aborted) != 2 || aborted[0].First != 0 || aborted[1].First != 1 {
		t.Errorf("aborted are %+v, %v; want the transactions at offsets 0 and 1", aborted, err)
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
