package connectors

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// trickleAgent tails a log into several sinks, each with a channel and a directory of its name.
type trickleAgent struct {
	t       *testing.T
	dir     string
	sinks   map[string]string // their properties, with spaces between
	env     []string
	s3      *peers.S3 // the store, if Flume needs S3A for it
	written int       // bytes in the log
}

const oneHDFSFile = "type=hdfs hdfs.path=STORE/NAME hdfs.rollCount=0 hdfs.rollSize=0 hdfs.rollInterval=0 "

func hadoopFormat(fileType, codec string) string {
	return oneHDFSFile + "hdfs.fileType=" + fileType + " hdfs.codeC=" + codec
}

func avroFormat(codec string) string {
	return oneHDFSFile + "hdfs.fileType=DataStream serializer=avro_event serializer.compressionCodec=" + codec
}

const rolledAvro = "type=file_roll sink.directory=DIR/NAME sink.rollInterval=0 sink.serializer=avro_event sink.serializer.compressionCodec=deflate"

// localStore is the agent's own directory.
const localStore = "file://DIR"

func newTrickleAgent(t *testing.T, channel, store string, sinks map[string]string) *trickleAgent {
	a := &trickleAgent{t: t, dir: t.TempDir(), sinks: sinks}
	conf := strings.ReplaceAll(harness.TailConf, "SINKS", strings.Join(a.names(), " ")) + codecSourceConf
	for name, properties := range sinks {
		conf += fmt.Sprintf("a.channels.%s.type=%s\n", name, channel)
		for property := range strings.FieldsSeq("channel=NAME " + properties) {
			conf += strings.NewReplacer("NAME", name, "STORE", store).Replace("a.sinks.NAME." + property + "\n")
		}
		harness.Must(t, os.Mkdir(a.path(name), 0o700))
	}
	harness.WriteFile(t, a.path("a.conf"), strings.ReplaceAll(conf, "DIR/", a.dir+"/"))
	return a
}

func (a *trickleAgent) names() []string         { return slices.Sorted(maps.Keys(a.sinks)) }
func (a *trickleAgent) path(name string) string { return filepath.Join(a.dir, name) }

func (a *trickleAgent) start() *harness.Node {
	c := harness.Command(nil, "agent", "-n", "a", "-f", a.path("a.conf"), "--data", a.path("data"), "--http", "127.0.0.1:0", "--ready-json")
	c.Env = append(os.Environ(), a.env...)
	n := harness.Start(a.t, a.path("stderr"), c)
	n.MustBeReady()
	return n
}

func (a *trickleAgent) hasReadAll() bool {
	text, _ := os.ReadFile(a.path("position.json"))
	return regexp.MustCompile(fmt.Sprintf(`"pos": ?%d\b`, a.written)).Match(text)
}

func (a *trickleAgent) finish(n *harness.Node) {
	awaitStore(n, "all lines are delivered", func() bool {
		return a.hasReadAll() && harness.SumOfMetric(n, "sluice_channel_events{") == 0
	})
	n.Stop()
}

// startFlume runs the same configuration in Flume.
func (a *trickleAgent) startFlume() (finish func()) {
	flume := peers.InstallFlume(a.t)
	flume.AddJars(a.t, "hadoop", filepath.Join(peers.Home(a.t, "hdfs"), "jars"))
	// With Flume's default, a full channel makes the source repeat a batch to the others.
	conf := harness.LinesOfFiles(a.t, a.path("a.conf"))
	for name := range a.sinks {
		conf = append(conf, "a.channels."+name+".capacity=100000")
	}
	harness.WriteFile(a.t, a.path("a.conf"), strings.Join(conf, "\n"))
	a.append()
	var options []string
	if a.s3 != nil {
		flume.AddJars(a.t, "s3a", filepath.Join(peers.Home(a.t, "flume-stores"), "lib"))
		options = append(options, "-Xbootclasspath/a:"+s3aConfDir(a.t, a.s3))
	}
	stop := flume.Start(a.t, "a", a.path("a.conf"), options...)
	harness.Until(a.t, "Flume tails the log", a.hasReadAll)
	return func() {
		harness.Until(a.t, "Flume has read all lines", a.hasReadAll)
		time.Sleep(12 * time.Second) // a sink backs off for up to 5 s, and waits 3 s for a full batch
		stop()
	}
}

// s3aConfDir returns a directory whose core-site.xml leads Hadoop to s.
func s3aConfDir(t *testing.T, s *peers.S3) string {
	dir, site := t.TempDir(), ""
	for name, value := range map[string]string{
		"endpoint": s.Endpoint, "endpoint.region": "us-east-1", "path.style.access": "true", "buffer.dir": dir,
		"access.key": s.AccessKey, "secret.key": s.SecretKey, "aws.credentials.provider": "org.apache.hadoop.fs.s3a.SimpleAWSCredentialsProvider",
	} {
		site += "<property><name>fs.s3a." + name + "</name><value>" + value + "</value></property>"
	}
	harness.WriteFile(t, filepath.Join(dir, "core-site.xml"), "<configuration>"+site+"</configuration>")
	return dir
}

func (a *trickleAgent) append(lines ...[]byte) {
	log, err := os.OpenFile(a.path("in"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	harness.Must(a.t, err)
	defer func() { _ = log.Close() }()
	n, err := log.Write(bytes.Join(lines, nil))
	harness.Must(a.t, err)
	a.written += n
}

func trickle(lines [][]byte, perSecond int, agents ...*trickleAgent) {
	began := time.Now()
	for i, line := range lines {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(perSecond))))
		for _, a := range agents {
			a.append(line)
		}
	}
}

// requestLog returns sorted JSON lines of about 190 bytes.
func requestLog(count int) (lines [][]byte) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for i := range count {
		lines = append(lines, fmt.Appendf(nil, `{"line":"%06d 10.0.0.%d - - [02/Jan/2027:10:00:00 +0000] GET /item/%d HTTP/1.1 200 %d https://shop.example/list `+
			`Mozilla/5.0 (X11; Linux x86_64; rv:120.0) Gecko/20100101 Firefox/120.0"}`+"\n", i, rnd.IntN(200), rnd.IntN(5000), rnd.IntN(32768)))
	}
	return lines
}

// publishedIn returns the contents of the files in dir, without hidden and empty ones.
func publishedIn(t *testing.T, dir string) (files [][]byte) {
	names, _ := filepath.Glob(filepath.Join(dir, "[^.]*"))
	for _, name := range names {
		content, err := os.ReadFile(name)
		harness.Must(t, err)
		if len(content) == 0 {
			continue
		}
		if strings.HasSuffix(name, ".tmp") {
			t.Errorf("%s is not published", name)
		}
		files = append(files, content)
	}
	return files
}

func mustHoldEachOnce(t *testing.T, where string, text []byte, lines [][]byte) {
	t.Helper()
	if got := slices.SortedFunc(bytes.Lines(text), bytes.Compare); !slices.EqualFunc(got, lines, bytes.Equal) {
		t.Errorf("%s: %d lines, want each of %d once", where, len(got), len(lines))
	}
}
