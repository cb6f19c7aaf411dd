package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// tieredNode is a standalone node, whose topics have one partition and objects of five records.
type tieredNode struct {
	*harness.KafkaNode
	client *kgo.Client
	admin  *kadm.Client
	epoch  time.Time // of the first record
	tags   []string  // in the values of the topic "orders", by offset
}

func newTieredNode(t *testing.T, store tierStore, args ...string) *tieredNode {
	n := &tieredNode{epoch: time.Now().Add(-time.Hour)}
	n.KafkaNode = harness.NewKafkaNode(t, append([]string{"--tier", store.url, "--broker-configs", "log.retention.check.interval.ms=200"}, args...)...)
	n.client = n.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	n.admin = kadm.NewClient(n.client)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(n.Messages())
		}
	})
	return n
}

func (n *tieredNode) newClient(opts ...kgo.Opt) *kgo.Client {
	return harness.NewClient(n.T, append(append(harness.Patient(), kgo.SeedBrokers(n.Addr), kgo.RequestTimeoutOverhead(20*time.Second)), opts...)...)
}

func (n *tieredNode) topic(code int, says string, args ...string) {
	n.T.Helper()
	harness.ExpectExit(n.T, code, says, append([]string{"topic", "--bootstrap-server", n.Addr}, args...)...)
}

func (n *tieredNode) create(topic string) {
	n.topic(0, "", "create", topic, "--partitions", "1", "-c", "remote.storage.enable=true", "-c", "segment.bytes=1048576", "-c", "local.retention.bytes=1")
}

// produce writes records of 200 kB, a second apart. The third has the greatest timestamp.
func (n *tieredNode) produce(topic string, count int) {
	for i := range count {
		tag := n.Addr + "<" + strconv.Itoa(len(n.tags)) + ">"
		if topic == "orders" {
			n.tags = append(n.tags, tag)
		}
		r := &kgo.Record{Topic: topic, Value: harness.ValueOf(tag, 200_000), Timestamp: n.epoch.Add(time.Duration(i) * time.Second)}
		if i == 2 {
			r.Timestamp = n.epoch.Add(time.Minute)
		}
		harness.Must(n.T, n.client.ProduceSync(n.T.Context(), r).FirstErr())
	}
}

// offset is the answer of ListOffsets, or -100 after an error.
func (n *tieredNode) offset(topic string, timestamp int64) int64 {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}}}}
	answer, err := n.client.SeedBrokers()[0].RetriableRequest(n.T.Context(), req) // the node may have restarted
	resp, _ := answer.(*kmsg.ListOffsetsResponse)
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		return -100
	}
	return resp.Topics[0].Partitions[0].Offset
}

func (n *tieredNode) awaitLocalStart(topic string, least int64) {
	n.T.Helper()
	harness.Until(n.T, "records are evicted", func() bool { return n.offset(topic, -4) >= least })
}

func (n *tieredNode) awaitWarning(text string) {
	n.T.Helper()
	harness.Until(n.T, "the node warns of "+text, func() bool { return strings.Contains(n.Run.Get("/api/v1/status"), text) })
}

func (n *tieredNode) wantOffsets(topic string, from, to int64, opts ...kgo.Opt) {
	n.T.Helper()
	client := n.newClient(append(opts, kgo.ConsumeTopics(topic))...)
	defer client.Close()
	for from < to {
		for r := range pollOrFail(n.T, client).RecordsAll() {
			if from < to && (r.Offset != from || !strings.Contains(string(r.Value), n.tags[from])) {
				n.T.Fatalf("read %.30q at offset %d, want %q at %d", r.Value, r.Offset, n.tags[from], from)
			}
			from++
		}
	}
}

// The table is what Apache Kafka 4.4 answers.
func TestTierAnswersListOffsetsAsKafka(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	store := directoryStore(t)
	n := newTieredNode(t, store, "--tier-interval", "1h")
	row := func(state, topic string, want ...int64) {
		t.Helper()
		for i, timestamp := range []int64{-2, -4, -5, -6, -1} {
			if got := n.offset(topic, timestamp); got != want[i] {
				t.Errorf("%s: ListOffsets %d is %d, want %d", state, timestamp, got, want[i])
			}
		}
	}
	byTime := func(want map[int64]int64) {
		t.Helper()
		for timestamp, offset := range want {
			if got := n.offset("orders", timestamp); got != offset {
				t.Errorf("ListOffsets %d is %d, want %d", timestamp, got, offset)
			}
		}
	}
	n.CreateTopic("plain", 1)
	n.produce("plain", 1)
	row("not tiered", "plain", 0, 0, -1, -1, 1)

	n.create("orders")
	n.produce("orders", 23)
	n.awaitLocalStart("orders", 20)
	row("0 to 19 remote", "orders", 0, 20, 19, 20, 23)
	ms := n.epoch.UnixMilli()
	byTime(map[int64]int64{-3: 2, 0: 0, ms + 500: 1, ms + 21_000: 2, ms + 61_000: -1})

	n.topic(0, "", "trim", "orders", "--before", "7", "--yes")
	n.Kill()
	n.Start()
	n.wantOffsets("orders", 7, 23)
	row("deleted before 7", "orders", 7, 20, 19, 20, 23)
	if starts, err := n.admin.ListStartOffsets(t.Context(), "orders"); err != nil || starts["orders"][0].LeaderEpoch != 0 {
		t.Errorf("the log starts at %+v, %v; want the leader epoch of its first record, 0", starts, err)
	}
	byTime(map[int64]int64{-3: 22, 0: 7, ms + 12_000: 12, ms + 21_000: 21})
	harness.Until(t, "the first object is deleted", func() bool { return len(store.named(".records")) == 3 })

	n.topic(0, "", "alter", "orders", "-c", "remote.storage.enable=false", "-c", "remote.log.delete.on.disable=true")
	harness.Until(t, "all objects are deleted", func() bool { return len(store.named(".records")) == 0 })
	row("switched off", "orders", 20, 20, -1, -1, 23)

	n.topic(0, "", "alter", "orders", "-c", "remote.storage.enable=true")
	n.produce("orders", 3)
	n.awaitLocalStart("orders", 25)
	row("switched on again", "orders", 20, 25, 24, 25, 26)
	n.wantOffsets("orders", 20, 26)
}

