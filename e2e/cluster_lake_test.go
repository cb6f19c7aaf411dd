package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/peers"
	"github.com/sluicehq/sluice/e2e/tier"
)

// lake is a cluster whose agent writes the topic orders to S3 and HDFS, as text and as Parquet.
type lake struct {
	*cluster
	s3       *peers.S3
	hdfs     *peers.HDFS
	readers  string // PYTHONPATH
	root     string // in both stores
	produced atomic.Int64
	random   *rand.Rand
}

var lakeSinks = []string{"s3-text", "s3-parquet", "hdfs-text", "hdfs-parquet"}

// lakeDays are what the records' timestamps alternate between.
var lakeDays = []time.Time{time.Now().UTC(), time.Now().UTC().AddDate(0, 0, -1)}

func newLake(t *testing.T) *lake {
	l := &lake{readers: peers.Home(t, "parquet-readers"), root: fmt.Sprint("lake-", time.Now().UnixNano())}
	l.random = choices(t, 1700)
	l.s3, l.hdfs = peers.StartS3(t), peers.StartHDFS(t)
	l.cluster = prepareCluster(t, clusterSettings{proxied: true})
	for _, m := range l.nodes[1:] {
		m.wrap = append([]string{"env", "HOME=" + l.dir, "HADOOP_USER_NAME=hdfs", "HADOOP_CONF_DIR=" + l.hdfs.ConfDir}, l.s3.Env()...)
	}
	l.startAll()
	l.create("orders", 6, 3)
	var channels, sinks string
	for _, name := range lakeSinks {
		store, format := l.s3.URL(l.root), "hdfs.fileType: DataStream"
		if strings.HasPrefix(name, "hdfs") {
			store = l.hdfs.URL + "/" + l.root
		}
		if strings.HasSuffix(name, "parquet") {
			format = `serializer: parquet, serializer.schema: '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}'`
		}
		channels += fmt.Sprintf("      %s: {type: topic, topic: orders, group: %[1]s}\n", name)
		sinks += fmt.Sprintf("      %s: {type: hdfs, channel: %[1]s, hdfs.path: '%s/%[1]s/%%Y-%%m-%%d', hdfs.timeZone: UTC, "+
			"hdfs.rollInterval: 2, hdfs.rollSize: 0, hdfs.rollCount: 0, %[3]s}\n", name, store, format)
	}
	file := filepath.Join(l.dir, "lake.yaml")
	if err := os.WriteFile(file, []byte("version: 1\nagents:\n  web:\n    channels:\n"+channels+"    sinks:\n"+sinks), 0o600); err != nil {
		t.Fatal(err)
	}
	l.nodes[1].do("deploy", file)
	return l
}

// feed produces numbered records until stop is called.
func (l *lake) feed() (stop func()) {
	producer, err := kgo.NewClient(append(patient(), kgo.SeedBrokers(l.seeds()...), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))...)
	if err != nil {
		l.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			records := make([]*kgo.Record, 50)
			for i := range records {
				id := l.produced.Add(1) - 1
				records[i] = &kgo.Record{Topic: "orders", Value: fmt.Appendf(nil, `{"id":%d}`, id), Timestamp: lakeDays[id%2]}
			}
			if err := producer.ProduceSync(l.t.Context(), records...).FirstErr(); err != nil {
				l.t.Errorf("produce: %v", err)
				return
			}
		}
	})
	stop = sync.OnceFunc(func() { cancel(); running.Wait(); producer.Close() })
	l.t.Cleanup(stop)
	return stop
}

// catchesUp waits until each sink's group shows what was produced so far as committed.
func (l *lake) catchesUp() {
	l.t.Helper()
	want := max(1, l.produced.Load())
	for _, group := range lakeSinks {
		until(l.t, fmt.Sprintf("group %s has committed %d records", group, want), func() bool {
			ctx, cancel := context.WithTimeout(l.t.Context(), 3*time.Second)
			defer cancel()
			offsets, _ := l.admin().FetchOffsets(ctx, group)
			var sum int64
			for _, o := range offsets["orders"] {
				sum += o.At
			}
			return sum >= want
		})
	}
}

// host is the node that runs the agent, of the given ones.
func (l *lake) host(among []*member) (host *member) {
	l.t.Helper()
	until(l.t, "a node runs the agent", func() bool {
		i := slices.IndexFunc(among, runsLake)
		if i >= 0 {
			host = among[i]
		}
		return i >= 0
	})
	return host
}

