package kafka

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// client is one of franz-go's, for what the test itself writes and reads.
func client(j *harness.Java, addr string, opts ...kgo.Opt) *kgo.Client {
	j.T.Helper()
	return harness.NewClient(j.T, append(append(harness.Patient(), opts...), kgo.SeedBrokers(strings.Split(addr, ",")...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
}

// read calls each with every record until done.
func read(j *harness.Java, c *kgo.Client, what string, each func(*kgo.Record), done func() bool) {
	j.T.Helper()
	harness.UntilStill(j.T, what, func() (bool, bool) {
		ctx, cancel := context.WithTimeout(j.T.Context(), 200*time.Millisecond)
		defer cancel()
		records := c.PollFetches(ctx)
		records.EachRecord(each)
		return done(), records.NumRecords() > 0
	})
}

// An application of Kafka Streams in two instances counts each word once, whatever
// is killed.
func TestJavaStreamsCountEachWordOnce(t *testing.T) {
	j := newJava(t)
	for _, topic := range []string{"lines", "counts"} {
		j.CreateTopic(topic, 3)
	}
	run := func(n int) *exec.Cmd {
		return j.App("apps", filepath.Join(harness.Root, "e2e", "java", "Words.java"), j.Addr, filepath.Join(j.Dir, fmt.Sprint("state", n)))
	}
	first := run(1)
	run(2)
	// A node that starts anew gives each member its whole session again, 6 s here: with
	// less between two kills, what a dead instance held would never be free.
	killer := j.KillLoop(harness.Times(3, 3, 20), func() time.Duration { return 10 * time.Second })
	client := client(j, j.Addr, kgo.DefaultProduceTopic("lines"), kgo.ConsumeTopics("counts"))
	counts, want := map[string]int{}, harness.Times(20_000, 20_000, 200_000)
	defer func() {
		if t.Failed() {
			t.Logf("of %d lines were counted: %v", want, counts)
		}
	}()
	expected := map[string]int{"the": want, "number": want}
	for i := range 10 {
		expected[fmt.Sprint(i)] = want / 10
	}
	for i := range want {
		client.Produce(t.Context(), kgo.StringRecord(fmt.Sprint("the number ", i%10)), func(_ *kgo.Record, err error) {
			if err != nil && t.Context().Err() == nil {
				t.Error(err)
			}
		})
		if i == want/2 {
			read(j, client, "some words are counted", func(r *kgo.Record) { counts[string(r.Key)], _ = strconv.Atoi(string(r.Value)) }, func() bool { return counts["the"] > 0 })
			first.Process.Kill()
			run(3)
		}
	}
	read(j, client, "all words are counted", func(r *kgo.Record) {
		n, err := strconv.Atoi(string(r.Value))
		if err != nil || n <= counts[string(r.Key)] {
			t.Errorf("%s: %s after %d (%v)", r.Key, r.Value, counts[string(r.Key)], err)
		}
		counts[string(r.Key)] = n
	}, func() bool {
		for word, n := range expected {
			if counts[word] < n {
				return false
			}
		}
		return true
	})
	killer.End()
	if !maps.Equal(counts, expected) {
		t.Errorf("counted %v, want %v", counts, expected)
	}
}

// connector makes one, by the API of a worker.
func connector(j *harness.Java, worker, name string, config map[string]string) {
	j.T.Helper()
	body, err := json.Marshal(map[string]any{"name": name, "config": config})
	if err != nil {
		j.T.Fatal(err)
	}
	harness.Until(j.T, "Connect has the connector "+name, func() bool {
		resp, err := http.Post("http://"+worker+"/connectors", "application/json", bytes.NewReader(body))
		if err != nil {
			return false // it has not started yet
		}
		defer resp.Body.Close()
		return resp.StatusCode == http.StatusCreated
	})
}

// appendLines adds the lines from..to-1 to a file.
func appendLines(t *testing.T, path string, from, to int) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for i := from; i < to; i++ {
		fmt.Fprintf(f, "line %d\n", i)
	}
}

// Kafka Connect in two workers brings each line of a file into a topic once, while
// the node is killed, and from there into another file.
func TestJavaConnectMovesEachLine(t *testing.T) {
	j := newJava(t)
	j.CreateTopic("lines", 3)
	workers := []string{harness.FreeAddr(t), harness.FreeAddr(t)}
	for i, addr := range workers {
		p := map[string]string{
			"bootstrap.servers": j.Addr, "group.id": "connect", "listeners": "http://" + addr, "plugin.discovery": "service_load",
			"key.converter": "org.apache.kafka.connect.storage.StringConverter", "value.converter": "org.apache.kafka.connect.storage.StringConverter",
			"offset.flush.interval.ms": "500", "exactly.once.source.support": "enabled", "scheduled.rebalance.max.delay.ms": "1000",
		}
		for _, kept := range []string{"offset", "config", "status"} {
			p[kept+".storage.topic"], p[kept+".storage.replication.factor"] = "connect-"+kept, fmt.Sprint(j.Nodes)
		}
		j.App("apps", "org.apache.kafka.connect.cli.ConnectDistributed", j.Properties(fmt.Sprintf("worker%d.properties", i), p))
	}
	in, out := filepath.Join(j.Dir, "in"), filepath.Join(j.Dir, "out")
	want := harness.Times(3000, 3000, 30_000)
	appendLines(t, in, 0, want/3)
	connector(j, workers[0], "read", map[string]string{"connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "file": in, "topic": "lines"})
	connector(j, workers[1], "write", map[string]string{"connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector", "tasks.max": "2", "file": out, "topics": "lines"})
	seen := map[string]int{}
	reader := client(j, j.Addr, kgo.ConsumeTopics("lines"))
	read := func(n int) {
		read(j, reader, fmt.Sprint(n, " lines are in the topic"), func(r *kgo.Record) { seen[string(r.Value)]++ }, func() bool { return len(seen) >= n })
	}
	read(want / 3)
	killer := j.KillLoop(harness.Times(3, 3, 20), func() time.Duration { return 2 * time.Second })
	appendLines(t, in, want/3, want*2/3)
	read(want * 2 / 3)
	<-killer.Done
	appendLines(t, in, want*2/3, want)
	read(want)
	for line, n := range seen {
		if n != 1 {
			t.Errorf("%q is in the topic %d times", line, n)
		}
	}
	harness.Until(t, "all lines are in the other file", func() bool {
		text, _ := os.ReadFile(out)
		written := harness.SortedLines(string(text))
		return len(slices.Compact(written)) == want
	})
}

// MirrorMaker copies topics, and how far groups are in them, from one cluster to
// another.
func TestJavaMirrorMakerCopiesTopicsAndGroups(t *testing.T) {
	j := newJava(t)
	from, to := j.Served, harness.ServeClients(t)
	from.CreateTopic("lines", 3)
	want := 1000
	group := client(j, from.Addr, kgo.DefaultProduceTopic("lines"), kgo.ConsumeTopics("lines"), kgo.ConsumerGroup("billing"))
	for i := range want {
		group.Produce(t.Context(), kgo.StringRecord(fmt.Sprint(i)), nil)
	}
	n := 0
	read(j, group, "the group has read all", func(*kgo.Record) { n++ }, func() bool { return n == want })
	if err := group.CommitUncommittedOffsets(t.Context()); err != nil {
		t.Fatal(err)
	}
	p := map[string]string{
		"clusters": "east, west", "east.bootstrap.servers": from.Addr, "west.bootstrap.servers": to.Addr,
		"east->west.enabled": "true", "east->west.topics": "lines", "east->west.groups": "billing", "west->east.enabled": "false",
		"sync.group.offsets.enabled": "true", "sync.group.offsets.interval.seconds": "1", "emit.checkpoints.interval.seconds": "1",
		"sync.topic.acls.enabled": "false", "replication.factor": fmt.Sprint(j.Nodes), "plugin.discovery": "service_load",
		"west.exactly.once.source.support": "enabled", "dedicated.mode.enable.internal.rest": "true",
	}
	for _, kept := range []string{"checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage", "config.storage"} {
		p[kept+".replication.factor"] = fmt.Sprint(j.Nodes)
	}
	j.App("apps", "org.apache.kafka.connect.mirror.MirrorMaker", j.Properties("mirror.properties", p))
	const mirrorPoll = time.Second // each look starts a process, and takes CPU from the JVM
	topics := 0                    // MirrorMaker first creates its own, one by one
	harness.UntilStill(t, "the topic is there", func() (done, moved bool) {
		time.Sleep(mirrorPoll)
		out, _ := harness.Command(nil, "topic", "list", "--bootstrap-server", to.Addr).Output()
		before := topics
		topics = max(topics, strings.Count(string(out), "\n"))
		return strings.Contains(string(out), "east.lines"), topics > before
	})
	copied := map[string]int{}
	read(j, client(j, to.Addr, kgo.ConsumeTopics("east.lines")), "all records are copied", func(r *kgo.Record) { copied[string(r.Value)]++ }, func() bool { return len(copied) == want })
	for v, n := range copied {
		if n != 1 {
			t.Errorf("record %s was copied %d times", v, n)
		}
	}
	harness.Until(t, "the group is there", func() bool {
		time.Sleep(mirrorPoll)
		out, _ := harness.Command(nil, "group", "describe", "billing", "--bootstrap-server", to.Addr).Output()
		return strings.Contains(string(out), "east.lines")
	})
}

// An agent of sluice stands between two of Flume's, which send and take events by Avro
// or Thrift RPC: nobody has to move all at once.
func TestJavaFlumesAgentsSendAndReceive(t *testing.T) {
	for _, way := range []string{"type=avro compression-type=deflate", "type=thrift", "type=thrift protocol=binary"} {
		t.Run(way, func(t *testing.T) { passThrough(t, way) })
	}
}

func passThrough(t *testing.T, way string) {
	j := newJava(t)
	if j.Nodes > 1 {
		t.Skip("skipped: no broker takes part")
	}
	const want = 3000
	appendLines(t, filepath.Join(j.Dir, "in", "lines"), 0, want)
	if err := os.Mkdir(filepath.Join(j.Dir, "out"), 0o700); err != nil {
		t.Fatal(err)
	}
	between, behind := harness.FreePort(t), harness.FreePort(t)
	agent := func(name, source, sink string) string {
		p := map[string]string{name + ".sources": "s", name + ".channels": "c", name + ".sinks": "k",
			name + ".channels.c.type": "memory", name + ".channels.c.capacity": "1000", name + ".sources.s.channels": "c", name + ".sinks.k.channel": "c"}
		for part, settings := range map[string]string{"sources.s.": source, "sinks.k.": sink} {
			for _, s := range strings.Fields(settings) {
				k, v, _ := strings.Cut(s, "=")
				p[name+"."+part+k] = v
			}
		}
		return j.Properties(name+".conf", p)
	}
	flume := func(name, conf string) {
		j.App("flume", "org.apache.flume.node.Application", "-n", name, "-f", conf, "--no-reload-conf")
	}
	takes, sends := way+" bind=127.0.0.1 port=", way+" hostname=127.0.0.1 port="
	flume("last", agent("last", takes+behind, "type=file_roll sink.rollInterval=0 sink.directory="+filepath.Join(j.Dir, "out")))
	mine := agent("mine", takes+between, sends+behind)
	harness.Start(t, filepath.Join(j.Dir, "mine.log"), harness.Command(nil, "agent", "-n", "mine", "-f", mine, "--data", filepath.Join(j.Dir, "store"), "--http", "127.0.0.1:0", "--ready-json")).MustBeReady()
	flume("first", agent("first", "type=spooldir spoolDir="+filepath.Join(j.Dir, "in"), sends+between))
	harness.Until(t, "all lines have come out", func() bool {
		files, _ := filepath.Glob(filepath.Join(j.Dir, "out", "*"))
		var all string
		for _, f := range files {
			text, _ := os.ReadFile(f)
			all += string(text)
		}
		return len(slices.Compact(harness.SortedLines(all))) == want
	})
}