func TestTierConfigsFollowKafkasRules(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	n := newTieredNode(t, store, "--flush", "os", "--tier-interval", "1h")
	n.create("orders")
	for _, config := range []string{"cleanup.policy=compact", "cleanup.policy=compact,delete", "local.retention.ms=999999999999", "local.retention.ms=-1",
		"retention.bytes=0", "remote.copy.lag.ms=999999999999", "remote.log.copy.disable=true", "remote.storage.enable=false"} {
		n.topic(1, "INVALID_CONFIG", "alter", "orders", "-c", config)
	}
	n.topic(1, "delete.on.disable", "alter", "orders", "--unset", "remote.storage.enable")
	n.topic(0, "", "create", "table", "-c", "cleanup.policy=compact")
	n.topic(1, "compacted", "alter", "table", "-c", "remote.storage.enable=true")
	for topic, config := range map[string]string{"lagging": "remote.copy.lag.ms=86400000", "frozen": "remote.log.copy.disable=true"} {
		n.topic(0, "", "create", topic, "--partitions", "1", "-c", "remote.storage.enable=true", "-c", "segment.bytes=1048576", "-c", config)
		n.produce(topic, 6)
	}

	n.produce("orders", 23)
	n.awaitLocalStart("orders", 20)
	n.topic(0, "", "alter", "orders", "-c", "retention.bytes=2500000")
	harness.Until(t, "retention by size reaches the store", func() bool { return n.offset("orders", -2) == 10 && len(store.named(".records")) == 2 })
	n.topic(0, "", "alter", "orders", "-c", "retention.ms=1000")
	harness.Until(t, "retention by age reaches the store", func() bool { return n.offset("orders", -2) == 23 && len(store.named(".records")) == 0 })
	n.topic(0, "", "alter", "lagging", "-c", "remote.copy.lag.ms=1000")
	harness.Until(t, "records past the copy lag are uploaded", func() bool { return n.offset("lagging", -5) == 4 })

	out := harness.ExpectExit(t, 78, "s3://BUCKET/PREFIX", "serve", "--data", filepath.Join(n.Dir, "other"), "--tier", "ftp://user:hunter2@127.0.0.1/x")
	if strings.Contains(out, "hunter2") {
		t.Errorf("the refusal shows the password: %s", out)
	}
	properties := filepath.Join(n.Dir, "server.properties")
	harness.WriteFile(t, properties, "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:9092\nlog.dirs="+n.Dir+"/kafka\nremote.log.storage.system.enable=true\nrsm.config.chunk.size=4\n")
	harness.ExpectExit(t, 0, "add --tier s3://", "explain", properties)
}

func TestTierIsReadByEveryKindOfReader(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := newTieredNode(t, directoryStore(t))
	n.create("orders")
	n.produce("orders", 12)
	n.awaitLocalStart("orders", 10)
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}, {Name: "share.isolation.level", Value: new("read_committed")}}}}
	_, err := req.RequestWith(t.Context(), n.client)
	harness.Must(t, err)
	conf, out := filepath.Join(n.Dir, "lake.conf"), filepath.Join(n.Dir, "lake")
	harness.WriteFile(t, conf, "a.channels = c\na.sinks = k\na.channels.c.type = topic\na.channels.c.topic = orders\na.sinks.k.channel = c\n"+
		"a.sinks.k.type = hdfs\na.sinks.k.hdfs.fileType = DataStream\na.sinks.k.hdfs.rollInterval = 1\na.sinks.k.hdfs.path = file://"+out+"\n")
	for _, read := range []func(){
		func() { n.wantOffsets("orders", 0, 12, kgo.FetchMinBytes(300_000), kgo.FetchMaxWait(time.Second)) },
		func() { n.wantOffsets("orders", 0, 12, kgo.ShareGroup("workers")) },
		func() {
			harness.Until(t, "the console shows a tiered record", func() bool { return strings.Contains(n.Run.Get("/api/v1/records?topic=orders"), `"offset":"3"`) })
		},
		func() {
			harness.ExpectExit(t, 0, "", "deploy", conf, "--server", n.Data())
			harness.Until(t, "the topic channel has delivered all", func() bool { return harness.BytesIn(out) == 12*200_001 })
		},
	} {
		n.Stop() // for an empty cache
		n.Start()
		read()
	}
}

