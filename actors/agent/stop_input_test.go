package agent_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
)

// unacknowledging is an agent without a sink whose source never answers its senders.
func unacknowledging(t *testing.T, kind, more string) (a *topologies.Agent, address string) {
	free := listen(t)
	_ = free.Close()
	_, port, _ := net.SplitHostPort(free.Addr().String())
	a = defined(t, t.TempDir(), fmt.Sprintf(`a1.sources.r1.type = %s
a1.sources.r1.host = 127.0.0.1
a1.sources.r1.bind = 127.0.0.1
a1.sources.r1.port = %s
a1.sources.r1.ports = %[2]s
a1.sources.r1.ack-every-event = false
a1.channels.c1.keep-alive = 60
%s`, kind, port, more))
	a.Sinks = nil
	return a, free.Addr().String()
}

// sendLines leaves its connection open.
func sendLines(t *testing.T, address string, lines int) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := conn.Write([]byte(strings.Repeat("<13>line\n", lines))); err != nil {
		t.Fatal(err)
	}
}

func TestAStoppingSourceStoresItsBacklogInAFullChannel(t *testing.T) {
	tier.Long(t)
	const sent = 5000
	for _, kind := range []string{"syslogtcp", "multiport_syslogtcp", "netcat", "exec"} {
		t.Run(kind, func(t *testing.T) {
			a, address := unacknowledging(t, kind, fmt.Sprintf(`a1.sources.r1.shell = /bin/sh -c
a1.sources.r1.command = trap '' TERM; seq %d; sleep 60
a1.channels.c1.type = file
a1.channels.c1.transactionCapacity = 100`, sent))
			n := channeltest.Open(t, t.TempDir())
			defer n.Close()
			g := start(t, n, a)
			if kind != "exec" {
				sendLines(t, address, sent)
			}
			n.Until("the channel is full", func() bool { return g.Report.Status().Sources[0].BlockedBy != "" })
			g.Remove(t.Context())
			if held, err := g.Report.Held(); held != sent || err != nil || g.Report.LeftBehind() != nil {
				t.Errorf("%d of %d events are on disk (%v), and it reports %v", held, sent, err, g.Report.LeftBehind())
			}
		})
	}
}

func TestABacklogThatDoesNotFitInMemoryBecomesDeadLetters(t *testing.T) {
	tier.Long(t)
	const sent = 3000
	ballast := make([]byte, 700<<20) // live, but never touched
	defer runtime.KeepAlive(ballast)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 30))
	runtime.GC()
	for _, kind := range []string{"syslogtcp", "netcat", "exec"} {
		t.Run(kind, func(t *testing.T) {
			a, address := unacknowledging(t, kind, fmt.Sprintf("a1.sources.r1.command = seq %d\na1.channels.c1.type = file\na1.channels.c1.transactionCapacity = 100", sent))
			n := channeltest.Open(t, t.TempDir())
			defer n.Close()
			g := start(t, n, a)
			if kind != "exec" {
				sendLines(t, address, sent)
			}
			n.Until("the channel is full", func() bool { return g.Report.Status().Sources[0].BlockedBy != "" })
			g.Remove(t.Context())
			held, err := g.Report.Held()
			dead, left := letters(t, n, "r1.source"), fmt.Sprint(g.Report.LeftBehind())
			if err != nil || dead == 0 || held+dead < sent || strings.Contains(left, "lost") {
				t.Errorf("of %d events, %d are in the channel (%v) and %d are dead letters; it reports %s", sent, held, err, dead, left)
			}
		})
	}
}

