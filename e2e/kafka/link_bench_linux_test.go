package kafka

import (
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// TestLinkBesideMirrorMaker measures, and asserts no speed. It is a test because the harness needs one.
// Both copy SLUICE_LINK_MB of 1 kB records from Kafka into a new sluice node.
func TestLinkBesideMirrorMaker(t *testing.T) {
	megabytes, _ := strconv.Atoi(os.Getenv("SLUICE_LINK_MB"))
	if megabytes == 0 {
		t.Skip("skipped: a benchmark; SLUICE_LINK_MB=2000 runs it")
	}
	j := &harness.Java{T: t, Jars: harness.JavaJars(t), Served: harness.Served{Dir: harness.WorkDir(t)}}
	t.Setenv("_JAVA_OPTIONS", "-XX:TieredStopAtLevel=4 -Xmx1g")
	old, records := siteAt(t, peers.Start(t, "kafka").Values["plaintext"]), int64(megabytes)*1000
	old.create("bulk", 6)
	producer, value := old.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10), kgo.ProducerLinger(5*time.Millisecond)), make([]byte, 1000)
	_, _ = rand.Read(value)
	for i := range records {
		producer.Produce(t.Context(), &kgo.Record{Topic: "bulk", Partition: int32(i % 6), Value: value}, nil)
	}
	harness.Must(t, producer.Flush(t.Context()))
	syscall.Sync()

	here := newSite(t)
	here.sluice(0, "was created", "link create old --topics bulk --from "+old.addr)
	linkRate, linkCPU := catchUp(here, "link", records)
	followingLag(old, here)
	here.node.Stop()
	harness.Must(t, os.RemoveAll(here.node.Data()))

	here = newSite(t)
	config := map[string]string{
		"clusters": "a, b", "a.bootstrap.servers": old.addr, "b.bootstrap.servers": here.addr, "a->b.enabled": "true", "a->b.topics": "bulk", "tasks.max": "2",
		"replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy", "emit.heartbeats.enabled": "false", "emit.checkpoints.enabled": "false",
		"sync.topic.acls.enabled": "false", "plugin.discovery": "service_load", "replication.factor": "1", "offset.lag.max": "10000",
		"b.producer.batch.size": "524288", "b.producer.linger.ms": "20", "b.producer.max.request.size": "4194304", "b.producer.send.buffer.bytes": "-1",
		"a.consumer.receive.buffer.bytes": "-1", "a.consumer.max.poll.records": "5000",
	}
	for _, kept := range []string{"checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage", "config.storage"} {
		config[kept+".replication.factor"] = "1"
	}
	maker := j.App("apps", "org.apache.kafka.connect.mirror.MirrorMaker", j.Properties("mirror.properties", config))
	makerRate, makerCPU := catchUp(here, "MirrorMaker 2", records, maker.Process.Pid)
	harness.Must(t, maker.Process.Kill())
	t.Logf("the link has %.1f times the rate, at %.2f of the CPU", linkRate/makerRate, linkCPU/makerCPU)

	old.create("wide", 1000)
	for index := range int32(1000) {
		producer.Produce(t.Context(), &kgo.Record{Topic: "wide", Partition: index, Value: value}, nil)
	}
	harness.Must(t, producer.Flush(t.Context()))
	cluster := harness.NewCluster(t, harness.ClusterSettings{})
	cluster.Nodes[1].Do("link", "create", "old", "--topics", "wide", "--from", old.addr)
	wide := siteAt(t, cluster.Nodes[1].Kafka)
	harness.Until(t, "all is copied", func() bool { time.Sleep(time.Second); return recordsIn(wide, "wide") == 1000 })
	began := time.Now()
	cluster.Nodes[1].Do("link", "promote", "old")
	t.Logf("promote of 1,000 partitions with three replicas: %.1f s", time.Since(began).Seconds())
}

func recordsIn(s *site, topic string) (sum int64) {
	ends, _ := s.admin.ListEndOffsets(s.t.Context(), topic) // it may not exist yet
	ends.Each(func(o kadm.ListedOffset) { sum += max(o.Offset, 0) })
	return sum
}

// catchUp returns MB/s, and CPU seconds per GB of the target and of pids. The first quarter is for warming up.
func catchUp(to *site, name string, records int64, pids ...int) (rate, cpu float64) {
	reach := func(want int64) (have int64, at time.Time, seconds float64) {
		for ; have < want; time.Sleep(20 * time.Millisecond) { // the test's timeout bounds it
			have, at = recordsIn(to, "bulk"), time.Now()
		}
		for _, pid := range append(pids, to.node.Run.Cmd.Process.Pid) {
			seconds += (&harness.BenchNode{B: to.t, PID: pid}).CPUSeconds()
		}
		return have, at, seconds
	}
	from, began, cpuBefore := reach(records / 4)
	_, ended, cpuAfter := reach(records)
	megabytes := float64(records-from) / 1000
	rate, cpu = megabytes/ended.Sub(began).Seconds(), (cpuAfter-cpuBefore)/megabytes*1000
	to.t.Logf("%s: %.0f MB at %.0f MB/s, %.2f CPU s/GB", name, megabytes, rate, cpu)
	return rate, cpu
}

// followingLag is from the start of a produce at the source until a consumer of the mirror has the record.
func followingLag(old, here *site) {
	producer := old.client()
	first := kgo.NewOffset().At(old.produce(producer, "bulk", "first"))
	consumer := here.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"bulk": {0: first}}))
	consumer.PollRecords(old.t.Context(), 1)
	var lags []time.Duration
	for i := range 200 {
		began := time.Now()
		old.produce(producer, "bulk", fmt.Sprint(i))
		harness.Must(old.t, consumer.PollRecords(old.t.Context(), 1).Err())
		lags = append(lags, time.Since(began))
	}
	slices.Sort(lags)
	old.t.Logf("following: median %v, longest %v", lags[100].Round(time.Millisecond), lags[199].Round(time.Millisecond))
}
