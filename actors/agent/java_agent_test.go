package agent_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies/flume"
)

// running is an agent with the source r, the channel c and the sink k.
type running struct {
	*agent.Agent
	t    *testing.T
	node *channeltest.Node
	dir  string
	log  *logBuffer
}

// runAgent starts an agent from lines without the prefix "a.", in which DIR is a directory of
// its own. A plugin with a fault shows it once.
func runAgent(t *testing.T, lines string) *running {
	t.Helper()
	tier.Long(t)
	t.Parallel()
	return runAgentIn(t, "", lines)
}

func runAgentIn(t *testing.T, cluster, lines string) *running {
	t.Helper()
	rt := javaRuntime(t)
	rt.Options = append(rt.Options, "-XX:TieredStopAtLevel=1")
	r := &running{t: t, node: channeltest.Open(t, t.TempDir()), dir: t.TempDir()}
	r.arm("k")
	var conf strings.Builder
	for line := range strings.FieldsSeq("sources=r channels=c sinks=k sources.r.channels=c sinks.k.channel=c channels.c.type=memory channels.c.capacity=1000 channels.c.transactionCapacity=1000 " + lines) {
		fmt.Fprintf(&conf, "a.%s\n", strings.NewReplacer("DIR", r.dir, ",", " ").Replace(line))
	}
	read, err := flume.Read([]flume.File{{Name: "flume.conf", Data: []byte(conf.String())}}, flume.Options{Kinds: javaKinds(rt)})
	if err != nil {
		t.Fatal(err)
	}
	if a := read.Topology.Agents[0]; len(a.Sources) == 0 && cluster == "" {
		t.Fatal(read.Faults)
	}
	env := agent.Env{Kinds: builtIn, Topology: "test", Cluster: cluster, Store: r.node.Store, Tree: r.node.Tree, Dir: r.node.Dir, AllowExec: true, Fatal: func(err error) { t.Error(err) }}
	env.Log, r.log = newLog(t)
	if r.Agent, err = agent.Start(t.Context(), env, &read.Topology.Agents[0]); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.stop)
	return r
}

func (r *running) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	r.Stop(ctx)
}

// arm makes the plugin that writes the file name show its fault.
func (r *running) arm(name string) {
	if err := os.WriteFile(filepath.Join(r.dir, name+".fault"), nil, 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func (r *running) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(r.dir, name)) // empty until it is written
	return string(text)
}

// rolled is what a file_roll sink has written to DIR.
func (r *running) rolled() (text string) {
	files, _ := filepath.Glob(filepath.Join(r.dir, "*-1"))
	for _, file := range files {
		text += r.read(filepath.Base(file))
	}
	return text
}

func (r *running) actorStatus(path string) supervise.Part {
	return r.node.Tree.Parts("agent/a/" + path)[0]
}

// numbers waits until the files hold each number below n, and returns how many are there twice.
func (r *running) numbers(n int, files ...string) (repeats int) {
	r.t.Helper()
	eventually(r.t, "all events are delivered", func() bool {
		var words []string
		for _, name := range files {
			words = append(words, strings.Fields(r.read(name))...)
		}
		repeats = len(words) - n
		for i := range n {
			if !slices.Contains(words, strconv.Itoa(i)) {
				return false
			}
		}
		return r.Report.Status().Channels[0].Size == 0
	})
	if ledger := r.Report.Status().Ledger; ledger.Unaccounted != 0 {
		r.t.Errorf("the ledger is %+v", ledger)
	}
	return repeats
}

const (
	seq750 = "sources.r.type=seq sources.r.totalEvents=750 sources.r.batchSize=750 "
	writer = "sinks.k.type=Plugins$Writer sinks.k.path=DIR/k "
)

