package connectors

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// remoteStore is a real store for the hdfs sink, with a client that is not sluice's.
type remoteStore struct {
	url        string // without a path
	env        []string
	download   func(t *testing.T, dir, to string)
	unfinished func(t testing.TB, dir string) []string // in-use files and multipart uploads
	staged     bool                                    // events are committed before the store has them
}

func storeInHDFS(h *peers.HDFS, url string) remoteStore {
	return remoteStore{
		url: url, env: []string{"HADOOP_CONF_DIR=" + h.ConfDir},
		download: func(t *testing.T, dir, to string) { h.Run(t, "dfs", "-get", dir, to) },
		unfinished: func(t testing.TB, dir string) []string {
			return inUseNames(strings.Fields(string(h.Run(t, "dfs", "-ls", "-R", "-C", dir))))
		},
	}
}

func storeInS3(s *peers.S3) remoteStore {
	return remoteStore{
		url: "s3a://" + s.Bucket, env: s.Env(), staged: true,
		download: func(t *testing.T, dir, to string) { s.Rclone(t, "copy", s.Remote(dir), to) },
		unfinished: func(t testing.TB, dir string) []string {
			return append(inUseNames(slices.Collect(maps.Keys(s.List(t, dir)))), s.Uploads(t, dir)...)
		},
	}
}

func inUseNames(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".tmp") })
}

func TestStoreS3GetsEachLineOnceUnderKills(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := peers.StartS3(t)
	kills := harness.Times(5, 5, 50)
	testStore(t, storeInS3(s), kills, map[int]func(){
		kills / 2:   func() { s.Kill(t, "s3") },
		kills/2 + 1: func() { s.Restart(t, "s3") },
	})
}

func TestStoreHDFSGetsEachLineOnceUnderKills(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	h := peers.StartHDFS(t)
	testStore(t, storeInHDFS(h, h.URL), harness.Times(3, 3, 10), nil)
}

func TestStoreHDFSGetsEachLineOnceUnderKillsAndFailover(t *testing.T) {
	tier.Full(t)
	h := peers.StartHDFSHA(t)
	kills := tier.Count(10, 50)
	testStore(t, storeInHDFS(h, h.URL), kills, clusterFaults(t, h, kills))
}

func TestStoreWebHDFSGetsEachLineOnceUnderKillsAndFailover(t *testing.T) {
	tier.Full(t)
	h := peers.StartHDFSHA(t)
	testStore(t, storeInHDFS(h, h.WebURL), 10, clusterFaults(t, h, 10))
}

func clusterFaults(t *testing.T, h *peers.HDFS, kills int) map[int]func() {
	return map[int]func(){
		kills * 2 / 10: func() { h.Kill(t, "dn2") },
		kills * 5 / 10: func() { h.RestartDataNode(t, "dn2") },
		kills * 7 / 10: func() { h.Failover(t) },
	}
}

// testStore runs TAILDIR → file channel → store, kills the agent, and counts what the
// store's own client reads. Then a spooldir source reads it all back. faults[k] happens
// in run k, while the agent is writing.
func testStore(t *testing.T, store remoteStore, kills int, faults map[int]func()) {
	l := harness.NewLogAgent(t, harness.Choices(t, 1700), harness.LogAgentSettings{Channel: "file", Sinks: 1, Batch: 100})
	dir := fmt.Sprintf("/kills-%d", time.Now().UnixNano())
	l.Env = store.env
	l.Feed.Pause = 100 * time.Millisecond
	l.Replace("sinks.k1", "type = hdfs", "channel = c1", "hdfs.path = "+store.url+dir+"/%{bucket}", "hdfs.fileType = DataStream",
		"hdfs.rollInterval = 1", "hdfs.rollCount = 0", "hdfs.rollSize = 0", "hdfs.batchSize = 1000")
	l.Replace("channels.c1", "type = file", "capacity = 1000000", "transactionCapacity = 1000")
	l.Configure("a1.sources.r1.interceptors = i1", "a1.sources.r1.interceptors.i1.type = regex_extractor",
		"a1.sources.r1.interceptors.i1.regex = ^seq=[0-9]{8}([0-2])", "a1.sources.r1.interceptors.i1.serializers = s1",
		"a1.sources.r1.interceptors.i1.serializers.s1.name = bucket")
	l.Feed.Begin()
	for k := range kills {
		if faults[k] == nil && l.Rnd.IntN(4) == 0 {
			l.RunAndKill() // during its start or the recovery of its files
			continue
		}
		n := l.Start()
		n.MustBeReady()
		if store.staged && faults[k] != nil {
			faults[k]() // a store that is down takes nothing
			time.Sleep(2 * time.Second)
		} else if awaitCommit(n); faults[k] != nil {
			faults[k]()
			began := time.Now()
			awaitCommit(n)
			t.Logf("fault in run %d: the next commit came after %v", k, time.Since(began).Round(time.Millisecond))
		}
		time.Sleep(time.Duration(l.Rnd.IntN(1500)) * time.Millisecond)
		n.Kill()
		l.Kills++
	}
	l.Feed.End(t)
	n := l.Start()
	n.MustBeReady()
	awaitStore(n, "the channel is drained", func() bool {
		positions, _ := os.ReadFile(filepath.Join(l.Dir, "positions.json"))
		return strings.Contains(string(positions), fmt.Sprintf(`"pos":%d,`, l.Feed.Bytes)) && harness.SumOfMetric(n, "sluice_channel_events{") == 0
	})
	// The running agent closes its files on time, and removes the empty ones that it
	// had created but not recorded when it was killed.
	awaitStore(n, "no staged file, in-use file or upload is left", func() bool {
		return harness.BytesIn(filepath.Join(l.Data(), "staging")) == 0 && len(store.unfinished(t, dir)) == 0
	})
	n.UntilReady()
	n.Stop()

	got := filepath.Join(l.Dir, "downloaded")
	store.download(t, dir, got)
	l.MustBeWhole(harness.CheckOutput(t, l.Feed.Next, got))
	if left := store.unfinished(t, dir); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
	testReadBack(t, store, dir, l.Feed)
}

// testReadBack reads dir with a spooldir source, which is killed on the way.
func testReadBack(t *testing.T, store remoteStore, dir string, written *harness.Feed) {
	l := harness.NewLogAgent(t, harness.Choices(t, 1701), harness.LogAgentSettings{Channel: "file", Sinks: 1})
	l.Env, l.Feed = store.env, written
	l.Replace("sources.r1", "type = spooldir", "spoolDir = "+store.url+dir, "recursiveDirectorySearch = true", "channels = c1")
	for range 2 {
		l.RunAndKill()
	}
	l.MustBeWhole(l.Finish(l.Start()))
}

// awaitCommit waits until the sink has committed more events.
func awaitCommit(n *harness.Node) {
	n.T.Helper()
	taken := func() float64 { return harness.SumOfMetric(n, "sluice_channel_take_total{", `result="success"`) }
	before := taken()
	awaitStore(n, "the sink commits", func() bool { return taken() > before })
}

// awaitStore is until with time for an HDFS lease to expire.
func awaitStore(n *harness.Node, what string, done func() bool) {
	n.T.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			n.T.Fatalf("waited in vain until %s\nreadyz: %s\n%s", what, n.Get("/readyz?verbose"), n.Messages())
		}
	}
}
