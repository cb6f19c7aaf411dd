package clientprops_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/topologies/clientprops"
)

func parse(t *testing.T, side clientprops.Side, text string) []clientprops.Setting {
	t.Helper()
	settings, err := clientprops.Parse("client.properties", []byte(text), side)
	if err != nil {
		t.Fatal(err)
	}
	return settings
}

// The file that Kafka ships, and the blocks in which articles print it, say the
// same.
func TestBlocksAndPlainPropertiesMeanTheSame(t *testing.T) {
	plain := "bootstrap.servers=localhost:9092,[::1]:9093\nacks=all\ncompression.type=lz4\nlinger.ms=5\n"
	blocks := "producer.properties {\n  bootstrap.servers = localhost:9092,[::1]:9093\n  acks = all\n  compression.type = lz4\n  linger.ms = 5\n}\n" +
		"consumer.properties {\n  group.id = g\n}\n"
	for _, text := range []string{plain, blocks} {
		c, err := clientprops.Read(clientprops.Producer, parse(t, clientprops.Producer, text))
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Servers) != 2 || c.Servers[1] != "[::1]:9093" || c.Value("linger.ms") != "5" || len(c.Remarks) != 0 {
			t.Fatalf("%q became %+v", text, c)
		}
		cl, err := kgo.NewClient(c.Options...)
		if err != nil {
			t.Fatalf("the client refuses the options: %v", err)
		}
		cl.Close()
	}
	c, err := clientprops.Read(clientprops.Consumer, parse(t, clientprops.Consumer, blocks))
	if err != nil || c.Group != "g" {
		t.Fatalf("the consumer's block: group %q, %v", c.Group, err)
	}
}

// A setting that cannot be is told with its place, and all of them at once.
func TestWrongValuesAreToldWithTheirPlaces(t *testing.T) {
	_, err := clientprops.Read(clientprops.Producer, parse(t, clientprops.Producer,
		"acks = two\nlinger.ms = soon\nbootstrap.servers = localhost\n"))
	if err == nil {
		t.Fatal("accepted")
	}
	for _, want := range []string{"client.properties:1:", `"two": want all, -1, 0 or 1`, "client.properties:2:", `"soon"`, "client.properties:3:", "host:port"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in %v", want, err)
		}
	}
}

func TestNothingIsDroppedSilently(t *testing.T) {
	c, err := clientprops.Read(clientprops.Consumer, parse(t, clientprops.Consumer,
		"group.id = g\nauto.ofset.reset = earliest\nlinger.ms = 5\nmetric.reporters = x\nkey.deserializer = a.b.StringDeserializer\n"))
	if err != nil {
		t.Fatal(err)
	}
	all := strings.Join(c.Remarks, "\n")
	for _, want := range []string{`did you mean "auto.offset.reset"`, "linger.ms is a setting of the producer", "metric.reporters is accepted but has no effect"} {
		if !strings.Contains(all, want) {
			t.Errorf("no %q in\n%s", want, all)
		}
	}
	if len(c.Remarks) != 3 {
		t.Errorf("%d remarks, want 3:\n%s", len(c.Remarks), all)
	}
}

func TestSettingsThatContradictEachOtherAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"acks = 1\nenable.idempotence = true":              "want acks = all",
		"acks = 0\ntransactional.id = t":                   "want acks = all",
		"enable.idempotence = false\ntransactional.id = t": "want true",
		"max.in.flight.requests.per.connection = 6":        "at most 5",
		"partitioner.class = com.example.Mine":             "Java classes cannot be loaded",
		"interceptor.classes = com.example.Mine":           "Java classes cannot be loaded",
		"compression.type = brotli":                        "want none, gzip, snappy, lz4 or zstd",
	} {
		_, err := clientprops.Read(clientprops.Producer, parse(t, clientprops.Producer, text))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// franz-go falls back to the classic protocol in silence where its first balancer
// is not one that brokers have.
func TestTheBrokerDealsOutPartitionsWhereTheSettingsSaySo(t *testing.T) {
	for text, want := range map[string]string{
		"group.protocol = consumer":                                  "sticky",
		"group.protocol = consumer\ngroup.remote.assignor = uniform": "sticky",
		"group.protocol = consumer\ngroup.remote.assignor = range":   "range",
		"group.protocol = classic":                                   "",
		"":                                                           "",
	} {
		c, err := clientprops.Read(clientprops.Consumer, parse(t, clientprops.Consumer, text))
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		cl, err := kgo.NewClient(append(c.Options, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))...)
		if err != nil {
			t.Fatalf("%q: the client refuses the options: %v", text, err)
		}
		defer cl.Close()
		got := ""
		if cl.OptValue(kgo.ServerSideBalancer).(bool) {
			got = cl.OptValue(kgo.Balancers).([]kgo.GroupBalancer)[0].ProtocolName()
		}
		if got != want {
			t.Errorf("%q: the broker deals out by %q, want %q", text, got, want)
		}
	}
	for _, text := range []string{"session.timeout.ms = 10000", "heartbeat.interval.ms = 1000", "partition.assignment.strategy = range"} {
		_, err := clientprops.Read(clientprops.Consumer, parse(t, clientprops.Consumer, "group.protocol = consumer\n"+text))
		if err == nil || !strings.Contains(err.Error(), "the broker decides it") {
			t.Errorf("%s with the broker's protocol: %v", text, err)
		}
	}
}

// acks = 1 works only without idempotence, which Kafka then switches off by
// itself; so do we.
func TestWeakAcksSwitchIdempotenceOff(t *testing.T) {
	for text, want := range map[string]bool{"acks = 1": true, "acks = 0": true, "enable.idempotence = false": true, "": false} {
		if off := producer(t, text).OptValue(kgo.DisableIdempotentWrite).(bool); off != want {
			t.Errorf("%q: idempotence is off: %v, want %v", text, off, want)
		}
	}
}

func TestOnlyAnIdempotentProducerHasAtMostFiveRequestsInFlight(t *testing.T) {
	for text, want := range map[string]int{
		"acks = 1": 1,
		"max.in.flight.requests.per.connection = 10\nacks = 1":                   10,
		"enable.idempotence = False\nmax.in.flight.requests.per.connection = 10": 10,
		"max.in.flight.requests.per.connection = 5\nacks = all":                  1, // the client's own 5
	} {
		if got := producer(t, text).OptValue(kgo.MaxProduceRequestsInflightPerBroker).(int); got != want {
			t.Errorf("%q: %d requests in flight, want %d", text, got, want)
		}
	}
}

// In Kafka a record that is larger than batch.size travels alone.
func TestOnlyTheSizeOfARequestBoundsARecord(t *testing.T) {
	for text, want := range map[string]int32{
		"":                           1_000_012,
		"batch.size = 16384":         1_000_012,
		"batch.size = 0":             1_000_012,
		"batch.size = 2000000":       2_000_000,
		"max.request.size = 5000000": 5_000_000 - 512,
		"batch.size = 16384\nmax.request.size = 5000000":   5_000_000 - 512,
		"max.request.size = 1048576\nbatch.size = 2000000": 1_048_576 - 512,
	} {
		cl := producer(t, text)
		if got := cl.OptValue(kgo.ProducerBatchMaxBytes).(int32); got != want {
			t.Errorf("%q: a record of %d bytes is refused, want %d", text, got, want)
		}
	}
}

