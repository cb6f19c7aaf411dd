package connectors

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// costWarmUp lets a JVM start and a group form before anything is counted.
const costWarmUp = 12 * time.Second

// costRoutes start the pipelines to measure. Unless they say otherwise, a taildir source feeds a file channel.
var costRoutes = map[string]func(*costRun){
	"file":              func(r *costRun) { r.agent(r.fileSink()) },
	"file-flume":        func(r *costRun) { r.flume(r.fileSink()) },
	"memory-file":       func(r *costRun) { r.agent(r.fileSink(), costMemory) },
	"memory-file-flume": func(r *costRun) { r.flume(r.fileSink(), costMemory) },
	"avro":              func(r *costRun) { r.agent(r.avroSink()) },
	"avro-flume":        func(r *costRun) { r.flume(r.avroSink()) },
	"http":              func(r *costRun) { r.agent(r.httpSink()) },
	"http-flume":        func(r *costRun) { r.flume(r.httpSink(), "sinks.k.defaultBackoff=false sinks.k.defaultRollback=false") },
	"otlp":              func(r *costRun) { r.agent("sinks.k.type=otlp sinks.k.endpoint=" + r.server()) },
	"elasticsearch":     func(r *costRun) { r.agent("sinks.k.type=elasticsearch sinks.k.hostNames=" + r.server()) },
	"hbase":             func(r *costRun) { r.agent(r.hbaseSink()) },
	"hbase-flume": func(r *costRun) {
		r.jars = []string{filepath.Join(peers.Home(r.t, "hbase"), "lib"), filepath.Join(peers.Home(r.t, "flume-stores"), "lib")}
		r.flume(r.hbaseSink())
	},
	"kafka-sink":          func(r *costRun) { r.agent(r.kafkaSink()) },
	"kafka-sink-flume":    func(r *costRun) { r.flumeWithKafka(r.kafkaSink()) },
	"kafka-channel":       func(r *costRun) { r.agent(r.fileSink(), r.kafkaChannel()) },
	"kafka-channel-flume": func(r *costRun) { r.flumeWithKafka(r.fileSink(), r.kafkaChannel()) },
	"kafka-source":        func(r *costRun) { r.agent(r.fileSink(), r.kafkaSource()) },
	"kafka-source-flume":  func(r *costRun) { r.flumeWithKafka(r.fileSink(), r.kafkaSource()) },
	"topic-http": func(r *costRun) {
		node := r.broker().Run
		conf := r.conf("a.conf", "channels=c sinks=k sinks.k.channel=c channels.c.type=topic channels.c.topic=t", r.httpSink())
		harness.ExpectExit(r.t, 0, "", "deploy", conf, "--server", node.HTTP)
		r.pid, r.write = node.Cmd.Process.Pid, r.produce
	},
	"edge": func(r *costRun) {
		fleet := harness.FreeAddr(r.t)
		token, _, _ := harness.Call(r.t, "fleet", "token", "create", "--server", r.broker("--fleet", fleet).Run.HTTP)
		harness.Must(r.t, os.WriteFile(r.path("token"), []byte(token), 0o600))
		r.args = []string{"--join", r.wire(fleet), "--token-file", r.path("token"), "--host-name", "h", "--uplink-compress"}
		r.agent(costKafka + "this-node:9092")
	},
}

const (
	costMemory = "channels.c.type=memory channels.c.capacity=10000"
	costKafka  = "sinks.k.type=org.apache.flume.sink.kafka.KafkaSink sinks.k.kafka.topic=t sinks.k.kafka.bootstrap.servers="
)

// TestTrickleCosts prints what each route pays per second at three rates. It needs perf and root.
// docs/pipelines/batches.md has the command.
func TestTrickleCosts(t *testing.T) {
	if os.Getenv("SLUICE_TRICKLE") == "" {
		t.Skip("skipped: a measurement; set SLUICE_TRICKLE to a duration such as 20s")
	}
	length, err := time.ParseDuration(os.Getenv("SLUICE_TRICKLE"))
	harness.Must(t, err)
	for name, start := range costRoutes {
		for _, rate := range []int{1, 50, 500} {
			t.Run(fmt.Sprint(name, "/", rate), func(t *testing.T) {
				t.Parallel()
				r := &costRun{t: t, dir: harness.WorkDir(t), counters: map[string]func() int64{}, random: rand.New(rand.NewPCG(1, 1))}
				harness.Must(t, os.Mkdir(r.path("logs"), 0o700))
				log, err := os.Create(r.path("logs/app.log"))
				harness.Must(t, err)
				defer func() { _ = log.Close() }()
				r.write = func(line string) {
					_, err := log.WriteString(line + "\n")
					harness.Must(t, err)
				}
				start(r)
				r.feed(rate, costWarmUp)
				fmt.Printf("cost %-19s %3d %s\n", name, rate, r.measure(rate, length))
			})
		}
	}
}

