package e2e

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
)

// mustAgree checks that all replicas of each partition hold the same bytes.
func (c *cluster) mustAgree(topic string) {
	c.t.Helper()
	ctx, client := c.t.Context(), c.newClient()
	d, err := c.topic(kadm.NewClient(client), topic)
	if err != nil {
		c.t.Fatal(err)
	}
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	if err != nil {
		c.t.Fatal(err)
	}
	for index, p := range d.Partitions {
		sums := map[uint32][]int32{}
		for _, node := range p.Replicas {
			sum, err := replicaSum(ctx, client, node, d.ID, topic, index, 0, ends[topic][index].Offset)
			if err != nil {
				c.t.Fatalf("%s-%d on node %d: %v", topic, index, node, err)
			}
			sums[sum] = append(sums[sum], node)
		}
		if len(sums) > 1 {
			c.t.Errorf("the replicas of %s-%d differ: nodes by checksum: %v", topic, index, sums)
		}
	}
}

func TestAClusterComesBackFromBackupsOfDifferentMoments(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	c.create("orders", 3, 3)
	c.create("single", 3, 1) // one partition on each node
	plain, txn := c.newClient(), c.newClient(kgo.TransactionalID("t"))
	produceTo(t, plain, "orders", 3, "first")
	produceTo(t, plain, "single", 3, "first")

	// Node 1's partition keeps an open transaction that the coordinator has finished.
	inTransaction(t, txn, kgo.TryAbort, func() {
		produceTo(t, txn, "single", 3, "aborted")
		c.nodes[1].backUp()
	})
	produceTo(t, plain, "orders", 3, "second")
	c.nodes[2].backUp()
	c.create("late", 3, 3) // only the last backup has its logs
	produceTo(t, plain, "late", 3, "third")
	c.mustAgree("late")
	c.nodes[3].backUp()
	lost := produceTo(t, c.newClient(), "orders", 3, "lost")

	for _, m := range c.nodes[1:] {
		m.loseDisk()
	}
	for _, m := range c.nodes[1:] {
		m.restore()
	}
	c.startAll()
	fresh := c.newClient()
	for topic, want := range map[string]string{"orders": "first second new", "single": "first new", "late": "third new"} {
		r := produceTo(t, fresh, topic, 3, "new")
		if r.Offset <= lost.Offset || r.ProducerID < 1<<40 {
			t.Errorf("%s: offset %d and producer %d may have been assigned before", topic, r.Offset, r.ProducerID)
		}
		if got := c.readCommitted(topic, 3, "new"); !slices.Equal(got, []string{want, want, want}) {
			t.Errorf("%s holds %q, want %q in each partition", topic, got, want)
		}
		c.mustAgree(topic)
	}

	// No node takes another for an old copy at the next start, and old clients go on.
	c.stopAll()
	c.startAll()
	c.create("after", 3, 3)
	produceTo(t, plain, "orders", 3, "survivor")
	txn = c.newClient(kgo.TransactionalID("t"))
	inTransaction(t, txn, kgo.TryCommit, func() {
		if r := produceTo(t, txn, "single", 3, "again"); r.ProducerID < 1<<40 {
			t.Errorf("the transactional id keeps producer %d, whose latest epochs may have been lost", r.ProducerID)
		}
	})
	c.readCommitted("single", 3, "again")
	c.stopAll()
}

func TestANodeRestoredIntoARunningClusterCatchesUp(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 0), "orders", 3, 3)
	m := c.nodes[1]
	m.backUp()
	c.create("late", 3, 3)
	produceTo(t, c.newClient(), "late", 3, "first")
	tr.flows(500)
	m.loseDisk()
	tr.heals()
	m.restore()
	m.start()
	c.awaitInSync("orders", 3, 3)
	c.awaitInSync("late", 3, 3)
	tr.flows(200)
	tr.judge()
	c.nodes[2].kill()
	if r := produceTo(t, c.newClient(), "late", 3, "second"); r.Offset != 1 {
		t.Errorf("the second record has offset %d: the running cluster's logs were changed", r.Offset)
	}
}

