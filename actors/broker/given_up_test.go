package broker_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

// A node that stands alone goes on behind the offsets that it may have lost. What it has
// left must reach those that join it, before and behind them, or it would be lost as well
// once the node is no replica any more.
func TestWhatIsLeftOfALogMovesToANodeThatJoins(t *testing.T) {
	tier.Long(t)
	for what, stop := range map[string]func(*testing.T, *brokertest.Cluster){
		"repaired": func(t *testing.T, c *brokertest.Cluster) {
			c.Stop(1)
			dir := c.Copy(1)
			if err := os.Remove(filepath.Join(dir, "witness")); err != nil {
				t.Fatal(err)
			}
			if _, err := persistence.Repair(dir, true, persistence.Options{Log: slog.New(slog.DiscardHandler), MinFree: 1 << 20}); err != nil {
				t.Fatal(err)
			}
			c.Restore(1, dir)
		},
		"the machine stopped under a lazy policy": func(t *testing.T, c *brokertest.Cluster) {
			c.Kill(1)
			c.Boot = "another"
		},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			c := brokertest.StartCluster(t, "")
			c.Stop(1)
			c.Flush = persistence.Interval(time.Hour)
			c.Start(1)
			announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: "orders", Partitions: 1, Factor: 1})
			id := partition.ID{Topic: "orders"}
			appendTo(t, c.Nodes[1], id, "a")
			appendTo(t, c.Nodes[1], id, "b")
			stop(t, c)
			c.Start(1)
			appendTo(t, c.Nodes[1], id, "c")

			two := c.Add(2, "")
			moved, err := two.Catalog.Controller().MoveReplicas(within(t), []controller.Placement{{Topic: "orders", Replicas: []int32{2}}})
			if err != nil || moved[0].Err != nil {
				t.Fatal(err, moved)
			}
			eventually(t, "the partition has moved", func() bool {
				topic, ok := two.Catalog.Controller().Image().Topic("orders")
				leader, _, led := two.Leaders.Leader(id)
				return ok && topic.Partitions[0].Target == nil && led && leader == 2
			})
			ref, err := two.Catalog.Partition(id)
			if err != nil {
				t.Fatal(err)
			}
			if got := texts(ref); got != "a b c" {
				t.Errorf("the node that joined has %q, want a b c", got)
			}
			appendTo(t, two, id, "d")
		})
	}
}
