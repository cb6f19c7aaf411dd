package e2e

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/tier"
)

// catalogueLeaderEpoch is the epoch of partition 0, which every election raises.
func catalogueLeaderEpoch(c *cluster, topic string) (epoch int32) {
	c.t.Helper()
	until(c.t, topic+" has a leader", func() bool {
		d, err := c.topic(c.admin(), topic)
		epoch = d.Partitions[0].LeaderEpoch
		return err == nil && d.Partitions[0].Leader > 0
	})
	return epoch
}

// catalogueKeepsLeader fails the test if partition 0 has an election during the fault.
func catalogueKeepsLeader(tr *trial, what string, fault func()) {
	t := tr.c.t
	t.Helper()
	before := catalogueLeaderEpoch(tr.c, tr.topic)
	fault()
	if after := catalogueLeaderEpoch(tr.c, tr.topic); after != before {
		t.Errorf("%s: the leader epoch went from %d to %d, want no election", what, before, after)
	}
}

func TestCatalogueKilledFollowerCausesNoElection(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2710), "orders", 1, 3)
	for _, follower := range c.others(c.leader("orders", 0)) {
		tr.load.Mark()
		catalogueKeepsLeader(tr, "kill -9 of a follower", func() {
			follower.kill()
			tr.flows(1500)
			follower.start()
			c.awaitInSync("orders", 1, 3)
		})
		tr.gap("kill -9 of the follower "+follower.name(), drainGap)
	}
	tr.judge()
	c.stopAll()
}

func TestCatalogueFlappingLinks(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{proxied: true})
	rnd := choices(t, 2711)
	tr := c.begin(rnd, "orders", 3, 3)
	for _, down := range []passage{cut, silent} {
		leader := c.leader("orders", rnd.Int32N(3))
		for range 8 {
			c.links.around(leader.number, down)
			time.Sleep(200 * time.Millisecond)
			c.links.heal()
			time.Sleep(200 * time.Millisecond)
		}
		tr.load.Mark()
		tr.heals()
		tr.gap("after the flapping", cutGap)
		c.awaitInSync("orders", 3, 3)
	}
	tr.judge()
	c.stopAll()
}

// Each direction of each link goes silent in turn, and they come back in another order.
func TestCatalogueLinksFailOneByOneAndHealInAnotherOrder(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{proxied: true})
	rnd := choices(t, 2712)
	tr := c.begin(rnd, "orders", 3, 3)
	directions := [][2]int{{1, 2}, {1, 3}, {2, 1}, {2, 3}, {3, 1}, {3, 2}}
	for range 2 {
		for _, state := range []passage{silent, open} {
			for _, i := range rnd.Perm(len(directions)) {
				time.Sleep(time.Duration(rnd.IntN(700)) * time.Millisecond)
				c.links.set(directions[i][0], directions[i][1], state)
			}
		}
		tr.load.Mark()
		tr.heals()
		tr.gap("after the last link healed", cutGap)
		c.awaitInSync("orders", 3, 3)
	}
	tr.judge()
	c.stopAll()
}

// catalogueNATS starts a NATS server that buffers only one message's worth for a client.
func catalogueNATS(t *testing.T, addr string) *server.Server {
	t.Helper()
	s, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: portsOf(addr)[0], NoLog: true, NoSigs: true, MaxPayload: 1 << 20, MaxPending: 1 << 20,
	})
	mustSucceed(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(stillMax) {
		t.Fatal("the NATS server does not listen")
	}
	return s
}

func TestCatalogueNATSServerRestartsAndDropsASlowConsumer(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	addr := freeAddr(t)
	nats := catalogueNATS(t, addr)
	c := newCluster(t, clusterSettings{natsURL: "nats://" + addr})
	tr := c.begin(choices(t, 2713), "orders", 3, 3)

	nats.Shutdown()
	nats.WaitForShutdown()
	c.nodes[1].is().untilReason("503", addr)
	nats = catalogueNATS(t, addr)
	tr.heals()
	c.awaitInSync("orders", 3, 3)

	// A frozen follower stops reading, and large batches overflow its buffer on the server.
	c.create("large", 1, 3)
	producer := c.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	record := func() *kgo.Record { return &kgo.Record{Topic: "large", Value: make([]byte, 900_000)} }
	mustSucceed(t, producer.ProduceSync(t.Context(), record()).FirstErr())
	frozen := c.others(c.leader("large", 0))[0]
	frozen.pause()
	until(t, "NATS drops a slow consumer", func() bool {
		mustSucceed(t, producer.ProduceSync(t.Context(), record(), record(), record(), record()).FirstErr())
		return nats.NumSlowConsumers() > 0
	})
	frozen.resume()
	c.awaitInSync("large", 1, 3)
	tr.heals()
	tr.judge()
	c.stopAll()
}

// The load is about ten times what the throttled link carries, so its queue drops packets.
func TestCatalogueThrottledLink(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	if _, err := exec.LookPath("tc"); err != nil {
		t.Skip("skipped: no tc (of iproute2) to throttle a link with")
	}
	c := prepareCluster(t, clusterSettings{})
	network := c.spread()
	qdisc := func(m *member, verb string, args ...string) (string, error) {
		all := append([]string{"--net=/var/run/netns/" + network.space(m.number), "tc", "-s", "qdisc", verb, "dev", "eth0", "root"}, args...)
		out, err := exec.Command("nsenter", all...).CombinedOutput()
		return string(out), err
	}
	c.startAll()
	tr := c.begin(choices(t, 2714), "orders", 3, 3)
	leader := c.leader("orders", 0)
	if out, err := qdisc(leader, "add", "tbf", "rate", "200kbit", "burst", "16kb", "latency", "200ms"); err != nil {
		t.Skipf("skipped: no token bucket filter here: %v: %s", err, out)
	}
	time.Sleep(4 * time.Second)
	if out, err := qdisc(leader, "show"); err != nil || strings.Contains(out, "overlimits 0 ") {
		t.Errorf("the link was not throttled: %v: %s", err, out)
	}
	_, err := qdisc(leader, "del")
	mustSucceed(t, err)
	tr.heals()
	tr.judge()
	c.stopAll()
}
