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

// storeCase is how a release has left a node, and how this build takes it over.
type storeCase struct {
	kill, disks, encrypted bool
	backup                 bool // only the backup is left
	interrupted            bool // the first starts are killed, one in each step of the migration
}

// archive names the stored data. That of a killed node without data disks also has its backup.
func (c storeCase) archive() string {
	name := "node-stopped"
	if c.kill {
		name = "node-killed"
	}
	if c.disks {
		name += "-disks"
	}
	if c.encrypted {
		name += "-encrypted"
	}
	return name
}

// A release fills a data directory, and stops, is killed, or leaves only a backup. This tree
// must find everything in it, go on from there, and find it all again after a kill of its own.
func TestADataDirectoryOfTheReleaseOpensWhole(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForAllReleases(t, openStores(map[string]storeCase{
		"clean stop":            {},
		"kill -9":               {kill: true},
		"encrypted, clean stop": {encrypted: true},
		"encrypted, kill -9":    {encrypted: true, kill: true},
		"backup":                {backup: true, kill: true},
		"encrypted backup":      {encrypted: true, backup: true, kill: true},
		"data disks":            {disks: true, kill: true},
		"encrypted data disks":  {encrypted: true, disks: true},
	}))
}

func TestADataDirectoryOfTheReleaseOpensWholeAfterAKillInEachMigrationStep(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	if why := harness.WhyNoStrace(); why != "" {
		t.Skip("skipped: ", why)
	}
	harness.ForEachRelease(t, openStores(map[string]storeCase{
		"clean stop":           {interrupted: true},
		"encrypted, kill -9":   {interrupted: true, encrypted: true, kill: true},
		"encrypted data disks": {interrupted: true, encrypted: true, disks: true},
	}))
}

func openStores(cases map[string]storeCase) func(*testing.T, harness.Release) {
	return func(t *testing.T, from harness.Release) {
		for name, c := range cases {
			if from.First && (c.encrypted || c.backup) || c.disks && from.Number < harness.FifthRelease {
				continue
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				openStore(t, from, c)
			})
		}
	}
}

func openStore(t *testing.T, from harness.Release, c storeCase) {
	d := from.Data(t, c.archive())
	u := &upgradedNode{t: t, from: from, storeCase: c, dir: d.Dir, kafka: d.Addr(), Want: map[string][]string{}}
	if c.encrypted {
		u.flags = []string{"--encryption-key-file", d.Path("keys")}
	}
	if c.disks {
		u.diskDirs = []string{d.Path("disk1"), d.Path("disk2")}
	}
	d.Written(u, u.fill)
	u.serveFlags = d.Flags()
	if !from.Live {
		rotate(t, d.Path("logs/app.log"))
	}
	if c.backup {
		u.must(os.RemoveAll(u.data()))
		u.run(nil, "restore", d.Path("backup"), u.data())
	}
	if c.interrupted {
		killInEachStep(t, u.data(), u.command("backlog"))
	}
	u.goOn()
	if from.Live {
		out, err := harness.Command(from.Wrap(t), append([]string{"check", u.data()}, u.flags...)...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "format") {
			t.Errorf("the release does not refuse the converted store for its format: %v\n%s", err, out)
		}
	}
}

// fill has the release write to channels and topics, and ends it with a transaction open.
func (u *upgradedNode) fill(released []string) {
	if u.encrypted {
		u.must(harness.Command(released, "encryption", "init", filepath.Join(u.dir, "keys")).Run())
	}
	for _, dir := range append([]string{filepath.Join(u.dir, "logs")}, u.diskDirs...) {
		u.must(os.Mkdir(dir, 0o700))
	}
	u.logLines(u.amount(5000, 500, 100))
	n := u.serve(released, "")
	u.fillTopics()
	u.fillAccounts()
	u.fillShop(n, released)
	if u.releasePacks() {
		if !u.terse() {
			u.burst()
		}
		u.awaitPacked(n)
	}
	harness.Until(u.t, "one file channel holds the backlog and the other is delivered", func() bool {
		return u.holds(n, "backlog", len(u.Lines)) && u.holds(n, "flowing", 0) && len(u.delivered("flowing")) == len(u.Lines)
	})
	u.checkTopics()
	if !u.kill {
		n.Stop()
		return
	}
	if backup := filepath.Join(u.dir, "backup"); !u.disks && !u.from.First {
		u.run(released, "backup", u.data(), backup)
		if u.from.Live {
			u.run(nil, "backup", u.data(), backup+".new")
			u.run(released, "restore", "--dry-run", backup+".new")
		}
	}
	n.Kill()
}

// releasePacks says that the release leaves format 5 or later, so that no batches wait to be packed.
func (u *upgradedNode) releasePacks() bool { return u.from.Number >= harness.FourthRelease }

