package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

var loops = []string{"metadata-reconciler", "reassignment", "registration", "leader-updates", "scaler", "disk-monitor"}

// awaitRestarts waits until a loop works again after n restarts.
func awaitRestarts(t *testing.T, b *broker.Broker, name string, n int) (status supervise.Part) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s runs after %d restarts", name, n), func() bool {
		status, _ = b.Tree().Get("broker/" + name)
		return status.Restarts == n && status.State == supervise.Running && b.Works(name)
	})
	return status
}

// announce creates topics without waiting for their partitions.
func announce(t *testing.T, b *broker.Broker, topics ...controller.NewTopic) {
	t.Helper()
	results, err := b.Catalog.Controller().CreateTopics(within(t), topics, false)
	if err != nil || len(results) < len(topics) || slices.ContainsFunc(results, func(r controller.Result) bool { return r.Err != nil }) {
		t.Fatal(err, results)
	}
}

func TestAPanicWhileARequestIsForwardedRestartsOnlyThePeerActor(t *testing.T) {
	t.Parallel()
	n := start(t, t.TempDir())
	n.AppendAt(2, partition.Append{Origin: partition.Sink, Done: func(partition.Appended) { panic("planted") }})
	eventually(t, "broker/peer has restarted", func() bool {
		status, _ := n.tree.Get("broker/peer")
		return status.Restarts == 1 && status.Reason == "planted"
	})
	create(t, n, newTopic("orders", 1))
	write(t, n, "orders", 0, "a")
}

func TestALoopThatPanicsOrIsKilledRestartsAlone(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	n := start(t, t.TempDir())
	create(t, n, newTopic("orders", 1))
	write(t, n, "orders", 0, "a")
	for _, name := range loops {
		eventually(t, name+" runs", func() bool { return n.PanicIn(name, "planted") })
	}
	for _, name := range loops {
		if status := awaitRestarts(t, n.Broker, name, 1); status.Reason != "planted" || !strings.Contains(status.Stack, "PanicIn") {
			t.Errorf("%s failed with %q, want the panic and its stack:\n%s", name, status.Reason, status.Stack)
		}
		if err := n.tree.Kill("broker/"+name, "killed"); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range loops {
		if status := awaitRestarts(t, n.Broker, name, 2); status.Reason != "killed" {
			t.Errorf("%s failed with %q, want the kill", name, status.Reason)
		}
	}

	create(t, n, newTopic("later", 1))
	if err := n.Registrar.RegisterListeners(within(t), "elsewhere", 9092, ""); err != nil {
		t.Error(err)
	}
	if got := read(t, n, "orders", 0); got != "a" {
		t.Errorf("the partition has %q, want a", got)
	}
	for _, status := range n.tree.Parts("broker") {
		if status.Restarts > 0 && !slices.Contains(loops, status.Kind) {
			t.Errorf("%s restarted too", status.Path)
		}
	}
}

func TestTheReconcilerFinishesAnInterruptedPass(t *testing.T) {
	t.Parallel()
	n := start(t, t.TempDir())
	resume := n.Hold("metadata-reconciler")
	announce(t, n.Broker, newTopic("a", 2), newTopic("b", 2))
	n.InterruptedPass()
	resume()
	if err := n.Progress.AwaitTopics(within(t), "a", "b"); err != nil {
		t.Fatal(err)
	}
	write(t, n, "a", 1, "x")
	write(t, n, "b", 1, "x")
}

// The panic comes after a deleted topic was unpublished, and before it was stopped.
func TestTheReconcilerFinishesAPassThatPanicked(t *testing.T) {
	t.Parallel()
	n := start(t, t.TempDir())
	create(t, n, newTopic("old", 1))
	write(t, n, "old", 0, "a")
	old, _ := n.Catalog.Controller().Image().Topic("old")
	resume := n.Hold("metadata-reconciler")
	remove(t, n, "old")
	_, _ = n.Coordination.Group("g") // creates the offsets topic
	eventually(t, "the offsets topic exists", n.Coordination.HasGroups)
	n.PanicAfterCoordinatorStart()
	resume()

	awaitRestarts(t, n.Broker, "metadata-reconciler", 1)
	eventually(t, "both coordinators run", func() bool { return len(n.Coordination.Groups()) == 2 })
	gone(t, n, old.ID)
	if status, err := n.tree.Get("broker/partition/old-0"); err == nil {
		t.Errorf("the deleted partition is %s", status.State)
	}
}

func TestTheScalerSealsAGenerationAfterAPanic(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := start(t, t.TempDir())
	topic := newTopic("orders", 1)
	topic.Configs = map[string]*string{"scale": new("ordered"), "scale.settle.ms": new("50")}
	create(t, n, topic)
	write(t, n, "orders", 0, "a")
	results, err := n.Catalog.Controller().CreatePartitions(within(t), []controller.MorePartitions{{Name: "orders", Count: 2}}, false)
	if err != nil || results[0].Err != nil {
		t.Fatal(err, results)
	}
	eventually(t, "the scaler runs", func() bool { return n.PanicIn("scaler", "planted") })
	awaitRestarts(t, n.Broker, "scaler", 1)
	eventually(t, "the first generation is sealed", func() bool {
		is, _ := n.Catalog.Controller().Image().Topic("orders")
		return is.Generations[0].Seals[0] == 1
	})
}

func TestTheDiskMonitorReportsAFullDiskAfterAPanic(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	restartWithReserve(t, c, hugeReserve, 3)
	eventually(t, "the monitor runs", func() bool { return c.Nodes[3].PanicIn("disk-monitor", "planted") })
	awaitRestarts(t, c.Nodes[3].Broker, "disk-monitor", 1)
	restartWithReserve(t, c, 0, 1) // it forgets the earlier reports
	eventually(t, "the full disk is reported", func() bool {
		_, full := c.Nodes[1].Disks.FullDisk(3)
		return full
	})
}

// Each step is under way when all loops of all nodes fail.
func TestAClusterFinishesItsWorkThoughItsLoopsFail(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := brokertest.StartCluster(t, "", "", "")
	failures := 0
	failAll := func() {
		for _, n := range c.Nodes {
			for _, name := range loops {
				awaitRestarts(t, n.Broker, name, failures)
				if failures%2 == 0 {
					n.PanicIn(name, "planted")
				} else if err := n.Tree().Kill("broker/"+name, "killed"); err != nil {
					t.Fatal(err)
				}
			}
		}
		failures++
	}
	id := partition.ID{Topic: "orders"}
	announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: id.Topic, Partitions: 4, Factor: 2})
	failAll()
	appendTo(t, c.Nodes[1], id, "before")

	leader, _, _ := c.Nodes[1].Leaders.Leader(id)
	to := max(leader, 1)%3 + 1
	send(t, c, id.Topic, to)
	registered := make(chan error, 1)
	go func() { registered <- c.Nodes[2].Registrar.RegisterListeners(within(t), "elsewhere", 9092, "") }()
	failAll()

	arrives(t, c, id.Topic, to)
	for _, n := range c.Nodes { // the third node learns the leader only from its updates
		appendTo(t, n, id, "after")
	}
	ref, _ := c.Nodes[to].Catalog.Partition(id)
	if got := texts(ref); got != "before after" {
		t.Errorf("the partition has %q, want both records", got)
	}
	if err := <-registered; err != nil {
		t.Error(err)
	}
}