func TestAClusterComesBackFromSomeOfItsBackups(t *testing.T) {
	long(t)
	t.Parallel()
	for lost, kept := range map[string]int{"n3": 2, "n2,n3": 1} {
		t.Run("without "+lost, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, clusterSettings{})
			c.create("orders", 3, 3)
			produceTo(t, c.newClient(), "orders", 3, "first")
			c.mustAgree("orders")
			restored := c.nodes[1 : 1+kept]
			for _, m := range restored {
				m.backUp()
			}
			for _, m := range c.nodes[1:] {
				m.loseDisk()
			}
			for _, m := range restored {
				m.restore()
				m.do("cluster", "recover", m.data, "--lost", lost, "--accept-loss")
			}
			c.startAll()
			produceTo(t, c.newClient(), "orders", 3, "new")
			if got := strings.Join(c.readCommitted("orders", 3, "new"), ","); got != "first new,first new,first new" {
				t.Errorf("the partitions hold %q", got)
			}
			c.mustAgree("orders")
		})
	}
}

// Node 1 is the only voter of the metadata. Its backup lacks a topic that node 2 has.
func TestARestoredVoterDoesNotOverruleASurvivor(t *testing.T) {
	long(t)
	t.Parallel()
	c := prepareCluster(t, clusterSettings{nodes: 1})
	voter, survivor := c.nodes[1], c.add()
	c.startAll()
	c.create("early", 1, 2)
	voter.backUp()
	c.create("late", 1, 2)
	produceTo(t, c.newClient(), "late", 1, "kept")
	voter.loseDisk()
	voter.restore()
	n := voter.begin()
	until(t, "the restored voter refuses to lead", func() bool { return n.said("another node has newer data") > 0 })

	voter.loseDisk()
	survivor.stop()
	survivor.do("cluster", "recover", survivor.data, "--lost", "n1", "--accept-loss")
	survivor.start()
	c.readCommitted("late", 1, "kept")
}

// Five nodes, so that no backup has every partition and the last may be a non-voter's.
func TestBackupsUnderLoadHoldAllThatWasAcknowledgedBeforeTheFirst(t *testing.T) {
	onlyAtFullCounts(t)
	const partitions = 5
	c := prepareCluster(t, clusterSettings{args: []string{"--flush", "interval:1s"}})
	c.add()
	c.add()
	c.startAll()
	c.create("orders", partitions, 3)
	ctx, stop := context.WithCancel(t.Context())
	var acknowledged atomic.Int64 // the numbers below it are in every partition
	var load sync.WaitGroup
	writer := c.newClient(kgo.TransactionalID("load"))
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
	until(t, "the load flows", func() bool { return acknowledged.Load() >= 20 })
	want := acknowledged.Load()
	for _, i := range choices(t, 0).Perm(len(c.nodes) - 1) {
		c.nodes[i+1].backUp()
		c.create(fmt.Sprint("after-", i+1), 2, 3)
	}
	stop()
	for _, m := range c.nodes[1:] {
		m.loseDisk()
	}
	writer.Close()
	load.Wait()
	for _, m := range c.nodes[1:] {
		m.restore()
	}
	c.startAll()
	next := c.newClient(kgo.TransactionalID("load"))
	inTransaction(t, next, kgo.TryCommit, func() { produceTo(t, next, "orders", partitions, "new") })
	for p, text := range c.readCommitted("orders", partitions, "new") {
		values := strings.Fields(text)
		for n := range want {
			if n >= int64(len(values)) || values[n] != fmt.Sprint(n) {
				t.Fatalf("partition %d lacks number %d of %d: %s", p, n, want, text)
			}
		}
	}
	c.mustAgree("orders")
	topics := c.nodes[1].do("topic", "list")
	for _, m := range c.nodes[2:] {
		if got := m.do("topic", "list"); got != topics {
			t.Errorf("%s lists\n%s\nand n1\n%s", m.name(), got, topics)
		}
	}
}
