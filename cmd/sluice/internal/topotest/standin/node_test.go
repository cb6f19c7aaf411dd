//go:build long

package standin

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

// standinRun runs top in a node of this process. kafka is its Kafka address.
func standinRun(t *testing.T, top *Topology, kafka string) {
	t.Helper()
	settings := config.Default()
	settings.Dir, settings.HTTP = t.TempDir(), ""
	settings.Kafka.Listen, settings.Kafka.AutoCreateTopics = kafka, true
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	d, err := daemon.Start(t.Context(), daemon.Options{Config: settings, Files: []string{top.File}, Log: log})
	if err != nil {
		t.Fatalf("%v\n%s", err, standinFile(t, top))
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := d.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	standinAwait(t, func() error {
		if status := d.Status(); !status.Ready() {
			return fmt.Errorf("the node is not ready: %+v", status)
		}
		return nil
	})
}

func standinAwait(t *testing.T, try func() error) {
	t.Helper()
	deadline, tick := time.After(20*time.Second), time.Tick(10*time.Millisecond)
	for err := try(); err != nil; err = try() {
		select {
		case <-tick:
		case <-deadline:
			t.Fatal(err)
		}
	}
}

// standinExpect waits for the bodies one and two at a sink. want.Path is a pattern, and
// want.Headers a subset.
func standinExpect(t *testing.T, top *Topology, name string, want Arrival) {
	t.Helper()
	sink, err := top.Sink(name)
	if err != nil {
		t.Fatal(err)
	}
	var all []Arrival
	standinAwait(t, func() (err error) {
		if all, err = sink.Arrivals(); err == nil && len(all) < 2 {
			err = fmt.Errorf("%d events have arrived at %s", len(all), name)
		}
		return err
	})
	for i, got := range all {
		headers := maps.Clone(got.Headers)
		maps.DeleteFunc(headers, func(name, _ string) bool { return want.Headers[name] == "" })
		if len(all) != 2 || got.Body != []string{"one", "two"}[i] || got.Time.IsZero() || !maps.Equal(headers, want.Headers) ||
			!regexp.MustCompile("^"+want.Path+"$").MatchString(got.Path) ||
			[4]string{got.Topic, got.Key, got.Index, got.Table} != [4]string{want.Topic, want.Key, want.Index, want.Table} {
			t.Fatalf("%s: got %+v, want %+v", name, all, want)
		}
	}
}

func standinSend(t *testing.T, top *Topology, name string, headers map[string]string) {
	t.Helper()
	source, err := top.Source(name)
	if err != nil {
		t.Fatal(err)
	}
	want := map[bool]Outcome{true: Acknowledged, false: Sent}[source.Acknowledges]
	if got, err := source.Send(t.Context(), []Event{{"one", headers}, {"two", headers}}); err != nil || got[0] != want || got[1] != want {
		t.Fatalf("%s: sent with %v, %v", name, got, err)
	}
}

type standinHeaders = map[string]string

// In these cases HOST, PORT and DIR are "production": a listener and a directory of the test.
var standinCases = []struct {
	source, sink string // http and logger by default
	send         standinHeaders
	want         Arrival
	askHeaders   bool
}{
	{source: "type = netcat; bind = HOST; port = PORT; encoding = UTF-16"},
	{source: "type = netcatudp; port = PORT"},
	{source: "type = syslogtcp; port = PORT", send: standinHeaders{"host": "web1", "Severity": "3", "timestamp": "1700000000123"},
		want: Arrival{Headers: standinHeaders{"host": "web1", "Severity": "3", "timestamp": "1700000000123"}}},
	{source: "type = syslogudp; port = PORT", want: Arrival{Headers: standinHeaders{"host": "localhost"}}},
	{source: "type = multiport_syslogtcp; ports = 514 515; portHeader = p", send: standinHeaders{"p": "515"}, want: Arrival{Headers: standinHeaders{"p": "515"}}},
	{source: "type = http; port = PORT; handler = blob", send: standinHeaders{"a": "b c"}, want: Arrival{Headers: standinHeaders{"a": "b c"}}},
	{source: "type = http; port = PORT; handler = com.example.Handler; ssl = true; keystore = DIR/key"},
	{source: "type = otlp; token = secret", sink: "type = otlp; endpoint = https://HOST:PORT; token = secret",
		send: standinHeaders{"a": "b", "resource.service.name": "s", "timestamp": "1700000000123"},
		want: Arrival{Headers: standinHeaders{"a": "b", "resource.service.name": "s", "timestamp": "1700000000123"}}},
	{source: "type = avro; bind = HOST; port = 1; compression-type = deflate", sink: "type = avro; hostname = HOST; port = PORT; compression-type = deflate",
		send: standinHeaders{"a": "b"}, want: Arrival{Headers: standinHeaders{"a": "b"}}},
	{source: "type = thrift; bind = HOST; port = 1", sink: "type = thrift; hostname = HOST; port = PORT",
		send: standinHeaders{"a": "b"}, want: Arrival{Headers: standinHeaders{"a": "b"}}},
	{source: `type = taildir; filegroups = f; filegroups.f = DIR/*/.*\\.log; positionFile = DIR/p.json; fileHeader = true; skipToEnd = true`,
		want: Arrival{Headers: standinHeaders{"file": "DIR/test/test.log"}}},
	{source: `type = spooldir; spoolDir = hdfs://HOST:PORT/in; includePattern = .*\\.csv; fileHeader = true; pollDelay = 20`,
		want: Arrival{Headers: standinHeaders{"file": "hdfs://HOST:PORT/in/00000001.csv"}}},
	{source: "type = spooldir; spoolDir = DIR; deserializer = blob; pollDelay = 20"},
	{source: "type = journald; units = web; fields = TAG", send: standinHeaders{"TAG": "t", "_SYSTEMD_UNIT": "web.service", "timestamp": "5"},
		want: Arrival{Headers: standinHeaders{"TAG": "t", "timestamp": "5"}}},
	{source: "type = exec; command = touch DIR/ran"},
	{source: "type = sql; hibernate.connection.url = jdbc:postgresql://HOST:PORT/db; table = t; status.file.path = DIR; status.file.name = s"},
	{source: "type = jms; providerURL = tcp://HOST:PORT; interceptors = i; interceptors.i.type = static", sink: "type = com.example.Sink; url = HOST:PORT",
		want: Arrival{Headers: standinHeaders{"key": "value"}}},
	{source: "type = kafka; kafka.bootstrap.servers = HOST:PORT; kafka.topics.regex = in-.+; batchSize = 10; setTopicHeader = false; header.a = A",
		sink: "type = kafka; kafka.bootstrap.servers = HOST:PORT; kafka.topic = out-%{a}", askHeaders: true,
		send: standinHeaders{"key": "k", "a": "b"}, want: Arrival{Topic: "out-b", Key: "k", Headers: standinHeaders{"a": "b"}}},
	{sink: "type = file_roll; sink.directory = DIR", want: Arrival{Path: `DIR/\d+-1`}},
	{sink: "type = file_roll; sink.directory = DIR; sink.serializer = header_and_text", send: standinHeaders{"a": "b, c"},
		want: Arrival{Path: `DIR/\d+-1`, Headers: standinHeaders{"a": "b, c"}}},
	{sink: "type = hdfs; hdfs.path = hdfs://HOST:PORT/logs/%Y/%{a}; hdfs.rollCount = 1; hdfs.inUsePrefix = _", send: standinHeaders{"timestamp": "1700000000000", "a": "x:y"},
		want: Arrival{Path: `hdfs://HOST:PORT/logs/2023/x_y/FlumeData\.\d+`}},
	{sink: "type = hdfs; hdfs.path = ../../../../../../../../../..DIR/%{a}; hdfs.writeFormat = Text; hdfs.codeC = snappy; pathHeaderAllowSlash = true",
		send: standinHeaders{"a": "../../../../../../../../../../../../../..DIR"}, want: Arrival{Path: `.*/FlumeData\.\d+\.snappy`}},
	{sink: "type = hdfs; hdfs.path = webhdfs://HOST:PORT/x; hdfs.fileType = CompressedStream; hdfs.codeC = gzip", askHeaders: true, send: standinHeaders{"a": "b"},
		want: Arrival{Path: `webhdfs://HOST:PORT/x/FlumeData\.\d+\.gz`, Headers: standinHeaders{"a": "b"}}},
	{sink: "type = hdfs; hdfs.path = file://DIR; serializer = parquet", want: Arrival{Path: `file://DIR/FlumeData\.\d+\.parquet`}},
	{sink: "type = hdfs; hdfs.path = DIR; hdfs.fileType = DataStream; serializer = avro_event; serializer.compressionCodec = snappy", want: Arrival{Path: `DIR/FlumeData\.\d+`}},
	{sink: "type = http; endpoint = http://HOST:PORT/in", want: Arrival{Path: "http://HOST:PORT/in"}},
	{sink: "type = http; endpoint = http://HOST:PORT/in; batchFormat = array; compression = gzip; headers.X-Key = k", want: Arrival{Path: "http://HOST:PORT/in"}},
	{sink: "type = http; endpoint = http://HOST:PORT/in; batchFormat = lines; eventFormat = json; token = t", want: Arrival{Path: "http://HOST:PORT/in"}},
	{sink: "type = elasticsearch; hostNames = HOST:PORT; indexName = logs; username = u; password = p", send: standinHeaders{"timestamp": "1700000000000", "a": "b"},
		want: Arrival{Index: "logs-2023-11-14", Headers: standinHeaders{"a": "b"}}},
	{sink: "type = hbase2; zookeeperQuorum = HOST:PORT; table = t; columnFamily = f", want: Arrival{Table: "t"}},
}

func TestStandinEveryKindDeliversAndProductionSeesNothing(t *testing.T) {
	tier.Long(t)
	production, dir := standinListener(t), t.TempDir()
	host, port, _ := net.SplitHostPort(production.Addr().String())
	place := strings.NewReplacer("HOST", host, "PORT", port, "DIR", dir).Replace
	placed := func(headers standinHeaders) standinHeaders {
		out := standinHeaders{}
		for name, value := range headers {
			out[name] = place(value)
		}
		return out
	}
	var text string
	var o Options
	for i, c := range standinCases {
		text += place(standinAgent(fmt.Sprint("a", i), cmp.Or(c.source, "type = http; port = PORT"), cmp.Or(c.sink, "type = logger")))
		if c.askHeaders {
			o.Headers = append(o.Headers, fmt.Sprintf("a%d.k", i))
		}
	}
	top := standinMustStart(t, "all.conf", text, o)
	standinRun(t, top, "")
	for i, c := range standinCases {
		standinSend(t, top, fmt.Sprintf("a%d.r", i), placed(c.send))
	}
	for i, c := range standinCases {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			c.want.Path, c.want.Headers = place(c.want.Path), placed(c.want.Headers)
			standinExpect(t, top, fmt.Sprintf("a%d.k", i), c.want)
		})
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("the production directory has %v, %v", entries, err)
	}
	// Connections are accepted in order, so the first must be this one.
	ours, err := net.Dial("tcp", production.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ours.Close() }()
	first, err := production.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = first.Close() }()
	if first.RemoteAddr().String() != ours.LocalAddr().String() {
		t.Error("somebody has connected to the production port")
	}
}