// terse says that the data is stored and does not compress, so that there must be little of it.
func (u *upgradedNode) terse() bool { return u.encrypted && !u.from.Live }

// amount chooses by how small the data must be.
func (u *upgradedNode) amount(live, stored, terse int) int {
	switch {
	case u.from.Live:
		return live
	case u.terse():
		return terse
	}
	return stored
}

// goOn runs this tree on the directory.
func (u *upgradedNode) goOn() {
	u.logLines(100)
	n := u.serve(nil, "backlog")
	u.checkTopics()
	u.checkAccounts()
	u.checkShop(n)
	u.endTransaction()
	u.produce(u.client(), "small", "after the upgrade")
	u.checkTopics()
	u.checkSinks(n)
	if u.releasePacks() {
		u.burst()
	} else {
		u.awaitPacked(n)
	}
	u.checkTopics()
	backup := filepath.Join(u.dir, "backup.upgraded")
	if u.backup {
		var with []string
		if u.from.Live {
			with = u.from.Wrap(u.t)
		}
		u.run(with, "backup", u.data(), backup)
	}
	n.Kill()
	if u.backup {
		u.must(os.RemoveAll(u.data()))
		u.run(nil, "restore", backup, u.data())
	}

	n = u.serve(nil, "backlog")
	u.checkTopics()
	u.checkAccounts()
	u.checkSinks(n)
	u.checkShop(n)
	u.drainShop(n)
	n.Stop()
	u.checkLogin()
	u.run(nil, "check", u.data())
}

// endTransaction ends the one that the release began. A restore must have aborted it, since the
// backup may lack some of its records. The producer of stored data is gone, so its successor aborts it.
func (u *upgradedNode) endTransaction() {
	if u.from.Live {
		u.commit()
	} else {
		successor := u.client(kgo.TransactionalID("writer"))
		harness.Until(u.t, "the transactional id has a new producer", func() bool {
			_, _, err := successor.ProducerID(u.deadline())
			return err == nil
		})
	}
	client := u.client()
	u.produce(client, "txn", "readable once it has ended")
	id, _, err := client.ProducerID(u.deadline())
	u.must(err)
	if id == u.ProducerID {
		u.t.Errorf("a new producer has the id %d, which the release has given out", id)
	}
}

func (u *upgradedNode) commit() {
	var want error
	if u.backup {
		want = kerr.InvalidTxnState
	} else {
		u.Want["txn"] = append(u.Want["txn"], "open")
	}
	if err := u.open.EndTransaction(u.deadline(), kgo.TryCommit); !errors.Is(err, want) {
		u.t.Fatalf("commit the transaction that the release began: %v, want %v", err, want)
	}
}

// burst writes enough small batches to have them packed at once. Unless the machine is slow, the
// last ones go to a shared segment.
func (u *upgradedNode) burst() {
	var records []*kgo.Record
	for i := range 4 * upgradeBatches {
		value := fmt.Sprint(i, strings.Repeat("b", 4000))
		records = append(records, &kgo.Record{Topic: "small", Value: []byte(value)})
		u.Want["small"] = append(u.Want["small"], value)
	}
	u.must(u.client(kgo.ProducerBatchMaxBytes(5000)).ProduceSync(u.deadline(), records...).FirstErr())
}