func TestTierFailuresAreErrorsAndDoNotDelayTheTail(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	n := newTieredNode(t, store)
	n.create("orders")
	n.CreateTopic("plain", 1)
	n.produce("orders", 12)
	n.produce("plain", 1)
	n.awaitLocalStart("orders", 10)
	topics, err := n.admin.ListTopics(t.Context())
	harness.Must(t, err)
	fetch := func(names ...string) []kmsg.FetchResponseTopic {
		req := kmsg.NewPtrFetchRequest()
		req.MinBytes, req.MaxWaitMillis = 1, 60_000
		for _, name := range names {
			p := kmsg.NewFetchRequestTopicPartition()
			p.PartitionMaxBytes = 1 << 20
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: name, TopicID: topics[name].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}})
		}
		resp, err := req.RequestWith(t.Context(), n.client.SeedBrokers()[0])
		harness.Must(t, err)
		return resp.Topics
	}
	object, saved := store.named(".0-4.records")[0], filepath.Join(n.Dir, "saved")
	harness.Must(t, os.Rename(object, saved))
	var got kmsg.FetchResponseTopicPartition
	harness.Until(t, "a fetch is not empty", func() bool { // one is if the node stalls until the load is retried
		got = fetch("orders")[0].Partitions[0]
		return got.ErrorCode != 0 || len(got.RecordBatches) > 0
	})
	if err := kerr.ErrorForCode(got.ErrorCode); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("a fetch from a missing object: %v", err)
	}
	n.awaitWarning("offsets 0 to 4 of orders-0")
	other := newTieredNode(t, store)
	harness.ExpectExit(t, 1, "offsets 0 to 4 is missing", "restore", "--from-tier", "--dry-run", "--server", other.Data())

	harness.Must(t, syscall.Mkfifo(object, 0o600)) // opening it never returns
	harness.Until(t, "a read hangs", func() bool { return fetch("orders", "plain")[0].Partitions[0].ErrorCode == 0 })
	if both := fetch("orders", "plain"); len(both[0].Partitions[0].RecordBatches) > 0 || len(both[1].Partitions[0].RecordBatches) == 0 {
		t.Error("a fetch does not answer with the local partition alone")
	}
	n.produce("orders", 1)
	n.wantOffsets("orders", 10, 13, kgo.ConsumeResetOffset(kgo.NewOffset().At(10)))
	harness.Must(t, os.Rename(saved, object))

	right := n.Args
	for warning, args := range map[string][]string{"restart it with --tier": nil, "the same --tier": {"--tier", directoryStore(t).url}} {
		n.Kill() // a clean stop would upload the rest
		n.Args = args
		n.Start()
		n.produce("orders", 6)
		n.awaitWarning(warning)
		if start, local := n.offset("orders", -2), n.offset("orders", -4); start != 0 || local != 10 {
			t.Errorf("with %q the log starts at %d, and locally at %d; want 0 and 10", args, start, local)
		}
	}
	n.Stop()
	n.Args = right
	n.Start()
	n.wantOffsets("orders", 0, 25)
}

func TestJavaToolsAdministerTieredTopics(t *testing.T) {
	jars := harness.JavaJars(t)
	n := newTieredNode(t, directoryStore(t), "--tier-interval", "1h")
	j := &harness.Java{Served: harness.Served{Addr: n.Addr, Dir: n.Dir, Brokers: n.KafkaNode}, T: t, Jars: jars}
	j.Tool(harness.TopicsTool, "--create", "--topic", "orders", "--partitions", "1", "--config", "remote.storage.enable=true", "--config", "segment.bytes=1048576")
	j.Tool(harness.ConfigsTool, "--alter", "--topic", "orders", "--add-config", "local.retention.bytes=1")
	j.Has("describe", j.Tool(harness.ConfigsTool, "--describe", "--topic", "orders", "--all"), "remote.storage.enable=true", "local.retention.bytes=1 ", "local.retention.ms=-2")
	j.Has("the broker", j.Tool(harness.ConfigsTool, "--describe", "--broker", "1", "--all"), "remote.log.storage.system.enable=true")
	j.Has("compaction", j.Refused(harness.TopicsTool, "--create", "--topic", "table", "--config", "remote.storage.enable=true", "--config", "cleanup.policy=compact"), "InvalidConfigurationException")
	n.produce("orders", 23)
	n.awaitLocalStart("orders", 20)
	for at, want := range map[string]string{"earliest-local": "orders:0:20", "latest-tiered": "orders:0:19"} {
		j.Has(at, j.Tool(harness.OffsetsTool, "--topic", "orders", "--time", at), want)
	}
	j.Has("consume", j.Tool(harness.ReaderTool, "--topic", "orders", "--partition", "0", "--offset", "earliest", "--max-messages", "23"), "<0>", "<19>", "<22>")
}