func TestBatchesSentAheadOfAFailureArriveOnceAndInOrder(t *testing.T) {
	for fault, restarts := range map[string]int{"throw": 0, "exit": 1} {
		t.Run(fault, func(t *testing.T) {
			r := runAgent(t, seq750+`sources.r.batchSize=5 sources.r.interceptors=n,i
				sources.r.interceptors.n.type=search_replace sources.r.interceptors.n.searchPattern=^ sources.r.interceptors.n.replaceString=n
				sources.r.interceptors.i.type=Plugins$Script sources.r.interceptors.i.drop=n7 sources.r.interceptors.i.faultAt=n290
				sources.r.interceptors.i.faultFile=DIR/k.fault sinks.k.type=file_roll sinks.k.sink.directory=DIR sinks.k.sink.rollInterval=0
				sources.r.interceptors.i.fault=`+fault)
			eventually(t, "all events are delivered", func() bool { return r.Report.Status().Ledger.Delivered >= 749 })
			var want strings.Builder
			for i := range 750 {
				if i != 7 {
					fmt.Fprintf(&want, "n%d\n", i)
				}
			}
			if got := r.rolled(); got != want.String() {
				t.Errorf("got %q", got)
			}
			if s := r.Report.Status(); s.Ledger.Unaccounted != 0 || s.Sources[0].Dropped["interceptor i"] != 1 {
				t.Errorf("the ledger is %+v, with %v dropped", s.Ledger, s.Sources[0].Dropped)
			}
			if p := r.actorStatus("source/r"); !strings.Contains(p.Stack, "Plugins.misbehave") || p.Restarts != restarts {
				t.Errorf("the actor shows %+v", p)
			}
		})
	}
}

// echoing is an exec source, which cannot read again, with a Java interceptor and a file_roll sink.
const echoing = `sources.r.type=exec sources.r.shell=/bin/sh,-c sources.r.interceptors=i sources.r.interceptors.i.type=Plugins$Script
	sinks.k.type=file_roll sinks.k.sink.directory=DIR sinks.k.sink.rollInterval=0 `

func TestAnExceptionDoesNotStopASourceThatCannotReadAgain(t *testing.T) {
	r := runAgent(t, echoing+"sources.r.batchSize=3 sources.r.interceptors.i.password=hunter2 sources.r.command=echo,a;echo,throw;echo,b;sleep,60")
	eventually(t, "the other events are delivered", func() bool { return r.Report.Status().Ledger.Delivered == 2 })
	if s := r.Report.Status(); r.rolled() != "a\nb\n" || s.Ledger.Unaccounted != 0 || s.Sources[0].DeadLetters["interceptor i"] != 1 {
		t.Errorf("got %q, with %+v and %+v", r.rolled(), s.Ledger, s.Sources[0])
	}
	letters, err := os.ReadFile(filepath.Join(r.node.Dir, "dead-letters", "a", "r.source.jsonl"))
	if text := string(letters); err != nil || !strings.Contains(text, "java_exception") || !strings.Contains(text, "no access with ***") {
		t.Errorf("the dead letters are %s, %v", text, err)
	}
	if p := r.actorStatus("source/r"); !strings.Contains(p.Stack, "Plugins.misbehave") {
		t.Errorf("the actor shows %+v", p)
	}
}

func TestAStoppingSourceThatCannotReadAgainWaitsForItsInterceptor(t *testing.T) {
	r := runAgent(t, echoing+"sources.r.batchSize=2 sources.r.command=echo,slow;echo,last;sleep,60")
	eventually(t, "the source has read", func() bool { return r.Report.Status().Ledger.Received == 2 })
	if r.stop(); r.rolled() != "slow\nlast\n" {
		t.Errorf("got %q", r.rolled())
	}
}

func TestWhatAHangingInterceptorHoldsAtAStopBecomesDeadLetters(t *testing.T) {
	r := runAgent(t, echoing+"sources.r.batchSize=1 sources.r.command=echo,hang;echo,last;sleep,60")
	eventually(t, "the source has read", func() bool { return r.Report.Status().Ledger.Received == 2 })
	r.stop()
	letters, err := os.ReadFile(filepath.Join(r.node.Dir, "dead-letters", "a", "r.source.jsonl"))
	if strings.Count(string(letters), `"stopped"`) != 2 || !strings.HasPrefix(fmt.Sprint(r.Report.LeftBehind()), "2 events did not reach") {
		t.Errorf("the dead letters are %s (%v), and the stop reports %v", letters, err, r.Report.LeftBehind())
	}
}

