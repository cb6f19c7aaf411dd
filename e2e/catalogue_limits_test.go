package e2e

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

	"github.com/sluicehq/sluice/e2e/tier"
)

// catalogueCgroup runs a node in a new cgroup (v1) below the test's own, and returns its directory.
func catalogueCgroup(m *member, controller string) string {
	t := m.c.t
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
	t.Cleanup(func() { until(t, "the cgroup can be removed", func() bool { return os.Remove(dir) == nil }) })
	m.wrap = []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, dir}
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
		conn, err := net.DialTimeout("tcp", addr, stillMax)
		mustSucceed(t, err)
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
	c := prepareCluster(t, clusterSettings{nodes: 1})
	m := c.nodes[1]
	cgroup := catalogueCgroup(m, "memory")
	putFile(t, filepath.Join(cgroup, "memory.limit_in_bytes"), strconv.Itoa(limitBytes))
	m.start()
	c.create(scrubTopic, 1, 1)
	scrubProduce(t, c.seeds(), 40, fetchBytes/32)
	tr := c.begin(choices(t, 2720), "orders", 3, 1)

	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.MaxBytes, fetch.SessionEpoch = 11, fetchBytes, -1
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = fetchBytes
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: scrubTopic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	closeAll := catalogueFlood(t, m.kafka, consumers, kmsg.NewRequestFormatter().AppendRequest(nil, fetch, 1))
	until(t, "the node drops stalled responses from memory", func() bool {
		return catalogueExited(m.is()) || sumOfMetric(m.is(), "sluice_memory_spills_total{") > 0
	})
	if catalogueExited(m.is()) {
		t.Fatalf("the node ended: %v", m.is().err)
	}
	tr.flows(2000)
	scrubConsume(t, c.seeds(), 40, fetchBytes/32)
	closeAll()
	tr.judge()
	m.stop()
}

func TestCatalogueConnectionsBeyondTheDescriptorLimit(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	if _, err := exec.LookPath("prlimit"); err != nil {
		t.Skip("skipped: no prlimit (of util-linux)")
	}
	c := prepareCluster(t, clusterSettings{nodes: 1})
	m := c.nodes[1]
	m.wrap = []string{"prlimit", "--nofile=64:64"}
	m.start()
	c.create("orders", 1, 1, "segment.ms", "500")
	tr := c.writeTo(choices(t, 2721), "orders", 1, 1)
	closeKafka, closeHTTP := catalogueFlood(t, m.kafka, 100, nil), catalogueFlood(t, m.http, 100, nil)
	until(t, "the node names the limit", func() bool { return m.is().said("ulimit") > 0 })
	tr.flows(3000) // the store opens new segments meanwhile
	closeKafka()
	closeHTTP()
	m.is().untilReady()
	tr.judge()
	m.stop()
}

// Go aborts a process that cannot start a thread, so the node may end at any point.
func TestCatalogueThreadLimit(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := prepareCluster(t, clusterSettings{nodes: 1})
	m := c.nodes[1]
	limit := filepath.Join(catalogueCgroup(m, "pids"), "pids.max")
	m.start()
	tr := c.begin(choices(t, 2722), "orders", 3, 1)
	aborts := 0
	for _, threads := range []int{3, 5, 7, 9, 11} {
		m.kill()
		putFile(t, limit, strconv.Itoa(threads))
		n, acked := m.begin(), tr.load.Acked()
		until(t, "the node serves or has ended", func() bool { return catalogueExited(n) || tr.load.Acked() > acked+300 })
		if catalogueExited(n) {
			aborts++
		}
	}
	if aborts == 0 {
		t.Error("the limit never stopped the node")
	}
	m.kill()
	putFile(t, limit, "max")
	m.start()
	tr.heals()
	tr.judge()
	m.stop()
}

// A node watches free bytes only, so a file that it cannot create is a failed write.
func TestCatalogueVolumeWithoutInodes(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := prepareCluster(t, clusterSettings{nodes: 1})
	m := c.nodes[1]
	small(t, m.data, "512m,nr_inodes=200")
	m.start()
	c.create("orders", 3, 1, "segment.ms", "500")
	tr := c.writeTo(choices(t, 2723), "orders", 3, 1)
	hoard := filepath.Join(m.data, "hoard")
	mustSucceed(t, os.Mkdir(hoard, 0o700))
	n := m.is()
	until(t, "the node exits", func() bool {
		for err := error(nil); !errors.Is(err, syscall.ENOSPC); { // also the inodes that the node frees
			mustSucceed(t, err)
			_, err = os.MkdirTemp(hoard, "")
		}
		return catalogueExited(n)
	})
	catalogueMustBlameDisk(n, "no space left")
	mustSucceed(t, os.RemoveAll(hoard))
	m.start()
	tr.heals()
	tr.judge()
	m.stop()
}
