package cluster

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/internal/tierstore/stores"
	"github.com/sluicehq/sluice/persistence/record"
)

// With SLUICE_TIER_BENCH=s3, hdfs or file, -v prints the figures of docs/benchmarks.md. No time is asserted.
func TestTierBenchmark(t *testing.T) {
	open := map[string]func(*testing.T) tierStore{"s3": s3Store, "hdfs": hdfsStore, "file": directoryStore}[os.Getenv("SLUICE_TIER_BENCH")]
	if open == nil {
		t.Skip("skipped: a benchmark; set SLUICE_TIER_BENCH to s3, hdfs or file")
	}
	store, size := open(t), tierBytes()/10
	start := func(t *testing.T, nodes int) *harness.Cluster {
		c := store.cluster(t, nodes)
		c.StartAll()
		return c
	}
	t.Run("throughput", func(t *testing.T) { benchTierThroughput(start(t, 1), store, size) })
	t.Run("producer", func(t *testing.T) { benchTierProducer(t, size) })
	t.Run("move", func(t *testing.T) { benchTierMove(start(t, 2), size) })
	t.Run("idle", func(t *testing.T) { benchTierIdle(start(t, 1), 10_000) })
}

func tieredLoad(c *harness.Cluster, topic string) *bulkLoad {
	c.Create(topic, 1, 1, "remote.storage.enable", "true", "local.retention.bytes", "32000000")
	return newBulkLoad(c, topic, 1)
}

// measurer returns a function that logs the speed of do, and the node's CPU until settle has returned.
func measurer(m *harness.Member, size int) func(what string, do, settle func()) {
	return func(what string, do, settle func()) {
		node := &harness.BenchNode{B: m.C.T, PID: m.Is().Cmd.Process.Pid}
		began, cpu := time.Now(), node.CPUSeconds()
		do()
		took := time.Since(began)
		settle()
		m.C.T.Logf("%s: %.0f MB/s, %.2f CPU s/GB in the node", what, float64(size)/1e6/took.Seconds(), (node.CPUSeconds()-cpu)*1e9/float64(size))
	}
}

// discardingStore is the real S3 store, except that a proxy takes the objects and keeps only their footers.
func discardingStore(t *testing.T) tierStore {
	peer := *peers.StartS3(t)
	target, err := url.Parse(peer.Endpoint)
	harness.Must(t, err)
	real := httputil.NewSingleHostReverseProxy(target)
	var tails sync.Map
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch object := strings.HasSuffix(r.URL.Path, ".records"); {
		case object && r.Method == http.MethodPut:
			var body io.Reader = r.Body
			size, buf := r.ContentLength, make([]byte, 256<<10)
			if _, err := fmt.Sscan(r.Header.Get("X-Amz-Decoded-Content-Length"), &size); err == nil {
				body = httputil.NewChunkedReader(body)
			}
			// The node notices what goes wrong here, when it reads the footer back.
			_, _ = io.CopyBuffer(struct{ io.Writer }{io.Discard}, io.LimitReader(body, size-4096), buf)
			tail, _ := io.ReadAll(body)
			tails.Store(r.URL.Path, tail)
		case object && r.Method == http.MethodGet:
			var first, last int
			_, _ = fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &first, &last)
			r.Header.Set("Range", fmt.Sprintf("bytes=-%d", last-first+1))
			tail, _ := tails.Load(r.URL.Path)
			http.ServeContent(w, r, "", time.Now(), bytes.NewReader(tail.([]byte)))
		default:
			real.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	peer.Endpoint = proxy.URL
	return tierStore{url: "s3://" + peer.Bucket + "/discarded", env: append(peer.Env(), "HADOOP_CONF_DIR="+t.TempDir())}
}

// benchTierProducer leaves the store's own CPU and disk aside.
func benchTierProducer(t *testing.T, size int) {
	c := discardingStore(t).cluster(t, 1)
	c.StartAll()
	measure := measurer(c.Nodes[1], size)
	for round := range 5 {
		plain, load := newBulkLoad(c, fmt.Sprint("plain", round), 1), tieredLoad(c, fmt.Sprint("tiered", round))
		c.Create(plain.topic, 1, 1)
		measure("produce without tiering", func() { plain.write(size, nil) }, func() {})
		c.Nodes[1].Do("topic", "delete", plain.topic, "--yes")
		time.Sleep(time.Second) // both begin with the other's disk and memory released
		measure("produce with tiering", func() { load.write(size, nil) }, func() {
			t.Logf("%.0f MB are not uploaded yet", harness.SumOfMetric(c.Nodes[1].Is(), "sluice_topic_upload_lag_bytes")/1e6)
			load.awaitEvicted()
		})
		c.Nodes[1].Do("topic", "delete", load.topic, "--yes")
		time.Sleep(time.Second)
	}
}

