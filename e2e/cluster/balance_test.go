package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	skewedPartitions = 12
	skewedRecords    = 64 // of 64 KiB, in each partition
)

// createSkewed makes the topic "skewed", with 48 MiB that are all on the named nodes.
func createSkewed(t *testing.T, c *harness.Cluster, nodes ...string) {
	c.Create("skewed", skewedPartitions, int16(len(nodes)))
	move := []string{"cluster", "move", "--to", strings.Join(nodes, ",")}
	var records []*kgo.Record
	for p := range int32(skewedPartitions) {
		move = append(move, fmt.Sprint("skewed/", p))
		for range skewedRecords {
			value := make([]byte, 64<<10)
			_, _ = rand.Read(value) // it never fails
			records = append(records, &kgo.Record{Topic: "skewed", Partition: p, Value: value})
		}
	}
	c.Nodes[1].Do(move...)
	harness.Must(t, c.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(t.Context(), records...).FirstErr())
}

func planOf(m *harness.Member) (plan admin.BalancePlan) {
	m.Ask(&plan, "cluster", "balance", "--plan")
	return plan
}

func clusterInfo(m *harness.Member) (s admin.ClusterStatus) {
	m.Ask(&s, "cluster", "info")
	return s
}

func TestABalanceEvensOutBytesThroughAKillOfTheController(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: 4})
	n1 := c.Nodes[1]
	c.Create("verify", 3, 3)
	createSkewed(t, c, "n1", "n2", "n3")
	v := harness.StartVerify(t, c.Admin(), "--bootstrap-server", strings.Join(c.Seeds(), ","))
	n1.Do("cluster", "throttle", "1GiB")
	t.Log(n1.Do("cluster", "balance", "--plan"))

	slowly := []string{"cluster", "balance", "--throttle", "64KiB", "--max-moves", "1", "--wait", "4s", "--server", n1.Data}
	harness.ExpectExit(t, 1, "continues in the background", slowly...)
	if moves := clusterInfo(n1).Moves; len(moves) != 1 {
		t.Fatalf("%v are moving, want one partition", moves)
	}
	prints(c.Nodes[2], "cluster info", "balance: ", "throttled to 64")
	prints(c.Nodes[2], "cluster balance --cancel", "balance cancelled")
	harness.Until(t, "nothing moves", func() bool { return len(clusterInfo(n1).Moves) == 0 })

	n1.Do("cluster", "balance", "--throttle", "4MiB", "--max-moves", "2", "--wait", "0")
	harness.Until(t, "a partition moves", func() bool { return len(clusterInfo(n1).Moves) > 0 })
	controller := c.Nodes[clusterInfo(n1).Controller]
	controller.Kill()
	controller.Start()
	harness.Until(t, "n4 gets its share without a command", func() bool { return holds(c, "skewed")[4] >= 8 })
	n1.Do("cluster", "health", "--wait", "60s")
	prints(n1, "cluster balance", "balanced: ")

	plan := planOf(n1)
	var bytes []int64
	for _, n := range plan.Nodes {
		bytes = append(bytes, n.Before.Bytes)
	}
	if len(plan.Moves) > 0 || slices.Min(bytes) < 28<<20 || slices.Max(bytes)-slices.Min(bytes) > 9<<20 {
		t.Errorf("after the balance: %+v", plan)
	}
	if rate := clusterInfo(n1).ThrottleBytesPerSecond; rate != 1<<30 {
		t.Errorf("the operator's throttle has become %d", rate)
	}
	v.AwaitWrites()
	if result, code := v.Interrupt(); code != 0 || result.Verdict != "passed" {
		t.Errorf("sluice verify exits with %d: %+v", code, result)
	}
	expectSkewedRecords(t, c)
}

func expectSkewedRecords(t *testing.T, c *harness.Cluster) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := c.NewClient(kgo.ConsumeTopics("skewed"))
	for read := 0; read < skewedPartitions*skewedRecords; {
		read += client.PollFetches(ctx).NumRecords()
		if ctx.Err() != nil {
			t.Fatalf("read %d records, want %d", read, skewedPartitions*skewedRecords)
		}
	}
}

func TestWithoutTrafficABalanceIsExactOrFails(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	// Only the commands may move leaders back.
	c := harness.NewCluster(t, harness.ClusterSettings{Args: []string{"--broker-configs", "auto.leader.rebalance.enable=false"}})
	n1, n3 := c.Nodes[1], c.Nodes[3]
	c.Create("orders", 12, 3)
	c.AwaitInSync("orders", 12, 3)
	fails := func(text string, args ...string) {
		t.Helper()
		harness.ExpectExit(t, 1, text, append(args, "--server", n1.Data)...)
	}
	// It asks the node whose view has ended the command, and does not wait.
	expect := func(after string, replicas, leaders int) {
		t.Helper()
		for _, n := range clusterInfo(n1).Nodes {
			if n.Replicas != replicas || n.Leaders != leaders {
				t.Fatalf("after %s, %s has %d replicas and leads %d, want %d and %d", after, n.Name, n.Replicas, n.Leaders, replicas, leaders)
			}
		}
	}
	stopN3 := func() {
		n3.Stop()
		harness.Until(t, "n1 misses n3", func() bool { return !clusterInfo(n1).Nodes[2].Reached })
	}

	stopN3()
	fails("n3 is down", "cluster", "balance") // the first balance of a cluster takes another path
	n3.Start()
	c.AwaitInSync("orders", 12, 3)
	n1.Do("cluster", "move", "orders/0", "orders/1", "orders/2", "orders/3", "orders/4", "orders/5", "--to", "n1,n2,n3")
	n1.Do("cluster", "balance")
	expect("a balance", 12, 4)

	n1.Do("cluster", "drain", "n2")
	fails("n2 is draining", "cluster", "balance")
	n1.Do("cluster", "drain", "n2", "--off")

	stopN3()
	c.Add().Begin()
	fails("n3 is down", "cluster", "add", "n4")
	n3.Start()
	n1.Do("cluster", "add", "n3")
	expect("the return of n3", 9, 3)
	c.StopAll()
}

func TestABalanceFillsANewDisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})
	n1, disk := c.Nodes[1], filepath.Join(c.Dir, "disk")
	harness.Small(t, n1.Data, "1g")
	harness.Small(t, disk, "1g")
	c.StartAll()
	createSkewed(t, c, "n1")
	n1.Stop()
	n1.Args = append(n1.Args, "--disk", disk)
	n1.Start()
	c.AwaitInSync("skewed", skewedPartitions, 1)

	prints(n1, "cluster balance --plan", "TO-DISK", disk)
	prints(n1, "cluster balance --wait 60s", "balanced: ")
	if bytes := harness.BytesIn(disk); bytes < 20<<20 || bytes > 36<<20 {
		t.Errorf("the new disk has %d MiB of 48", bytes>>20)
	}
	prints(n1, "cluster balance", "0 partitions moved")
	expectSkewedRecords(t, c)
	c.StopAll()
}
