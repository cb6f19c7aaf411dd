package connectors

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// storeInput is a file of JSON lines of about 200 bytes, half of them random.
type storeInput struct {
	path  string
	lines int
	bytes int64
}

func newStoreInput(b *testing.B, bytes int64) storeInput {
	in := storeInput{path: filepath.Join(b.TempDir(), "in.log")}
	f, err := os.Create(in.path)
	harness.Must(b, err)
	w, rnd := bufio.NewWriterSize(f, 1<<20), rand.New(rand.NewPCG(42, 0))
	for ; in.bytes < bytes; in.lines++ {
		n, _ := fmt.Fprintf(w, `{"bucket":%d,"id":%d,"text":"%s%016x%016x%016x%016x%016x%016x"}`+"\n", in.lines%500, in.lines, harness.Payload[:64],
			rnd.Uint64(), rnd.Uint64(), rnd.Uint64(), rnd.Uint64(), rnd.Uint64(), rnd.Uint64())
		in.bytes += int64(n)
	}
	harness.Must(b, w.Flush())
	harness.Must(b, f.Sync())
	harness.Must(b, f.Close())
	return in
}

// storeConf is TAILDIR → memory channel → hdfs sink, for sluice and for Flume.
func storeConf(b *testing.B, in storeInput, path string, more ...string) (dir, conf string) {
	dir = b.TempDir()
	lines := append([]string{
		"sources = r1", "channels = c1", "sinks = k1",
		"sources.r1.type = TAILDIR", "sources.r1.filegroups = f1", "sources.r1.filegroups.f1 = " + in.path,
		"sources.r1.positionFile = " + dir + "/positions.json", "sources.r1.batchSize = 1000", "sources.r1.channels = c1",
		"channels.c1.type = memory", "channels.c1.capacity = 100000", "channels.c1.transactionCapacity = 1000",
		"sinks.k1.type = hdfs", "sinks.k1.channel = c1", "sinks.k1.hdfs.path = " + path, "sinks.k1.hdfs.fileType = DataStream",
		"sinks.k1.hdfs.batchSize = 1000", "sinks.k1.hdfs.rollInterval = 0", "sinks.k1.hdfs.rollCount = 0", "sinks.k1.hdfs.rollSize = 0",
	}, more...)
	conf = filepath.Join(dir, "flume.conf")
	harness.Must(b, os.WriteFile(conf, []byte("a1."+strings.Join(lines, "\na1.")+"\n"), 0o600))
	return dir, conf
}

// agentCost is what an agent took from its start until it had closed its files and ended.
type agentCost struct{ seconds, cpu, peakMiB float64 }

func measureAgent(b *testing.B, c *exec.Cmd, done func() bool) agentCost {
	var log strings.Builder
	c.Stderr, c.SysProcAttr = &log, harness.WithTheTest()
	began := time.Now()
	harness.Must(b, c.Start())
	for !done() && time.Since(began) < 10*time.Minute {
		time.Sleep(100 * time.Millisecond)
	}
	finished := done()
	_ = c.Process.Signal(syscall.SIGTERM)
	_ = c.Wait() // a JVM exits with 143
	if !finished {
		b.Fatalf("%s did not finish:\n%s", c.Path, &log)
	}
	state := c.ProcessState
	return agentCost{time.Since(began).Seconds(), (state.UserTime() + state.SystemTime()).Seconds(), float64(state.SysUsage().(*syscall.Rusage).Maxrss) / 1024}
}