// fetchBare reads the topic as download reads objects: into one buffer, and without looking at the records.
func (l *bulkLoad) fetchBare() {
	conn, err := net.Dial("tcp", l.Nodes[1].Kafka)
	harness.Must(l.T, err)
	defer func() { _ = conn.Close() }()
	req, want, buf := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition(), make([]byte, 2<<20)
	req.Version, req.MinBytes, req.MaxWaitMillis, want.PartitionMaxBytes = 11, 1, 500, 1<<20
	for want.FetchOffset < int64(l.sent) {
		req.Topics = []kmsg.FetchRequestTopic{{Topic: l.topic, Partitions: []kmsg.FetchRequestTopicPartition{want}}}
		_, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0))
		harness.Must(l.T, err)
		_, err = io.ReadFull(conn, buf[:4])
		harness.Must(l.T, err)
		n, err := io.ReadFull(conn, buf[:binary.BigEndian.Uint32(buf)])
		harness.Must(l.T, err)
		resp := kmsg.FetchResponse{Version: req.Version}
		harness.Must(l.T, resp.ReadFrom(buf[4:n]))
		got := resp.Topics[0].Partitions[0]
		harness.Must(l.T, kerr.ErrorForCode(got.ErrorCode))
		for rest := got.RecordBatches; len(rest) > 0; rest = rest[record.Batch(rest).Size():] {
			want.FetchOffset = int64(record.Batch(rest).LastOffset()) + 1
		}
	}
}

func benchTierThroughput(c *harness.Cluster, store tierStore, size int) {
	t, n1 := c.T, c.Nodes[1]
	node := func() *harness.BenchNode { return &harness.BenchNode{B: t, PID: n1.Is().Cmd.Process.Pid} }
	measure := measurer(n1, size)
	for _, variable := range store.env {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	bare, err := stores.Open(store.url, kerberos.Config{})
	harness.Must(t, err)
	defer bare.Close()
	for round := range 3 {
		plain, load := newBulkLoad(c, fmt.Sprint("plain", round), 1), tieredLoad(c, fmt.Sprint("tiered", round))
		c.Create(plain.topic, 1, 1)
		measure("produce without tiering", func() { plain.write(size, nil) }, func() {})
		measure("produce with tiering", func() { load.write(size, nil) }, load.awaitEvicted)
		n1.Stop()
		n1.Start()
		measure("read with a bare client", func() { download(t, bare, "") }, func() {})
		measure("consume from the tier", load.check, func() {})
		measure("fetch from the tier with a bare client", load.fetchBare, func() {})
		var peakKiB float64
		node().Proc("status", "VmHWM:", &peakKiB)
		t.Logf("the node's peak: %.0f MiB resident", peakKiB/1024)
		measure("consume without tiering", plain.check, func() {})
		n1.Do("topic", "delete", plain.topic, load.topic, "--yes")
		harness.Until(t, "the store is empty", func() bool { return len(store.files()) == 0 })
	}
}

// download reads each object below dir with one request, one after the other.
func download(t *testing.T, store tierstore.Store, dir string) {
	files, err := store.List(t.Context(), dir)
	harness.Must(t, err)
	buf := make([]byte, 1<<20)
	for _, f := range files {
		if name := dir + "/" + f.Name; f.Dir {
			download(t, store, name)
		} else if strings.HasSuffix(name, ".records") {
			r, err := store.Open(t.Context(), name, 0, f.Size)
			harness.Must(t, err)
			for left := f.Size; left > 0; left -= int64(len(buf)) {
				_, err := io.ReadFull(r, buf[:min(left, int64(len(buf)))])
				harness.Must(t, err)
			}
			harness.Must(t, r.Close())
		}
	}
}

func benchTierMove(c *harness.Cluster, size int) {
	load := tieredLoad(c, "orders")
	for round := 1; round <= 10; round++ {
		load.write(size, nil)
		load.awaitEvicted()
		for move := 0; move < 3 && (round == 1 || round == 10); move++ {
			to, began := c.Others(c.Leader("orders", 0))[0], time.Now()
			to.Do("cluster", "move", "orders/0", "--to", to.Name())
			harness.Until(c.T, "the partition has moved", func() bool { return c.Leader("orders", 0) == to })
			c.AwaitInSync("orders", 1, 1)
			c.T.Logf("move at %.1f GB: %.2f s", float64(round*size)/1e9, time.Since(began).Seconds())
		}
	}
}

func benchTierIdle(c *harness.Cluster, partitions int32) {
	t, n1 := c.T, c.Nodes[1]
	c.Create("idle", partitions, 1, "remote.storage.enable", "true", "local.retention.bytes", "0")
	var records []*kgo.Record
	for p := range partitions {
		records = append(records, &kgo.Record{Topic: "idle", Partition: p})
	}
	client := c.NewClient(kgo.ProduceRequestTimeout(time.Minute), kgo.MetadataMaxAge(time.Minute))
	harness.Must(t, client.ProduceSync(t.Context(), records...).FirstErr())
	client.Close()
	c.Client().Close()
	awaitTier(t, n1.Kafka, "idle", "is uploaded", func(u tierstore.Usage, end int64) bool { return u.LocalStart == end })
	time.Sleep(5 * time.Second)
	node := &harness.BenchNode{B: t, PID: n1.Is().Cmd.Process.Pid}
	// Each partition sweeps a minute after its election, which falls into the first of these periods.
	for range 2 {
		requests, cpu := harness.SumOfMetric(n1.Is(), "sluice_tier_requests_total"), node.CPUSeconds()
		time.Sleep(idleFor)
		cores := (node.CPUSeconds() - cpu) / idleFor.Seconds()
		t.Logf("%d partitions: %.0f requests so far, then %.0f in %v, at %.3f cores", partitions, requests,
			harness.SumOfMetric(n1.Is(), "sluice_tier_requests_total")-requests, idleFor, cores)
	}
}