// costRun is one route at one rate.
type costRun struct {
	t        *testing.T
	dir      string
	args     []string // of the agent
	jars     []string // directories that come before Flume's own
	pid      int      // whose fsyncs and writes count
	client   *kgo.Client
	random   *rand.Rand
	write    func(line string)
	counters map[string]func() int64
}

func (r *costRun) path(name string) string { return filepath.Join(r.dir, name) }

// feed writes access log lines of about 165 bytes, evenly spaced.
func (r *costRun) feed(rate int, length time.Duration) {
	began := time.Now()
	for at := time.Duration(0); at < length; {
		r.write(fmt.Sprintf(`10.0.0.%d - - [%s] "GET /item/%d HTTP/1.1" 200 %d "https://shop.example/list" "Mozilla/5.0 (X11; Linux x86_64; rv:120.0) Firefox/120.0"`,
			r.random.IntN(200), time.Now().Format("02/Jan/2006:15:04:05 -0700"), r.random.IntN(10_000), r.random.IntN(30_000)))
		at += time.Second / time.Duration(rate)
		time.Sleep(time.Until(began.Add(at)))
	}
}

func (r *costRun) measure(rate int, length time.Duration) string {
	r.counters["disk-bytes"] = func() (n int64) {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", r.pid))
		harness.Must(r.t, err)
		_, rest, _ := strings.Cut(string(text), "\nwrite_bytes:")
		_, err = fmt.Sscan(rest, &n)
		harness.Must(r.t, err)
		return n
	}
	var report strings.Builder
	perf := exec.CommandContext(r.t.Context(), "perf", "stat", "-x,", "-p", strconv.Itoa(r.pid),
		"-e", "syscalls:sys_enter_fsync,syscalls:sys_enter_fdatasync,syscalls:sys_enter_msync", "sleep", fmt.Sprint(length.Seconds()))
	perf.Stderr = &report
	harness.Must(r.t, perf.Start())
	counts := map[string]int64{}
	for name, count := range r.counters {
		counts[name] = -count()
	}
	r.feed(rate, length)
	for name, count := range r.counters {
		counts[name] += count()
	}
	if err := perf.Wait(); err != nil {
		r.t.Fatalf("perf: %v\n%s", err, &report)
	}
	for line := range strings.Lines(report.String()) {
		field, _, _ := strings.Cut(line, ",")
		if n, err := strconv.ParseInt(field, 10, 64); err == nil {
			counts["fsyncs"] += n
		}
	}
	var stats []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		stats = append(stats, fmt.Sprintf("%s=%.1f", name, float64(counts[name])/length.Seconds()))
	}
	return strings.Join(stats, " ")
}

// conf writes properties of agent a, which are separated by spaces. The last value of each counts.
func (r *costRun) conf(name string, properties ...string) string {
	text := "a." + strings.Join(strings.Fields(strings.Join(properties, " ")), "\na.") + "\n"
	harness.Must(r.t, os.WriteFile(r.path(name), []byte(text), 0o600))
	return r.path(name)
}

const costWiring = "sources=r channels=c sinks=k sources.r.channels=c sinks.k.channel=c"

func (r *costRun) tailing(properties []string) string {
	return r.conf("a.conf", costWiring, "sources.r.type=TAILDIR sources.r.filegroups=f channels.c.type=file",
		"sources.r.filegroups.f="+r.path("logs/app.log"), "sources.r.positionFile="+r.path("position.json"), strings.Join(properties, " "))
}

func (r *costRun) agent(properties ...string) {
	n := harness.Launch(r.t, r.dir, append(r.args, "-f", r.tailing(properties))...)
	n.MustBeReady()
	r.pid = n.Cmd.Process.Pid
}

func (r *costRun) flume(properties ...string) {
	classPath := strings.Join(append(r.jars, filepath.Join(peers.Home(r.t, "flume"), "lib", "*")), "/*:")
	java := exec.CommandContext(r.t.Context(), "java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Duser.home="+r.dir,
		"-cp", classPath, "org.apache.flume.node.Application", "-n", "a", "-f", r.tailing(properties))
	java.Dir, java.SysProcAttr = r.dir, harness.WithTheTest()
	harness.Must(r.t, java.Start())
	r.t.Cleanup(func() { _ = java.Wait() }) // it is killed
	r.pid = java.Process.Pid
	harness.Until(r.t, "Flume has started", func() bool {
		_, noTaildir := os.Stat(r.path("position.json"))
		_, noFileChannel := os.Stat(r.path(".flume/file-channel/data/log-1"))
		return noTaildir == nil || noFileChannel == nil
	})
}

func (r *costRun) flumeWithKafka(properties ...string) {
	r.jars = []string{filepath.Join(harness.JavaJars(r.t), "flume-kafka")}
	r.flume(properties...)
}

func (r *costRun) kafkaSink() string {
	return costKafka + r.broker().Addr + " sinks.k.kafka.producer.compression.type=zstd"
}

