package upgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// A release fills a data directory, and stops, is killed, or leaves only a backup. This tree
// must find everything in it, go on from there, and find it all again after a kill of its own.
func TestADataDirectoryOfTheReleaseOpensWhole(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachRelease(t, func(t *testing.T, from harness.Release) {
		released := from.Wrap(t)
		for _, c := range []struct {
			name              string
			kill, disks       bool
			encrypted, backup bool
		}{
			{name: "clean stop"},
			{name: "kill -9", kill: true},
			{name: "encrypted, clean stop", encrypted: true},
			{name: "encrypted, kill -9", encrypted: true, kill: true},
			{name: "backup", backup: true, kill: true},
			{name: "encrypted backup", encrypted: true, backup: true, kill: true},
			{name: "data disks", disks: true, kill: true},
			{name: "encrypted data disks", encrypted: true, disks: true},
		} {
			if from.First && (c.encrypted || c.backup) || c.disks && from.Number < harness.FifthRelease {
				continue
			}
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				u := &upgradedNode{t: t, dir: harness.WorkDir(t), kafka: harness.FreeAddr(t), want: map[string][]string{}}
				u.releasePacks = from.Number >= harness.FourthRelease
				if c.encrypted {
					keys := filepath.Join(u.dir, "keys")
					u.run(released, "encryption", "init", keys)
					u.flags = []string{"--encryption-key-file", keys}
				}
				if c.disks {
					u.disks = []string{harness.WorkDir(t), harness.WorkDir(t)}
				}
				n, open := u.fill(released)
				backup := filepath.Join(u.dir, "backup")
				if c.backup {
					u.run(released, "backup", u.data(), backup)
					u.run(nil, "backup", u.data(), backup+".new")
					u.run(released, "restore", "--dry-run", backup+".new")
				}
				if c.kill {
					n.Kill()
				} else {
					n.Stop()
				}
				if c.backup {
					u.must(os.RemoveAll(u.data()))
					u.run(nil, "restore", backup, u.data())
					u.backUpWith = released
				}
				u.goOn(open)
				out, err := harness.Command(released, append([]string{"check", u.data()}, u.flags...)...).CombinedOutput()
				if err == nil && u.releasePacks {
					return // the format is still its own
				}
				if err == nil || !strings.Contains(string(out), "format") {
					t.Errorf("the release does not refuse the converted store for its format: %v\n%s", err, out)
				}
			})
		}
	})
}

// fill has the release write to channels and topics, and returns a producer whose transaction is open.
func (u *upgradedNode) fill(released []string) (n *harness.Node, open *kgo.Client) {
	u.logLines(upgradeLines)
	n = u.serve(released, "")
	open = u.fillTopics()
	if u.releasePacks {
		u.burst()
		u.awaitPacked(n)
	}
	harness.Until(u.t, "one file channel holds the backlog and the other is delivered", func() bool {
		return u.holds(n, "backlog", upgradeLines) && u.holds(n, "flowing", 0) && len(u.delivered("flowing")) == upgradeLines
	})
	u.checkTopics()
	return n, open
}

// goOn runs this tree on the directory.
func (u *upgradedNode) goOn(open *kgo.Client) {
	u.logLines(100)
	n := u.serve(nil, "backlog")
	u.checkTopics()
	u.commit(open)
	u.produce(u.client(), "small", "after the upgrade")
	u.checkTopics()
	u.checkSinks(n)
	if u.releasePacks {
		u.burst()
	} else {
		u.awaitPacked(n)
	}
	u.checkTopics()
	backup := filepath.Join(u.dir, "backup.upgraded")
	if u.backUpWith != nil {
		u.run(u.backUpWith, "backup", u.data(), backup)
	}
	n.Kill()
	if u.backUpWith != nil {
		u.must(os.RemoveAll(u.data()))
		u.run(nil, "restore", backup, u.data())
	}

	n = u.serve(nil, "backlog")
	u.checkTopics()
	u.checkSinks(n)
	n.Stop()
	u.run(nil, "check", u.data())
}

// commit ends the transaction that the release began. A restore must have aborted it, since the
// backup may lack some of its records.
func (u *upgradedNode) commit(open *kgo.Client) {
	var want error
	if restored := u.backUpWith != nil; restored {
		want = kerr.InvalidTxnState
	} else {
		u.want["txn"] = append(u.want["txn"], "open")
	}
	if err := open.EndTransaction(u.deadline(), kgo.TryCommit); !errors.Is(err, want) {
		u.t.Fatalf("commit the transaction that the release began: %v, want %v", err, want)
	}
	u.produce(u.client(), "txn", "readable once it has ended")
}

