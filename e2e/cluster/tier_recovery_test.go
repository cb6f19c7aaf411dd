package cluster

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/tierstore"
)

// evictedLoad returns the load of a new tiered topic, whose first records are only in the store.
func evictedLoad(c *harness.Cluster, topic string, partitions int32, replicas int16) *bulkLoad {
	c.Create(topic, partitions, replicas, "remote.storage.enable", "true", "local.retention.bytes", "0")
	load := newBulkLoad(c, topic, int(partitions))
	load.write(1e6, nil)
	load.awaitEvicted()
	return load
}

// again returns l with a new producer.
func (l *bulkLoad) again() *bulkLoad {
	next := newBulkLoad(l.Cluster, l.topic, l.partitions)
	next.sent = l.sent
	next.acked.Store(int64(l.sent))
	return next
}

func TestTierOutlivesTheOnlyReplica(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 3)
	c.StartAll()
	load, only := evictedLoad(c, "orders", 1, 1), c.Leader("orders", 0)
	for range 2 { // the second time, the tier reaches beyond the gap of an unclean election
		only.LoseDisk()
		store.down()
		only.Start()
		harness.Until(t, "the node says why the partition is offline", func() bool { return strings.Contains(only.Is().Get("/api/v1/status"), "orders-0 has lost its log") })
		back := time.AfterFunc(time.Second, store.up) // the producer comes first
		defer back.Stop()
		load = load.again()
		load.write(1e6, nil)
		load.check()
		load.awaitEvicted()
	}
	only.Kill()
	only.Start()
	load.check()
	only.Do("cluster", "move", "orders/0", "--to", c.Others(only)[0].Name())
	load.check()
	harness.Until(t, "one manifest is left", func() bool { return leakless(store.files(), 1) })
}

func TestNoClientCrossesAGapThatTheTierFills(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	for name, inBackup := range map[string]int{"a backup after an upload": 1, "a backup of the empty log": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := directoryStore(t)
			c := store.cluster(t, 3)
			c.StartAll()
			c.Create("orders", 1, 1, "remote.storage.enable", "true")
			only := c.Leader("orders", 0)
			for i, value := range []string{"a", "b", "c"} {
				if i == inBackup {
					only.BackUp()
				}
				harness.ProduceTo(t, c.Client(), "orders", 1, value)
				awaitTier(t, only.Kafka, "orders", "is uploaded", func(u tierstore.Usage, end int64) bool { return u.TieredEnd == end })
			}
			only.LoseDisk()
			only.Restore()
			store.down()
			only.Start()
			harness.Until(t, "the election", func() bool { return only.Is().Said("unclean leader election") > 0 })
			time.Sleep(time.Second) // until its gap is committed
			only.Kill()
			only.Start()
			defer time.AfterFunc(3*time.Second, store.up).Stop() // the clients come first
			consumer := c.NewClient(kgo.ConsumeTopics("orders"))
			harness.ProduceTo(t, c.NewClient(), "orders", 1, "last")
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var got []string
			for ctx.Err() == nil && !slices.Contains(got, "last") {
				consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
			}
			if strings.Join(got, " ") != "a b c last" {
				t.Errorf("the consumer got %q, want a, b, c and the last", got)
			}
		})
	}
}

func TestTierAfterClusterRecover(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := directoryStore(t).cluster(t, 4)
	c.StartAll()
	n1 := c.Nodes[1]
	// The partitions of "pairs", and that of "moved", lose all their copies: a drained node gets no third voter.
	n1.Do("cluster", "drain", "n1")
	pairs := evictedLoad(c, "pairs", 3, 2)
	c.AwaitCopies("pairs", 3, 3)
	n1.Do("cluster", "drain", "n1", "--off")
	behind, moved := evictedLoad(c, "behind", 1, 4), evictedLoad(c, "moved", 1, 4)
	n1.Do("cluster", "move", "moved/0", "--to", "n2,n3,n4")
	c.AwaitInSync("moved", 1, 3)
	n1.Stop()
	missed := behind.again()
	missed.write(1e6, nil)
	awaitTier(t, c.Nodes[2].Kafka, "behind", "is uploaded", evicted)
	for _, m := range c.Others(n1) {
		m.LoseDisk()
	}
	n1.Do("cluster", "recover", n1.Data, "--lost", "n2,n3,n4", "--accept-loss")
	for _, m := range c.Nodes[1:] {
		m.Start()
	}
	for _, m := range c.Nodes[2:] {
		c.AwaitInSync("behind", 1, 4)
		m.Stop()
		m.Do("cluster", "recover", m.Data, "--as-is", "--accept-loss")
		m.Start()
	}
	harness.Call(t, "restore", "--from-tier", "--server", n1.HTTP) // waits for the one that has begun by itself
	for _, load := range []*bulkLoad{missed, pairs, moved} {
		t.Log(load.topic)
		load = load.again()
		load.write(1e6, nil)
		load.awaitEvicted()
		load.check()
	}
}

