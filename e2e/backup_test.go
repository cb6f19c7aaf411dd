package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func (m *member) backupFile() string { return m.data + ".backup" }

func (m *member) backUp() {
	m.c.t.Helper()
	m.do("backup", m.data, m.backupFile())
}

// loseDisk kills the node and deletes its data directory.
func (m *member) loseDisk() {
	m.kill()
	if err := os.RemoveAll(m.data); err != nil {
		m.c.t.Fatal(err)
	}
}

func (m *member) restore() {
	m.c.t.Helper()
	m.do("restore", m.backupFile(), m.data)
}

// newClient is a client of its own, which knows nothing of the cluster's past.
func (c *cluster) newClient(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(slices.Concat(patient(), opts, []kgo.Opt{kgo.SeedBrokers(c.seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner())})...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(client.Close)
	return client
}

// produceTo writes value to each of the first partitions of topic, and returns the last record.
func produceTo(t *testing.T, client *kgo.Client, topic string, partitions int32, value string) (last *kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), stillMax)
	defer cancel()
	for p := range partitions {
		last = &kgo.Record{Topic: topic, Partition: p, Value: []byte(value)}
		if err := client.ProduceSync(ctx, last).FirstErr(); err != nil {
			t.Fatalf("produce %q to %s-%d: %v", value, topic, p, err)
		}
	}
	return last
}

// inTransaction runs produce in a transaction, and commits or aborts it.
func inTransaction(t *testing.T, client *kgo.Client, end kgo.TransactionEndTry, produce func()) {
	t.Helper()
	if err := client.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	produce()
	if err := client.EndTransaction(t.Context(), end); err != nil {
		t.Fatal(err)
	}
}

// readCommitted returns the values of each partition, up to and including last.
func (c *cluster) readCommitted(topic string, partitions int, last string) []string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), stillMax)
	defer cancel()
	reader := c.newClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	values := make([]string, partitions)
	for slices.ContainsFunc(values, func(v string) bool { return !strings.HasSuffix(v, last) }) {
		if ctx.Err() != nil {
			c.t.Fatalf("%s: read %q, and not %q from every partition", topic, values, last)
		}
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			values[r.Partition] = strings.TrimSpace(values[r.Partition] + " " + string(r.Value))
		})
	}
	return values
}

const backupTopology = `a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = TAILDIR
a1.sources.r1.filegroups = f
a1.sources.r1.filegroups.f = $DIR/app.log
a1.sources.r1.positionFile = $DIR/positions.json
a1.sources.r1.writePosInterval = 1000
a1.sources.r1.channels = c1
a1.channels.c1.type = file
a1.sinks.k1.type = file_roll
a1.sinks.k1.sink.directory = $DIR/out
a1.sinks.k1.sink.rollInterval = 0
a1.sinks.k1.channel = c1
`

func TestAStandaloneNodeComesBackFromItsBackup(t *testing.T) {
	long(t)
	t.Parallel()
	c := &cluster{t: t, dir: workDir(t), nodes: []*member{nil}, args: []string{"--flush", "interval:1h"}}
	m := c.add()
	m.listen = ""
	m.start()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	delivered := func(lines ...string) func() bool {
		return func() bool {
			names, _ := filepath.Glob(filepath.Join(c.dir, "out", "*"))
			var got []string
			for _, name := range names {
				text, _ := os.ReadFile(name)
				got = append(got, strings.Fields(string(text))...)
			}
			return slices.Equal(got, lines)
		}
	}
	positioned := func(pos int) func() bool {
		return func() bool {
			text, _ := os.ReadFile(filepath.Join(c.dir, "positions.json"))
			return bytes.Contains(text, fmt.Appendf(nil, `"pos":%d,`, pos))
		}
	}
	write("shop.conf", strings.ReplaceAll(backupTopology, "$DIR", c.dir))
	write("app.log", "a\n")
	if err := os.Mkdir(filepath.Join(c.dir, "out"), 0o700); err != nil {
		t.Fatal(err)
	}
	m.do("deploy", filepath.Join(c.dir, "shop.conf"))
	c.create("orders", 1, 1, "retention.ms", "123456789")
	producer := c.newClient(kgo.TransactionalID("t"))
	inTransaction(t, producer, kgo.TryCommit, func() { produceTo(t, producer, "orders", 1, "committed") })
	inTransaction(t, producer, kgo.TryAbort, func() { produceTo(t, producer, "orders", 1, "aborted") })
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	if err := c.admin().CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
		t.Fatal(err)
	}
	until(t, "the line is delivered", delivered("a"))
	until(t, "the position file has the line", positioned(2))
	produceTo(t, c.newClient(), "orders", 1, "unsynced")

	m.backUp()
	lost := produceTo(t, c.newClient(), "orders", 1, "lost")
	log, err := os.OpenFile(filepath.Join(c.dir, "app.log"), os.O_APPEND|os.O_WRONLY, 0)
	if err == nil {
		_, err = log.WriteString("b\n")
		_ = log.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	until(t, "the second line is delivered", delivered("a", "b"))
	until(t, "the position file has the second line", positioned(4))
	m.loseDisk()
	m.restore()
	m.start()

	fresh := produceTo(t, c.newClient(), "orders", 1, "new")
	if fresh.Offset <= lost.Offset || fresh.ProducerID <= lost.ProducerID || fresh.ProducerID < 1<<40 {
		t.Errorf("offset %d and producer %d follow the lost offset %d and producer %d", fresh.Offset, fresh.ProducerID, lost.Offset, lost.ProducerID)
	}
	if got := c.readCommitted("orders", 1, "new")[0]; got != "committed unsynced new" {
		t.Errorf("the topic holds %q", got)
	}
	if got := m.do("topic", "describe", "orders"); !strings.Contains(got, "123456789") {
		t.Errorf("the topic has lost its config:\n%s", got)
	}
	committed, err := kadm.NewClient(c.newClient()).FetchOffsets(t.Context(), "billing")
	if o, _ := committed.Lookup("orders", 0); err != nil || o.At != 1 {
		t.Errorf("the group is at %d (%v), want 1", o.At, err)
	}
	// The old file keeps its second line, which the source reads again.
	until(t, "the restored topology repeats only what followed the backup", delivered("a", "b", "b"))
	m.stop()
	m.do("check", m.data)
}

func TestADamagedCopyPointsToBackup(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, dir: workDir(t), nodes: []*member{nil}}
	m := c.add()
	m.listen = ""
	m.start()
	m.stop()
	m.backUp()
	if err := os.Remove(filepath.Join(m.data, "witness")); err != nil {
		t.Fatal(err)
	}
	if n := m.begin(); n.exitCode() != exitDisk || !strings.Contains(n.messages(), "sluice backup") {
		t.Errorf("the start ends with %d and says\n%s", n.exitCode(), n.messages())
	}
	if _, says, code := call(t, "restore", m.backupFile(), m.data); code != 1 || !strings.Contains(says, "not empty") {
		t.Errorf("a restore over the directory ends with %d and says %s", code, says)
	}
	m.loseDisk()
	m.restore()
	m.start()
	m.stop()
	if err := os.Truncate(m.backupFile(), 300); err != nil {
		t.Fatal(err)
	}
	if _, says, code := call(t, "restore", m.backupFile(), "--dry-run"); code != exitDisk {
		t.Errorf("a truncated backup is verified with %d: %s", code, says)
	}
}
