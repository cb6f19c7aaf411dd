package kafka

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// clientActor is a producer or consumer in the JSON of `actor tree`.
type clientActor struct {
	Path, Kind string
	Client     *struct {
		ID, Peer       string
		Topics         []string
		BytesPerSecond float64
	}
	Children []clientActor
}

// activeClients returns the actors in tree that have lately moved records of topic.
func activeClients(t *testing.T, tree, topic string) (found []clientActor) {
	t.Helper()
	var root clientActor
	if err := json.Unmarshal([]byte(tree), &root); err != nil {
		t.Fatalf("actor tree: %v: %s", err, tree)
	}
	for _, top := range root.Children {
		for _, a := range top.Children {
			if a.Client != nil && a.Client.BytesPerSecond > 0 && slices.Contains(a.Client.Topics, topic) {
				found = append(found, a)
			}
		}
	}
	return found
}

// endActor kills or restarts an actor, and reports whether it was still there.
func endActor(t *testing.T, httpAddr, verb, path string) bool {
	t.Helper()
	resp, err := http.Post("http://"+httpAddr+"/api/v1/actor/"+verb, "application/json", strings.NewReader(`{"name":"`+path+`"}`))
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode >= 300 && resp.StatusCode != http.StatusNotFound {
		t.Fatalf("%s %s: %s", verb, path, resp.Status)
	}
	return resp.StatusCode < 300
}

// strictGroup is a consumer group that wants each offset once, in order.
type strictGroup struct {
	mu   sync.Mutex
	next map[int32]int64
	read atomic.Int64
}

func (g *strictGroup) join(c *harness.Cluster, topic string) {
	t := c.T
	client, err := kgo.NewClient(append(harness.Patient(), kgo.SeedBrokers(c.Seeds()...), kgo.ClientID("member"), kgo.ConsumerGroup("strict"),
		kgo.ConsumeTopics(topic), kgo.HeartbeatInterval(200*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	var polling sync.WaitGroup
	t.Cleanup(func() { polling.Wait(); client.Close() })
	polling.Go(func() {
		for t.Context().Err() == nil {
			client.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) {
				g.mu.Lock()
				defer g.mu.Unlock()
				if want := g.next[r.Partition]; r.Offset != want {
					t.Errorf("the group got offset %d of partition %d, want %d", r.Offset, r.Partition, want)
				}
				g.next[r.Partition] = r.Offset + 1
				g.read.Add(1)
			})
		}
	})
}

func TestKillingProducersAndConsumersUnderLoadLosesAndRepeatsNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("orders", 6, 3)
	group := &strictGroup{next: map[int32]int64{}}
	group.join(c, "orders")
	group.join(c, "orders")
	harness.Until(t, "the group is stable", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		return stableGroups(ctx, c.Client(), 2, "strict") == nil
	})
	tr := c.WriteTo(harness.Choices(t, 1600), "orders", 6, 3)

	want, kills := harness.Times(30, 60, 600), map[string]int{}
	for round := 0; kills["producer"] < want || kills["member"] < want; round++ {
		if round > 20*want {
			t.Fatalf("after %d rounds only these were found and killed: %v", round, kills)
		}
		m := c.Nodes[1+round%3]
		for _, a := range activeClients(t, m.Do("actor", "tree", "-o", "json"), "orders") {
			if !strings.HasPrefix(a.Path, "broker/"+a.Kind+"/") || !strings.HasPrefix(a.Client.Peer, "127.0.0.1:") {
				t.Fatalf("%s %s of %+v", a.Kind, a.Path, a.Client)
			}
			if endActor(t, m.HTTP, []string{"kill", "restart"}[round%2], a.Path) {
				kills[a.Kind]++
				kills[a.Client.ID]++
			}
		}
		if ready := m.Is().Get("/readyz"); !strings.HasPrefix(ready, "200") {
			t.Errorf("%s after its clients' actors were killed: %s", m.Name(), ready)
		}
		tr.Flows(30)
	}
	t.Logf("killed: %v", kills)
	tr.Judge()
	harness.Until(t, "the group has read everything", func() bool { return group.read.Load() >= tr.Load.Acked() })
	if read, acked := group.read.Load(), tr.Load.Acked(); read != acked {
		t.Errorf("the group read %d records, %d were acknowledged", read, acked)
	}
}

// The relay is a Kafka source, channel and sink on topics of their own node.
func TestKillingTheActorsOfInProcessClientsLosesAndRepeatsNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	r := harness.NewRelay(t, harness.WorkDir(t), harness.FreeAddr(t))
	// As in Flume, a Kafka channel's producer is not idempotent by default.
	conf := strings.ReplaceAll(harness.RelayConf, "ADDR", r.Addr) + "a.channels.c.kafka.producer.enable.idempotence = true\n"
	harness.Must(t, os.WriteFile(filepath.Join(r.Dir, "relay.conf"), []byte(conf), 0o600))
	r.StartAgent("--kafka", r.Addr, "--auto-create-topics=false", "--allow-chaos")
	r.Create(2, "in", "mid", "out")
	r.AwaitReady()
	r.Arrive("before any kill", r.Send(0, 10))

	kills := map[string]int{}
	all := []string{"consumer agent/a/source/r", "producer agent/a/channel/c", "consumer agent/a/channel/c", "producer agent/a/sink/k"}
	harness.Until(t, fmt.Sprint("each of these is killed ten times: ", all), func() bool {
		r.Send(int32(r.Sent/200%2), 200)
		_, tree, _ := strings.Cut(r.Agent.Get("/api/v1/actors"), "\n")
		for _, topic := range []string{"in", "mid", "out"} {
			for _, a := range activeClients(t, tree, topic) {
				if who := a.Kind + " " + a.Client.Peer; slices.Contains(all, who) && endActor(t, r.Agent.HTTP, "kill", a.Path) {
					kills[who]++
				}
			}
		}
		return !slices.ContainsFunc(all, func(who string) bool { return kills[who] < 10 })
	})
	for partition := range int32(2) { // these follow any duplicate on their way
		r.Arrive("after the kills", r.Send(partition, 1))
	}
	seen, records := map[string]bool{}, 0
	harness.Must(t, r.With(func(ctx context.Context, c *kgo.Client) error {
		for len(seen) < r.Sent && ctx.Err() == nil {
			c.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
				seen[string(record.Value)] = true
				records++
			})
		}
		return nil
	}, kgo.ConsumeTopics("out")))
	if len(seen) != r.Sent || records != r.Sent {
		t.Errorf("%d records were sent; %d arrived, %d of them distinct", r.Sent, records, len(seen))
	}
	t.Logf("%d records; killed: %v", r.Sent, kills)
	r.Agent.Stop()
}
