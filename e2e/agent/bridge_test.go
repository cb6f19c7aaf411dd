package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// bridge is an agent that writes the lines of a log into a topic of its own
// process, over a file channel.
type bridge struct {
	*harness.LogAgent
	kafka string // its port, the same in each run
}

func newBridge(t *testing.T, part int, channel string) *bridge {
	b := &bridge{LogAgent: harness.NewLogAgent(t, harness.Choices(t, part), harness.LogAgentSettings{Channel: channel, Sinks: 1, Rotates: part%2 == 0})}
	b.kafka = harness.FreeAddr(t)
	text, err := os.ReadFile(b.Conf)
	if err != nil {
		t.Fatal(err)
	}
	var kept []string
	for line := range strings.Lines(string(text)) {
		if !strings.Contains(line, ".sinks.k1.") || strings.Contains(line, ".sinks.k1.channel") {
			kept = append(kept, line)
		}
	}
	conf := strings.Join(kept, "") + fmt.Sprintf(`
a1.sinks.k1.type = org.apache.flume.sink.kafka.KafkaSink
a1.sinks.k1.kafka.bootstrap.servers = %s
a1.sinks.k1.kafka.topic = lines
a1.sinks.k1.flumeBatchSize = %d
`, b.kafka, 1+b.Rnd.IntN(200))
	harness.WriteFile(t, b.Conf, conf)
	return b
}

func (b *bridge) run() *harness.Node {
	b.T.Helper()
	n := b.Start("--kafka", b.kafka, "--auto-create-topics")
	n.MustBeReady()
	return n
}

// lines counts how often each line is in the topic.
func (b *bridge) lines(n *harness.Node, sent int, opts ...kgo.Opt) []int {
	b.T.Helper()
	ctx, cancel := context.WithTimeout(b.T.Context(), harness.StillMax)
	defer cancel()
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(n.Kafka), kgo.ConsumeTopics("lines"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	if err != nil {
		b.T.Fatal(err)
	}
	defer c.Close()
	ends, err := kadm.NewClient(c).ListEndOffsets(ctx, "lines")
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		b.T.Fatal(err)
	}
	var all, got int64
	ends.Each(func(o kadm.ListedOffset) { all += o.Offset })
	seen := make([]int, sent)
	for got < all {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			b.T.Fatalf("%d of %d records: %v", got, all, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			got++
			id, ok := harness.IDOf(string(r.Value) + "\n")
			if !ok || id >= sent {
				b.T.Errorf("partition %d at %d: %.80q was never sent", r.Partition, r.Offset, r.Value)
				return
			}
			seen[id]++
		})
	}
	return seen
}

// isRead says that the source has settled the log to its end.
func (b *bridge) isRead() bool {
	text, err := os.ReadFile(filepath.Join(b.Dir, "positions.json"))
	if err != nil {
		return false
	}
	var places []struct{ Pos int64 }
	if json.Unmarshal(text, &places) != nil {
		return false
	}
	read := int64(0)
	for _, p := range places {
		read += p.Pos
	}
	return read >= b.Feed.Bytes
}

func (b *bridge) mustBeOnce(n *harness.Node) {
	b.T.Helper()
	delivered := 0.0
	harness.UntilStill(b.T, "every line has left the channel", func() (done, moved bool) {
		metrics, before := n.Get("/metrics"), delivered
		delivered = max(delivered, harness.SumOfSamples(metrics, `sluice_ledger_events{account="delivered"`))
		return strings.Contains(metrics, `sluice_ledger_events{account="held",agent="a1",node="a1"} 0`) && b.isRead(), delivered > before
	})
	for name, opts := range map[string][]kgo.Opt{"plain": nil, "read_committed": {kgo.FetchIsolationLevel(kgo.ReadCommitted())}} {
		var lost, twice []int
		for id, times := range b.lines(n, b.Feed.Next, opts...) {
			switch {
			case times == 0:
				lost = append(lost, id)
			case times > 1:
				twice = append(twice, id)
			}
		}
		totals.Records(b.Feed.Next, len(lost))
		if len(lost)+len(twice) > 0 {
			b.T.Errorf("%s: of %d lines %d are lost, %d more than once\nlost: %s\ntwice: %s", name, b.Feed.Next, len(lost), len(twice), harness.Ranges(lost), harness.Ranges(twice))
		}
	}
}

// What neither Flume nor Kafka Connect has.
func TestEveryLineIsOnceInATopicOverAFileChannelThatIsKilled(t *testing.T) {
	tier.Long(t)
	for i := range harness.Times(1, 4, 40) {
		t.Run(fmt.Sprintf("life%d", i), func(t *testing.T) {
			t.Parallel()
			b := newBridge(t, 900+i, "file")
			b.Feed.Begin()
			for range killsPerLife {
				n := b.run()
				time.Sleep(time.Duration(50+b.Rnd.IntN(1200)) * time.Millisecond)
				n.Kill()
			}
			n := b.run()
			b.Feed.End(t)
			b.mustBeOnce(n)
			n.Stop()
		})
	}
}
