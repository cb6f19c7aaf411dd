package cluster

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// One replica is away while batches larger than a NATS message are written, and catches up.
func TestByDefaultNodesUseThreePortsAndReplicateOverNATS(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const batches, batchBytes = 24, 4 << 20
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("large", 3, 3, "max.message.bytes", strconv.Itoa(2*batchBytes))
	away := c.Nodes[3]
	away.Stop()
	client := harness.NewClient(t, kgo.SeedBrokers(c.Nodes[1].Kafka), kgo.ProducerBatchMaxBytes(2*batchBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordDeliveryTimeout(harness.StillMax))
	for i := range batches {
		record := &kgo.Record{Topic: "large", Key: []byte{byte(i)}, Value: make([]byte, batchBytes)}
		if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	away.Start()
	harness.Until(t, "the replica has received every batch", func() bool {
		return away.PeerMetric("sluice_peer_received_bytes_total", `lane="bulk"`) >= batches*batchBytes
	})
	c.AwaitInSync("large", 3, 3)

	natsPorts := harness.PortsOf(c.Nodes[1].Listen, c.Nodes[2].Listen, c.Nodes[3].Listen)
	for _, m := range c.Nodes[1:] {
		harness.Until(t, m.Name()+" has two direct connections", func() bool { return m.DirectPeers() == 2 })
		m.ListensOn(m.Kafka, m.HTTP, m.Listen)
		for _, s := range m.TcpSockets() {
			if !slices.Contains(harness.PortsOf(m.Kafka, m.HTTP, m.Listen), s.Local) && !slices.Contains(natsPorts, s.Remote) {
				t.Errorf("%s has dialed port %d, want NATS ports only", m.Name(), s.Remote)
			}
		}
		if log, err := os.ReadFile(m.Stderr()); err != nil || strings.Contains(string(log), "Slow Consumer") {
			t.Errorf("%s: NATS found a slow consumer, or the log is unreadable (%v):\n%s", m.Name(), err, harness.LastLines(m.Stderr(), 20))
		}
	}
	c.StopAll()
}

func TestNodesWithAndWithoutDirectConnectionsFormOneCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	fixed, free, plain := c.Nodes[1], c.Nodes[2], c.Nodes[3]
	fixed.Args = append(fixed.Args, "--cluster-direct", "6223")
	plain.Args = append(plain.Args, "--cluster-direct", "off")
	free.Wrap = []string{"env", "SLUICE_CLUSTER_DIRECT=any"}
	c.StartAll()
	tr := c.Begin(harness.Choices(t, 1600), "orders", 6, 3)
	harness.Until(t, "two nodes are connected directly", func() bool { return fixed.DirectPeers() == 1 && free.DirectPeers() == 1 })
	fixed.ListensOn(fixed.Kafka, fixed.HTTP, fixed.Listen)
	plain.ListensOn(plain.Kafka, plain.HTTP, plain.Listen)
	if n := plain.DirectPeers(); n > 0 {
		t.Errorf("the node that opted out has %d direct connections", n)
	}
	free.Kill()
	tr.Heals()
	free.Start()
	tr.Flows(300)
	tr.Judge()
	c.StopAll()
}

func TestTheLoopsOfTheBrokerCanBeKilledUnderLoad(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 1601), "orders", 3, 3)
	c.Nodes[1].Do("cluster", "drain", "n2")
	for _, m := range c.Nodes[1:] {
		for _, loop := range []string{"metadata-reconciler", "reassignment", "registration", "leader-updates", "scaler", "disk-monitor"} {
			m.Do("actor", "kill", "broker/"+loop)
		}
	}
	harness.Until(t, "the drained node leads nothing", func() bool { return !slices.Contains(leaders(c, "orders", 3), c.Nodes[2]) })
	c.Create("later", 3, 3)
	tr.Flows(300)
	tr.Judge()
	c.StopAll()
}

func leaders(c *harness.Cluster, topic string, partitions int32) (all []*harness.Member) {
	for p := range partitions {
		all = append(all, c.Leader(topic, p))
	}
	return all
}
