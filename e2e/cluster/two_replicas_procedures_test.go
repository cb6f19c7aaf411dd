package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// pairCluster is a cluster with the topic "orders", which has one partition with two replicas, under load.
type pairCluster struct {
	*harness.Cluster
	trial *harness.Trial
}

func startPair(t *testing.T, nodes int, configs ...string) pairCluster {
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: nodes})
	harness.Describes.Store(t.Name(), c.Describe)
	c.Create("orders", 1, 2, configs...)
	return pairCluster{c, c.WriteTo(harness.Choices(t, 1120), "orders", 1, 2)}
}

// roles returns the replicas that Kafka's metadata lists, and the third voter.
func (c pairCluster) roles() (listed []*harness.Member, third *harness.Member) {
	c.T.Helper()
	c.AwaitCopies("orders", 1, 3)
	c.AwaitInSync("orders", 1, 2)
	for number, replicas := range holds(c.Cluster, "orders") {
		if replicas > 0 {
			listed = append(listed, c.Nodes[number])
		}
	}
	return listed, slices.DeleteFunc(c.Copies("orders")[0], func(m *harness.Member) bool { return slices.Contains(listed, m) })[0]
}

// survivesAStop stops the leader.
func (c pairCluster) survivesAStop() {
	c.T.Helper()
	leader := c.Leader("orders", 0)
	leader.Do("cluster", "health", "--wait", "60s")
	leader.Stop()
	c.trial.Heals()
	leader.Start()
	leader.Do("cluster", "health", "--wait", "60s")
}

func (c pairCluster) remove(m *harness.Member) {
	c.T.Helper()
	m.Do("cluster", "remove", m.Name(), "--wait", "60s")
	m.Kill()
}

func TestTwoReplicasHaveAThirdVoterAfterEachChangeOfTheReplicaCount(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := startPair(t, 4)
	for _, step := range []struct{ replicas, copies int }{{1, 1}, {2, 3}, {3, 3}, {2, 3}, {4, 4}, {2, 3}} {
		c.Nodes[1].Do("scale", "topic", "orders", "--replicas", fmt.Sprint(step.replicas), "--wait", "60s")
		c.AwaitInSync("orders", 1, step.replicas)
		c.AwaitCopies("orders", 1, step.copies)
		if step.replicas == 2 {
			c.survivesAStop()
		}
	}
	c.trial.Judge()
}

func TestTwoReplicasKeepAThirdVoterThroughMovesAndDrains(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := startPair(t, 4)
	n1 := c.Nodes[1]
	moveTo := func(first, second *harness.Member) {
		t.Helper()
		n1.Do("cluster", "move", "orders/0", "--to", first.Name()+","+second.Name(), "--wait", "60s")
		if listed, _ := c.roles(); !slices.Contains(listed, first) || !slices.Contains(listed, second) {
			t.Errorf("moved to %s and %s, and is on %s and %s", first.Name(), second.Name(), listed[0].Name(), listed[1].Name())
		}
		harness.Until(t, first.Name()+" leads", func() bool { return c.Leader("orders", 0) == first })
	}
	listed, third := c.roles()
	moveTo(third, listed[0])
	listed, _ = c.roles()
	moveTo(c.Others(listed...)[0], c.Others(listed...)[1])

	for _, m := range c.Others() {
		n1.Do("cluster", "drain", m.Name(), "--wait", "60s")
		if listed, _ = c.roles(); !slices.Contains(listed, c.Leader("orders", 0)) {
			t.Errorf("the third voter leads after the drain of %s", m.Name())
		}
		n1.Do("cluster", "drain", m.Name(), "--off")
	}

	c.Create("skewed", 8, 2)
	n1.Do(strings.Fields("cluster move skewed/0 skewed/1 skewed/2 skewed/3 skewed/4 skewed/5 skewed/6 skewed/7 --to n1,n2 --wait 60s")...)
	n1.Do("cluster", "balance", "--wait", "60s")
	prints(n1, "cluster balance", "0 partitions moved")
	c.AwaitCopies("skewed", 8, 3)
	c.AwaitInSync("skewed", 8, 2)
	if leads := c.Leads("skewed")[1:]; slices.Min(leads) == 0 {
		t.Errorf("after a balance the nodes lead %v", leads)
	}
	c.survivesAStop()
	c.trial.Judge()
}

func TestTwoReplicasKeepAThirdVoterWhileThreeNodesRemain(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	for name, last := range map[string]func(listed []*harness.Member, third *harness.Member) *harness.Member{
		"the third voter goes last": func(_ []*harness.Member, third *harness.Member) *harness.Member { return third },
		"a replica goes last":       func(listed []*harness.Member, _ *harness.Member) *harness.Member { return listed[0] },
	} {
		t.Run(name, func(t *testing.T) {
			c := startPair(t, 5)
			_, third := c.roles()
			c.remove(third)
			listed, _ := c.roles()
			c.remove(listed[0])
			gone := last(c.roles())
			c.survivesAStop()

			c.remove(gone)
			c.AwaitCopies("orders", 1, 2)
			c.AwaitInSync("orders", 1, 2)
			c.Leader("orders", 0).Do("cluster", "health", "--wait", "60s")
			c.trial.Heals()

			c.Add().Start()
			c.roles()
			c.survivesAStop()
			c.trial.Judge()
		})
	}
}

// The one replica that has the records is the only one that Kafka's metadata does not list.
func TestTheThirdVoterRestoresBothReplicas(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := pairCluster{Cluster: harness.NewCluster(t, harness.ClusterSettings{})}
	c.Create("orders", 1, 2)
	listed, third := c.roles()
	listed[0].Stop() // so the third voter has what is acknowledged
	harness.ProduceTo(t, c.NewClient(), "orders", 1, "before")
	third.Kill()
	for _, m := range listed {
		m.LoseDisk()
	}
	t.Log(third.Do("cluster", "recover", third.Data, "--lost", listed[0].Name()+","+listed[1].Name(), "--accept-loss"))
	third.Start()
	harness.ProduceTo(t, c.NewClient(), "orders", 1, "alone")
	for _, m := range listed {
		m.Start()
	}
	c.roles()
	third.Kill()
	harness.ProduceTo(t, c.NewClient(), "orders", 1, "after")
	if got := c.ReadCommitted("orders", 1, "after")[0]; got != "before alone after" {
		t.Errorf("the partition holds %q", got)
	}
}

func TestTwoReplicasHaveAThirdVoterAfterARestore(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Args: harness.TwoReplicaArgs()})
	ledger := c.NewLedger("ledger", 2)
	ledger.Write()
	for _, step := range []func(*harness.Member){(*harness.Member).BackUp, loseDisk, (*harness.Member).Restore} {
		for _, m := range c.Others() {
			step(m)
		}
	}
	c.StartAll()
	ledger.AwaitLayout(2, 3)
	for _, m := range c.Others() {
		m.Do("cluster", "health", "--wait", "60s")
		m.Stop()
		ledger.Write()
		m.Start()
	}
	ledger.Check()
}

// The third voter's copy counts, and a larger minimum is capped at the two replicas.
func TestTwoReplicasMeetMinInSyncReplicasWhileEachNodeIsStopped(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := startPair(t, 3, "min.insync.replicas", "2")
	c.Create("capped", 3, 2, "min.insync.replicas", "3")
	for _, m := range c.Others() {
		m.Do("cluster", "health", "--wait", "60s")
		m.Stop()
		c.trial.Heals()
		harness.ProduceTo(t, c.NewClient(), "capped", 3, m.Name())
		m.Start()
	}
	c.trial.Judge()
}