func fetchText(url string) string {
	resp, err := http.Get(url)
	if err != nil {
		return ""
	}
	defer func() { _ = resp.Body.Close() }()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

const parquetSerializer = "sinks.k1.serializer = parquet"

func sluiceToStore(b *testing.B, store remoteStore, in storeInput, path string, more ...string) agentCost {
	dir, conf := storeConf(b, in, store.url+path, more...)
	addr, err := freeport.Addr()
	harness.Must(b, err)
	c := harness.Command(nil, "agent", "-n", "a1", "-f", conf, "--data", dir+"/data", "--http", addr)
	c.Env = append(os.Environ(), store.env...)
	defer func() { harness.Must(b, os.RemoveAll(dir)) }()
	return measureAgent(b, c, func() bool {
		if harness.SumOfSamples(fetchText("http://"+addr+"/metrics"), "sluice_sink_events_delivered_total{") < float64(in.lines) {
			return false
		}
		// A stopping agent leaves long conversions to its next start.
		if store.staged {
			return harness.BytesIn(dir+"/data/staging") == 0
		}
		return !slices.Contains(more, parquetSerializer) || len(store.unfinished(b, "/")) == 0
	})
}

func flumeToHDFS(b *testing.B, h *peers.HDFS, in storeInput, path string) agentCost {
	// A file's length shows once it is closed.
	dir, conf := storeConf(b, in, h.URL+path, "sinks.k1.hdfs.idleTimeout = 1")
	classpath := strings.Join([]string{h.ConfDir, h.Home + "/jars/*", peers.Home(b, "flume") + "/lib/*"}, ":")
	c := exec.Command("java", "-Xmx1g", "-Dlevel=WARN", "-Duser.home="+dir, "-cp", classpath, "org.apache.flume.node.Application", "-n", "a1", "-f", conf, "--no-reload-conf")
	return measureAgent(b, c, func() bool { return bytesInHDFS(h, path) == in.bytes })
}

func bytesInHDFS(h *peers.HDFS, path string) int64 {
	var answer struct{ ContentSummary struct{ Length int64 } }
	url := "http://" + h.Values["nn.http"] + "/webhdfs/v1" + path + "?op=GETCONTENTSUMMARY&user.name=hdfs"
	_ = json.Unmarshal([]byte(fetchText(url)), &answer) // no answer is no bytes
	return answer.ContentSummary.Length
}

func secondsOf(do func()) float64 {
	began := time.Now()
	do()
	return time.Since(began).Seconds()
}

// BenchmarkStoreHDFS runs sluice, Flume and Hadoop's "dfs -put" in turn, with one replica.
func BenchmarkStoreHDFS(b *testing.B) {
	peers.Home(b, "flume")
	h := peers.StartHDFS(b, "HDFS_PROPERTIES=dfs.replication=1")
	in, flumeIn := newStoreInput(b, 1e9), newStoreInput(b, 250e6) // Flume needs minutes for a gigabyte
	h.Run(b, "dfs", "-put", in.path, "/warm-up")
	var own, flume agentCost
	var bare, bareSynced float64
	for b.Loop() {
		h.Run(b, "dfs", "-rm", "-r", "-f", "-skipTrash", "/*")
		syscall.Sync()
		cost := sluiceToStore(b, storeInHDFS(h, h.URL), in, "/sluice")
		if got := bytesInHDFS(h, "/sluice"); got != in.bytes {
			b.Fatalf("%d of %d bytes arrived", got, in.bytes)
		}
		own.seconds, own.cpu = own.seconds+cost.seconds, own.cpu+cost.cpu
		syscall.Sync()
		jvmStart := secondsOf(func() { h.Run(b, "dfs", "-put", os.DevNull, "/empty") })
		put := secondsOf(func() { h.Run(b, "dfs", "-put", in.path, "/bare") }) - jvmStart
		bare, bareSynced = bare+put, bareSynced+put+secondsOf(syscall.Sync)
		flume.cpu += flumeToHDFS(b, h, flumeIn, "/flume").cpu
	}
	rounds := float64(b.N)
	b.ReportMetric(rounds*float64(in.bytes)/1e6/own.seconds, "MB/s")
	b.ReportMetric(rounds*float64(in.lines)/own.cpu, "events/CPU-s")
	b.ReportMetric(rounds*float64(flumeIn.lines)/flume.cpu, "Flume-events/CPU-s")
	b.ReportMetric(bare/own.seconds, "x-put")
	b.ReportMetric(bareSynced/own.seconds, "x-put-and-sync")
}

// BenchmarkStoreS3 runs sluice and "rclone copyto" in turn, with an object of 2 GB.
func BenchmarkStoreS3(b *testing.B) {
	s := peers.StartS3(b)
	in := newStoreInput(b, 2e9)
	var own agentCost
	var bare float64
	for b.Loop() {
		s.Rclone(b, "delete", s.Remote(""))
		syscall.Sync()
		cost := sluiceToStore(b, storeInS3(s), in, "/sluice", "sinks.k1.hdfs.idleTimeout = 1")
		if got := s.List(b, "sluice"); len(got) != 1 || sumOfSizes(got) != in.bytes {
			b.Fatalf("of %d bytes arrived: %v", in.bytes, got)
		}
		own = agentCost{own.seconds + cost.seconds, own.cpu + cost.cpu, max(own.peakMiB, cost.peakMiB)}
		syscall.Sync()
		bare += secondsOf(func() { s.Rclone(b, "copyto", "--s3-disable-checksum", in.path, s.Remote("bare")) })
	}
	b.ReportMetric(float64(b.N)*float64(in.bytes)/1e6/own.seconds, "MB/s")
	b.ReportMetric(float64(b.N)*float64(in.lines)/own.cpu, "events/CPU-s")
	b.ReportMetric(bare/own.seconds, "x-rclone")
	b.ReportMetric(own.peakMiB, "peak-MiB")
}

func sumOfSizes(sizes map[string]int64) (sum int64) {
	for _, size := range sizes {
		sum += size
	}
	return sum
}

// BenchmarkStoreMemory writes 300 MB into 500 open buckets, each event to the next one.
func BenchmarkStoreMemory(b *testing.B) {
	buckets := []string{
		"sources.r1.interceptors = i1", "sources.r1.interceptors.i1.type = regex_extractor", `sources.r1.interceptors.i1.regex = ^.{10}([0-9]+)`,
		"sources.r1.interceptors.i1.serializers = s1", "sources.r1.interceptors.i1.serializers.s1.name = bucket",
		"sinks.k1.hdfs.idleTimeout = 5",
	}
	formats := map[string][]string{"text": nil, "parquet": {
		parquetSerializer,
		`sinks.k1.serializer.schema = {"type":"record","name":"R","fields":[{"name":"id","type":"long"},{"name":"text","type":"string"}]}`,
	}}
	for name, start := range map[string]func(*testing.B) remoteStore{
		"hdfs": func(b *testing.B) remoteStore {
			h := peers.StartHDFS(b, "HDFS_PROPERTIES=dfs.replication=1\ndfs.blocksize=8m")
			return storeInHDFS(h, h.URL)
		},
		"s3": func(b *testing.B) remoteStore { return storeInS3(peers.StartS3(b)) },
	} {
		for format, settings := range formats {
			b.Run(name+"/"+format, func(b *testing.B) {
				store, in := start(b), newStoreInput(b, 300e6)
				for b.Loop() {
					cost := sluiceToStore(b, store, in, "/memory/%{bucket}", append(settings, buckets...)...)
					b.ReportMetric(cost.peakMiB, "peak-MiB")
					b.ReportMetric(float64(in.bytes)/1e6/cost.seconds, "MB/s")
				}
			})
		}
	}
}
