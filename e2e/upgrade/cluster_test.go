package upgrade

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Three nodes of a release are upgraded one at a time, under producers and a consumer
// group. At each stage the mixed cluster is administered and runs transactions.
func TestARollingUpgradeFromTheReleaseLosesNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachRelease(t, func(t *testing.T, from harness.Release) { rollingUpgrade(t, from) })
}

func TestARollingUpgradeWithTLSLosesNothing(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	harness.ForEachRelease(t, func(t *testing.T, from harness.Release) {
		files := harness.SecuredBrokers{T: t, Dir: harness.WorkDir(t)}
		files.IssueCertificates("node")
		rollingUpgrade(t, from, "--cluster-key", files.File("cluster.key", []byte(rand.Text())), "--cluster-ca", filepath.Join(files.Dir, "ca.crt"),
			"--cluster-cert", filepath.Join(files.Dir, "node.crt"), "--cluster-cert-key", filepath.Join(files.Dir, "node.key"))
	})
}

func rollingUpgrade(t *testing.T, from harness.Release, args ...string) {
	released := from.Wrap(t)
	c := harness.PrepareCluster(t, harness.ClusterSettings{Args: args})
	harness.Describes.Store(t.Name(), c.Describe)
	for _, m := range c.Nodes[1:] {
		m.Wrap = released
	}
	rnd := harness.Choices(t, 1500)
	order := rnd.Perm(3)
	if !from.First {
		for _, m := range c.Nodes[1:] {
			harness.NewKeyFile(t, m.Data+".keys")
			m.Args = append(m.Args, "--encryption-key-file", m.Data+".keys")
		}
		last := c.Nodes[1+order[2]]
		last.Args = append(last.Args, "--cluster-lines", "any")
	}
	c.StartAll()
	tr := c.Begin(rnd, "orders", 6, 3)
	group := harness.NewBilling(c)
	leave := group.Joins("reader")
	defer leave()

	for stage, i := range order {
		m := c.Nodes[1+i]
		topic := fmt.Sprintf("stage%d", stage)
		c.Create(topic, 3, 3)
		// Half of the transactions run while the node is replaced.
		var ended atomic.Int32
		halfway, done := make(chan struct{}), make(chan struct{})
		w := check.Workload{
			Seeds: c.Seeds(), Topic: topic, Partitions: 3, Writers: 3, Transactions: 120, RecordsMax: 6, Abort: 0.25,
			Timeout: 20 * time.Second, Seed: rnd.Uint64(), Options: harness.Patient(),
			Ended: func(int) {
				if ended.Add(1) == 60 {
					close(halfway)
				}
			},
		}
		go func() {
			defer close(done)
			t.Run("transactions while "+m.Name()+" is upgraded", func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 3*harness.StillMax)
				defer cancel()
				harness.Transact(t, ctx, w, func() {}, func() string { return "" }, func() string { return "" })
			})
		}()
		select {
		case <-halfway:
		case <-done:
		}
		m.Stop()
		tr.Heals()
		m.Wrap = nil
		m.Start()
		<-done
		c.AwaitInSync("orders", 6, 3)
		direct := len(c.Others(m))
		if from.Number < harness.ThirdRelease {
			// Routes carry the records to old nodes, also to one that offers a second port.
			direct = stage
		}
		harness.Until(t, "the new nodes are connected directly", func() bool { return m.DirectPeers() == direct })
		m.ListensOn(m.Kafka, m.HTTP, m.Listen)

		// Every node, old or new, must apply what the new one decides or forwards.
		m.Do("topic", "alter", topic, "--config", "retention.ms=86400000")
		m.Do("scale", "topic", topic, "--partitions", "4")
		c.AwaitInSync(topic, 4, 3)
		for _, asked := range c.Nodes[1:] {
			asked.Do("cluster", "health", "--all", "--wait", harness.StillMax.String())
		}
		tr.Flows(300)
	}
	tr.Judge()

	ends, err := c.Admin().ListEndOffsets(t.Context(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	total := 0
	for _, end := range ends["orders"] {
		total += int(end.Offset)
	}
	harness.Until(t, fmt.Sprintf("the group has read all %d records", total), func() bool {
		group.Mu.Lock()
		defer group.Mu.Unlock()
		return len(group.Seen) == total
	})
	leave()
	c.StopAll()
}
