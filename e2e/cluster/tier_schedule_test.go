package cluster

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// fakeS3Node sets the environment, so its tests are not parallel.
func fakeS3Node(t *testing.T, fault s3test.Fault, args ...string) (*tieredNode, *s3test.Server) {
	server := s3test.Start(t)
	server.Use(t)
	server.SetFault(fault)
	return newTieredNode(t, tierStore{url: "s3://" + s3test.Bucket + "/t"}, append(args, "--tier-interval", "1s")...), server
}

func (n *tieredNode) produceToEach(topic string, partitions int) {
	client := n.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	var records []*kgo.Record
	for index := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: topic, Partition: index, Value: []byte("x")})
	}
	harness.Must(n.T, client.ProduceSync(n.T.Context(), records...).FirstErr())
}

// objectsEndingAt counts the objects whose last record has an offset.
func objectsEndingAt(server *s3test.Server, offset int) (count int) {
	for key := range server.Objects("") {
		if strings.HasSuffix(key, fmt.Sprintf("-%d.records", offset)) {
			count++
		}
	}
	return count
}

var partitionPrefix = regexp.MustCompile(`/[0-9a-f]{32}/\d+/$`)

func listsPartition(r *http.Request) bool {
	return partitionPrefix.MatchString(r.URL.Query().Get("prefix"))
}

// restartWith restarts a node with so many tiered partitions, and as many with a backup, against a
// store with a fault. It logs when a new record of each is uploaded.
func restartWith(t *testing.T, partitions int, fault s3test.Fault) {
	n, server := fakeS3Node(t, nil, "--tier-backup")
	n.topic(0, "", "create", "tiered", "--partitions", strconv.Itoa(partitions), "-c", "remote.storage.enable=true")
	n.CreateTopic("plain", int32(partitions))
	n.produceToEach("tiered", partitions)
	n.produceToEach("plain", partitions)
	harness.Until(t, "the first records are uploaded", func() bool { return objectsEndingAt(server, 0) >= 2*partitions })
	n.Stop()
	server.SetFault(fault)
	began := time.Now()
	n.Start()
	defer n.Kill()
	n.produceToEach("tiered", partitions)
	n.produceToEach("plain", partitions)
	var first sync.Once
	for deadline := began.Add(time.Minute + time.Duration(partitions)*time.Second); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		uploaded := objectsEndingAt(server, 1)
		if uploaded > 0 {
			first.Do(func() { t.Logf("the first upload comes %.1f s after the start", time.Since(began).Seconds()) })
		}
		if uploaded >= 2*partitions {
			t.Logf("all %d partitions have uploaded after %.1f s", 2*partitions, time.Since(began).Seconds())
			return
		}
	}
	t.Errorf("%d of %d partitions have uploaded", objectsEndingAt(server, 1), 2*partitions)
}

func TestTierUploadsWhileSweepsHang(t *testing.T) {
	tier.Long(t)
	restartWith(t, 20, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if listsPartition(r) {
			<-r.Context().Done()
			return
		}
		server.ServeHTTP(w, r)
	})
}

// With SLUICE_TIER_BENCH set, -v prints the figures of docs/benchmarks.md.
func TestTierRestartBenchmark(t *testing.T) {
	if os.Getenv("SLUICE_TIER_BENCH") == "" {
		t.Skip("skipped: a benchmark; set SLUICE_TIER_BENCH")
	}
	const latency, yearPages = 50 * time.Millisecond, 106
	restartWith(t, 150, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if listsPartition(r) {
			backoff.Sleep(r.Context(), (yearPages-1)*latency)
		}
		time.Sleep(latency)
		server.ServeHTTP(w, r)
	})
}

func TestTierShowsWrongCredentialsAtTheStart(t *testing.T) {
	tier.Long(t)
	n, server := fakeS3Node(t, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		s3test.Refuse(w, http.StatusForbidden, "InvalidAccessKeyId")
	})
	n.awaitWarning("stalled checking access")
	harness.ExpectExit(t, 1, "check the credentials", "health", "--server", n.Data())
	if !strings.Contains(n.Messages(), "InvalidAccessKeyId") {
		t.Error("the log does not have the store's error")
	}
	n.CreateTopic("plain", 1)
	n.produce("plain", 1)
	server.SetFault(nil)
	harness.Until(t, "the node has recovered", func() bool { return !strings.Contains(n.Run.Get("/api/v1/status"), "InvalidAccessKeyId") })
}

func TestTierLagOutlastsACrashAndALeaderChange(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const metric = "sluice_tier_upload_lag_seconds"
	store := directoryStore(t)
	c := store.cluster(t, 3)
	c.StartAll()
	harness.ExpectExit(t, 0, "", "topic", "--bootstrap-server", c.Nodes[1].Kafka, "create", "orders", "--partitions", "1", "-c", "remote.storage.enable=true")
	client := harness.NewClient(t, append(harness.Patient(), kgo.SeedBrokers(c.Nodes[1].Kafka), kgo.DefaultProduceTopic("orders"))...)
	harness.Must(t, client.ProduceSync(t.Context(), kgo.StringRecord("uploaded")).FirstErr())
	harness.Until(t, "an upload", func() bool { return len(store.named(".records")) > 0 })
	store.down()
	harness.Must(t, client.ProduceSync(t.Context(), kgo.StringRecord("waits")).FirstErr())
	produced := time.Now()
	harness.Until(t, "the lag grows", anyNodeHas(c, metric, func(lag float64) bool { return lag > 3 }))
	for _, m := range c.Nodes[1:] {
		m.Kill()
	}
	c.StartAll()
	least := time.Since(produced).Seconds() - 1
	harness.Until(t, "a new leader has a lag", anyNodeHas(c, metric, func(lag float64) bool {
		if lag > 0 && lag < least {
			t.Errorf("the lag is %.1f s, want at least %.1f", lag, least)
		}
		return lag > 0
	}))
	store.up()
	lags := anyNodeHas(c, metric, func(lag float64) bool { return lag > 0 })
	harness.Until(t, "the lag is gone", func() bool { return !lags() })
}

func TestTierTakesATimestampInTheFutureOffTheDisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newTieredNode(t, directoryStore(t), "--tier-interval", "1s")
	n.epoch = time.Now().Add(50 * time.Minute)
	topics := map[string][]string{
		"local":   {"-c", "retention.ms=-1", "-c", "local.retention.ms=1000"},
		"total":   {"-c", "retention.ms=1000"},
		"delayed": {"-c", "local.retention.ms=1000", "-c", "remote.copy.lag.ms=500", "-c", "remote.copy.lag.bytes=-1"},
	}
	for name, configs := range topics {
		n.topic(0, "", append([]string{"create", name, "--partitions", "1", "-c", "remote.storage.enable=true"}, configs...)...)
		n.produce(name, 2)
	}
	for name := range topics {
		n.awaitLocalStart(name, 2)
		if start := n.offset(name, -2); start != 0 {
			t.Errorf("%s starts at %d, want 0: its records have not expired", name, start)
		}
	}
}
