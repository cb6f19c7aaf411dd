package agent_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	sinks "github.com/sluicehq/sluice/actors/sink/builtin"
	sources "github.com/sluicehq/sluice/actors/source/builtin"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
)

var builtIn = agent.Kinds{Sources: sources.Kinds(), Sinks: sinks.Kinds(nil)}

func TestMain(m *testing.M) {
	persistence.MaybeStoreCheck()
	peers.Isolate()
	m.Run()
	_ = os.RemoveAll(classes.dir)
}

// defined is an agent whose stress source fills a memory channel for a
// file_roll sink that writes into dir.
func defined(t *testing.T, dir, more string) *topologies.Agent {
	t.Helper()
	conf := fmt.Sprintf(`
a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = org.apache.flume.source.StressSource
a1.sources.r1.maxTotalEvents = 500
a1.sources.r1.batchSize = 10
a1.sources.r1.size = 5
a1.sources.r1.channels = c1
a1.channels.c1.type = memory
a1.channels.c1.capacity = 1000
a1.sinks.k1.type = file_roll
a1.sinks.k1.sink.rollInterval = 0
a1.sinks.k1.sink.directory = %s
a1.sinks.k1.channel = c1
%s
`, dir, more)
	return readAgent(t, conf)
}

func readAgent(t *testing.T, conf string) *topologies.Agent {
	t.Helper()
	p, err := flume.Read([]flume.File{{Name: "flume.conf", Data: []byte(conf)}}, flume.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return &p.Topology.Agents[0]
}

func mkdir(t *testing.T, path string) {
	t.Helper()
	if err := os.Mkdir(path, 0o755); err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, n *channeltest.Node, a *topologies.Agent) *agent.Agent {
	t.Helper()
	g, err := agent.Start(t.Context(), agent.Env{
		Kinds:    builtIn,
		Topology: "test", Store: n.Store, Tree: n.Tree, Log: n.Log, Dir: n.Dir, AllowExec: true, Fatal: func(err error) { t.Error(err) },
	}, a)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func stop(g *agent.Agent) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	g.Stop(ctx)
}

func lines(t *testing.T, dir string) int {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		n += strings.Count(string(text), "\n")
	}
	return n
}

