package channel_test

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/topic/logscan/agedtest"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func (c *cluster) logSpec(agent string, settings map[string]string) *channel.Spec {
	c.t.Helper()
	remote, err := channel.NewLog(agent, "c1", c.servers, topologies.SettingsOf(kinds.Channel, "log", settings), nil, slog.New(slog.DiscardHandler))
	if err != nil {
		c.t.Fatal(err)
	}
	return &channel.Spec{Agent: agent, Name: "c1", Capacity: channel.RemoteCapacity, Remote: remote}
}

// What one node has put and not settled, another one delivers, headers and all.
func TestAnotherNodeGoesOnWithALogChannel(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	one := channeltest.Open(t, t.TempDir())
	first := c.logSpec("a1", map[string]string{"replicas": "1"})
	ref := one.Spawn(first)
	for i := range 6 {
		if err := puts(t, one, ref, func(s *record.Slab) {
			s.Append([]byte(fmt.Sprint("e", i)))
			s.SetHeader(0, "n", []byte(fmt.Sprint(i)))
		}); err != nil {
			t.Fatal(err)
		}
	}
	k := take(t, one, ref)
	for i := range 3 {
		if body, _ := k.one(true); body != fmt.Sprint("e", i) {
			t.Fatalf("event %d is %s", i, body)
		}
	}
	k.close()
	one.Stop(ref.PID())
	first.Remote.AwaitEnd()
	one.Close()

	two := channeltest.Open(t, t.TempDir())
	defer two.Close()
	second := c.logSpec("a1", map[string]string{"replicas": "1"})
	ref = two.Spawn(second)
	k = take(t, two, ref)
	defer second.Remote.AwaitEnd()
	defer two.Stop(ref.PID())
	defer k.close()
	for i := 3; i < 6; {
		body, headers := k.one(true)
		if body < fmt.Sprint("e", i) {
			continue // settled, and not yet committed: it comes again
		}
		if body != fmt.Sprint("e", i) || headers["n"] != fmt.Sprint(i) {
			t.Fatalf("event %d is %s with %v", i, body, headers)
		}
		i++
	}
}

