package cluster

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// catalogueCgroup runs a node in a new cgroup (v1) below the test's own, and returns its directory.
func catalogueCgroup(m *harness.Member, controller string) string {
	t := m.C.T
	t.Helper()
	own, _ := os.ReadFile("/proc/self/cgroup") // only Linux has it
	match := regexp.MustCompile(`(?m)^\d+:` + controller + `:(.*)$`).FindSubmatch(own)
	if match == nil {
		t.Skipf("skipped: no %s controller of cgroup v1", controller)
	}
	dir, err := os.MkdirTemp(filepath.Join("/sys/fs/cgroup", controller, string(match[1])), "sluice-e2e-")
	if err != nil {
		t.Skipf("skipped: cannot create a cgroup: %v", err)
	}
	t.Cleanup(func() { harness.Until(t, "the cgroup can be removed", func() bool { return os.Remove(dir) == nil }) })
	m.Wrap = []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, dir}
	return dir
}

// catalogueFlood opens connections that send request and never read.
func catalogueFlood(t *testing.T, addr string, count int, request []byte) (closeAll func()) {
	t.Helper()
	var conns []net.Conn
	closeAll = func() {
		for _, conn := range conns {
			_ = conn.Close()
		}
	}
	t.Cleanup(closeAll)
	for range count {
		conn, err := net.DialTimeout("tcp", addr, harness.StillMax)
		harness.Must(t, err)
		conns = append(conns, conn)
		_, _ = conn.Write(request) // the node may refuse the connection
	}
	return closeAll
}

// The consumers ask for 60 times the memory that the node has.
func TestCatalogueStalledConsumersUnderAMemoryLimit(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	const limitBytes, consumers, fetchBytes = 256 << 20, 1000, 16 << 20
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})
	m := c.Nodes[1]
	cgroup := catalogueCgroup(m, "memory")
	harness.WriteFile(t, filepath.Join(cgroup, "memory.limit_in_bytes"), strconv.Itoa(limitBytes))
	m.Start()
	c.Create(harness.ScrubTopic, 1, 1)
	harness.ScrubProduce(t, c.Seeds(), 40, fetchBytes/32)
	tr := c.Begin(harness.Choices(t, 2720), "orders", 3, 1)

	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.MaxBytes, fetch.SessionEpoch = 11, fetchBytes, -1
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = fetchBytes
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: harness.ScrubTopic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	closeAll := catalogueFlood(t, m.Kafka, consumers, kmsg.NewRequestFormatter().AppendRequest(nil, fetch, 1))
	harness.Until(t, "the node drops stalled responses from memory", func() bool {
		return catalogueExited(m.Is()) || harness.SumOfMetric(m.Is(), "sluice_memory_spills_total{") > 0
	})
	if catalogueExited(m.Is()) {
		t.Fatalf("the node ended: %v", m.Is().Err)
	}
	tr.Flows(2000)
	harness.ScrubConsume(t, c.Seeds(), 40, fetchBytes/32)
	closeAll()
	tr.Judge()
	m.Stop()
}

func TestCatalogueConnectionsBeyondTheDescriptorLimit(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	if _, err := exec.LookPath("prlimit"); err != nil {
		t.Skip("skipped: no prlimit (of util-linux)")
	}
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})
	m := c.Nodes[1]
	m.Wrap = []string{"prlimit", "--nofile=64:64"}
	m.Start()
	c.Create("orders", 1, 1, "segment.ms", "500")
	tr := c.WriteTo(harness.Choices(t, 2721), "orders", 1, 1)
	closeKafka, closeHTTP := catalogueFlood(t, m.Kafka, 100, nil), catalogueFlood(t, m.HTTP, 100, nil)
	harness.Until(t, "the node names the limit", func() bool { return m.Is().Said("ulimit") > 0 })
	tr.Flows(3000) // the store opens new segments meanwhile
	closeKafka()
	closeHTTP()
	m.Is().UntilReady()
	tr.Judge()
	m.Stop()
}

// Go aborts a process that cannot start a thread, so the node may end at any point.
func TestCatalogueThreadLimit(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})
	m := c.Nodes[1]
	limit := filepath.Join(catalogueCgroup(m, "pids"), "pids.max")
	m.Start()
	tr := c.Begin(harness.Choices(t, 2722), "orders", 3, 1)
	aborts := 0
	for _, threads := range []int{3, 5, 7, 9, 11} {
		m.Kill()
		harness.WriteFile(t, limit, strconv.Itoa(threads))
		n, acked := m.Begin(), tr.Load.Acked()
		harness.Until(t, "the node serves or has ended", func() bool { return catalogueExited(n) || tr.Load.Acked() > acked+300 })
		if catalogueExited(n) {
			aborts++
		}
	}
	if aborts == 0 {
		t.Error("the limit never stopped the node")
	}
	m.Kill()
	harness.WriteFile(t, limit, "max")
	m.Start()
	tr.Heals()
	tr.Judge()
	m.Stop()
}

// A node watches free bytes only, so a file that it cannot create is a failed write.
func TestCatalogueVolumeWithoutInodes(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 1})
	m := c.Nodes[1]
	harness.Small(t, m.Data, "512m,nr_inodes=200")
	m.Start()
	c.Create("orders", 3, 1, "segment.ms", "500")
	tr := c.WriteTo(harness.Choices(t, 2723), "orders", 3, 1)
	hoard := filepath.Join(m.Data, "hoard")
	harness.Must(t, os.Mkdir(hoard, 0o700))
	n := m.Is()
	harness.Until(t, "the node exits", func() bool {
		for err := error(nil); !errors.Is(err, syscall.ENOSPC); { // also the inodes that the node frees
			harness.Must(t, err)
			_, err = os.MkdirTemp(hoard, "")
		}
		return catalogueExited(n)
	})
	catalogueMustReportDiskError(n, "no space left")
	harness.Must(t, os.RemoveAll(hoard))
	m.Start()
	tr.Heals()
	tr.Judge()
	m.Stop()
}
