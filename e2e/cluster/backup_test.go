package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// mustAgree checks that all replicas of each partition hold the same bytes.
func mustAgree(c *harness.Cluster, topic string) {
	c.T.Helper()
	ctx, client := c.T.Context(), c.NewClient()
	d, err := c.Topic(kadm.NewClient(client), topic)
	if err != nil {
		c.T.Fatal(err)
	}
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	if err != nil {
		c.T.Fatal(err)
	}
	for index, p := range d.Partitions {
		sums := map[uint32][]int32{}
		for _, node := range p.Replicas {
			sum, err := harness.ReplicaSum(ctx, client, node, d.ID, topic, index, 0, ends[topic][index].Offset)
			if err != nil {
				c.T.Fatalf("%s-%d on node %d: %v", topic, index, node, err)
			}
			sums[sum] = append(sums[sum], node)
		}
		if len(sums) > 1 {
			c.T.Errorf("the replicas of %s-%d differ: nodes by checksum: %v", topic, index, sums)
		}
	}
}

func TestAClusterComesBackFromBackupsOfDifferentMoments(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("orders", 3, 3)
	c.Create("single", 3, 1) // one partition on each node
	plain, txn := c.NewClient(), c.NewClient(kgo.TransactionalID("t"))
	harness.ProduceTo(t, plain, "orders", 3, "first")
	harness.ProduceTo(t, plain, "single", 3, "first")

	// Node 1's partition keeps an open transaction that the coordinator has finished.
	inTransaction(t, txn, kgo.TryAbort, func() {
		harness.ProduceTo(t, txn, "single", 3, "aborted")
		c.Nodes[1].BackUp()
	})
	harness.ProduceTo(t, plain, "orders", 3, "second")
	c.Nodes[2].BackUp()
	c.Create("late", 3, 3) // only the last backup has its logs
	harness.ProduceTo(t, plain, "late", 3, "third")
	mustAgree(c, "late")
	c.Nodes[3].BackUp()
	lost := harness.ProduceTo(t, c.NewClient(), "orders", 3, "lost")

	for _, m := range c.Nodes[1:] {
		m.LoseDisk()
	}
	for _, m := range c.Nodes[1:] {
		m.Restore()
	}
	c.StartAll()
	fresh := c.NewClient()
	for topic, want := range map[string]string{"orders": "first second new", "single": "first new", "late": "third new"} {
		r := harness.ProduceTo(t, fresh, topic, 3, "new")
		if r.Offset <= lost.Offset || r.ProducerID < 1e15 {
			t.Errorf("%s: offset %d and producer %d may have been assigned before", topic, r.Offset, r.ProducerID)
		}
		if got := c.ReadCommitted(topic, 3, "new"); !slices.Equal(got, []string{want, want, want}) {
			t.Errorf("%s holds %q, want %q in each partition", topic, got, want)
		}
		mustAgree(c, topic)
	}

	// No node takes another for an old copy at the next start, and old clients go on.
	c.StopAll()
	c.StartAll()
	c.Create("after", 3, 3)
	harness.ProduceTo(t, plain, "orders", 3, "survivor")
	txn = c.NewClient(kgo.TransactionalID("t"))
	inTransaction(t, txn, kgo.TryCommit, func() {
		if r := harness.ProduceTo(t, txn, "single", 3, "again"); r.ProducerID < 1e15 {
			t.Errorf("the transactional id keeps producer %d, whose latest epochs may have been lost", r.ProducerID)
		}
	})
	c.ReadCommitted("single", 3, "again")
	c.StopAll()
}

func TestANodeRestoredIntoARunningClusterCatchesUp(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 0), "orders", 3, 3)
	m := c.Nodes[1]
	m.BackUp()
	c.Create("late", 3, 3)
	harness.ProduceTo(t, c.NewClient(), "late", 3, "first")
	tr.Flows(500)
	m.LoseDisk()
	tr.Heals()
	m.Restore()
	m.Start()
	c.AwaitInSync("orders", 3, 3)
	c.AwaitInSync("late", 3, 3)
	tr.Flows(200)
	tr.Judge()
	c.Nodes[2].Kill()
	if r := harness.ProduceTo(t, c.NewClient(), "late", 3, "second"); r.Offset != 1 {
		t.Errorf("the second record has offset %d: the running cluster's logs were changed", r.Offset)
	}
}

