package node_test

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
	"github.com/sluicehq/sluice/topologies/configs"
)

// configured is a node that was started with --broker-configs, with a topic "t" of three partitions.
type configured struct {
	*node.Node
	t     *testing.T
	admin *kadm.Client
	log   lockedBuffer
}

func startConfigured(t *testing.T, text string) *configured {
	t.Helper()
	given, err := configs.AtStart(text)
	if err != nil {
		t.Fatal(err)
	}
	c := &configured{t: t}
	cfg := config.Node{Name: "n1", Dir: t.TempDir(), Flush: "os", Kafka: config.Kafka{Listen: "127.0.0.1:0", Configs: given}}
	if c.Node, err = node.Start(node.Options{Config: cfg, Log: slog.New(slog.NewTextHandler(&c.log, nil)), Fatal: func(err error) { t.Errorf("fatal: %v", err) }}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, c.Node) })
	c.admin = kadm.NewClient(client(t, c.Node))
	if _, err := c.admin.CreateTopic(soon(t), 3, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *configured) ask(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	resp, err := client(c.t, c.Node).Request(soon(c.t), req)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// set changes one config at run time.
func (c *configured) set(kind kmsg.ConfigResourceType, resource, name, value string) error {
	c.t.Helper()
	resp := c.ask(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}})
	return kerr.ErrorForCode(resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

func (c *configured) mustSet(kind kmsg.ConfigResourceType, resource, name, value string) {
	c.t.Helper()
	if err := c.set(kind, resource, name, value); err != nil {
		c.t.Fatalf("%s=%s: %v", name, value, err)
	}
}

// described is what DescribeConfigs says of one config.
func (c *configured) described(kind kmsg.ConfigResourceType, resource, name string) (value, doc string) {
	c.t.Helper()
	resp := c.ask(&kmsg.DescribeConfigsRequest{IncludeDocumentation: true, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kind, ResourceName: resource, ConfigNames: []string{name}},
	}})
	for _, found := range resp.(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		if found.Value != nil {
			return *found.Value, *found.Documentation
		}
	}
	return "", ""
}

// partitionConfig is what partition 0 of "t" goes by.
func (c *configured) partitionConfig() partition.Config {
	c.t.Helper()
	ref, err := c.Cluster.Broker().Catalog.Partition(partition.ID{Topic: "t"})
	if err != nil {
		c.t.Fatal(err)
	}
	return ref.Config()
}

// closesAfter says whether the node closes a new connection that sends these bytes.
func (c *configured) closesAfter(send []byte) bool {
	c.t.Helper()
	conn, err := net.Dial("tcp", c.KafkaAddr())
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
	_, _ = conn.Write(send) // the read tells
	_, err = conn.Read(make([]byte, 1))
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}

const (
	ofTopic  = kmsg.ConfigResourceTypeTopic
	ofBroker = kmsg.ConfigResourceTypeBroker
	ofGroup  = kmsg.ConfigResourceTypeGroupConfig
)

func TestAConfigWithoutEffectSaysSo(t *testing.T) {
	c := startConfigured(t, "num.io.threads=16")
	c.mustSet(ofTopic, "t", "preallocate", "true")
	if _, err := c.admin.CreateTopic(soon(t), 1, 1, map[string]*string{"remote.copy.disable": kadm.StringPtr("true")}, "old"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"num.io.threads", "preallocate", "remote.copy.disable"} {
		if len(c.log.lines(name+" has no effect here")) == 0 {
			t.Errorf("the log says nothing of %s", name)
		}
	}
	if value, doc := c.described(ofTopic, "old", "remote.copy.disable"); value != "true" || !strings.HasPrefix(doc, "No effect here: ") {
		t.Errorf("described as %q, %q", value, doc)
	}
	if value, _ := c.described(ofTopic, "t", "remote.copy.disable"); value != "" {
		t.Error("a name that Kafka lacks is described though it is not set")
	}
	if err := c.set(ofBroker, "1", "metric.reporters", "com.example.Reporter"); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("a TLS config: %v", err)
	}
}

func TestTheStrongestSourceOfAConfigReachesPartitions(t *testing.T) {
	c := startConfigured(t, "log.flush.interval.ms=400")
	want := func(ms time.Duration) {
		t.Helper()
		if got := c.partitionConfig().Flush; got != persistence.Interval(ms*time.Millisecond) {
			t.Errorf("flush policy %v, want %d ms", got, ms)
		}
	}
	want(400)
	c.mustSet(ofBroker, "", "log.flush.interval.ms", "300")
	want(300)
	c.mustSet(ofBroker, "1", "log.flush.interval.ms", "200")
	want(200)
	c.mustSet(ofTopic, "t", "flush.ms", "100")
	want(100)
}

