package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// One node of four never comes back. After a while, and not before, the others have
// all that it had, and can do without one more.
func TestTheReplicasOfANodeThatStaysDeadAreRecreated(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	const lostAfter = 15 * time.Second
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: 4, Args: []string{"--cluster-lost-after", lostAfter.String()}})
	c.Nodes[1].Do("cluster", "health", "--all", "--wait", "60s")
	rnd := harness.Choices(t, 2170)
	tr := c.Begin(rnd, "orders", 8, 3)
	tr.Flows(3000)
	dead, before := c.Leader("orders", rnd.Int32N(8)), holds(c, "orders")
	from := time.Now()
	dead.Kill()
	harness.Until(t, "replicas begin to move", func() bool { return !slices.Equal(holds(c, "orders"), before) })
	if took := time.Since(from); took < lostAfter {
		t.Errorf("replicas move %v after %s was killed, want %v at least", took, dead.Name(), lostAfter)
	}
	harness.Until(t, "no replica is on "+dead.Name(), func() bool { return standings(c.Others(dead)[0])[dead.Number].Replicas == 0 })
	c.AwaitInSync("orders", 8, 3)
	t.Logf("%d replicas are recreated %d ms after the kill", before[dead.Number], time.Since(from).Milliseconds())
	tr.Heals()
	tr.Gap(dead.Name()+" stays dead", killGap)

	second := c.Others(dead)[rnd.IntN(3)]
	tr.Load.Mark()
	second.Kill()
	tr.Flows(300)
	tr.Heals()
	tr.Gap("kill -9 of a second node", killGap)
	harness.Until(t, "the two that are left can change the metadata", func() bool {
		return standings(c.Others(dead, second)[0])[second.Number].State == "fenced"
	})
	second.Start()
	tr.Judge()
	c.StopAll()
}

func TestPartitionsWithoutALeaderHoldUpNoOther(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: 4})
	n1, dead := c.Nodes[1], c.Nodes[4]
	n1.Do("cluster", "add", dead.Name())
	c.Create("orders", 4, 3)
	c.Create("scratch", 36, 1)
	c.AwaitInSync("orders", 4, 3)
	index := int32(slices.Index(leaders(c, "scratch", 36), dead))
	dead.Kill()
	harness.Until(t, "the node is fenced", func() bool { return standings(n1)[dead.Number].State == "fenced" })

	offline := fmt.Sprint("scratch/", index)
	n1.Do("cluster", "move", offline, "--to", "n1", "--wait", "0")
	n1.Do("cluster", "move", offline, "--cancel")
	moves, err := c.Admin().ListPartitionReassignments(t.Context(), kadm.TopicsSet{"scratch": {index: {}}})
	if err != nil || len(moves) > 0 {
		t.Errorf("Kafka clients see the cancelled move: %v, %v", moves, err)
	}

	_, errs, code := harness.Call(t, "cluster", "remove", dead.Name(), "--wait", "2s", "--server", "http://"+n1.HTTP)
	if code != 1 || !strings.Contains(errs, "stuck: scratch-") || !strings.Contains(errs, "start n4") {
		t.Errorf("remove: exit code %d, want 1 with what is stuck: %s", code, errs)
	}
	harness.Until(t, "orders is rebuilt", func() bool { return holds(c, "orders")[dead.Number] == 0 })
	if _, err := c.Admin().DeleteTopic(t.Context(), "scratch"); err != nil {
		t.Fatal(err)
	}
	harness.Until(t, "the node is removed", func() bool { return standings(n1)[dead.Number].State == "gone" })
	n1.Do("cluster", "remove", dead.Name()) // an operator who repeats it is told that it is done
	c.StopAll()
}
