package e2e

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// tcpSocket is a TCP socket of a process.
type tcpSocket struct {
	local, remote int // ports
	listening     bool
}

// tcpSockets reads the node's sockets from /proc.
func (m *member) tcpSockets() (all []tcpSocket) {
	t := m.c.t
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("skipped: sockets are read from /proc")
	}
	proc := fmt.Sprintf("/proc/%d", m.is().cmd.Process.Pid)
	fds, _ := filepath.Glob(proc + "/fd/*")
	own := map[string]bool{}
	for _, fd := range fds {
		target, _ := os.Readlink(fd) // it may have been closed
		own[target] = true
	}
	port := func(addr string) int {
		n, err := strconv.ParseUint(addr[strings.IndexByte(addr, ':')+1:], 16, 16)
		if err != nil {
			t.Fatal(err)
		}
		return int(n)
	}
	for _, table := range []string{"/net/tcp", "/net/tcp6"} {
		text, _ := os.ReadFile(proc + table) // IPv6 may be off
		for line := range strings.Lines(string(text)) {
			if f := strings.Fields(line); len(f) > 9 && own["socket:["+f[9]+"]"] {
				all = append(all, tcpSocket{port(f[1]), port(f[2]), f[3] == "0A"})
			}
		}
	}
	return all
}

// listensOn fails unless the node listens on the ports of these addresses and no others.
func (m *member) listensOn(addrs ...string) {
	m.c.t.Helper()
	got := map[int]bool{}
	for _, s := range m.tcpSockets() {
		if s.listening {
			got[s.local] = true
		}
	}
	if got, want := slices.Sorted(maps.Keys(got)), portsOf(addrs...); !slices.Equal(got, want) {
		m.c.t.Errorf("%s listens on %v, want %v", m.name(), got, want)
	}
}

func portsOf(addrs ...string) (ports []int) {
	for _, addr := range addrs {
		_, text, _ := net.SplitHostPort(addr)
		port, _ := strconv.Atoi(text)
		ports = append(ports, port)
	}
	slices.Sort(ports)
	return ports
}

// peerMetric sums the node's samples of a metric that have the label.
func (m *member) peerMetric(name, label string) (sum float64) {
	for line := range strings.Lines(m.is().get("/metrics")) {
		if strings.HasPrefix(line, name+"{") && strings.Contains(line, label) {
			value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			sum += value
		}
	}
	return sum
}

// directPeers is to how many nodes this one has a direct connection.
func (m *member) directPeers() int { return int(m.peerMetric("sluice_peer_line", "")) }

// One replica is away while batches larger than a NATS message are written, and catches up.
func TestByDefaultNodesUseThreePortsAndReplicateOverNATS(t *testing.T) {
	long(t)
	t.Parallel()
	const batches, batchBytes = 24, 4 << 20
	c := newCluster(t, clusterSettings{})
	c.create("large", 3, 3, "max.message.bytes", strconv.Itoa(2*batchBytes))
	away := c.nodes[3]
	away.stop()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[1].kafka), kgo.ProducerBatchMaxBytes(2*batchBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordDeliveryTimeout(stillMax))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i := range batches {
		record := &kgo.Record{Topic: "large", Key: []byte{byte(i)}, Value: make([]byte, batchBytes)}
		if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	away.start()
	until(t, "the replica has received every batch", func() bool {
		return away.peerMetric("sluice_peer_received_bytes_total", `lane="bulk"`) >= batches*batchBytes
	})
	c.awaitInSync("large", 3, 3)

	natsPorts := portsOf(c.nodes[1].listen, c.nodes[2].listen, c.nodes[3].listen)
	for _, m := range c.nodes[1:] {
		m.listensOn(m.kafka, m.http, m.listen)
		for _, s := range m.tcpSockets() {
			if !slices.Contains(portsOf(m.kafka, m.http, m.listen), s.local) && !slices.Contains(natsPorts, s.remote) {
				t.Errorf("%s has dialed port %d, want NATS ports only", m.name(), s.remote)
			}
		}
		if n := m.directPeers(); n > 0 {
			t.Errorf("%s has %d direct connections", m.name(), n)
		}
		if log, err := os.ReadFile(m.stderr()); err != nil || strings.Contains(string(log), "Slow Consumer") {
			t.Errorf("%s: NATS found a slow consumer, or the log is unreadable (%v):\n%s", m.name(), err, lastLines(m.stderr(), 20))
		}
	}
	c.stopAll()
}

func TestNodesWithAndWithoutDirectConnectionsFormOneCluster(t *testing.T) {
	long(t)
	t.Parallel()
	c := prepareCluster(t, clusterSettings{})
	fixed, free, plain := c.nodes[1], c.nodes[2], c.nodes[3]
	direct := freeAddr(t)
	fixed.args = append(fixed.args, "--cluster-lines", strconv.Itoa(portsOf(direct)[0]))
	free.wrap = []string{"env", "SLUICE_CLUSTER_LINES=any"}
	c.startAll()
	tr := c.begin(choices(t, 1600), "orders", 6, 3)
	until(t, "the two nodes that opted in are connected", func() bool { return fixed.directPeers() == 1 && free.directPeers() == 1 })
	fixed.listensOn(fixed.kafka, fixed.http, fixed.listen, direct)
	plain.listensOn(plain.kafka, plain.http, plain.listen)
	if n := plain.directPeers(); n > 0 {
		t.Errorf("the node with defaults has %d direct connections", n)
	}
	free.kill()
	tr.heals()
	free.start()
	tr.flows(300)
	tr.judge()
	c.stopAll()
}

func TestTheLoopsOfTheBrokerCanBeKilledUnderLoad(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 1601), "orders", 3, 3)
	c.nodes[1].do("cluster", "drain", "n2")
	for _, m := range c.nodes[1:] {
		for _, loop := range []string{"metadata-reconciler", "reassignment", "registration", "leader-updates", "scaler", "disk-monitor"} {
			m.do("actor", "kill", "broker/"+loop)
		}
	}
	until(t, "the drained node leads nothing", func() bool { return !slices.Contains(c.leaders("orders", 3), c.nodes[2]) })
	c.create("later", 3, 3)
	tr.flows(300)
	tr.judge()
	c.stopAll()
}

func (c *cluster) leaders(topic string, partitions int32) (all []*member) {
	for p := range partitions {
		all = append(all, c.leader(topic, p))
	}
	return all
}