func TestStandinTiersAndTopicsStayConnected(t *testing.T) {
	tier.Long(t)
	l := standinListener(t)
	kafka := l.Addr().String()
	top := standinMustStart(t, "tiers.yaml", `version: 1
topics: {orders: {partitions: 3, replicas: 3, configs: {min.insync.replicas: 2}}}
agents:
  web:
    placement: every
    sources: {in: {type: http, port: 80, channels: [c]}}
    channels: {c: {type: log, replicas: 3}}
    sinks: {hop: {type: avro, channel: c, hostname: collector.invalid, port: 4141}}
  collector:
    sources: {r: {type: avro, bind: 0.0.0.0, port: 4141, channels: [c]}}
    channels: {c: {type: kafka, kafka.bootstrap.servers: "far.invalid:9092"}}
    sinks: {produce: {type: kafka, channel: c, kafka.bootstrap.servers: "n1.invalid:9092", kafka.topic: orders}}
  lake:
    channels: {orders: {type: topic, topic: orders}}
    sinks: {s3: {type: hdfs, channel: orders, hdfs.path: "s3a://lake/orders", hdfs.fileType: DataStream}}
  alone:
    channels:
      own: {type: topic, topic: clicks}
      far: {type: kafka, kafka.bootstrap.servers: "far.invalid:9092", kafka.topic: views}
    sinks:
      clicks: {type: hdfs, channel: own, hdfs.path: "/clicks/%{a}"}
      views: {type: "null", channel: far}
`, Options{Nodes: []string{config.Default().Name}, Brokers: []string{kafka}})
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	standinRun(t, top, kafka)
	standinSend(t, top, "in", standinHeaders{"key": "k"})
	standinSend(t, top, "own", standinHeaders{"a": "b"})
	standinSend(t, top, "far", standinHeaders{"a": "b"})
	standinExpect(t, top, "produce", Arrival{Topic: "orders", Key: "k"})
	standinExpect(t, top, "s3", Arrival{Path: `s3a://lake/orders/FlumeData.*`})
	standinExpect(t, top, "clicks", Arrival{Path: `/clicks/b/FlumeData.*`})
	standinExpect(t, top, "views", Arrival{Headers: standinHeaders{"a": "b"}})
	if in, err := top.Source("in"); err != nil || len(in.Sinks) != 1 || in.Sinks[0].Name != "s3" {
		t.Errorf("the events of web end at %v, %v", in, err)
	}
}
