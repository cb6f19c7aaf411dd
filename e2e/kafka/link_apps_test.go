package kafka

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// linkRights are those that docs/operate/links.md asks for.
var linkRights = []string{
	"read topic *", "describeconfigs topic *", "describe group *", "describeconfigs group *", "describe transactionalid *",
	"describe cluster kafka-cluster", "describeconfigs cluster kafka-cluster", "clusteraction cluster kafka-cluster",
	"write topic *", "read group *",
}

// Each application works on Kafka, then on sluice, and then on Kafka again, by the procedures of
// docs/start/flink-streams.md. It leaves a backlog at each move.
func TestApplicationsMoveInAndBackUnderKills(t *testing.T) {
	kafka, _ := startKafka(t, "kafka")
	brokers, cluster := harness.ServeSecuredCluster(t, 3)
	old := securedSiteAt(t, kafka.Values)
	old.brokers.AllowOnly("User:alice", linkRights...)
	old.create("stays", 1)
	harness.ExpectExit(t, 0, "was created", "link", "create", "old", "--server", cluster.Nodes[1].Data,
		"--from", kafka.Values["sasl_ssl"], "--from-config", old.brokers.ClientProperties("alice"))

	run := func(name string, test func(*testing.T, *move)) {
		t.Run(name, func(t *testing.T) {
			m := &move{t: t, old: securedSiteAt(t, kafka.Values), here: securedSiteAt(t, brokers.Values), cluster: cluster}
			test(t, m)
			last := m.old.produce(m.old.client(), "stays", name)
			harness.Until(t, "the link still copies the other topic", func() bool {
				ends, err := m.here.admin.ListEndOffsets(t.Context(), "stays")
				return err == nil && ends["stays"][0].Offset == last+1
			})
		})
	}
	run("Flink", moveFlink)
	run("Streams", moveStreams)
	run("ShareGroup", moveShareGroup)
}

func javaOfPeer(t *testing.T, peer string) *harness.Java {
	return &harness.Java{T: t, Jars: peers.Home(t, peer), Served: harness.Served{Dir: harness.WorkDir(t)}}
}

func javaSource(name string) string { return filepath.Join(harness.Root, "e2e", "java", name) }

// stopByFile ends a program that watches for a file.
func stopByFile(t *testing.T, app process, file string) {
	t.Helper()
	harness.WriteFile(t, file, "")
	app.wantExit(t, 0)
	harness.Must(t, os.Remove(file))
}

// flinkJob runs FlinkWords.java, each time from its last savepoint.
type flinkJob struct {
	java      *harness.Java
	running   process
	dir       string // of this run
	savepoint string
}

func compileFlinkJob(t *testing.T) *flinkJob {
	java := javaOfPeer(t, "flink")
	javac := exec.CommandContext(t.Context(), "javac", "-J-XX:TieredStopAtLevel=1", "-cp", filepath.Join(java.Jars, "tools", "*"), "-d", java.Dir, javaSource("FlinkWords.java"))
	if out, err := javac.CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	java.Jars = java.Dir + string(os.PathListSeparator) + java.Jars // it begins the class path
	return &flinkJob{java: java}
}

// args are those of a new run.
func (f *flinkJob) args(s securedSite, settings ...string) []string {
	f.dir = f.java.T.TempDir()
	if f.savepoint != "" {
		settings = append(settings, "execution.state-recovery.path="+f.savepoint)
	}
	return append([]string{s.properties("transaction.timeout.ms=900000"), filepath.Join(f.dir, "stop"), f.dir}, settings...)
}

func (f *flinkJob) start(s securedSite, settings ...string) {
	f.running = watchProcess(f.java.T, f.java.App("tools", "FlinkWords", f.args(s, settings...)...))
}

func (f *flinkJob) stop() {
	stopByFile(f.java.T, f.running, filepath.Join(f.dir, "stop"))
	found, err := filepath.Glob(filepath.Join(f.dir, "savepoint-*"))
	if len(found) != 1 {
		f.java.T.Fatalf("got the savepoints %q (%v), want one", found, err)
	}
	f.savepoint = found[0]
}

func moveFlink(t *testing.T, m *move) {
	const plain, txn, counts = "flink-plain", "flink-txn", "flink-counts"
	job, input := compileFlinkJob(t), &appInput{t: t}
	m.prepare("flink", plain, txn, counts)
	work := func(s securedSite, settings ...string) (stop func()) {
		job.start(s, settings...)
		stopFeed := input.feed(s, plain)
		input.transact(s, txn)
		input.wantCounted(s, counts, job.running)
		return func() {
			awaitCommitted(s, "flink", txn)
			job.stop()
			input.transact(s, txn)
			stopFeed()
		}
	}
	stop := work(m.old)
	harness.MustContain(t, m.plan(), "Flink job with an exactly-once sink", "Flink savepoint")
	m.promote(stop)

	stop = work(m.here)
	m.killDuringCopyBack(counts)
	input.wantCounted(m.here, counts, job.running)
	said := m.rollback(stop)
	if !strings.Contains(said, txn) || strings.Contains(said, plain) {
		t.Errorf("rollback must name %s, whose offsets differ, and not %s:\n%s", txn, plain, said)
	}

	// Kafka cannot know the producer of the savepoint's last commit.
	_, failure, err := job.java.Try("tools", "", "FlinkWords", job.args(m.old, "restart-strategy.type=none")...)
	if err == nil || !strings.Contains(failure, "InvalidPidMappingException") {
		t.Errorf("the unchanged job on Kafka: got %v, want InvalidPidMappingException:\n%s", err, failure)
	}
	work(m.old, "uid."+counts+"=new-sink", "uid."+txn+"=new-source", "execution.state-recovery.ignore-unclaimed-state=true")
}

