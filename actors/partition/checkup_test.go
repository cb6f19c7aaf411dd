package partition_test

import (
	"errors"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestALeaderWhoseActorIsDownReleasesItsProducersAndIsReplaced(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := newCluster(t, 3)
	for _, m := range c.nodes {
		m.tree.EnableFaults()
	}
	c.start(orders, c.nodes)
	c.produce(orders, batch("before"))
	lead, r := c.leader(orders)

	// One append is proposed and not committed, and one never reaches the actor.
	answers := make(chan error, 2)
	send := func() {
		r.Append(partition.Append{Batch: batch("x"), LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: func(a partition.Appended) { answers <- a.Err }})
	}
	c.wires.mu.Lock()
	send()
	c.until("it is proposed", func() bool { return r.LogEnd() == 2 })
	revive, err := lead.tree.KeepDown(r.PID().Id, time.Now().Add(time.Hour))
	if err != nil {
		t.Error(err)
	}
	c.until("the actor is down", func() bool {
		status, err := lead.tree.Get(r.PID().Id)
		return err == nil && (status.State == supervise.Backoff || status.State == supervise.Failed)
	})
	c.wires.mu.Unlock()
	send()

	c.until("both are answered", func() bool {
		r.Check(partition.Checkup{Down: true})
		return len(answers) == 2
	})
	for range 2 {
		if err := <-answers; !errors.Is(err, partition.ErrInterrupted) && !errors.Is(err, partition.ErrNotLeader) {
			t.Errorf("an append was answered with %v", err)
		}
	}
	if next, _ := c.leader(orders); next == lead {
		t.Error("the replica that is down still leads")
	}
	end := c.produce(orders, batch("after")) + 1
	revive()
	c.until("the replica catches up", func() bool { return r.HighWatermark() == end })
	if len(answers) > 0 {
		t.Error("an append was answered twice")
	}
}