func appendTo(t *testing.T, file, text string) {
	t.Helper()
	f, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString(text); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

// A reload that repairs the sink alone: the channel is the same actor, and all
// that it held arrives.
func TestAChannelKeepsWhatItHoldsOverAReloadOfItsSink(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	mkdir(t, filepath.Join(dir, "out"))
	n := channeltest.Open(t, filepath.Join(dir, "data"))
	defer n.Close()
	if err := os.WriteFile(filepath.Join(dir, "blocked"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	g := start(t, n, defined(t, filepath.Join(dir, "blocked", "out"), ""))
	defer stop(g)
	held := func() int64 { return g.Report.Status().Channels[0].Size }
	n.Until("the channel holds everything", func() bool { return held() == 500 })

	before, err := n.Tree.Get("agent/a1/channel/c1")
	if err != nil {
		t.Fatal(err)
	}
	bad := defined(t, filepath.Join(dir, "out"), "")
	bad.Sinks[0].Kind = nil
	if err := g.Apply(t.Context(), bad); err == nil || held() != 500 {
		t.Fatalf("a definition that cannot run: %v, and %d records are held", err, held())
	}
	if err := g.Apply(t.Context(), defined(t, filepath.Join(dir, "out"), "")); err != nil {
		t.Fatal(err)
	}
	n.Until("everything is delivered", func() bool { return held() == 0 && lines(t, filepath.Join(dir, "out")) == 500 })
	after, err := n.Tree.Get("agent/a1/channel/c1")
	if err != nil || !after.Since.Equal(before.Since) || after.Restarts != 0 {
		t.Errorf("the channel is not the same any more: %+v, was %+v (%v)", after, before, err)
	}
	s := g.Report.Status()
	if s.Channels[0].PutSuccess != 500 || s.Sources[0].Counts.EventReceived != 500 || s.Ledger.Unaccounted != 0 {
		t.Errorf("counters do not go on: %+v", s)
	}
}

// A reload that changes a source which can read again: what it has read is still in
// a memory channel, and does not come twice.
func TestAReloadOfASourceRepeatsNothingThatAMemoryChannelHolds(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	text := func(name, s string) { appendTo(t, filepath.Join(dir, name), s) }
	text("blocked", "")
	text("log", strings.Repeat("x\n", 100))
	mkdir(t, filepath.Join(dir, "out"))
	tailing := func(out, batch string) *topologies.Agent {
		return defined(t, filepath.Join(dir, out), fmt.Sprintf(`
a1.sources = r2
a1.sources.r2.type = TAILDIR
a1.sources.r2.positionFile = %[1]s/positions.json
a1.sources.r2.filegroups = g
a1.sources.r2.filegroups.g = %[1]s/log
a1.sources.r2.batchSize = %[2]s
a1.sources.r2.channels = c1
`, dir, batch))
	}
	n := channeltest.Open(t, filepath.Join(dir, "data"))
	defer n.Close()
	g := start(t, n, tailing("blocked/out", "10"))
	defer stop(g)
	n.Until("the channel holds everything", func() bool { return g.Report.Status().Channels[0].Size == 100 })
	for _, batch := range []string{"20", "30"} {
		if err := g.Apply(t.Context(), tailing("blocked/out", batch)); err != nil {
			t.Fatal(err)
		}
		n.Until("the new source waits", func() bool {
			p, err := n.Tree.Get("agent/a1/source/r2")
			return err == nil && p.State == supervise.Backoff
		})
	}
	if err := g.Apply(t.Context(), tailing("out", "30")); err != nil {
		t.Fatal(err)
	}
	text("log", "the last\n")
	n.Until("the last line is delivered", func() bool {
		return lines(t, filepath.Join(dir, "out")) > 100 && g.Report.Status().Channels[0].Size == 0
	})
	if got := lines(t, filepath.Join(dir, "out")); got != 101 {
		t.Errorf("%d lines delivered, want 101", got)
	}
}

// A line is in the sink's file before that has committed it, and a reload or a stop may
// come right then.
func TestNoLineComesTwiceThroughTwoMemoryChannelsWhereNothingWasKilled(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	out := filepath.Join(dir, "out")
	mkdir(t, out)
	balanced := func(batch int) *topologies.Agent {
		return defined(t, out, fmt.Sprintf(`
a1.sources = r2
a1.sources.r2.type = TAILDIR
a1.sources.r2.positionFile = %[1]s/positions.json
a1.sources.r2.filegroups = g
a1.sources.r2.filegroups.g = %[1]s/log
a1.sources.r2.batchSize = %[2]d
a1.sources.r2.selector.type = load_balancing
a1.sources.r2.channels = c1 c2
a1.channels = c1 c2
a1.channels.c2.type = memory
a1.sinks = k1 k2
a1.sinks.k2.type = file_roll
a1.sinks.k2.sink.directory = %[3]s
a1.sinks.k2.sink.pathManager.prefix = k2-
a1.sinks.k2.channel = c2
`, dir, batch, out))
	}
	n := channeltest.Open(t, filepath.Join(dir, "data"))
	defer n.Close()
	g := start(t, n, balanced(1))
	for i := 1; i <= 4; i++ {
		appendTo(t, filepath.Join(dir, "log"), "x\n")
		n.Until("the line is delivered", func() bool { return lines(t, out) >= i })
		if i%2 == 0 {
			stop(g)
			g = start(t, n, balanced(i))
		} else if err := g.Apply(t.Context(), balanced(i+1)); err != nil {
			t.Fatal(err)
		}
	}
	stop(g)
	if got := lines(t, out); got != 4 {
		t.Errorf("%d lines delivered, want 4", got)
	}
}

// What lies in memory is delivered before the agent is gone.
func TestStopDrainsMemoryChannels(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	mkdir(t, filepath.Join(dir, "out"))
	n := channeltest.Open(t, filepath.Join(dir, "data"))
	defer n.Close()
	g := start(t, n, defined(t, filepath.Join(dir, "out"), ""))
	n.Until("the source has read", func() bool { return g.Report.Status().Sources[0].Counts.EventAccepted == 500 })
	stop(g)
	if got := lines(t, filepath.Join(dir, "out")); got != 500 {
		t.Errorf("%d records delivered, want 500", got)
	}
}

// A reload may take long: it waits for what a memory channel that goes still holds.
func TestAnAgentSaysHowItIsWhileItChanges(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "blocked"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n := channeltest.Open(t, filepath.Join(dir, "data"))
	defer n.Close()
	out := filepath.Join(dir, "blocked", "out")
	g := start(t, n, defined(t, out, ""))
	n.Until("the channel holds everything", func() bool { return g.Report.Status().Channels[0].Size == 500 })
	ctx, cancel := context.WithCancel(t.Context())
	applied := make(chan error)
	go func() { applied <- g.Apply(ctx, defined(t, out, "a1.channels.c1.type = file")) }()
	n.Until("the source has stopped", func() bool {
		_, err := n.Tree.Get("agent/a1/source/r1")
		return err != nil
	})
	s := g.Report.Status()
	if len(s.Channels) != 1 || s.Channels[0].Kind != "memory" || s.Channels[0].Size != 500 {
		t.Errorf("got %+v, want the memory channel that is still waited for", s.Channels)
	}
	cancel()
	if err := <-applied; err != nil {
		t.Error(err)
	}
	stop(g)
}