// producer is a client of these settings.
func producer(t *testing.T, text string) *kgo.Client {
	t.Helper()
	c, err := clientprops.Read(clientprops.Producer, parse(t, clientprops.Producer, text))
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	cl, err := kgo.NewClient(c.Options...)
	if err != nil {
		t.Fatalf("%q: the client refuses the options: %v", text, err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// The partition in a record goes before what the settings say of the others.
func TestSettingsSayWhereRecordsWithoutAPartitionGo(t *testing.T) {
	for _, c := range []struct{ text, key, want string }{
		{"", "k", "by key"},
		{"", "", "by batch"},
		{"partitioner.ignore.keys = true", "k", "by batch"},
		{"partitioner.class = org.apache.kafka.clients.producer.UniformStickyPartitioner", "k", "by batch"},
		{"partitioner.class = org.apache.kafka.clients.producer.RoundRobinPartitioner", "k", "in turn"},
		{"partitioner.class = RoundRobinPartitioner\npartitioner.ignore.keys = true", "k", "in turn"},
	} {
		settings, err := clientprops.Read(clientprops.Producer, parse(t, clientprops.Producer, c.text))
		if err != nil {
			t.Fatal(err)
		}
		p := settings.Partitioner().ForTopic("t")
		if got := choice(p, &kgo.Record{Key: []byte(c.key), Partition: 3}); got != 3 {
			t.Errorf("%q: a record for partition 3 goes to %d", c.text, got)
		}
		if got := manner(p, c.key); got != c.want {
			t.Errorf("%q: records with the key %q are spread %s, want %s", c.text, c.key, got, c.want)
		}
	}
}

// choice is the one of 4 partitions that p has for r, asked as a client asks.
func choice(p kgo.TopicPartitioner, r *kgo.Record) int {
	p.RequiresConsistency(r)
	return p.Partition(r, 4)
}

// manner is how p spreads records with this key over 4 partitions.
func manner(p kgo.TopicPartitioner, key string) string {
	r := &kgo.Record{Partition: clientprops.AnyPartition}
	if key != "" {
		r.Key = []byte(key)
	}
	first, second := choice(p, r), choice(p, r)
	batches, sticky := p.(kgo.TopicPartitionerOnNewBatch)
	if first != second && !sticky {
		return "in turn"
	}
	if sticky {
		batches.OnNewBatch()
	}
	if choice(p, r) != first {
		return "by batch"
	}
	return "by key"
}

// Every setting of the table makes options that the client takes.
func TestEverySettingIsTakenByTheClient(t *testing.T) {
	values := map[string]string{
		"bootstrap.servers": "localhost:9092", "acks": "all", "compression.type": "zstd", "auto.offset.reset": "earliest",
		"isolation.level": "read_committed", "enable.auto.commit": "false", "enable.idempotence": "true", "client.id": "c",
		"partition.assignment.strategy": "org.apache.kafka.clients.consumer.RangeAssignor,org.apache.kafka.clients.consumer.CooperativeStickyAssignor",
		"group.remote.assignor":         "uniform",
		"partitioner.class":             "org.apache.kafka.clients.producer.RoundRobinPartitioner", "security.protocol": "PLAINTEXT", "group.protocol": "classic",
		"partitioner.ignore.keys": "true", "allow.auto.create.topics": "true", "group.id": "g", "transactional.id": "t", "client.rack": "r", "group.instance.id": "i",
		"max.in.flight.requests.per.connection": "5", "retries": "2147483647", "batch.size": "16384", "heartbeat.interval.ms": "3000",
		"session.timeout.ms": "45000", "max.poll.interval.ms": "300000", "max.request.size": "1048576",
	}
	for _, side := range []clientprops.Side{clientprops.Producer, clientprops.Consumer} {
		var settings []clientprops.Setting
		for _, name := range clientprops.Names(side) {
			v, ok := values[name]
			if !ok {
				v = "10000"
			}
			if name == "interceptor.classes" {
				continue // refused with a reason
			}
			settings = append(settings, clientprops.Setting{Name: name, Value: v})
		}
		c, err := clientprops.Read(side, settings)
		if err != nil {
			t.Fatal(err)
		}
		if side == clientprops.Consumer {
			c.Options = append(c.Options, kgo.ConsumerGroup(c.Group), kgo.ConsumeTopics("t"))
		}
		cl, err := kgo.NewClient(c.Options...)
		if err != nil {
			t.Fatalf("%s: %v", side, err)
		}
		cl.Close()
	}
}