func TestTierIsScrubbed(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	n := newTieredNode(t, store, "--tier-scrub-interval", "1s")
	n.create("orders")
	n.produce("orders", 12)
	n.awaitLocalStart("orders", 10)
	object := store.named(".5-9.records")[0]
	intact, err := os.ReadFile(object)
	harness.Must(t, err)
	damaged := slices.Clone(intact)
	damaged[1000] ^= 1
	harness.Must(t, os.WriteFile(object, damaged, 0o600))
	n.awaitWarning("scrub cannot read tiered offsets 5 to 5 of orders-0")
	after := n.newClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {0: kgo.NewOffset().At(6)}}))
	defer after.Close()
	if r := pollOrFail(t, after).Records()[0]; r.Offset != 6 || r.LeaderEpoch != 0 || !strings.Contains(string(r.Value), n.tags[6]) {
		t.Errorf("after the damaged batch: %.30q at offset %d of leader epoch %d, want %q at 6 of 0", r.Value, r.Offset, r.LeaderEpoch, n.tags[6])
	}
	harness.Must(t, os.WriteFile(object, intact, 0o600))
	harness.Until(t, "the warning ends", func() bool { return !strings.Contains(n.Run.Get("/api/v1/status"), "scrub cannot") })
}

func TestTierAtBothEndsOfALink(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	store := directoryStore(t)
	source, mirror := newTieredNode(t, store), newTieredNode(t, store)
	source.create("orders")
	source.produce("orders", 12)
	source.awaitLocalStart("orders", 10)
	harness.ExpectExit(t, 0, "", "link", "create", "main", "--from", source.Addr, "--server", mirror.Data())
	harness.Until(t, "the tiered records are mirrored", func() bool { return mirror.offset("orders", -1) == 12 })
	mirror.topic(0, "", "alter", "orders", "-c", "remote.storage.enable=true", "-c", "local.retention.bytes=1")
	source.produce("orders", 11)
	mirror.awaitLocalStart("orders", 20)
	mirror.tags = source.tags
	mirror.wantOffsets("orders", 0, 23)

	source.topic(0, "", "trim", "orders", "--before", "7", "--yes")
	harness.Until(t, "the trim reaches both tiers", func() bool { return mirror.offset("orders", -2) == 7 && len(store.named(".records")) == 6 })
	harness.ExpectExit(t, 0, "", "link", "promote", "main", "--server", mirror.Data())
	mirror.produce("orders", 6)
	mirror.awaitLocalStart("orders", 25)
	mirror.Kill()
	mirror.Start()
	mirror.wantOffsets("orders", 7, 29)
}

// Only least times are asserted, which a slow machine cannot break.
func TestTierKeepsToItsRateLimits(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	const copyRate, fetchRate = "remote.log.manager.copy.max.bytes.per.second", "remote.log.manager.fetch.max.bytes.per.second"
	n := newTieredNode(t, directoryStore(t))
	altered, err := n.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: copyRate, Value: new("500000")}, {Name: fetchRate, Value: new("500000")}})
	harness.Must(t, err)
	harness.Must(t, altered[0].Err)
	n.create("orders")
	began := time.Now()
	n.produce("orders", 11)
	n.awaitLocalStart("orders", 10)
	uploaded := time.Now()
	n.wantOffsets("orders", 0, 10)
	if up, down := uploaded.Sub(began), time.Since(uploaded); min(up, down) < 3*time.Second {
		t.Errorf("2 MB at 0.5 MB/s took %v up and %v down", up, down)
	}
}