func TestALogChannelMakesATopicThatKeepsEverything(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	long := "shop agent/of-the-café"
	ref := n.Spawn(c.logSpec(long, map[string]string{"replicas": "1", "partitions": "3"}))
	if err := puts(t, n, ref, func(s *record.Slab) { s.Append([]byte("x")) }); err != nil {
		t.Fatal(err)
	}
	admin := kadm.NewClient(c.client())
	topics, err := admin.ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	name := ""
	for _, topic := range topics.Sorted() {
		if len(topic.Topic) > 15 && topic.Topic[:15] == "sluice.channel." {
			name = topic.Topic
		}
	}
	if name == "" || len(topics[name].Partitions) != 3 {
		t.Fatalf("topics %v", topics.Names())
	}
	configs, err := admin.DescribeTopicConfigs(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	for _, config := range configs[0].Configs {
		if config.Key == "retention.ms" && config.MaybeValue() != "-1" {
			t.Errorf("retention.ms is %s", config.MaybeValue())
		}
	}
}

func TestALogChannelWithoutAClusterRefusesAPut(t *testing.T) {
	tier.Long(t)
	c := &cluster{t: t, servers: "127.0.0.1:1"}
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	spec := c.logSpec("a1", nil)
	spec.KeepAlive = time.Second
	ref := n.Spawn(spec)
	defer spec.Remote.AwaitEnd()
	defer n.Stop(ref.PID())
	if err := puts(t, n, ref, func(s *record.Slab) { s.Append([]byte("x")) }); err == nil {
		t.Error("a put without a cluster is taken")
	}
}

// equalLedger wants what was put, carried, delivered and held.
func equalLedger(t *testing.T, when string, got channel.Snapshot, put, carried, delivered, held int64) {
	t.Helper()
	if got.Put != put || got.Carried != carried || got.Delivered != delivered || got.Held != held {
		t.Errorf("%s: put %d, carried %d, delivered %d, held %d; want %d, %d, %d, %d",
			when, got.Put, got.Carried, got.Delivered, got.Held, put, carried, delivered, held)
	}
}

// A log channel counts as a file channel does, also on the next node.
func TestALogChannelHoldsWhatNoSinkHasCommitted(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	one := channeltest.Open(t, t.TempDir())
	first := c.logSpec("a1", map[string]string{"replicas": "1"})
	ref := one.Spawn(first)
	put := func(n *channeltest.Node, first, count int) {
		t.Helper()
		if err := n.Put(t.Context(), channeltest.Numbered(first, count), time.Minute, ref); err != nil {
			t.Fatal(err)
		}
	}
	put(one, 0, 2)
	equalLedger(t, "without a sink", one.Inspect(ref), 2, 0, 0, 2)
	k := take(t, one, ref)
	k.one(true)
	k.one(true)
	k.close()
	put(one, 2, 4)
	equalLedger(t, "two committed", one.Inspect(ref), 6, 0, 2, 4)
	one.Stop(ref.PID())
	first.Remote.AwaitEnd()
	one.Close()

	two := channeltest.Open(t, t.TempDir())
	defer two.Close()
	second := c.logSpec("a1", map[string]string{"replicas": "1"})
	ref = two.Spawn(second)
	defer second.Remote.AwaitEnd()
	defer two.Stop(ref.PID())
	put(two, 6, 1)
	equalLedger(t, "on another node", two.Inspect(ref), 1, 4, 0, 5)
	k = take(t, two, ref)
	defer k.close()
	for range 5 {
		k.one(true)
	}
	equalLedger(t, "all committed", two.Inspect(ref), 1, 4, 5, 0)
}

// What one instance of an agent puts and another one delivers, only the other one
// holds: it is carried from here to there.
func TestInstancesHoldWhatIsInTheirPartitions(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	var refs [2]channel.Ref
	for i := range refs {
		spec := c.logSpec("a1", map[string]string{"replicas": "1", "partitions": "2"})
		spec.Name = fmt.Sprint("c", i)
		refs[i] = n.Spawn(spec)
		defer spec.Remote.AwaitEnd()
		defer n.Stop(refs[i].PID())
		defer take(t, n, refs[i]).close()
	}
	admin, group := kadm.NewClient(c.client()), "sluice.channel.a1.c1"
	n.Until("each has a partition", func() bool {
		groups, err := admin.DescribeGroups(t.Context(), group)
		having := 0
		for _, m := range groups[group].Members {
			if a, ok := m.Assigned.AsConsumer(); ok && len(a.Topics) == 1 && len(a.Topics[0].Partitions) == 1 {
				having++
			}
		}
		return err == nil && having == 2
	})
	put := int64(0)
	n.Until("both have read", func() bool {
		if err := n.Put(t.Context(), channeltest.Numbered(0, 3), time.Minute, refs[0]); err != nil {
			t.Fatal(err)
		}
		put += 3
		return n.Inspect(refs[0]).Size > 0 && n.Inspect(refs[1]).Size > 0
	})
	n.Until("what was put is held once", func() bool {
		one, two := n.Inspect(refs[0]), n.Inspect(refs[1])
		return one.Held+two.Held == put && one.Carried == -two.Carried
	})
}

func TestALogChannelDoesNotHoldTheGapAtTheEndOfAnAgedLog(t *testing.T) {
	tier.Long(t)
	c := &cluster{t: t, servers: agedtest.New(t, agedtest.Named).Broker(t, "sluice.channel.a1.c1")}
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	spec := c.logSpec("a1", map[string]string{"replicas": "1"})
	ref := n.Spawn(spec)
	defer spec.Remote.AwaitEnd()
	defer n.Stop(ref.PID())
	k := take(t, n, ref)
	defer k.close()
	var delivered int64
	for body := ""; body != "last"; delivered++ {
		body, _ = k.one(true)
	}
	equalLedger(t, "all committed", n.Inspect(ref), 0, delivered, delivered, 0)
}