func TestAStopReportsInputThatNoChannelCouldStore(t *testing.T) {
	tier.Long(t)
	silent := listen(t)
	defer func() { _ = silent.Close() }()
	a, address := unacknowledging(t, "syslogtcp", `a1.channels.c1.type = org.apache.flume.channel.kafka.KafkaChannel
a1.channels.c1.kafka.bootstrap.servers = `+silent.Addr().String())
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	g := start(t, n, a)
	sendLines(t, address, 7)
	n.Until("the lines are read", func() bool { return g.Report.Status().Sources[0].Ledger.Received == 7 })
	if err := os.MkdirAll(filepath.Join(n.Dir, "dead-letters", "a1", "r1.source.jsonl"), 0o700); err != nil { // it cannot be written
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if g.Stop(ctx); !strings.Contains(fmt.Sprint(g.Report.LeftBehind()), "lost at least 7 events") {
		t.Errorf("with 7 lines for a broker that does not answer, the stop reports %v", g.Report.LeftBehind())
	}
}

func TestWhatAKafkaChannelDoesNotTakeAtAStopCanBeRedriven(t *testing.T) {
	tier.Long(t)
	const sent = 3000
	for _, kind := range []string{"syslogtcp", "netcat", "exec"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			broker := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "flume-channel"))
			defer broker.Close()
			var answers atomic.Bool
			broker.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
				broker.KeepControl()
				return nil, nil, !answers.Load()
			})
			a, address := unacknowledging(t, kind, fmt.Sprintf(`a1.sources.r1.shell = /bin/sh -c
a1.sources.r1.command = trap '' TERM; mkdir %s/once && yes line | head -n %d
a1.sources.r1.batchSize = 500
a1.sources.r1.interceptors = add hide
a1.sources.r1.interceptors.add.type = search_replace
a1.sources.r1.interceptors.add.searchPattern = line
a1.sources.r1.interceptors.add.replaceString = line from ann@example.com
a1.sources.r1.interceptors.hide.type = redact
a1.sources.r1.interceptors.hide.find = email
a1.channels.c1.type = org.apache.flume.channel.kafka.KafkaChannel
a1.channels.c1.kafka.bootstrap.servers = %s`, t.TempDir(), sent, broker.ListenAddrs()[0]))
			n := channeltest.Open(t, t.TempDir())
			defer n.Close()
			g := start(t, n, a)
			if kind != "exec" {
				sendLines(t, address, sent)
			}
			n.Until("a batch waits", func() bool { return g.Report.Status().Sources[0].Ledger.Held > 0 })
			ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
			defer cancel()
			g.Stop(ctx)
			if left := fmt.Sprint(g.Report.LeftBehind()); !strings.HasPrefix(left, fmt.Sprint(sent, " events did not reach")) || strings.Contains(left, "lost") {
				t.Fatalf("the stop reports %s, want %d dead letters", left, sent)
			}
			answers.Store(true)
			g = start(t, n, a)
			defer stop(g)
			redriveSource(t, n, g)
			for _, r := range consume(t, broker, sent) {
				if body := string(r.Value); strings.Count(body, " from ") != 1 || strings.Contains(body, "ann@") {
					t.Fatalf("the topic has %q, want it intercepted once", body)
				}
			}
		})
	}
}

