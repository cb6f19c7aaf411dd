package cluster

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// openTransaction produces one record to topic. The result commits it.
func openTransaction(c *harness.Cluster, topic string) (commit func()) {
	t := c.T
	t.Helper()
	client := harness.NewClient(t, append(harness.Patient(), kgo.SeedBrokers(c.Seeds()...), kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))...)
	if err := client.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("in a transaction")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), harness.StillMax)
		defer cancel()
		if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
			t.Fatalf("commit the transaction: %v", err)
		}
	}
}

// Another program takes the last byte, while the node runs or while it is down.
func TestANodeOnAVolumeWithNoByteLeftCanBeEmptied(t *testing.T) {
	tier.Slow(t)
	for name, down := range map[string]func(*harness.Member){"running": nil, "stopped": (*harness.Member).Stop, "killed": (*harness.Member).Kill} {
		t.Run(name, func(t *testing.T) {
			if name != "killed" {
				tier.Long(t)
			}
			t.Parallel()
			c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})
			m := c.Nodes[1]
			harness.Small(t, m.Data, "320m")
			m.Start()
			c.Create("big", 1, 1)
			c.Create("small", 1, 1)
			m.Do("bench", "produce", "-t", "big", "--records", "60000")
			commit := openTransaction(c, "small")

			if down != nil {
				down(m)
			}
			harness.Fill(t, m.Data, 0)
			if down != nil {
				m.Start()
			}
			m.Is().UntilReason("503", "disk space", "free", "delete or trim")

			commit()
			harness.MustContain(t, m.Do("topic", "consume", "small", "-g", "first-group", "-n", "1"), "in a transaction")
			// A new client: the cluster's may still hold a connection from before the restart.
			client := harness.NewClient(t, kgo.SeedBrokers(c.Seeds()...), kgo.RequestRetries(0))
			defer client.Close()
			offsets, err := kadm.NewClient(client).FetchOffsets(t.Context(), "first-group")
			if o, _ := offsets.Lookup("small", 0); err != nil || o.At != 1 {
				t.Errorf("committed offset %d, %v; want 1", o.At, err)
			}
			m.Do("topic", "alter", "big", "-c", "retention.ms=3600000")
			m.Do("topic", "delete", "big", "--yes")
			harness.Until(t, "the topic's space is free", func() bool { return harness.BytesIn(filepath.Join(m.Data, "segments")) < 1<<20 })
			m.Stop()
		})
	}
}

func TestOneFullNodeOfThreeIsNamedDrainedAndEmptied(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	full, other := c.Nodes[1], c.Nodes[2]
	harness.Small(t, full.Data, "320m")
	c.StartAll()
	c.Create("orders", 3, 3)
	other.Do("bench", "produce", "-t", "orders", "--records", "30000")
	c.AwaitInSync("orders", 3, 3)

	filler := harness.Fill(t, full.Data, 0)
	harness.Until(t, "the full node leads nothing", func() bool {
		var info struct{ Controller int }
		other.Ask(&info, "cluster", "info")
		return c.Leads("orders")[full.Number] == 0 && info.Controller > 0 && info.Controller != full.Number
	})
	out, _, code := harness.Call(t, "cluster", "health", "--server", "http://"+other.HTTP)
	harness.MustContain(t, out, "the disk of node n1 is full", full.Data, "free", "delete or trim")
	if code != 1 {
		t.Errorf("cluster health exits with %d, want 1", code)
	}
	other.Do("bench", "produce", "-t", "orders", "--records", "3000")
	other.Do("cluster", "drain", full.Name())
	other.Do("cluster", "drain", full.Name(), "--off")

	other.Do("topic", "trim", "orders", "--before", "end", "--yes")
	harness.Until(t, "the full follower frees the space", func() bool { return harness.BytesIn(filepath.Join(full.Data, "segments")) < 1<<20 })

	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	other.Do("cluster", "health", "--all", "--wait", "60s")
	c.StopAll()
}

func TestSinksDrainAFileChannelOnAFullVolume(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	l := harness.NewLogAgent(t, harness.Choices(t, 440), harness.LogAgentSettings{Channel: "file", Sinks: 1, Roll: 1})
	out := l.Outs()[0]
	harness.Small(t, l.Data(), "256m")
	harness.Small(t, out, "32m")
	n := l.Start()
	n.MustBeReady()
	l.Put(10)
	l.Await(n)
	blocker := harness.Fill(t, out, 0)
	l.Put(2000)
	n.UntilReason("503", "sink/k1", "no space left")
	allPut := regexp.MustCompile(`(?m)^sluice_channel_put_total\{.*"success".*\} 2010$`)
	harness.Until(t, "the channel has the backlog", func() bool { return allPut.MatchString(n.Get("/metrics")) })

	n.Kill()
	harness.Fill(t, l.Data(), 0)
	if err := os.Remove(blocker); err != nil {
		t.Fatal(err)
	}
	n = l.Start()
	n.MustBeReady()
	l.Await(n)
	n.UntilReason("503", "disk space")
	l.MustBeWhole(l.Finish(n))
}
