package sink_test

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/actors/sink/internal/file/s3"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// lake is a topic of two partitions, and a directory that several nodes write it to.
type lake struct {
	t        *testing.T
	server   string
	dir      string
	client   *kgo.Client
	produced []string
	hdfs     api.Factory
	lineage  func() lineage.Lineage // of the nodes that start from now on
}

func newLake(t *testing.T) *lake {
	t.Parallel()
	return newSerialLake(t)
}

func newSerialLake(t *testing.T) *lake {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"), kfake.SeedTopics(1, "sluice.state.a1.c1"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	l := &lake{t: t, server: fake.ListenAddrs()[0], dir: t.TempDir(), hdfs: file.Schemes{"file": local.Open, "s3a": s3.Open}.HDFS}
	l.connect()
	return l
}

func (l *lake) connect() {
	var err error
	if l.client, err = kgo.NewClient(kgo.SeedBrokers(l.server), kgo.RecordPartitioner(kgo.ManualPartitioner())); err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(l.client.Close)
}

// produce writes n records, in turn to partition 0 stamped 2001 and to partition 1 stamped 2002.
func (l *lake) produce(n int) {
	var records []*kgo.Record
	for range n {
		i := len(l.produced)
		l.produced = append(l.produced, fmt.Sprintf("%06d", i))
		records = append(records, &kgo.Record{
			Topic: "orders", Partition: int32(i % 2), Value: []byte(l.produced[i]), Timestamp: time.Date(2001+i%2, 6, 1, 0, 0, 0, 0, time.UTC),
		})
	}
	if err := l.client.ProduceSync(l.t.Context(), records...).FirstErr(); err != nil {
		l.t.Fatal(err)
	}
}

type lakeNode struct {
	sink.Ref
	*sink.Member
	queue string
}

// start runs the sink on a new node. rolling are properties and their values.
func (l *lake) start(rolling ...string) lakeNode {
	n := channeltest.Open(l.t, l.t.TempDir())
	l.t.Cleanup(n.Close)
	from := &channel.Spec{Agent: "a1", Name: "c1", Lineage: l.lineage}
	if err := from.ReadTopic(l.server, topologies.SettingsOf(kinds.Channel, "topic", map[string]string{"topic": "orders"}), nil, n.Log); err != nil {
		l.t.Fatal(err)
	}
	properties := map[string]string{
		"hdfs.path": "file://" + l.dir + "/%Y", "hdfs.fileType": "DataStream", "hdfs.rollCount": "0", "hdfs.rollSize": "0", "hdfs.rollInterval": "0",
	}
	for pair := range slices.Chunk(rolling, 2) {
		properties[pair[0]] = pair[1]
	}
	m := &sink.Member{Name: "k1", Settings: topologies.SettingsOf(kinds.Sink, "hdfs", properties), Channel: n.Spawn(from), Batch: 10, Replays: true}
	spec := &sink.Spec{
		Agent: "a1", Name: "k1", Members: []*sink.Member{m}, Processor: "default", Settings: topologies.SettingsOf(kinds.Processor, "default", nil),
		Store: n.Store, Tree: n.Tree, Log: n.Log, Fatal: func(err error) { l.t.Error(err) }, DeadLetters: filepath.Join(n.Dir, "dead.jsonl"),
		Kinds: only("hdfs", l.hdfs), Staging: filepath.Join(n.Dir, "staging"),
	}
	ref, err := sink.Spawn(n.Root(), spec)
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { n.Stop(ref.PID()); spec.AwaitRun() })
	return lakeNode{ref, m, spec.DeadLetters}
}

func (l *lake) until(what string, so func() bool) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
	defer cancel()
	for !so() {
		if !backoff.Sleep(ctx, 20*time.Millisecond) {
			l.t.Fatalf("timed out until %s", what)
		}
	}
}

func (l *lake) written(n lakeNode, records int64) {
	l.t.Helper()
	l.until("the records are written", func() bool { return n.Counters.BytesWrote.Load() == records*int64(len("000000\n")) })
}

func (l *lake) halt(n lakeNode) {
	if err := n.Halt(l.t.Context()); err != nil {
		l.t.Fatal(err)
	}
}

// read returns the sorted lines of the published files, and the directory of each file.
func (l *lake) read() (lines, published, inUse []string) {
	names, _ := fs.Glob(os.DirFS(l.dir), "*/*")
	for _, name := range names {
		if strings.HasSuffix(name, ".tmp") {
			inUse = append(inUse, filepath.Dir(name))
			continue
		}
		text, err := os.ReadFile(filepath.Join(l.dir, name))
		if err != nil {
			l.t.Fatal(err)
		}
		lines, published = append(lines, strings.Fields(string(text))...), append(published, filepath.Dir(name))
	}
	slices.Sort(lines)
	return lines, published, inUse
}

func (l *lake) wantAllOnce(files string) {
	l.t.Helper()
	lines, published, inUse := l.read()
	if !slices.Equal(lines, l.produced) || len(inUse) > 0 || files != "" && strings.Join(published, " ") != files {
		l.t.Errorf("%d lines for %d records; files in %q, want %q; in use %q", len(lines), len(l.produced), published, files, inUse)
	}
}

// More than a memory channel would hold uncommitted goes into one file for each year.
func TestATopicIsCommittedOnlyWithClosedFiles(t *testing.T) {
	tier.Slow(t)
	l := newLake(t)
	l.produce(12_000)
	n := l.start()
	l.written(n, 12_000)
	if got := n.Counters.EventDrainSuccess.Load(); got != 0 {
		t.Errorf("%d records were committed while their files were open", got)
	}
	l.halt(n)
	l.wantAllOnce("2001 2002")

	l.produce(1)
	n = l.start()
	l.written(n, 1)
	l.halt(n)
	l.wantAllOnce("2001 2001 2002")
}

func TestEachRollingRuleCommitsATopic(t *testing.T) {
	tier.Slow(t)
	for rule, value := range map[string]string{"hdfs.rollInterval": "1", "hdfs.idleTimeout": "1", "hdfs.rollCount": "1", "hdfs.rollSize": "1"} {
		t.Run(rule, func(t *testing.T) {
			l := newLake(t)
			l.produce(30)
			l.start(rule, value)
			l.until("all is published", func() bool { lines, _, _ := l.read(); return len(lines) >= 30 })
			l.wantAllOnce("")
		})
	}
}

// The old node does not know that it was replaced, as after a pause.
func TestANodeThatWasReplacedPublishesNothing(t *testing.T) {
	tier.Long(t)
	l := newLake(t)
	l.produce(1)
	old := l.start()
	l.written(old, 1)
	successor := l.start()
	l.written(successor, 1)
	l.produce(1) // for a file that the old node begins after it was fenced
	l.written(successor, 2)
	l.halt(old)
	if lines, _, _ := l.read(); len(lines) > 0 {
		t.Errorf("the old node published %q", lines)
	}
	l.halt(successor)
	l.wantAllOnce("2001 2002")
}

func TestAnOpenFileThatIsDeletedIsWrittenAgain(t *testing.T) {
	tier.Long(t)
	l := newLake(t)
	l.produce(2)
	n := l.start("hdfs.rollCount", "2")
	l.written(n, 2)
	names, _ := filepath.Glob(filepath.Join(l.dir, "2002", "*.tmp"))
	if err := os.Remove(names[0]); err != nil {
		t.Fatal(err)
	}
	l.produce(1)
	l.written(n, 6)
	l.halt(n)
	l.wantAllOnce("")
}
