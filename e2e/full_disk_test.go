package e2e

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// mustContain fails the test unless text has all of words.
func mustContain(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("%q is missing in %q", word, text)
		}
	}
}

// openTransaction produces one record to topic. The result commits it.
func openTransaction(c *cluster, topic string) (commit func()) {
	t := c.t
	t.Helper()
	client, err := kgo.NewClient(append(patient(), kgo.SeedBrokers(c.seeds()...), kgo.TransactionalID("open"))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	if err := client.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("in a transaction")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), stillMax)
		defer cancel()
		if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
			t.Fatalf("commit the transaction: %v", err)
		}
	}
}

// Another program takes the last byte, while the node runs or while it is down.
func TestANodeOnAVolumeWithNoByteLeftCanBeEmptied(t *testing.T) {
	for name, down := range map[string]func(*member){"running": nil, "stopped": (*member).stop, "killed": (*member).kill} {
		t.Run(name, func(t *testing.T) {
			if name != "killed" {
				long(t)
			}
			t.Parallel()
			c := prepareCluster(t, clusterSettings{nodes: 1})
			m := c.nodes[1]
			small(t, m.data, "320m")
			m.start()
			c.create("big", 1, 1)
			c.create("small", 1, 1)
			m.do("bench", "produce", "-t", "big", "--records", "60000")
			commit := openTransaction(c, "small")

			if down != nil {
				down(m)
			}
			fill(t, m.data, 0)
			if down != nil {
				m.start()
			}
			m.is().untilReason("503", "disk space", "free", "delete or trim")

			commit()
			mustContain(t, m.do("topic", "consume", "small", "-g", "first-group", "-n", "1"), "in a transaction")
			// A new client: the cluster's may still hold a connection from before the restart.
			client, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.RequestRetries(0))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			offsets, err := kadm.NewClient(client).FetchOffsets(t.Context(), "first-group")
			if o, _ := offsets.Lookup("small", 0); err != nil || o.At != 1 {
				t.Errorf("committed offset %d, %v; want 1", o.At, err)
			}
			m.do("topic", "alter", "big", "-c", "retention.ms=3600000")
			m.do("topic", "delete", "big", "--yes")
			until(t, "the topic's space is free", func() bool { return bytesIn(filepath.Join(m.data, "segments")) < 1<<20 })
			m.stop()
		})
	}
}

func TestOneFullNodeOfThreeIsNamedDrainedAndEmptied(t *testing.T) {
	long(t)
	t.Parallel()
	c := prepareCluster(t, clusterSettings{})
	full, other := c.nodes[1], c.nodes[2]
	small(t, full.data, "320m")
	c.startAll()
	c.create("orders", 3, 3)
	other.do("bench", "produce", "-t", "orders", "--records", "30000")
	c.awaitInSync("orders", 3, 3)

	ballast := fill(t, full.data, 0)
	until(t, "the full node leads nothing", func() bool {
		var info struct{ Controller int }
		other.ask(&info, "cluster", "info")
		return c.leads("orders")[full.number] == 0 && info.Controller > 0 && info.Controller != full.number
	})
	out, _, code := call(t, "cluster", "health", "--server", "http://"+other.http)
	mustContain(t, out, "the disk of node n1 is full", full.data, "free", "delete or trim")
	if code != 1 {
		t.Errorf("cluster health exits with %d, want 1", code)
	}
	other.do("bench", "produce", "-t", "orders", "--records", "3000")
	other.do("cluster", "drain", full.name())
	other.do("cluster", "drain", full.name(), "--off")

	other.do("topic", "trim", "orders", "--before", "end", "--yes")
	until(t, "the full follower frees the space", func() bool { return bytesIn(filepath.Join(full.data, "segments")) < 1<<20 })

	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	other.do("cluster", "health", "--wait", "60s")
	c.stopAll()
}

func TestSinksDrainAFileChannelOnAFullVolume(t *testing.T) {
	long(t)
	t.Parallel()
	l := newLife(t, choices(t, 440), lifeSettings{channel: "file", sinks: 1, roll: 1})
	out := l.outs()[0]
	small(t, l.data(), "256m")
	small(t, out, "32m")
	n := l.start()
	n.mustBeReady()
	l.put(10)
	l.await(n)
	blocker := fill(t, out, 0)
	l.put(2000)
	n.untilReason("503", "sink/k1", "no space left")
	allPut := regexp.MustCompile(`(?m)^sluice_channel_put_total\{.*"success".*\} 2010$`)
	until(t, "the channel has the backlog", func() bool { return allPut.MatchString(n.get("/metrics")) })

	n.kill()
	fill(t, l.data(), 0)
	if err := os.Remove(blocker); err != nil {
		t.Fatal(err)
	}
	n = l.start()
	n.mustBeReady()
	l.await(n)
	n.untilReason("503", "disk space")
	l.mustBeWhole(l.finish(n))
}
