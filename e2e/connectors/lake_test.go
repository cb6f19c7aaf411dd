package connectors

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

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// lake is a cluster whose agent writes the topic orders to S3 and HDFS, as text and as Parquet.
type lake struct {
	*harness.Cluster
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
	l.random = harness.Choices(t, 1700)
	l.s3, l.hdfs = peers.StartS3(t), peers.StartHDFS(t)
	l.Cluster = harness.PrepareCluster(t, harness.ClusterSettings{Proxied: true})
	for _, m := range l.Nodes[1:] {
		m.Wrap = append([]string{"env", "HOME=" + l.Dir, "HADOOP_USER_NAME=hdfs", "HADOOP_CONF_DIR=" + l.hdfs.ConfDir}, l.s3.Env()...)
	}
	l.StartAll()
	l.Create("orders", 6, 3)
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
	file := filepath.Join(l.Dir, "lake.yaml")
	harness.WriteFile(t, file, "version: 1\nagents:\n  web:\n    channels:\n"+channels+"    sinks:\n"+sinks)
	l.Nodes[1].Do("deploy", file)
	return l
}

// feed produces numbered records until stop is called.
func (l *lake) feed() (stop func()) {
	producer, err := kgo.NewClient(append(harness.Patient(), kgo.SeedBrokers(l.Seeds()...), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))...)
	if err != nil {
		l.T.Fatal(err)
	}
	ctx, cancel := context.WithCancel(l.T.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			records := make([]*kgo.Record, 50)
			for i := range records {
				id := l.produced.Add(1) - 1
				records[i] = &kgo.Record{Topic: "orders", Value: fmt.Appendf(nil, `{"id":%d}`, id), Timestamp: lakeDays[id%2]}
			}
			if err := producer.ProduceSync(l.T.Context(), records...).FirstErr(); err != nil {
				l.T.Errorf("produce: %v", err)
				return
			}
		}
	})
	stop = sync.OnceFunc(func() { cancel(); running.Wait(); producer.Close() })
	l.T.Cleanup(stop)
	return stop
}

// catchesUp waits until each sink's group shows what was produced so far as committed.
func (l *lake) catchesUp() {
	l.T.Helper()
	want := max(1, l.produced.Load())
	for _, group := range lakeSinks {
		harness.Until(l.T, fmt.Sprintf("group %s has committed %d records", group, want), func() bool {
			ctx, cancel := context.WithTimeout(l.T.Context(), 3*time.Second)
			defer cancel()
			offsets, _ := l.Admin().FetchOffsets(ctx, group)
			var sum int64
			for _, o := range offsets["orders"] {
				sum += o.At
			}
			return sum >= want
		})
	}
}

// host is the node that runs the agent, of the given ones.
func (l *lake) host(among []*harness.Member) (host *harness.Member) {
	l.T.Helper()
	harness.Until(l.T, "a node runs the agent", func() bool {
		i := slices.IndexFunc(among, runsLake)
		if i >= 0 {
			host = among[i]
		}
		return i >= 0
	})
	return host
}

func runsLake(m *harness.Member) bool {
	return m.Is() != nil && strings.Contains(m.Is().Get("/api/v1/status"), `"name":"s3-text"`)
}

// fails applies a fault to the agent's node, and waits until another one has caught up.
func (l *lake) fails(how string, fault func(*harness.Member)) *harness.Member {
	l.T.Helper()
	l.catchesUp()
	was := l.host(l.Nodes[1:])
	time.Sleep(time.Duration(l.random.Int64N(int64(2 * time.Second)))) // anywhere between two commits
	fault(was)
	began := time.Now()
	is := l.host(l.Others(was))
	l.catchesUp()
	l.T.Logf("%s was %s; %s had caught up after %v", was.Name(), how, is.Name(), time.Since(began).Round(time.Second))
	return was
}

func (l *lake) rejoins(m *harness.Member) {
	l.T.Helper()
	harness.Until(l.T, m.Name()+" has stopped the agent", func() bool { return !runsLake(m) })
	m.Do("cluster", "health", "--all", "--wait", "90s")
}

var lakeFile = regexp.MustCompile(`^([\w-]+)/([\d-]+)/FlumeData\.\d+-\w+(\.parquet)?$`)

// download copies both stores with their own clients, and checks that they hold only published files.
func (l *lake) download() (dir string) {
	dir = filepath.Join(l.Dir, "downloaded")
	l.hdfs.Run(l.T, "dfs", "-get", "/"+l.root, dir)
	l.s3.Rclone(l.T, "copy", l.s3.Remote(l.root), dir)
	if left := l.s3.Uploads(l.T, l.root); len(left) > 0 {
		l.T.Errorf("unfinished uploads: %q", left)
	}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !lakeFile.MatchString(path) && !strings.Contains(path, "/.sluice/.") {
			l.T.Errorf("left behind: %s", path)
		}
		return err
	})
	if err != nil {
		l.T.Fatal(err)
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
		l.T.Fatalf("read %s: %v: %s", dir, err, out)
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
			l.T.Error(result)
		} else {
			l.T.Log(result)
		}
	}
}

func TestATopicLandsOnceThoughItsNodeIsPausedCutOffAndLost(t *testing.T) {
	tier.Full(t)
	l := newLake(t)
	stop := l.feed()

	paused := l.fails("paused", (*harness.Member).Pause)
	paused.Resume()
	l.rejoins(paused)

	cutOff := l.fails("cut off", func(m *harness.Member) { l.Links.Around(m.Number, harness.Silent) })
	l.Links.Heal()
	l.rejoins(cutOff)

	l.fails("killed and wiped", func(m *harness.Member) {
		m.LoseDisk()
	})
	stop()
	l.catchesUp()
	l.host(l.Nodes[1:]).Do("undeploy", "lake")
	harness.Until(t, "the agent has stopped", func() bool { return !slices.ContainsFunc(l.Nodes[1:], runsLake) })
	l.hasEachRecordOnce()
}