func (r *costRun) kafkaChannel() string {
	return "channels.c.type=org.apache.flume.channel.kafka.KafkaChannel channels.c.kafka.topic=t " +
		"channels.c.kafka.producer.compression.type=zstd channels.c.kafka.bootstrap.servers=" + r.broker().Addr
}

func (r *costRun) kafkaSource() string {
	r.write = r.produce
	return "sources.r.type=org.apache.flume.source.kafka.KafkaSource sources.r.kafka.topics=t sources.r.kafka.bootstrap.servers=" + r.broker().Addr
}

func (r *costRun) hbaseSink() string {
	h, table := startHBase(r.t, peers.Start(r.t, "hbase")), newTableName()
	h.do(r.t, "create", table, "f")
	r.counters["requests"] = func() int64 {
		n, err := strconv.ParseInt(h.do(r.t, "requests", table)[0], 10, 64)
		harness.Must(r.t, err)
		return n
	}
	return "sinks.k.type=hbase2 sinks.k.columnFamily=f sinks.k.table=" + table + " sinks.k.zookeeperQuorum=" + h.Values["zookeeper"]
}

func (r *costRun) fileSink() string {
	return "sinks.k.type=file_roll sinks.k.sink.rollInterval=0 sinks.k.sink.directory=" + harness.WorkDir(r.t)
}

func (r *costRun) httpSink() string {
	return "sinks.k.type=http sinks.k.batchFormat=lines sinks.k.endpoint=" + r.server()
}

func (r *costRun) avroSink() string {
	port := harness.FreePort(r.t)
	harness.Launch(r.t, harness.WorkDir(r.t), "-f", r.conf("collector.conf", costWiring, costMemory,
		"sinks.k.type=null sources.r.type=avro sources.r.compression-type=deflate sources.r.bind=127.0.0.1 sources.r.port="+port)).MustBeReady()
	_, port, _ = strings.Cut(r.wire("127.0.0.1:"+port), ":")
	return "sinks.k.type=avro sinks.k.compression-type=deflate sinks.k.hostname=127.0.0.1 sinks.k.port=" + port
}

// server accepts and counts HTTP, OTLP and bulk requests.
func (r *costRun) server() (url string) {
	var requests atomic.Int64
	r.counters["requests"] = requests.Load
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		requests.Add(1)
		body, _ := io.ReadAll(request.Body) // fails when the agent is killed
		if request.URL.Path != "/v1/logs" {
			items := slices.Repeat([]string{`{"index":{"status":201}}`}, strings.Count(string(body), "\n")/2)
			_, _ = fmt.Fprintf(w, `{"version":{"number":"8.17.0"},"items":[%s]}`, strings.Join(items, ","))
		}
	}))
	r.t.Cleanup(s.Close)
	return s.URL
}

// byteCount counts what is written to it.
type byteCount struct{ atomic.Int64 }

func (c *byteCount) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}

// wire returns the address of a proxy that counts the TCP payload towards target.
func (r *costRun) wire(target string) string {
	sent := new(byteCount)
	r.counters["wire-bytes"] = sent.Load
	listener, err := new(net.ListenConfig).Listen(r.t.Context(), "tcp", "127.0.0.1:0")
	harness.Must(r.t, err)
	r.t.Cleanup(func() { _ = listener.Close() })
	pipe := func(to net.Conn, from io.Reader) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			server, err := new(net.Dialer).DialContext(r.t.Context(), "tcp", target)
			if err != nil {
				_ = client.Close()
				continue
			}
			go pipe(server, io.TeeReader(client, sent))
			go pipe(client, server)
		}
	}()
	return listener.Addr().String()
}

// fetchedBytes counts record batches as a topic stores them.
type fetchedBytes struct{ atomic.Int64 }

func (f *fetchedBytes) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	const batchHeaderBytes = 61
	f.Add(int64(batchHeaderBytes + m.CompressedBytes))
}

// broker starts a node with the topic t, and counts its bytes and the offset commits.
func (r *costRun) broker(args ...string) *harness.KafkaNode {
	node := harness.NewKafkaNode(r.t, args...)
	node.CreateTopic("t", 1)
	fetched := new(fetchedBytes)
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr), kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(0), kgo.ConsumeTopics("t"), kgo.WithHooks(fetched))
	harness.Must(r.t, err)
	r.t.Cleanup(client.Close)
	go func() {
		for r.t.Context().Err() == nil {
			client.PollFetches(r.t.Context())
		}
	}()
	r.client = client
	r.counters["topic-bytes"] = fetched.Load
	r.counters["offset-commits"] = func() (n int64) {
		ends, _ := kadm.NewClient(client).ListEndOffsets(r.t.Context(), "__consumer_offsets") // missing without a group
		ends.Each(func(o kadm.ListedOffset) { n += max(0, o.Offset) })
		return n
	}
	return node
}

func (r *costRun) produce(line string) { r.client.Produce(r.t.Context(), kgo.StringRecord(line), nil) }