func TestASinkGetsTransactionsOfItsOwnSize(t *testing.T) {
	tier.Full(t)
	for name, c := range map[string]struct {
		lines        string
		transactions int
	}{
		"smaller than a lease":   {"sinks.k.size=30", 25},
		"larger, not filled":     {"sinks.k.size=400 channels.c.type=file", 2},
		"waits until it is full": {"sinks.k.size=250 sinks.k.full=true sources.r.batchSize=1", 3},
		"in a thread of its own": {"sinks.k.size=75 sinks.k.background=true", 10},
	} {
		t.Run(name, func(t *testing.T) {
			r := runAgent(t, seq750+writer+c.lines)
			if repeats, got := r.numbers(750, "k"), strings.Count(r.read("k"), "\n"); repeats != 0 || got != c.transactions {
				t.Errorf("%d repeats in %d transactions, want none in %d", repeats, got, c.transactions)
			}
			if !strings.Contains(c.lines, "full") {
				idle := r.read("k.idle")
				eventually(t, "the idle sink is called", func() bool { return r.read("k.idle") != idle })
			}
		})
	}
}

func TestAFailingSinkLosesNothing(t *testing.T) {
	for fault, want := range map[string]struct {
		reason   string
		restarts int
	}{
		"throw":    {"IllegalStateException", 0},
		"rollback": {"rolled its transaction back", 0},
		"exit":     {"called System.exit", 1},
		"hang":     {"has neither returned nor used its channel", 1},
	} {
		t.Run(fault, func(t *testing.T) {
			if fault == "hang" {
				tier.Full(t)
			}
			r := runAgent(t, seq750+writer+"sinks.k.size=30 sinks.k.faultAt=290 sinks.k.sluice.java.timeout=2000 sinks.k.fault="+fault)
			if repeats := r.numbers(750, "k"); repeats > 100*want.restarts {
				t.Errorf("%d events were delivered twice", repeats)
			}
			p := r.actorStatus("sink/k")
			if !strings.Contains(p.Reason, want.reason) || p.Restarts != want.restarts || p.State != supervise.Running || fault != "rollback" && !strings.Contains(p.Stack, "Plugins.misbehave") {
				t.Errorf("the actor shows %+v", p)
			}
		})
	}
}

func TestASinkOfATopicChannelLosesNothing(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"), kfake.SeedTopics(1, "sluice.state.a.c"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var records []*kgo.Record
	for i := range 750 {
		records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i % 2), Value: []byte(strconv.Itoa(i))})
	}
	if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	r := runAgentIn(t, fake.ListenAddrs()[0], writer+"sources=none channels.c.type=topic channels.c.topic=orders sinks.k.size=170 sinks.k.faultAt=600 sinks.k.fault=throw")
	if repeats, p := r.numbers(750, "k"), r.actorStatus("sink/k"); repeats >= 100 || !strings.Contains(p.Stack, "Plugins.misbehave") {
		t.Errorf("%d repeats, and the actor shows %+v", repeats, p)
	}
}

