package main

import (
	"bytes"
	"context"
	"log/slog"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

// grouped is a node whose topic orders has two partitions with 10 records each, and
// which the commands ask when they are not told another.
type grouped struct {
	t    *testing.T
	addr string
}

func startGrouped(t *testing.T) *grouped {
	t.Helper()
	return groupedIn(t, filepath.Join(t.TempDir(), "data")).withOrders()
}

// groupedIn runs a node in dir until the test ends.
func groupedIn(t *testing.T, dir string) *grouped {
	t.Helper()
	n, err := node.Start(node.Options{
		Config: config.Node{Name: "n1", Dir: dir, Flush: "always", Kafka: config.Kafka{Listen: "127.0.0.1:0"}},
		Log:    slog.New(slog.DiscardHandler), Fatal: func(err error) { t.Errorf("fatal: %v", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	t.Setenv("SLUICE_BOOTSTRAP_SERVER", n.KafkaAddr())
	return &grouped{t, n.KafkaAddr()}
}

func (g *grouped) withOrders() *grouped {
	t := g.t
	t.Helper()
	producer := g.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if _, err := kadm.NewClient(producer).CreateTopic(g.soon(), 2, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		if err := producer.ProduceSync(g.soon(), &kgo.Record{Topic: "orders", Partition: int32(i % 2)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	return g
}

func (g *grouped) soon() context.Context {
	ctx, cancel := context.WithTimeout(g.t.Context(), time.Minute)
	g.t.Cleanup(cancel)
	return ctx
}

func (g *grouped) client(opts ...kgo.Opt) *kgo.Client {
	g.t.Helper()
	return newKafkaClient(g.t, append([]kgo.Opt{kgo.SeedBrokers(g.addr)}, opts...)...)
}

// newKafkaClient returns a client that is closed when the test ends.
func newKafkaClient(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// member joins a group and waits until it has read something.
func (g *grouped) member(opts ...kgo.Opt) {
	g.t.Helper()
	c := g.client(append(opts, kgo.ConsumeTopics("orders"), kgo.FetchMaxWait(100*time.Millisecond))...)
	for ctx := g.soon(); ; {
		if fetches := c.PollFetches(ctx); fetches.NumRecords() > 0 {
			return
		}
		if ctx.Err() != nil {
			g.t.Fatal("a member has got nothing within a minute")
		}
	}
}

// commit makes a group without members.
func (g *grouped) commit(group string, offset int64) {
	g.t.Helper()
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, offset, -1)
	offsets.AddOffset("orders", 1, offset, -1)
	if err := kadm.NewClient(g.client()).CommitAllOffsets(g.soon(), group, offsets); err != nil {
		g.t.Fatal(err)
	}
}

// types runs a command, which has to end with code, and returns what it printed,
// with one blank between columns.
func (g *grouped) types(code int, line string) (out, errs string) {
	g.t.Helper()
	var stdout, stderr bytes.Buffer
	if got := run(strings.Fields(line), &stdout, &stderr); got != code {
		g.t.Errorf("sluice %s: exit %d, want %d\n%s%s", line, got, code, &stdout, &stderr)
	}
	var lines []string
	for l := range strings.Lines(stdout.String()) {
		lines = append(lines, strings.Join(strings.Fields(l), " ")+"\n")
	}
	return strings.Join(lines, ""), stderr.String()
}

// sees checks that a command succeeds and prints all of want.
func (g *grouped) sees(line string, want ...string) string {
	g.t.Helper()
	out, _ := g.types(0, line)
	for _, w := range want {
		if !strings.Contains(out, w) {
			g.t.Errorf("sluice %s: got\n%swant %q in it", line, out, w)
		}
	}
	return out
}

func TestGroupsOfEveryTypeAreDescribed(t *testing.T) {
	tier.Medium(t)
	g := startGrouped(t)
	start := kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())
	newer := context.WithValue(t.Context(), "opt_in_kafka_next_gen_balancer_beta", true) //nolint // how the client wants it
	g.member(kgo.ConsumerGroup("old"), start, kgo.DisableAutoCommit())
	g.member(kgo.ConsumerGroup("new"), start, kgo.DisableAutoCommit(), kgo.WithContext(newer), kgo.ClientID("c1"))
	g.sees("kafka-configs --group shared --alter --add-config share.auto.offset.reset=earliest")
	g.member(kgo.ShareGroup("shared"))

	g.sees("group list", "new Stable consumer 1 20\n", "old Stable classic 1 20\n", "shared Stable share 1 20\n")
	g.sees("group describe old", "classic group old, Stable, ", ", 1 member, lag 20\n", "orders 1 - 10 10 ")
	out := g.sees("group describe new", "consumer group new, Stable, ", ", 1 member, lag 20\n", "orders 0 - 10 10 ", "orders 1 - 10 10 ")
	if strings.Contains(out, "10 10 - ") {
		t.Errorf("a partition of the only member has none:\n%s", out)
	}
	g.sees("group describe shared", "share group shared, Stable, ", "TOPIC PARTITION START END LAG ERROR\n", " 0 10 10 -\n")

	const tool = "kafka-consumer-groups "
	if out := g.sees(tool + "--list"); out != "new\nold\n" {
		t.Errorf("Kafka's tool lists\n%swant new and old alone", out)
	}
	g.sees(tool+"--describe --group new", "new orders 1 - 10 10 ", " c1\n")
	g.sees(tool+"--describe --group new --state", "GROUP COORDINATOR (ID) ASSIGNMENT-STRATEGY STATE #MEMBERS\n", "new "+g.addr+" (1) uniform Stable 1\n")
	g.sees(tool+"--describe --group new --members", "GROUP CONSUMER-ID HOST CLIENT-ID #PARTITIONS\n", " c1 2\n")
	out = g.sees(tool+"--describe --all-groups --members --verbose", " CLIENT-ID #PARTITIONS CURRENT-EPOCH CURRENT-ASSIGNMENT TARGET-EPOCH TARGET-ASSIGNMENT\n",
		" kgo 2 - orders:0,1 - -\n")
	if !regexp.MustCompile(` c1 2 [1-9]\d* orders:0,1 [1-9]\d* orders:0,1\n`).MatchString(out) {
		t.Errorf("the member of the newer protocol is not told with its epochs:\n%s", out)
	}

	for group, want := range map[string]string{"old": "it has 1 member", "new": "it has 1 member", "shared": "it is a share group"} {
		if _, errs := g.types(cli.ExitFailed, "group seek "+group+" --topic orders --to start"); !strings.Contains(errs, want) {
			t.Errorf("seek %s: %s, want %q", group, errs, want)
		}
	}
}

func TestKafkasToolTellsWhoOfAGroupIsUpgraded(t *testing.T) {
	tier.Long(t)
	g := startGrouped(t)
	newer := context.WithValue(t.Context(), "opt_in_kafka_next_gen_balancer_beta", true) //nolint // how the client wants it
	start := kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())
	g.member(kgo.ConsumerGroup("g1"), start, kgo.DisableAutoCommit(), kgo.WithContext(newer), kgo.ClientID("c1"))
	g.member(kgo.ConsumerGroup("g1"), start, kgo.DisableAutoCommit(), kgo.ClientID("c2"))
	out := g.sees("kafka-consumer-groups --describe --group g1 --members --verbose", " TARGET-ASSIGNMENT UPGRADED\n")
	if !regexp.MustCompile(` c1 .* true\n`).MatchString(out) || !regexp.MustCompile(` c2 .* false\n`).MatchString(out) {
		t.Errorf("c1 is upgraded and c2 is not; got\n%s", out)
	}
}

func TestAGroupThatCannotBeDescribedHidesNoOther(t *testing.T) {
	tier.Medium(t)
	g := startGrouped(t)
	g.commit("a", 4)
	g.commit("c", 10)
	for _, line := range []string{
		"group describe a b c",
		"group describe a b c -o json",
		"kafka-consumer-groups --describe --group a --group b --group c",
		"kafka-consumer-groups --describe --group a --group b --group c --state",
	} {
		out, errs := g.types(cli.ExitFailed, line)
		if !strings.Contains(out, "a") || !strings.Contains(out, "c") || !strings.Contains(errs, "group b: GROUP_ID_NOT_FOUND") {
			t.Errorf("sluice %s: got\n%s%swant a and c, and why not b", line, out, errs)
		}
	}
}

func TestKafkasToolListsStatesAndTypes(t *testing.T) {
	tier.Medium(t)
	g := startGrouped(t)
	g.commit("idle", 4)
	g.member(kgo.ConsumerGroup("busy"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for flags, want := range map[string]string{
		"--state":                        "GROUP STATE\nbusy Stable\nidle Empty\n",
		"--state empty":                  "GROUP STATE\nidle Empty\n",
		"--state=Empty,Stable":           "GROUP STATE\nbusy Stable\nidle Empty\n",
		"--state Stable --type classic":  "GROUP TYPE STATE\nbusy Classic Stable\n",
		"--state --type consumer":        "GROUP TYPE STATE\n",
		"--type":                         "GROUP TYPE\nbusy Classic\nidle Classic\n",
		"--command-property client.id=x": "busy\nidle\n",
		"stray":                          "busy\nidle\n", // Kafka ignores it too
	} {
		if got := g.sees("kafka-consumer-groups --list " + flags); got != want {
			t.Errorf("--list %s: got\n%swant\n%s", flags, got, want)
		}
	}
	for _, flags := range []string{"--list --state none", "--list --type none", "--describe --group idle --state Empty"} {
		g.types(cli.ExitUsage, "kafka-consumer-groups "+flags)
	}
}

func TestOffsetsOfGroupsGoThroughAFile(t *testing.T) {
	tier.Medium(t)
	g := startGrouped(t)
	g.commit("a", 4)
	g.commit("b", 6)
	const reset = "kafka-consumer-groups --reset-offsets "
	path := filepath.Join(t.TempDir(), "plan.csv")
	for _, c := range []struct{ export, want string }{
		{"--group a --topic orders --to-current", "orders,0,4\norders,1,4\n"},
		{"--all-groups --all-topics --to-current", "a,orders,0,4\na,orders,1,4\nb,orders,0,6\nb,orders,1,6\n"},
	} {
		if got := g.sees(reset + c.export + " --export --dry-run"); got != c.want {
			t.Errorf("%s: got\n%swant\n%s", c.export, got, c.want)
		}
	}
	for _, c := range []struct{ groups, plan, want string }{
		{"--group a --topic orders", "orders,1,8\n", "a orders 1 8\n"},
		{"--group a", "orders,1,7\n", "a orders 1 7\n"},
		{"--group a", "a,orders,0,2\nb,orders,0,2\n", "a orders 0 2\n"},
		{"--group a --group b", "a,orders,0,1\nb,orders,1,99\n", "a orders 0 1\nb orders 1 10\n"},
	} {
		writeFile(t, path, c.plan)
		if got, want := g.sees(reset+c.groups+" --execute --from-file "+path), "\nGROUP TOPIC PARTITION NEW-OFFSET\n"+c.want; got != want {
			t.Errorf("%s with\n%sgot\n%swant\n%s", c.groups, c.plan, got, want)
		}
	}
	writeFile(t, path, "orders,0,5\norders,1,5\n")
	if _, errs := g.types(cli.ExitFailed, reset+"--group a --topic orders:0 --execute --from-file "+path); !strings.Contains(errs, "orders-1 is in the plan") {
		t.Errorf("a file that goes beyond --topic: got %s", errs)
	}
	g.sees("group describe a b", "orders 0 1 10 9 ", "orders 1 7 10 3 ", "orders 0 6 10 4 ", "orders 1 10 10 0 ")

	for plan, want := range map[string]string{
		"orders,0,1\norders,x,1\n": "plan.csv:2: partition",
		"orders,0\n":               "plan.csv:1: want group,topic,partition,offset",
		"b,orders,0,1\n":           "group a: the --from-file has no offsets for it",
	} {
		writeFile(t, path, plan)
		if _, errs := g.types(cli.ExitFailed, reset+"--group a --execute --from-file "+path); !strings.Contains(errs, want) {
			t.Errorf("a file with\n%sgot %s, want %q", plan, errs, want)
		}
	}
	g.types(cli.ExitUsage, reset+"--group a --topic orders --to-earliest --execute --dry-run")
}

func TestWhereNothingIsCommittedAGroupIsResetToTheEndAndNotShifted(t *testing.T) {
	g := startGrouped(t)
	const reset = "kafka-consumer-groups --reset-offsets --group new --topic orders --dry-run "
	g.sees(reset+"--to-current", "new orders 0 10\n", "new orders 1 10\n")
	for _, line := range []string{reset + "--shift-by 2", "group seek new --topic orders --dry-run --to +2"} {
		if _, errs := g.types(cli.ExitFailed, line); !strings.Contains(errs, "no committed offset for orders-0") {
			t.Errorf("sluice %s: got %s, want that nothing is committed", line, errs)
		}
	}
}
