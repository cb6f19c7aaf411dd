package broker_test

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// wideOffsets is more than the gap covers in four batches.
const wideOffsets = 5_000_000

// appendWide appends a batch that takes wideOffsets offsets on node 3.
func appendWide(t *testing.T, c *brokertest.Cluster) partition.Appended {
	t.Helper()
	b := batchOf(t, "wide")
	binary.BigEndian.PutUint32(b[23:], wideOffsets-1) // the last offset delta
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return appendOnce(t, c, b)
}

func appendOnce(t *testing.T, c *brokertest.Cluster, b record.Batch) partition.Appended {
	t.Helper()
	to, err := c.Nodes[3].Appender.Target(single)
	if err != nil {
		t.Fatal(err)
	}
	return appended(to, b)
}

func warnsOf(n *brokertest.Node, node int32, text string) bool {
	return slices.ContainsFunc(n.Watchdog.Warnings(node), func(w string) bool { return strings.Contains(w, text) })
}

func TestASingleReplicaIsNeverRefusedWhileThereIsAController(t *testing.T) {
	tier.Long(t)
	c := withSingleReplica(t)
	down := int32(1) // a node that is down must not hold up the first report
	if c.Nodes[3].Leaders.ControllerNode() == down {
		down = 2
	}
	c.Stop(down)
	for i := range 100 {
		if a := appendWide(t, c); a.Err != nil {
			t.Fatalf("batch %d: %v", i, a.Err)
		}
	}
}

func TestASingleReplicaWithoutAControllerStopsBeforeItsOffsetsCouldBeReused(t *testing.T) {
	tier.Long(t)
	c := withSingleReplica(t)
	c.Stop(1)
	c.Stop(2)
	var end record.Offset
	for i := range 5 {
		a := appendWide(t, c)
		if a.Err == nil {
			end = a.Base + wideOffsets
		} else if i < 3 || !errors.Is(a.Err, partition.ErrTooFew) {
			t.Fatalf("batch %d: %v", i, a.Err)
		}
	}
	if end > 1<<24 {
		t.Fatalf("the log ends at %d, beyond what an empty directory would skip", end)
	}
	eventually(t, "health says why", func() bool { return warnsOf(c.Nodes[3], 3, "cannot report its highest offset") })
	c.Stop(3)
	c.Start(1)
	c.Start(2)
	stopUntilFenced(t, c)
	c.Replace(3)
	c.Start(3)
	if next := nextOffset(t, c); next < end {
		t.Errorf("an empty directory goes on at offset %d, and the last one ended at %d", next, end)
	}
}

func TestASingleReplicaTakesRecordsOnlyOnceItsNodeHasRegistered(t *testing.T) {
	tier.Long(t)
	c, given := afterStandIn(t)
	c.Stop(1)
	c.Stop(2)
	c.Start(3)
	eventually(t, "the partition can be read", func() bool {
		ref, err := c.Nodes[3].Catalog.Partition(single)
		return err == nil && ref.Leading() && texts(ref) == "x"
	})
	if a := appendOnce(t, c, batchOf(t, "early")); !errors.Is(a.Err, partition.ErrTooFew) {
		t.Fatalf("a record before the registration: got offset %d and %v, want %v", a.Base, a.Err, partition.ErrTooFew)
	}
	eventually(t, "health says why", func() bool { return warnsOf(c.Nodes[3], 3, "latest data directory") })
	c.Start(1)
	c.Start(2)
	if next := nextOffset(t, c); next <= given {
		t.Errorf("the partition goes on at offset %d, and the stand-in has given out %d", next, given)
	}
	eventually(t, "the warning ends", func() bool { return !warnsOf(c.Nodes[3], 3, "refuse records") })
}
