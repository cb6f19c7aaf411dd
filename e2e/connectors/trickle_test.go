package connectors

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/avro/ocf"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestATrickleIsWrittenOnceAndSmallUnderKills(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	killAtATrickle(t, "file", nil, harness.Times(3, 3, 40))
}

func TestATrickleIsWrittenOnceAndSmallInRealStoresUnderKills(t *testing.T) {
	tier.Full(t)
	h := peers.StartHDFS(t)
	stores := map[string]*remoteStore{"local": nil, "HDFS": new(storeInHDFS(h, h.URL)), "WebHDFS": new(storeInHDFS(h, h.WebURL)), "S3": new(storeInS3(peers.StartS3(t)))}
	for name, store := range stores {
		for _, channel := range []string{"file", "memory"} {
			t.Run(name+", "+channel, func(t *testing.T) {
				t.Parallel()
				killAtATrickle(t, channel, store, tier.Count(10, 50))
			})
		}
	}
}

// killAtATrickle writes to local files if store is nil. No batch waits and files close every
// 20 lines, so that kills meet repacks.
func killAtATrickle(t *testing.T, channel string, store *remoteStore, kills int) {
	sinks := map[string]string{"gzip": hadoopFormat("CompressedStream", "gzip"), "avro": avroFormat("deflate")}
	for name := range sinks {
		sinks[name] = strings.Replace(sinks[name], "rollCount=0", "rollCount=20 batchDurationMillis=0", 1)
	}
	dir := fmt.Sprintf("/trickle-%s-%d", channel, time.Now().UnixNano())
	var a *trickleAgent
	if store == nil {
		sinks["rolled"] = rolledAvro
		a = newTrickleAgent(t, channel, localStore, sinks)
	} else {
		a = newTrickleAgent(t, channel, store.url+dir, sinks)
		a.env = store.env
	}
	lines, rnd := requestLog(60*kills), harness.Choices(t, 8900)
	for some := range slices.Chunk(lines, 60) {
		n, killAt := a.start(), 20+rnd.IntN(40)
		n.UntilReady()
		trickle(some[:killAt], 100, a)
		time.Sleep(time.Duration(rnd.IntN(20_000)) * time.Microsecond)
		n.Kill()
		a.append(some[killAt:]...)
	}
	n, out := a.start(), a.dir
	n.UntilReady()
	a.finish(n)
	if store != nil {
		out = a.path("downloaded")
		store.download(t, dir, out)
	}
	for name := range sinks {
		read := readSmallAvro
		if name == "gzip" {
			read = readSmallGzip
		}
		var text []byte
		for _, file := range publishedIn(t, filepath.Join(out, name)) {
			text = append(text, read(t, file)...)
		}
		mustHoldEachOnce(t, name, text, lines)
		mustHaveNoRowFiles(t, filepath.Join(out, name))
	}
}

func mustBeSmall(t *testing.T, what string, size, reference int) {
	t.Helper()
	if size == 0 || size*10 > reference*12 {
		t.Errorf("%s: %d bytes, want at most 1.2 times %d", what, size, reference)
	}
}

func readSmallGzip(t *testing.T, file []byte) []byte {
	r, err := compression.OpenGzip(bytes.NewReader(file))
	harness.Must(t, err)
	text, err := io.ReadAll(r)
	harness.Must(t, err)
	mustBeSmall(t, "a gzip file", len(file), len(compression.Gzip.Append(nil, text)))
	return text
}

