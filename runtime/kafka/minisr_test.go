package kafka

import (
	"errors"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// A sink reaches the leader by the nodes' own protocol, which has no field for acks.
func TestAcksAllOfASinkReachesALeaderOnAnotherNode(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	three := "3"
	if _, err := c.admin().CreateTopic(c.within(), 1, 3, map[string]*string{"min.insync.replicas": &three}, "orders"); err != nil {
		t.Fatal(err)
	}
	lead := c.leader("orders", 0)
	from := lead%3 + 1
	write := func(all bool) error {
		target, err := c.Nodes[from].Appender.Target(partition.ID{Topic: "orders"})
		if err != nil {
			return err
		}
		var batch record.Builder
		batch.Add(nil, []byte("x"))
		done := make(chan error, 1)
		target.Append(partition.Append{
			Batch: batch.Batch(), Origin: partition.Sink, All: all, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1,
			Done: func(a partition.Appended) { done <- a.Err },
		})
		return <-done
	}
	c.eventually("all three are in sync", func() bool { return write(true) == nil })
	c.kill(from%3 + 1)
	c.eventually("acks=all is refused", func() bool { return errors.Is(write(true), partition.ErrTooFew) })
	c.eventually("acks=1 is taken", func() bool { return write(false) == nil })
}