func TestATrickleReachesAJavaSinkInBatches(t *testing.T) {
	r := runAgent(t, writer+"sinks.k.size=1000 sinks.k.batchDurationMillis=2000 sources.r.type=taildir sources.r.filegroups=f "+
		"sources.r.filegroups.f=DIR/in sources.r.positionFile=DIR/position")
	log, err := os.Create(filepath.Join(r.dir, "in"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	for i := range 60 {
		if _, err := fmt.Fprintln(log, i); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			r.numbers(1, "k") // the JVM has started
		}
		eventually(t, "the line is received", func() bool { return int(r.Report.Status().Ledger.Received) > i })
	}
	if repeats, batches := r.numbers(60, "k"), strings.Count(r.read("k"), "\n"); repeats > 0 || batches > 15 {
		t.Errorf("60 events came in %d transactions, with %d repeats", batches, repeats)
	}
}

func TestJavaSinksShareAGroup(t *testing.T) {
	const group = seq750 + writer + `sinks=k,l sinks.l.type=Plugins$Writer sinks.l.path=DIR/l sinks.l.channel=c sinks.k.size=30 sinks.l.size=130
		sinkgroups=g sinkgroups.g.sinks=k,l `
	for name, lines := range map[string]string{
		"load_balance": "",
		"failover":     " sinkgroups.g.processor.priority.k=2 sinkgroups.g.processor.priority.l=1 sinks.k.faultAt=290 sinks.k.fault=throw",
	} {
		t.Run(name, func(t *testing.T) {
			r := runAgent(t, group+"sinkgroups.g.processor.type="+name+lines)
			if repeats := r.numbers(750, "k", "l"); repeats != 0 || r.read("k") == "" || r.read("l") == "" {
				t.Errorf("%d repeats; k has %d bytes and l %d", repeats, len(r.read("k")), len(r.read("l")))
			}
		})
	}
}

func TestAStoppingSinkKeepsWhatItHasCommitted(t *testing.T) {
	tier.Full(t)
	r := runAgent(t, seq750+writer+"channels.c.type=file sinks.k.size=170 sinks.k.full=true")
	eventually(t, "four transactions are written", func() bool { return strings.Count(r.read("k"), "\n") == 4 })
	r.stop()
	if got := r.Report.Status().Sinks[0].Counts.EventDrainSuccess; got != 4*170 {
		t.Errorf("%d events left the channel", got)
	}
}

func TestAPollableSource(t *testing.T) {
	tier.Full(t)
	r := runAgent(t, writer+`sinks.k.size=10 sources.r.type=Plugins$Counter sources.r.count=40 sources.r.notes=DIR/r sources.r.fault=hang
		sources.r.sluice.java.timeout=2000`)
	if repeats := r.numbers(40, "k"); repeats != 0 {
		t.Errorf("%d repeats", repeats)
	}
	r.arm("r")
	eventually(t, "the new JVM has counted again", func() bool { return r.numbers(40, "k") == 40 })
	if p := r.actorStatus("source/r"); !strings.Contains(p.Reason, "hangs") || !strings.Contains(p.Stack, "Plugins$Counter.process") || p.Restarts != 1 {
		t.Errorf("the actor shows %+v", p)
	}
}

func TestASourceHearsThatItsChannelIsFull(t *testing.T) {
	r := runAgent(t, `sinks=none channels.c.capacity=4 channels.c.transactionCapacity=4 channels.c.keep-alive=0
		sources.r.type=Plugins$Counter sources.r.count=40 sources.r.notes=DIR/r sources.r.fault=throw`)
	eventually(t, "the put is refused", func() bool { return strings.HasPrefix(r.read("r"), "ChannelFullException\n") })
	r.arm("r")
	eventually(t, "an exception shows in the status", func() bool { return r.Report.Status().Sources[0].State == agent.Backoff })
	if s := r.Report.Status(); s.Channels[0].Size != 4 || !strings.Contains(s.Sources[0].Reason, "IllegalStateException") {
		t.Errorf("the channel holds %d events, and the source says %q", s.Channels[0].Size, s.Sources[0].Reason)
	}
}

func TestAnEventDrivenSourcePutsWhileItStartsAndStops(t *testing.T) {
	r := runAgent(t, `sources.r.type=Plugins$Pusher sources.r.interceptors=i sources.r.interceptors.i.type=Plugins$Script
		sinks.k.type=file_roll sinks.k.sink.directory=DIR sinks.k.sink.rollInterval=0 sinks.k.sink.serializer=header_and_text`)
	eventually(t, "two events are put", func() bool { return r.Report.Status().Sources[0].Counts.EventAccepted == 2 })
	r.stop()
	if got, want := r.rolled(), "{via=event} start\n{via=list} direct\n{via=event} stop\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