func readSmallAvro(t *testing.T, file []byte) (text []byte) {
	const framingBytes = 240 // the file's header, one block's, and the events' timestamp header
	r, err := ocf.NewReader(bytes.NewReader(file))
	for err == nil {
		var event map[string]any
		if err = r.Decode(&event); err == nil {
			text = fmt.Appendf(text, "%s\n", event["body"])
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	mustBeSmall(t, "an Avro file", len(file), framingBytes+len(compression.Deflate.Append(nil, text)))
	return text
}

// trickleSeconds is for how long each of trickleRates is written.
const trickleSeconds = 30

var trickleRates = []int{1, 50, 500}

// everyFormat names its sinks as HadoopCat needs it.
func everyFormat() map[string]string {
	sinks := map[string]string{
		"plainSequenceFile": oneHDFSFile, "rolledAvro": rolledAvro,
		"parquet": oneHDFSFile + `serializer=parquet serializer.schema={"type":"record","name":"L","fields":[{"name":"line","type":"string"}]}`,
	}
	for _, codec := range []string{"gzip", "deflate", "snappy", "lz4", "zstd", "bzip2", "lzo", "lzop"} {
		sinks[codec+"Stream"], sinks[codec+"SequenceFile"] = hadoopFormat("CompressedStream", codec), hadoopFormat("SequenceFile", codec)
	}
	for _, codec := range []string{"null", "deflate", "snappy", "bzip2", "zstandard"} {
		sinks[codec+"Avro"] = avroFormat(codec)
	}
	return sinks
}

func TestATricklesFilesAreAsSmallAsFlumesAndHadoopReadsThem(t *testing.T) {
	tier.Full(t)
	ofFlume := everyFormat()
	maps.DeleteFunc(ofFlume, func(name, _ string) bool { // zstd and LZO need native libraries
		return name == "parquet" || strings.HasPrefix(name, "zstd") || strings.HasPrefix(name, "lzo")
	})
	for _, rate := range trickleRates {
		t.Run(fmt.Sprint(rate), func(t *testing.T) {
			agent := func(channel string) *trickleAgent { return newTrickleAgent(t, channel, localStore, everyFormat()) }
			file, memory, atOnce, flume := agent("file"), agent("memory"), agent("file"), newTrickleAgent(t, "memory", localStore, ofFlume)
			lines := requestLog(rate * trickleSeconds)
			finishFlume, fileNode, memoryNode := flume.startFlume(), file.start(), memory.start()
			trickle(lines, rate, file, memory, flume)
			file.finish(fileNode)
			memory.finish(memoryNode)
			finishFlume()
			atOnce.append(lines...)
			atOnce.finish(atOnce.start())
			for _, name := range file.names() {
				size := func(a *trickleAgent) int { return len(bytes.Join(publishedIn(t, a.path(name)), nil)) }
				t.Logf("%-20s file channel %7d, memory channel %7d, at once %7d, Flume %7d", name, size(file), size(memory), size(atOnce), size(flume))
				mustBeSmall(t, name+" beside the lines at once", max(size(file), size(memory)), size(atOnce))
				if ofFlume[name] != "" {
					mustBeSmall(t, name+" beside Flume", max(size(file), size(memory)), size(flume))
				}
			}
			hadoopMustRead(t, file, lines)
			hadoopMustRead(t, memory, lines)
		})
	}
}

func hadoopMustRead(t *testing.T, a *trickleAgent, lines [][]byte) {
	classpath, _ := filepath.Glob(peers.Home(t, "flume") + "/lib/zstd-jni-*")
	classpath = append(classpath, peers.Home(t, "hdfs")+"/jars/*", peers.Home(t, "hadoop-codecs")+"/jars/*")
	var dirs []string
	for name := range a.sinks {
		if name != "parquet" {
			dirs = append(dirs, a.path(name))
		}
	}
	hadoopCat(t, strings.Join(classpath, ":"), dirs)
	for _, dir := range dirs {
		text, err := os.ReadFile(dir + ".txt")
		harness.Must(t, err)
		mustHoldEachOnce(t, dir, text, lines)
	}
}

func hadoopCat(t *testing.T, classpath string, dirs []string) {
	java := exec.Command("java", append([]string{"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", classpath, "../testdata/HadoopCat.java"}, dirs...)...)
	if out, err := java.CombinedOutput(); err != nil {
		t.Fatalf("Hadoop: %v\n%s", err, out)
	}
}

// The counts are for one gzip file, from the agent's start to its stop.
func TestWhatATrickleCostsAStore(t *testing.T) {
	tier.Full(t)
	run := func(t *testing.T, writer, store string, rate int, s3 *peers.S3, env ...string) {
		store += fmt.Sprint("/cost-", time.Now().UnixNano())
		sinks := map[string]string{"gzip": hadoopFormat("CompressedStream", "gzip")}
		a := newTrickleAgent(t, strings.Replace(writer, "Flume", "memory", 1), store, sinks)
		if a.env, a.s3 = env, s3; writer == "Flume" {
			defer a.startFlume()()
		} else {
			defer a.finish(a.start())
		}
		trickle(requestLog(rate*trickleSeconds), rate, a)
	}
	for _, scheme := range []string{"hdfs", "webhdfs"} {
		t.Run(scheme, func(t *testing.T) {
			h := peers.StartHDFS(t)
			store := map[string]string{"hdfs": h.URL, "webhdfs": h.WebURL}[scheme]
			calls, edits := h.Activity(t)
			for _, writer := range []string{"file", "Flume"} {
				for _, rate := range trickleRates {
					t.Run(fmt.Sprint(writer, "_", rate), func(t *testing.T) {
						run(t, writer, store, rate, nil, "HADOOP_CONF_DIR="+h.ConfDir)
						callsBefore, editsBefore := calls, edits
						calls, edits = h.Activity(t)
						t.Logf("%d NameNode calls, %d edits", calls-callsBefore, edits-editsBefore)
					})
				}
			}
		})
	}
	t.Run("s3", func(t *testing.T) {
		s := *peers.StartS3(t)
		endpoint, err := url.Parse(s.Endpoint)
		harness.Must(t, err)
		var requests atomic.Int64
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			httputil.NewSingleHostReverseProxy(endpoint).ServeHTTP(w, r)
		}))
		defer proxy.Close()
		s.Endpoint = proxy.URL
		for _, writer := range []string{"file", "Flume"} {
			for _, rate := range trickleRates {
				t.Run(fmt.Sprint(writer, "_", rate), func(t *testing.T) {
					dir := fmt.Sprint(writer, time.Now().UnixNano())
					requests.Store(0)
					run(t, writer, s.URL(dir), rate, &s, s.Env()...)
					t.Logf("%d requests", requests.Load())
					if listed := s.Rclone(t, "lsf", "-R", "--files-only", s.Remote(dir)); !bytes.HasSuffix(listed, []byte(".gz\n")) {
						t.Errorf("the store has %q, want a published file", listed)
					}
				})
			}
		}
	})
}
