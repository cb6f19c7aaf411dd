package cluster

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// catalogueLeaderEpoch is the epoch of partition 0, which every election raises.
func catalogueLeaderEpoch(c *harness.Cluster, topic string) (epoch int32) {
	c.T.Helper()
	harness.Until(c.T, topic+" has a leader", func() bool {
		d, err := c.Topic(c.Admin(), topic)
		epoch = d.Partitions[0].LeaderEpoch
		return err == nil && d.Partitions[0].Leader > 0
	})
	return epoch
}

// catalogueKeepsLeader fails the test if partition 0 has an election during the fault.
func catalogueKeepsLeader(tr *harness.Trial, what string, fault func()) {
	t := tr.C.T
	t.Helper()
	before := catalogueLeaderEpoch(tr.C, tr.Topic)
	fault()
	if after := catalogueLeaderEpoch(tr.C, tr.Topic); after != before {
		t.Errorf("%s: the leader epoch went from %d to %d, want no election", what, before, after)
	}
}

func TestCatalogueKilledFollowerCausesNoElection(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2710), "orders", 1, 3)
	for _, follower := range c.Others(c.Leader("orders", 0)) {
		tr.Load.Mark()
		catalogueKeepsLeader(tr, "kill -9 of a follower", func() {
			follower.Kill()
			tr.Flows(1500)
			follower.Start()
			c.AwaitInSync("orders", 1, 3)
		})
		tr.Gap("kill -9 of the follower "+follower.Name(), drainGap)
	}
	tr.Judge()
	c.StopAll()
}

func TestCatalogueFlappingLinks(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Proxied: true})
	rnd := harness.Choices(t, 2711)
	tr := c.Begin(rnd, "orders", 3, 3)
	for _, down := range []harness.Passage{harness.Cut, harness.Silent} {
		leader := c.Leader("orders", rnd.Int32N(3))
		for range 8 {
			c.Links.Around(leader.Number, down)
			time.Sleep(200 * time.Millisecond)
			c.Links.Heal()
			time.Sleep(200 * time.Millisecond)
		}
		tr.Load.Mark()
		tr.Heals()
		tr.Gap("after the flapping", isolationGap)
		c.AwaitInSync("orders", 3, 3)
	}
	tr.Judge()
	c.StopAll()
}

// Each direction of each link goes silent in turn, and they come back in another order.
func TestCatalogueLinksFailOneByOneAndHealInAnotherOrder(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Proxied: true})
	rnd := harness.Choices(t, 2712)
	tr := c.Begin(rnd, "orders", 3, 3)
	directions := [][2]int{{1, 2}, {1, 3}, {2, 1}, {2, 3}, {3, 1}, {3, 2}}
	for range 2 {
		for _, state := range []harness.Passage{harness.Silent, harness.Open} {
			for _, i := range rnd.Perm(len(directions)) {
				time.Sleep(time.Duration(rnd.IntN(700)) * time.Millisecond)
				c.Links.Set(directions[i][0], directions[i][1], state)
			}
		}
		tr.Load.Mark()
		tr.Heals()
		tr.Gap("after the last link healed", isolationGap)
		c.AwaitInSync("orders", 3, 3)
	}
	tr.Judge()
	c.StopAll()
}

// catalogueNATS starts a NATS server that buffers only one message's worth for a client.
func catalogueNATS(t *testing.T, addr string) *server.Server {
	t.Helper()
	s, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: harness.PortsOf(addr)[0], NoLog: true, NoSigs: true, MaxPayload: 1 << 20, MaxPending: 1 << 20,
	})
	harness.Must(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(harness.StillMax) {
		t.Fatal("the NATS server does not listen")
	}
	return s
}

func TestCatalogueNATSServerRestartsAndDropsASlowConsumer(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	addr := harness.FreeAddr(t)
	nats := catalogueNATS(t, addr)
	c := harness.NewCluster(t, harness.ClusterSettings{NATSURL: "nats://" + addr})
	tr := c.Begin(harness.Choices(t, 2713), "orders", 3, 3)

	nats.Shutdown()
	nats.WaitForShutdown()
	c.Nodes[1].Is().UntilReason("503", addr)
	nats = catalogueNATS(t, addr)
	tr.Heals()
	c.AwaitInSync("orders", 3, 3)

	// A frozen follower stops reading, and large batches overflow its buffer on the server.
	c.Create("large", 1, 3)
	producer := c.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	record := func() *kgo.Record { return &kgo.Record{Topic: "large", Value: make([]byte, 900_000)} }
	harness.Must(t, producer.ProduceSync(t.Context(), record()).FirstErr())
	frozen := c.Others(c.Leader("large", 0))[0]
	frozen.Pause()
	harness.Until(t, "NATS drops a slow consumer", func() bool {
		harness.Must(t, producer.ProduceSync(t.Context(), record(), record(), record(), record()).FirstErr())
		return nats.NumSlowConsumers() > 0
	})
	frozen.Resume()
	c.AwaitInSync("large", 1, 3)
	tr.Heals()
	tr.Judge()
	c.StopAll()
}

// The load is about ten times what the throttled link carries, so its queue drops packets.
func TestCatalogueThrottledLink(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	if _, err := exec.LookPath("tc"); err != nil {
		t.Skip("skipped: no tc (of iproute2) to throttle a link with")
	}
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	network := harness.Spread(c)
	qdisc := func(m *harness.Member, verb string, args ...string) (string, error) {
		all := append([]string{"--net=/var/run/netns/" + network.Space(m.Number), "tc", "-s", "qdisc", verb, "dev", "eth0", "root"}, args...)
		out, err := exec.Command("nsenter", all...).CombinedOutput()
		return string(out), err
	}
	c.StartAll()
	tr := c.Begin(harness.Choices(t, 2714), "orders", 3, 3)
	leader := c.Leader("orders", 0)
	if out, err := qdisc(leader, "add", "tbf", "rate", "200kbit", "burst", "16kb", "latency", "200ms"); err != nil {
		t.Skipf("skipped: no token bucket filter here: %v: %s", err, out)
	}
	time.Sleep(4 * time.Second)
	if out, err := qdisc(leader, "show"); err != nil || strings.Contains(out, "overlimits 0 ") {
		t.Errorf("the link was not throttled: %v: %s", err, out)
	}
	_, err := qdisc(leader, "del")
	harness.Must(t, err)
	tr.Heals()
	tr.Judge()
	c.StopAll()
}