func TestRequestsGoByTheConfigsGivenAtStart(t *testing.T) {
	c := startConfigured(t, "delete.topic.enable=false max.request.partition.size.limit=2 fetch.max.bytes=1024 max.incremental.fetch.session.cache.slots=0")
	if _, err := c.admin.DeleteTopic(soon(t), "t"); !errors.Is(err, kerr.TopicDeletionDisabled) {
		t.Errorf("delete: %v", err)
	}
	page := c.ask(&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 100}).(*kmsg.DescribeTopicPartitionsResponse)
	if len(page.Topics[0].Partitions) != 2 || page.NextCursor == nil {
		t.Errorf("%d partitions on one page, want 2", len(page.Topics[0].Partitions))
	}
	producer := client(t, c.Node, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 3 {
		if err := producer.ProduceSync(soon(t), &kgo.Record{Topic: "t", Value: make([]byte, 800)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	fetch, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	fetch.SessionEpoch, part.PartitionMaxBytes = 0, 1<<20
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: page.Topics[0].TopicID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	got := c.ask(fetch).(*kmsg.FetchResponse)
	if n := len(got.Topics[0].Partitions[0].RecordBatches); n == 0 || n > 1024 || got.SessionID != 0 {
		t.Errorf("fetched %d bytes in session %d, want one batch and no session", n, got.SessionID)
	}
}

func TestConnectionsGoByTheirConfigs(t *testing.T) {
	tier.Slow(t)
	if !startConfigured(t, "connections.max.idle.ms=500").closesAfter(nil) {
		t.Error("an idle connection stays open")
	}
	apiVersions := append([]byte{0, 0, 0x10, 0x0a, 0, 18, 0, 0, 0, 0, 0, 1, 0x10, 0}, make([]byte, 4096)...) // with a long client id
	if c := startConfigured(t, "socket.request.max.bytes=4000"); !c.closesAfter(apiVersions) {
		t.Error("a request above socket.request.max.bytes is served")
	}
	for _, name := range []string{"max.connections.per.ip", "listener.name.plaintext.max.connections"} {
		c := startConfigured(t, "")
		c.mustSet(ofBroker, "1", name, "1")
		if !c.closesAfter(nil) {
			t.Errorf("%s=1 lets another connection in", name)
		}
	}
}

func TestGroupsGoByTheBrokersConfigs(t *testing.T) {
	c := startConfigured(t, "group.consumer.max.size=1 group.consumer.assignors=range group.consumer.session.timeout.ms=20000 group.consumer.min.session.timeout.ms=10000")
	if value, _ := c.described(ofGroup, "g", "consumer.session.timeout.ms"); value != "20000" {
		t.Errorf("a group's session timeout is described as %q, want the broker's", value)
	}
	for name, value := range map[string]string{"consumer.session.timeout.ms": "9000", "share.delivery.count.limit": "11", "consumer.heartbeat.interval.ms": "30000"} {
		if err := c.set(ofGroup, "g", name, value); !errors.Is(err, kerr.InvalidConfig) {
			t.Errorf("%s=%s, outside the broker's bounds: %v", name, value, err)
		}
	}
	coordinator := client(t, c.Node)
	if _, err := kadm.NewClient(coordinator).FetchOffsets(soon(t), "g"); err != nil { // waits for the coordinator
		t.Fatal(err)
	}
	for _, join := range []struct {
		member, assignor string
		want             error
	}{{"a", "uniform", kerr.UnsupportedAssignor}, {"a", "range", nil}, {"b", "range", kerr.GroupMaxSizeReached}} {
		resp := c.ask(&kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: join.member, RebalanceTimeoutMillis: 60_000, ServerAssignor: &join.assignor,
			SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		})
		if err := kerr.ErrorForCode(resp.(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode); !errors.Is(err, join.want) {
			t.Errorf("%s joins with %s: %v, want %v", join.member, join.assignor, err, join.want)
		}
	}
}

func TestAnIdleProducerIsForgottenAsConfigured(t *testing.T) {
	c := startConfigured(t, "log.retention.check.interval.ms=100 offsets.topic.segment.bytes=2000000 offsets.topic.replication.factor=3")
	producer := client(t, c.Node, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err := producer.ProduceSync(soon(t), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	producers := func() int {
		described, err := c.admin.DescribeProducers(soon(t), kadm.TopicsSet{"t": {0: {}}})
		if err != nil {
			t.Fatal(err)
		}
		return len(described.SortedProducers())
	}
	if producers() != 1 {
		t.Fatal("the producer is not known")
	}
	c.mustSet(ofBroker, "", "producer.id.expiration.ms", "1")
	until(t, "the producer is forgotten", func() bool { return producers() == 0 })
	if got := c.partitionConfig().Timing.CheckEvery; got != 100*time.Millisecond {
		t.Errorf("partitions are checked every %v", got)
	}

	if _, err := c.admin.FetchOffsets(soon(t), "g"); err != nil { // with three replicas on one node it would fail
		t.Fatal(err)
	}
	if value, _ := c.described(ofTopic, "__consumer_offsets", "segment.bytes"); value != "2000000" {
		t.Errorf("__consumer_offsets has segment.bytes=%s", value)
	}
}

func TestShareSessionsAreBoundedAsConfigured(t *testing.T) {
	c := startConfigured(t, "group.share.max.share.sessions=1")
	node := client(t, c.Node).SeedBrokers()[0]
	for _, open := range []struct {
		member string
		want   error
	}{{"a", nil}, {"b", kerr.ShareSessionLimitReached}} {
		resp, err := (&kmsg.ShareFetchRequest{GroupID: kmsg.StringPtr("g"), MemberID: &open.member}).RequestWith(soon(t), node)
		if err != nil {
			t.Fatal(err)
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); !errors.Is(err, open.want) {
			t.Errorf("the session of %s: %v, want %v", open.member, err, open.want)
		}
	}
}