func (u *upgradedNode) awaitPacked(n *harness.Node) {
	began := time.Now()
	harness.UntilStill(u.t, "the release's small batches are packed", func() (done, moved bool) {
		// Without a burst, batches wait for a minute before anything happens.
		return harness.SumOfMetric(n, "sluice_store_packed_batches_total{") >= upgradeBatches, time.Since(began) < time.Minute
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

const upgradeBatches = 100

// upgradedNode is a node's directory over several runs. Its exported fields are what that must hold.
type upgradedNode struct {
	Lines      []string            // written to the tailed log
	Want       map[string][]string // committed values by topic
	ProducerID int64               // of an idempotent producer

	storeCase
	t          *testing.T
	from       harness.Release
	dir        string
	diskDirs   []string
	kafka      string
	flags      []string    // of every command
	serveFlags []string    // of serve alone
	open       *kgo.Client // whose transaction the release has left open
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
	f, err := os.OpenFile(filepath.Join(u.dir, "logs", "app.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	u.must(err)
	for range count {
		line := fmt.Sprintf("line %06d %s", len(u.Lines), strings.Repeat("x", u.amount(200, 200, 10)))
		u.Lines = append(u.Lines, line)
		_, err = fmt.Fprintln(f, line)
		u.must(err)
	}
	u.must(f.Close())
}

func (u *upgradedNode) serve(wrap []string, drained string, more ...string) *harness.Node {
	n := harness.Start(u.t, filepath.Join(u.dir, "stderr"), harness.Command(wrap, append(u.command(drained), more...)...))
	n.MustBeReady()
	return n
}

// command serves topics, and an agent that tails the log into two file channels. The channel "flowing"
// always has a sink, and so has the one named by drained.
func (u *upgradedNode) command(drained string) []string {
	sinks := strings.Fields("flowing " + drained)
	conf := fmt.Sprintf(`a.sources = r
a.channels = backlog flowing
a.sinks = %[2]s
a.sources.r.type = TAILDIR
a.sources.r.channels = backlog flowing
a.sources.r.positionFile = %[1]s/position.json
a.sources.r.filegroups = f
a.sources.r.filegroups.f = %[1]s/logs/app.log.*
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
	for _, disk := range u.diskDirs {
		args = append(args, "--disk", disk)
	}
	configs := "log.cleaner.backoff.ms=200"
	if !u.from.First {
		args, configs = append(args, "--acls"), configs+" allow.everyone.if.no.acl.found=true"
	}
	return slices.Concat(args, []string{"--broker-configs", configs}, harness.CoordinatorArgs(), u.serveFlags, u.flags)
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
		harness.Until(u.t, sink+" is delivered", func() bool { return len(u.delivered(sink)) >= len(u.Lines) && u.holds(n, sink, 0) })
		if got := u.delivered(sink); !slices.Equal(got, u.Lines) {
			u.t.Errorf("sink %s has %d lines, want each of %d once", sink, len(got), len(u.Lines))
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
	u.Want[topic] = append(u.Want[topic], value)
}

var upgradeTopics = map[string]map[string]*string{
	"small":     nil,
	"large":     {"retention.ms": new("3153600000000")},
	"lazy":      {"flush": new("os")},
	"compacted": {"cleanup.policy": new("compact"), "segment.ms": new("100"), "min.cleanable.dirty.ratio": new("0.01")},
	"trimmed":   nil,
	"txn":       nil,
}

// fillTopics writes batches into Badger and into segments, commits offsets, and leaves a transaction open.
func (u *upgradedNode) fillTopics() {
	producer := u.client()
	admin := kadm.NewClient(producer)
	for topic, configs := range upgradeTopics {
		_, err := admin.CreateTopic(u.deadline(), 1, 1, configs, topic)
		u.must(err)
	}
	u.must(producer.ProduceSync(u.deadline(), &kgo.Record{Topic: "compacted", Key: []byte("compacted0"), Value: []byte("replaced")}).FirstErr())
	for i := range 20 {
		for _, topic := range []string{"small", "lazy", "compacted", "trimmed"} {
			u.produce(producer, topic, fmt.Sprint(topic, i))
		}
	}
	for i := range u.amount(20, 4, 1) {
		u.produce(producer, "large", fmt.Sprint(i, strings.Repeat("y", u.amount(50_000, 50_000, 2500))))
	}
	for i := range upgradeBatches {
		u.produce(producer, "small", fmt.Sprint(i, strings.Repeat("z", u.amount(500, 500, 50))))
	}
	u.awaitCompacted(producer)
	id, _, err := producer.ProducerID(u.deadline())
	u.must(err)
	u.ProducerID = id
	trim, commit := kadm.Offsets{}, kadm.Offsets{}
	trim.AddOffset("trimmed", 0, 15, -1)
	trimmed, err := admin.DeleteRecords(u.deadline(), trim)
	u.must(err)
	u.must(trimmed.Error())
	u.Want["trimmed"] = u.Want["trimmed"][15:]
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
	u.open = txn
}

// awaitCompacted writes on, so that segments close, until the first record is gone.
func (u *upgradedNode) awaitCompacted(producer *kgo.Client) {
	harness.Until(u.t, "compaction has removed the replaced value", func() bool {
		time.Sleep(300 * time.Millisecond)
		u.produce(producer, "compacted", fmt.Sprint("compacted", len(u.Want["compacted"])))
		consumer := u.client(kgo.ConsumeTopics("compacted"))
		defer consumer.Close()
		first := consumer.PollRecords(u.deadline(), 1).Records()
		return len(first) == 1 && first[0].Offset > 0
	})
}

func (u *upgradedNode) checkTopics() {
	u.t.Helper()
	consumer := u.client(kgo.ConsumeTopics(slices.Collect(maps.Keys(upgradeTopics))...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	defer consumer.Close()
	got, ctx := map[string][]string{}, u.deadline()
	for topic, want := range u.Want {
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

// rotate renames an unpacked log. With its new inode it would count as another log under its old name;
// as a rotated copy it is known by its content, and goes on at the stored position.
func rotate(t *testing.T, log string) { harness.Must(t, os.Rename(log, log+".1")) }
