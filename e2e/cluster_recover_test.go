package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Two of three directories are gone for good. The node that is left goes on once an
// operator has said so, and has all that it had; one of the lost directories that
// turns up after all is refused, and new ones are filled.
func TestTheLastOfThreeNodesGoesOnWhenAnOperatorSaysSo(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	c.create("orders", 1, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	written := 0
	write := func() {
		for range 500 {
			written++
			r := &kgo.Record{Topic: "orders", Value: fmt.Append(nil, written)}
			if err := c.client().ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	write()
	d, err := c.topic(c.admin(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := replicaSum(ctx, c.client(), 1, d.ID, "orders", 0, 0, int64(written)); err != nil { // the first node has everything
		t.Fatal(err)
	}

	old := t.TempDir()
	for _, m := range c.nodes[1:] {
		m.kill()
	}
	left, second, third := c.nodes[1], c.nodes[2], c.nodes[3]
	copyDir(t, second.data, old)
	for _, m := range []*member{second, third} {
		if err := os.RemoveAll(m.data); err != nil {
			t.Fatal(err)
		}
	}
	recover := func(want int, more ...string) {
		t.Helper()
		if out, errs, code := call(t, append([]string{"cluster", "recover", left.data}, more...)...); code != want {
			t.Fatalf("cluster recover %v: exit code %d, want %d\n%s%s", more, code, want, out, errs)
		}
	}
	recover(exitDisk, "--lost", "n2,n3")
	recover(1, "--lost", "n2,n4")
	recover(0, "--lost", "n2,n3", "--accept-loss")
	left.start()
	write()

	fresh := second.data
	second.data = old
	if n := second.begin(); n.exitCode() != exitDisk || !strings.Contains(n.messages(), "start the node with an empty one") {
		t.Errorf("a node that was given up ends with %d and says\n%s", n.exitCode(), n.messages())
	}
	second.took()
	second.data = fresh
	second.start()
	third.start()
	c.awaitInSync("orders", 1, 3)
	left.kill()
	write()

	seen := map[string]int{}
	reader, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	for len(seen) < written && ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { seen[string(r.Value)]++ })
	}
	for i := 1; i <= written; i++ {
		if n := seen[fmt.Sprint(i)]; n != 1 {
			t.Errorf("record %d of %d was read %d times", i, written, n)
		}
	}
	second.stop()
	third.stop()
}