// burst writes enough small batches to have them packed at once. Unless the machine is slow, the
// last ones go to a shared segment.
func (u *upgradedNode) burst() {
	var records []*kgo.Record
	for i := range 4 * upgradeBatches {
		value := fmt.Sprint(i, strings.Repeat("b", 4000))
		records = append(records, &kgo.Record{Topic: "small", Value: []byte(value)})
		u.want["small"] = append(u.want["small"], value)
	}
	u.must(u.client(kgo.ProducerBatchMaxBytes(5000)).ProduceSync(u.deadline(), records...).FirstErr())
}

func (u *upgradedNode) awaitPacked(n *harness.Node) {
	harness.Until(u.t, "the release's small batches are packed", func() bool {
		return harness.SumOfMetric(n, "sluice_store_packed_batches_total{") >= upgradeBatches
	})
}

func (u *upgradedNode) data() string { return filepath.Join(u.dir, "data") }

// run runs a command that must succeed.
func (u *upgradedNode) run(wrap []string, args ...string) {
	u.t.Helper()
	if out, err := harness.Command(wrap, append(args, u.flags...)...).CombinedOutput(); err != nil {
		u.t.Fatalf("sluice %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

const upgradeLines, upgradeBatches = 5000, 100

// upgradedNode is a node's directory over several runs, and what it must hold.
type upgradedNode struct {
	t     *testing.T
	dir   string
	kafka string
	flags []string // of every command
	disks []string
	lines []string            // written to the tailed log
	want  map[string][]string // committed values by topic
	// releasePacks: the release leaves format 5 or 6, so there is nothing to convert.
	releasePacks bool
	// backUpWith is a release whose backup of the upgraded node replaces the directory, or nil.
	backUpWith []string
}

func (u *upgradedNode) must(err error) {
	u.t.Helper()
	harness.Must(u.t, err)
}

func (u *upgradedNode) deadline() context.Context {
	ctx, cancel := context.WithTimeout(u.t.Context(), harness.StillMax)
	u.t.Cleanup(cancel)
	return ctx
}

func (u *upgradedNode) logLines(count int) {
	f, err := os.OpenFile(filepath.Join(u.dir, "app.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	u.must(err)
	for range count {
		line := fmt.Sprintf("line %06d %s", len(u.lines), strings.Repeat("x", 200))
		u.lines = append(u.lines, line)
		_, err = fmt.Fprintln(f, line)
		u.must(err)
	}
	u.must(f.Close())
}

// serve runs an agent that tails the log into two file channels. The channel "flowing"
// always has a sink, and so has the one named by drained.
func (u *upgradedNode) serve(wrap []string, drained string) *harness.Node {
	sinks := strings.Fields("flowing " + drained)
	conf := fmt.Sprintf(`a.sources = r
a.channels = backlog flowing
a.sinks = %[2]s
a.sources.r.type = TAILDIR
a.sources.r.channels = backlog flowing
a.sources.r.positionFile = %[1]s/position.json
a.sources.r.filegroups = f
a.sources.r.filegroups.f = %[1]s/app.log
`, u.dir, strings.Join(sinks, " "))
	for _, channel := range []string{"backlog", "flowing"} {
		conf += fmt.Sprintf("a.channels.%[2]s.type = file\na.channels.%[2]s.checkpointDir = %[1]s/%[2]s.checkpoint\na.channels.%[2]s.dataDirs = %[1]s/%[2]s.data\n", u.dir, channel)
	}
	for _, sink := range sinks {
		u.must(os.MkdirAll(filepath.Join(u.dir, sink), 0o700))
		conf += fmt.Sprintf("a.sinks.%[2]s.type = file_roll\na.sinks.%[2]s.channel = %[2]s\na.sinks.%[2]s.sink.directory = %[1]s/%[2]s\n", u.dir, sink)
	}
	path := filepath.Join(u.dir, "flume.conf")
	u.must(os.WriteFile(path, []byte(conf), 0o600))
	args := []string{"serve", "--data", u.data(), "--kafka", u.kafka, "--http", "127.0.0.1:0", "--drain", "1s", "--ready-json", path}
	for _, disk := range u.disks {
		args = append(args, "--disk", disk)
	}
	n := harness.Start(u.t, filepath.Join(u.dir, "stderr"), harness.Command(wrap, append(args, u.flags...)...))
	n.MustBeReady()
	return n
}

func (u *upgradedNode) holds(n *harness.Node, channel string, events int) bool {
	for line := range strings.Lines(n.Get("/metrics")) {
		if strings.HasPrefix(line, "sluice_channel_events{") && strings.Contains(line, `"`+channel+`"`) {
			return strings.HasSuffix(line, fmt.Sprintf(" %d\n", events))
		}
	}
	return false
}

func (u *upgradedNode) delivered(sink string) (lines []string) {
	files, err := filepath.Glob(filepath.Join(u.dir, sink, "*"))
	u.must(err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		u.must(err)
		lines = append(lines, strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })...)
	}
	slices.Sort(lines)
	return lines
}

func (u *upgradedNode) checkSinks(n *harness.Node) {
	u.t.Helper()
	for _, sink := range []string{"backlog", "flowing"} {
		harness.Until(u.t, sink+" is delivered", func() bool { return len(u.delivered(sink)) >= len(u.lines) && u.holds(n, sink, 0) })
		if got := u.delivered(sink); !slices.Equal(got, u.lines) {
			u.t.Errorf("sink %s has %d lines, want each of %d once", sink, len(got), len(u.lines))
		}
	}
}

func (u *upgradedNode) client(options ...kgo.Opt) *kgo.Client {
	return harness.NewClient(u.t, append(append(harness.Patient(), kgo.SeedBrokers(u.kafka), kgo.ProducerBatchCompression(kgo.NoCompression())), options...)...)
}

func (u *upgradedNode) send(c *kgo.Client, topic, value string) {
	u.must(c.ProduceSync(u.deadline(), &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)}).FirstErr())
}

func (u *upgradedNode) produce(c *kgo.Client, topic, value string) {
	u.send(c, topic, value)
	u.want[topic] = append(u.want[topic], value)
}

var upgradeTopics = map[string]map[string]*string{
	"small":     nil,
	"large":     {"retention.ms": new("86400000")},
	"lazy":      {"flush": new("os")},
	"compacted": {"cleanup.policy": new("compact")},
	"trimmed":   nil,
	"txn":       nil,
}

// fillTopics writes batches into Badger and into segments, commits offsets, and returns
// a producer whose transaction is still open.
func (u *upgradedNode) fillTopics() *kgo.Client {
	producer := u.client()
	admin := kadm.NewClient(producer)
	for topic, configs := range upgradeTopics {
		_, err := admin.CreateTopic(u.deadline(), 1, 1, configs, topic)
		u.must(err)
	}
	for i := range 20 {
		for _, topic := range []string{"small", "lazy", "compacted", "trimmed"} {
			u.produce(producer, topic, fmt.Sprint(topic, i))
		}
		u.produce(producer, "large", fmt.Sprint(i, strings.Repeat("y", 50_000)))
	}
	for i := range upgradeBatches {
		u.produce(producer, "small", fmt.Sprint(i, strings.Repeat("z", 500)))
	}
	trim, commit := kadm.Offsets{}, kadm.Offsets{}
	trim.AddOffset("trimmed", 0, 15, -1)
	trimmed, err := admin.DeleteRecords(u.deadline(), trim)
	u.must(err)
	u.must(trimmed.Error())
	u.want["trimmed"] = u.want["trimmed"][15:]
	commit.AddOffset("small", 0, 7, -1)
	u.must(admin.CommitAllOffsets(u.deadline(), "billing", commit))

	txn := u.client(kgo.TransactionalID("writer"), kgo.TransactionTimeout(10*time.Minute))
	u.must(txn.BeginTransaction())
	u.send(txn, "txn", "aborted")
	u.must(txn.EndTransaction(u.deadline(), kgo.TryAbort))
	u.must(txn.BeginTransaction())
	u.produce(txn, "txn", "committed")
	u.must(txn.EndTransaction(u.deadline(), kgo.TryCommit))
	u.must(txn.BeginTransaction())
	u.send(txn, "txn", "open")
	return txn
}

func (u *upgradedNode) checkTopics() {
	u.t.Helper()
	consumer := u.client(kgo.ConsumeTopics(slices.Collect(maps.Keys(upgradeTopics))...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	defer consumer.Close()
	got, ctx := map[string][]string{}, u.deadline()
	for topic, want := range u.want {
		for len(got[topic]) < len(want) && ctx.Err() == nil {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got[r.Topic] = append(got[r.Topic], string(r.Value)) })
		}
		if !slices.Equal(got[topic], want) {
			u.t.Errorf("topic %s has %.20q, want %.20q", topic, got[topic], want)
		}
	}

	admin := kadm.NewClient(consumer)
	offsets, err := admin.FetchOffsets(u.deadline(), "billing")
	u.must(err)
	if o, _ := offsets.Lookup("small", 0); o.At != 7 {
		u.t.Errorf("the group's committed offset is %d, want 7", o.At)
	}
	for topic, want := range upgradeTopics {
		described, err := admin.DescribeTopicConfigs(u.deadline(), topic)
		u.must(err)
		for name, value := range want {
			if !slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool { return c.Key == name && c.MaybeValue() == *value }) {
				u.t.Errorf("topic %s lacks the config %s=%s", topic, name, *value)
			}
		}
	}
}