func redriveSource(t *testing.T, n *channeltest.Node, g *agent.Agent) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(n.Dir, "dead-letters", "a1", "r1.source.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	var all []deadletter.Letter
	for line := range bytes.Lines(text) {
		all = append(all, deadletter.Decode(line))
	}
	source, _ := g.Components.Source("r1")
	redriver, err := source.Redriver(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer redriver.Close()
	if err := redriver.Send(all); err != nil {
		t.Fatal(err)
	}
}

func consume(t *testing.T, broker *kfake.Cluster, want int) (records []*kgo.Record) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.ConsumeTopics("flume-channel"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for len(records) < want && ctx.Err() == nil {
		records = append(records, client.PollFetches(ctx).Records()...)
	}
	if len(records) != want {
		t.Fatalf("the topic has %d records, want %d", len(records), want)
	}
	return records
}

func TestALeavingAgentDeliversALastLineWithoutANewline(t *testing.T) {
	tier.Long(t)
	in, out := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(in, "log"), []byte("one\ntwo"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	g := start(t, n, defined(t, out, fmt.Sprintf(`a1.sources.r1.type = TAILDIR
a1.sources.r1.positionFile = %s/positions.json
a1.sources.r1.filegroups = f
a1.sources.r1.filegroups.f = %[1]s/log`, in)))
	defer stop(g)
	if unread, err := g.Leave(t.Context()); unread != 0 || err != nil || lines(t, out) != 2 {
		t.Errorf("%d of 2 lines are delivered, %d bytes unread, error %v", lines(t, out), unread, err)
	}
}

func TestACommandThatNeverStopsNeitherDelaysAStopNorFloodsTheChannel(t *testing.T) {
	tier.Long(t)
	for name, command := range map[string]string{
		"ignores SIGTERM":  "trap '' TERM; yes 123456789",
		"leaves its group": "seq 2000; set -m; while echo line; do sleep 0.05; done & wait",
	} {
		t.Run(name, func(t *testing.T) {
			a, _ := unacknowledging(t, "exec", "a1.sources.r1.shell = bash -c\na1.sources.r1.command = "+command)
			n := channeltest.Open(t, t.TempDir())
			defer n.Close()
			log := new(bytes.Buffer)
			n.Log = slog.New(slog.NewTextHandler(log, nil))
			g := start(t, n, a)
			n.Until("the channel is full", func() bool { return g.Report.Status().Sources[0].BlockedBy != "" })
			g.Stop(t.Context())
			most := int64(10 * os.Getpagesize()) // the lines of six pipes
			if got := letters(t, n, "c1"); got < 2000 || got > most || strings.Contains(log.String(), "did not stop in time") {
				t.Errorf("%d dead letters, want 2000 to %d and a stop in time\n%s", got, most, log)
			}
		})
	}
}

func TestAStoppingSourceRejectsItsBacklogIntoAFullQueue(t *testing.T) {
	tier.Long(t)
	a, _ := unacknowledging(t, "exec", `a1.sources.r1.command = seq -f line%g 500
a1.sources.r1.interceptors = i
a1.sources.r1.interceptors.i.type = json
a1.sources.r1.deadLetter.maxBytes = 1`)
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	g := start(t, n, a)
	n.Until("the queue is full", func() bool { return strings.Contains(g.Report.Status().Sources[0].Reason, "queue is full") })
	if g.Stop(t.Context()); letters(t, n, "r1.source") != 500 || g.Report.LeftBehind() != nil {
		t.Errorf("%d of 500 lines are dead letters, and the stop reports %v", letters(t, n, "r1.source"), g.Report.LeftBehind())
	}
}

// A node gives up waiting for Stop at its deadline.
func TestLeftBehindWaitsForDeadLettersThatAreBeingWritten(t *testing.T) {
	tier.Long(t)
	const events = 100_000
	a := defined(t, t.TempDir(), fmt.Sprintf("a1.sources.r1.maxTotalEvents = %d\na1.channels.c1.capacity = %[1]d", events))
	a.Sinks = nil
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	g := start(t, n, a)
	n.Until("the channel is full", func() bool { return g.Report.Status().Channels[0].Size == events })
	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(func() { g.Stop(t.Context()) })
	n.Until("the first letters are written", func() bool { return letters(t, n, "c1") > 0 })
	if err := g.Report.LeftBehind(); err == nil || letters(t, n, "c1") != events {
		t.Errorf("it reports %v with %d of %d letters written", err, letters(t, n, "c1"), events)
	}
}

func TestASenderThatNeverStopsIsCutOffBetweenLines(t *testing.T) {
	tier.Long(t)
	a, address := unacknowledging(t, "syslogtcp", "")
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	g := start(t, n, a)
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	go func() {
		text := []byte(strings.Repeat("<13>"+strings.Repeat("x", 2000)+"END\n", 1000))
		for {
			if _, err := conn.Write(text); err != nil {
				return
			}
		}
	}()
	n.Until("the channel is full", func() bool { return g.Report.Status().Sources[0].BlockedBy != "" })
	g.Stop(t.Context())
	text, err := os.ReadFile(filepath.Join(n.Dir, "dead-letters", "a1", "c1.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		if body := deadletter.Decode(line).Body; !bytes.HasSuffix(body, []byte("END")) {
			t.Fatalf("an event is truncated after %d bytes", len(body))
		}
	}
}