func runsLake(m *member) bool {
	return m.is() != nil && strings.Contains(m.is().get("/api/v1/status"), `"name":"s3-text"`)
}

// fails applies a fault to the agent's node, and waits until another one has caught up.
func (l *lake) fails(how string, fault func(*member)) *member {
	l.t.Helper()
	l.catchesUp()
	was := l.host(l.nodes[1:])
	time.Sleep(time.Duration(l.random.Int64N(int64(2 * time.Second)))) // anywhere between two commits
	fault(was)
	began := time.Now()
	is := l.host(l.others(was))
	l.catchesUp()
	l.t.Logf("%s was %s; %s had caught up after %v", was.name(), how, is.name(), time.Since(began).Round(time.Second))
	return was
}

func (l *lake) rejoins(m *member) {
	l.t.Helper()
	until(l.t, m.name()+" has stopped the agent", func() bool { return !runsLake(m) })
	m.do("cluster", "health", "--wait", "90s")
}

var lakeFile = regexp.MustCompile(`^([\w-]+)/([\d-]+)/FlumeData\.\d+-\w+(\.parquet)?$`)

// download copies both stores with their own clients, and checks that they hold only published files.
func (l *lake) download() (dir string) {
	dir = filepath.Join(l.dir, "downloaded")
	l.hdfs.Run(l.t, "dfs", "-get", "/"+l.root, dir)
	l.s3.Rclone(l.t, "copy", l.s3.Remote(l.root), dir)
	if left := l.s3.Uploads(l.t, l.root); len(left) > 0 {
		l.t.Errorf("unfinished uploads: %q", left)
	}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !lakeFile.MatchString(path) {
			l.t.Errorf("left behind: %s", path)
		}
		return err
	})
	if err != nil {
		l.t.Fatal(err)
	}
	return dir
}

// ids are those in the files of a directory. pyarrow reads Parquet.
func (l *lake) ids(dir string) (ids []int64) {
	cmd := exec.Command("sh", "-c", `cat "$0"/*`, dir)
	if strings.Contains(filepath.Base(filepath.Dir(dir)), "parquet") {
		cmd = exec.Command("python3", "-c", "import sys, pyarrow.parquet as p; print(p.read_table(sys.argv[1])['id'].to_pylist())", dir)
		cmd.Env = append(os.Environ(), "PYTHONPATH="+l.readers)
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		l.t.Fatalf("read %s: %v: %s", dir, err, out)
	}
	for field := range bytes.FieldsFuncSeq(out, func(r rune) bool { return r < '0' || r > '9' }) {
		id, _ := strconv.ParseInt(string(field), 10, 64)
		ids = append(ids, id)
	}
	return ids
}

func (l *lake) hasEachRecordOnce() {
	dir := l.download()
	for _, sink := range lakeSinks {
		seen := map[int64]bool{}
		var twice, misplaced int
		for parity, day := range lakeDays {
			for _, id := range l.ids(filepath.Join(dir, sink, day.Format(time.DateOnly))) {
				if seen[id] {
					twice++
				}
				if seen[id] = true; id%2 != int64(parity) {
					misplaced++
				}
			}
		}
		result := fmt.Sprintf("%s: %d of %d records, %d twice, %d under the wrong day", sink, len(seen), l.produced.Load(), twice, misplaced)
		if int64(len(seen)) != l.produced.Load() || twice+misplaced > 0 {
			l.t.Error(result)
		} else {
			l.t.Log(result)
		}
	}
}

func TestATopicLandsOnceThoughItsNodeIsPausedCutOffAndLost(t *testing.T) {
	tier.Full(t)
	l := newLake(t)
	stop := l.feed()

	paused := l.fails("paused", (*member).pause)
	paused.resume()
	l.rejoins(paused)

	cutOff := l.fails("cut off", func(m *member) { l.links.around(m.number, silent) })
	l.links.heal()
	l.rejoins(cutOff)

	l.fails("killed and wiped", func(m *member) {
		m.kill()
		if err := os.RemoveAll(m.data); err != nil {
			t.Fatal(err)
		}
	})
	stop()
	l.catchesUp()
	l.host(l.nodes[1:]).do("undeploy", "lake")
	until(t, "the agent has stopped", func() bool { return !slices.ContainsFunc(l.nodes[1:], runsLake) })
	l.hasEachRecordOnce()
}