// awaitCommitted waits until a group lags by no more than the last transaction marker.
func awaitCommitted(s securedSite, group, topic string) {
	eventually(s.t, group+" has committed all of "+topic, func() error {
		ends, err1 := s.admin.ListEndOffsets(s.t.Context(), topic)
		committed, err2 := s.admin.FetchOffsets(s.t.Context(), group)
		for index, end := range ends[topic] {
			if lag := end.Offset - committed[topic][index].At; lag > 1 {
				return fmt.Errorf("partition %d lags by %d", index, lag)
			}
		}
		return errors.Join(err1, err2, ends.Error())
	})
}

func moveStreams(t *testing.T, m *move) {
	java, input, state := javaOfPeer(t, "kafka-streams"), &appInput{t: t}, t.TempDir()
	m.prepare("words", "lines", "counts")
	var app process
	work := func(s securedSite) (stop func()) {
		// Without a cache every count is written. The repartition topic is trimmed all the time.
		config := s.properties("statestore.cache.max.bytes=0", "repartition.purge.interval.ms=1000", "commit.interval.ms=500",
			"num.stream.threads=1", "session.timeout.ms=20000", "transaction.timeout.ms=60000")
		app = watchProcess(t, java.App("tools", javaSource("Words.java"), config, state))
		stopFeed := input.feed(s, "lines")
		input.transact(s, "lines")
		input.wantCounted(s, "counts", app)
		return func() {
			harness.Must(t, app.Process.Signal(syscall.SIGTERM))
			app.wantExit(t, 128+int(syscall.SIGTERM))
			input.transact(s, "lines")
			stopFeed()
		}
	}
	stop := work(m.old)
	harness.MustContain(t, m.plan(), "local state of Kafka Streams")
	m.promote(stop)

	stop = work(m.here)
	m.killDuringCopyBack("counts")
	input.wantCounted(m.here, "counts", app)
	harness.MustContain(t, m.rollback(stop), "words-words-changelog: after a rollback, delete the local state")

	harness.Must(t, os.RemoveAll(state))
	work(m.old)
}

func moveShareGroup(t *testing.T, m *move) {
	java, input := javaOfPeer(t, "kafka-streams"), &appInput{t: t}
	journal, stopFile := filepath.Join(java.Dir, "journal"), filepath.Join(java.Dir, "stop")
	harness.WriteFile(t, journal, "")
	m.prepare("workers", "jobs")
	m.old.tool("kafka-configs --alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest,share.isolation.level=read_committed")
	var app process
	work := func(s securedSite, lastPoll string) (stopFeed func()) {
		app = watchProcess(t, java.App("tools", javaSource("Worker.java"), s.properties(), stopFile, journal, lastPoll))
		stopFeed = input.feed(s, "jobs")
		input.transact(s, "jobs")
		input.wantAccepted(journal, app)
		return stopFeed
	}
	stopFeed := work(m.old, "release") // leaves accepted jobs behind unfinished ones
	harness.MustContain(t, m.plan(), "only the start offsets of share group workers")
	m.promote(func() {
		stopByFile(t, app, stopFile)
		input.transact(m.old, "jobs")
		stopFeed()
	})

	stopFeed = work(m.here, "accept")
	m.killDuringCopyBack("jobs")
	m.rollback(func() {
		stopFeed()
		awaitAcknowledged(m.here, "workers", "jobs")
		input.wantAccepted(journal, app)
		stopByFile(t, app, stopFile)
		input.transact(m.here, "jobs")
	})

	work(m.old, "accept")
	events := strings.Join(harness.LinesOfFiles(t, journal), "\n")
	harness.MustContain(t, events, "released")
	t.Logf("%d acknowledgements were not confirmed", strings.Count(events, "unconfirmed"))
}

// awaitAcknowledged waits until a share group has no lag. A kill may have left some records locked.
func awaitAcknowledged(s securedSite, group, topic string) {
	eventually(s.t, group+" has acknowledged all of "+topic, func() error {
		ends, err1 := s.admin.ListEndOffsets(s.t.Context(), topic)
		groups, err2 := s.admin.DescribeShareGroupOffsets(s.t.Context(), group)
		for index, end := range ends[topic] {
			if start := groups[group].Offsets[topic][index].StartOffset; start < end.Offset {
				return fmt.Errorf("partition %d is at offset %d of %d", index, start, end.Offset)
			}
		}
		return errors.Join(err1, err2, ends.Error())
	})
}