func TestAClusterComesBackFromSomeOfItsBackups(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for lost, kept := range map[string]int{"n3": 2, "n2,n3": 1} {
		t.Run("without "+lost, func(t *testing.T) {
			t.Parallel()
			c := harness.NewCluster(t, harness.ClusterSettings{})
			c.Create("orders", 3, 3)
			harness.ProduceTo(t, c.NewClient(), "orders", 3, "first")
			mustAgree(c, "orders")
			restored := c.Nodes[1 : 1+kept]
			for _, m := range restored {
				m.BackUp()
			}
			for _, m := range c.Nodes[1:] {
				m.LoseDisk()
			}
			for _, m := range restored {
				m.Restore()
				m.Do("cluster", "recover", m.Data, "--lost", lost, "--accept-loss")
			}
			c.StartAll()
			harness.ProduceTo(t, c.NewClient(), "orders", 3, "new")
			if got := strings.Join(c.ReadCommitted("orders", 3, "new"), ","); got != "first new,first new,first new" {
				t.Errorf("the partitions hold %q", got)
			}
			mustAgree(c, "orders")
		})
	}
}

// Node 1 is the only voter of the metadata. Its backup lacks a topic that node 2 has.
func TestARestoredVoterDoesNotOverruleASurvivor(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})
	voter, survivor := c.Nodes[1], c.Add()
	c.StartAll()
	c.Create("early", 1, 2)
	voter.BackUp()
	c.Create("late", 1, 2)
	harness.ProduceTo(t, c.NewClient(), "late", 1, "kept")
	voter.LoseDisk()
	voter.Restore()
	n := voter.Begin()
	harness.Until(t, "the restored voter refuses to lead", func() bool { return n.Said("another node has newer data") > 0 })

	voter.LoseDisk()
	survivor.Stop()
	survivor.Do("cluster", "recover", survivor.Data, "--lost", "n1", "--accept-loss")
	survivor.Start()
	c.ReadCommitted("late", 1, "kept")
}

// Five nodes, so that no backup has every partition and the last may be a non-voter's.
func TestBackupsUnderLoadHoldAllThatWasAcknowledgedBeforeTheFirst(t *testing.T) {
	tier.Full(t)
	const partitions = 5
	c := harness.PrepareCluster(t, harness.ClusterSettings{Args: []string{"--flush", "interval:1s"}})
	c.Add()
	c.Add()
	c.StartAll()
	c.Create("orders", partitions, 3)
	ctx, stop := context.WithCancel(t.Context())
	var acknowledged atomic.Int64 // the numbers below it are in every partition
	var load sync.WaitGroup
	writer := c.NewClient(kgo.TransactionalID("load"))
	load.Go(func() {
		for n := int64(0); writer.BeginTransaction() == nil; n++ {
			var records []*kgo.Record
			for p := range int32(partitions) {
				records = append(records, &kgo.Record{Topic: "orders", Partition: p, Value: fmt.Append(nil, n)})
			}
			if writer.ProduceSync(ctx, records...).FirstErr() != nil || writer.EndTransaction(ctx, kgo.TryCommit) != nil {
				return
			}
			acknowledged.Store(n + 1)
		}
	})
	harness.Until(t, "the load flows", func() bool { return acknowledged.Load() >= 20 })
	want := acknowledged.Load()
	for _, i := range harness.Choices(t, 0).Perm(len(c.Nodes) - 1) {
		c.Nodes[i+1].BackUp()
		c.Create(fmt.Sprint("after-", i+1), 2, 3)
	}
	stop()
	for _, m := range c.Nodes[1:] {
		m.LoseDisk()
	}
	writer.Close()
	load.Wait()
	for _, m := range c.Nodes[1:] {
		m.Restore()
	}
	c.StartAll()
	next := c.NewClient(kgo.TransactionalID("load"))
	inTransaction(t, next, kgo.TryCommit, func() { harness.ProduceTo(t, next, "orders", partitions, "new") })
	for p, text := range c.ReadCommitted("orders", partitions, "new") {
		values := strings.Fields(text)
		for n := range want {
			if n >= int64(len(values)) || values[n] != fmt.Sprint(n) {
				t.Fatalf("partition %d lacks number %d of %d: %s", p, n, want, text)
			}
		}
	}
	mustAgree(c, "orders")
	topics := c.Nodes[1].Do("topic", "list")
	for _, m := range c.Nodes[2:] {
		if got := m.Do("topic", "list"); got != topics {
			t.Errorf("%s lists\n%s\nand n1\n%s", m.Name(), got, topics)
		}
	}
}
