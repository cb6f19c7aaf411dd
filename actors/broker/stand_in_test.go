package broker_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

var single = partition.ID{Topic: "single"}

// withSingleReplica is a cluster of three. Node 3 has the only replica of a partition with one record.
func withSingleReplica(t *testing.T) *brokertest.Cluster {
	t.Helper()
	c := brokertest.StartCluster(t, "", "", "")
	announce(t, c.Nodes[3].Broker, controller.NewTopic{Name: single.Topic, Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {3}}})
	nextOffset(t, c)
	return c
}

// nextOffset appends a record on node 3 as soon as that works.
func nextOffset(t *testing.T, c *brokertest.Cluster) record.Offset {
	t.Helper()
	var a partition.Appended
	eventually(t, "the partition takes a record", func() bool {
		to, err := c.Nodes[3].Appender.Target(single)
		if err == nil {
			a = appended(to, batchOf(t, "x"))
		}
		return err == nil && a.Err == nil
	})
	return a.Base
}

// stopUntilFenced stops node 3, and returns when it may come back with another directory.
func stopUntilFenced(t *testing.T, c *brokertest.Cluster) {
	t.Helper()
	c.Stop(3)
	eventually(t, "node 3 is fenced", func() bool {
		b, _ := c.Nodes[1].Catalog.Controller().Image().Broker(3)
		return b.State == controller.Fenced
	})
}

// afterStandIn has node 3 stopped, with its own directory back after a run on an empty one.
func afterStandIn(t *testing.T) (c *brokertest.Cluster, given record.Offset) {
	t.Helper()
	c = withSingleReplica(t)
	own := c.Nodes[3].StoreDir()
	stopUntilFenced(t, c)
	c.Replace(3)
	c.Start(3)
	given = nextOffset(t, c)
	stopUntilFenced(t, c)
	c.Restore(3, own)
	return c, given
}

func TestANodeNoticesAStandInAlthoughItsRegistrationIsTrimmed(t *testing.T) {
	tier.Long(t)
	c, given := afterStandIn(t)
	standIn, _ := c.Nodes[1].Catalog.Controller().Image().Broker(3)
	c.Stop(1)
	c.Stop(2)
	c.Start(3)
	resume := c.Nodes[3].HoldMetadata()
	defer resume()
	c.Start(1)
	c.Start(2)
	control := c.Nodes[1].Catalog.Controller()
	eventually(t, "node 3 is registered", func() bool {
		b, _ := control.Image().Broker(3)
		return b.Incarnation > standIn.Incarnation
	})
	registered := control.Image().Epoch
	filler := controller.ObjectChange{Kind: "feature", Name: "filler", Value: json.RawMessage(`"` + strings.Repeat("x", 100<<10) + `"`)}
	eventually(t, "the registration is trimmed", func() bool {
		return control.AlterObjects(within(t), filler) == nil && c.Nodes[3].Metadata().LogStart() >= registered
	})
	resume()
	if next := nextOffset(t, c); next <= given {
		t.Errorf("the partition goes on at offset %d, and the stand-in has given out %d", next, given)
	}
}

func TestANodeNoticesAStandInAfterAStartThatReachedNoController(t *testing.T) {
	tier.Long(t)
	c, given := afterStandIn(t)
	c.Stop(1)
	c.Stop(2)
	c.Start(3)
	c.Stop(3)
	for n := range c.Nodes {
		c.Start(n)
	}
	if next := nextOffset(t, c); next <= given {
		t.Errorf("the partition goes on at offset %d, and the stand-in has given out %d", next, given)
	}
}
