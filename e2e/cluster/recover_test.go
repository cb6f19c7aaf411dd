package cluster

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Two of three directories are gone for good. The node that is left goes on once an
// operator has said so, and has all that it had; one of the lost directories that
// turns up after all is refused, and new ones are filled.
func TestTheLastOfThreeNodesGoesOnWhenAnOperatorSaysSo(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("orders", 1, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	written := 0
	write := func() {
		for range 500 {
			written++
			r := &kgo.Record{Topic: "orders", Value: fmt.Append(nil, written)}
			if err := c.Client().ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	write()
	d, err := c.Topic(c.Admin(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := harness.ReplicaSum(ctx, c.Client(), 1, d.ID, "orders", 0, 0, int64(written)); err != nil { // the first node has everything
		t.Fatal(err)
	}

	old := t.TempDir()
	for _, m := range c.Nodes[1:] {
		m.Kill()
	}
	left, second, third := c.Nodes[1], c.Nodes[2], c.Nodes[3]
	harness.CopyDir(t, second.Data, old)
	for _, m := range []*harness.Member{second, third} {
		if err := os.RemoveAll(m.Data); err != nil {
			t.Fatal(err)
		}
	}
	recover := func(want int, more ...string) {
		t.Helper()
		harness.ExpectExit(t, want, "", append([]string{"cluster", "recover", left.Data}, more...)...)
	}
	recover(harness.ExitDisk, "--lost", "n2,n3")
	recover(1, "--lost", "n2,n4")
	recover(0, "--lost", "n2,n3", "--accept-loss")
	left.Start()
	write()

	fresh := second.Data
	second.Data = old
	if n := second.Begin(); n.ExitCode() != harness.ExitDisk || !strings.Contains(n.Messages(), "start the node with an empty one") {
		t.Errorf("a node that was given up ends with %d and says\n%s", n.ExitCode(), n.Messages())
	}
	second.Took()
	second.Data = fresh
	second.Start()
	third.Start()
	c.AwaitInSync("orders", 1, 3)
	left.Kill()
	write()

	seen := map[string]int{}
	reader := harness.NewClient(t, kgo.SeedBrokers(c.Seeds()...), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for len(seen) < written && ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { seen[string(r.Value)]++ })
	}
	for i := 1; i <= written; i++ {
		if n := seen[fmt.Sprint(i)]; n != 1 {
			t.Errorf("record %d of %d was read %d times", i, written, n)
		}
	}
	second.Stop()
	third.Stop()
}
