package agent_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
)

// into has everything of a go over the channel called name instead of its own.
func into(a *topologies.Agent, name string) *topologies.Agent {
	a.Channels[0].Name = name
	a.Sources[0].Channels = []string{name}
	for i := range a.Sinks {
		a.Sinks[i].Channels = []string{name}
	}
	return a
}

// filled is an agent whose channel holds 500 events that nobody takes, with its log.
func filled(t *testing.T, n *channeltest.Node, a *topologies.Agent) (*agent.Agent, *bytes.Buffer) {
	t.Helper()
	log := new(bytes.Buffer)
	n.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	a.Sinks = nil
	g := start(t, n, a)
	n.Until("the channel holds everything", func() bool { return g.Report.Status().Channels[0].Size == 500 })
	return g, log
}

func TestEventsOfAFileChannelThatIsRenamedStayInTheLedgerUntilItIsBack(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	out := filepath.Join(dir, "out")
	mkdir(t, out)
	n := channeltest.Open(t, filepath.Join(dir, "data"))
	defer n.Close()
	const file = "a1.channels.c1.type = file\na1.channels.c1.transactionCapacity = 100"
	g, log := filled(t, n, defined(t, out, file))
	defer func() { stop(g) }()
	renamed := func() *topologies.Agent { return into(defined(t, out, file), "c2") }
	held := func(when string) {
		t.Helper()
		n.Until("what is new is delivered "+when, func() bool { return g.Report.Status().Ledger.Delivered == 500 })
		s := g.Report.Status()
		c := s.Channels[0]
		if c.Name != "c1" || c.State != agent.Stopped || c.Size != 500 || s.Ledger.Held != 500 || s.Ledger.Unaccounted != 0 {
			t.Errorf("%s: got %+v and %+v, want c1 stopped with 500 events that are held", when, c, s.Ledger)
		}
	}
	if err := g.Apply(t.Context(), renamed()); err != nil {
		t.Fatal(err)
	}
	held("after the reload")
	g.Remove(t.Context())
	if strings.Count(log.String(), "channel=c1 events=500") != 2 {
		t.Errorf("the log says %q, want c1 and 500 events at the reload and at the end of the agent", log)
	}
	g = start(t, n, renamed())
	held("after a start")

	if err := g.Apply(t.Context(), defined(t, out, file)); err != nil {
		t.Fatal(err)
	}
	n.Until("everything is delivered", func() bool { return lines(t, out) == 2000 })
	if s := g.Report.Status(); len(s.Channels) != 1 || s.Channels[0].State != agent.Running {
		t.Errorf("with c1 back: got %+v, want it alone", s.Channels)
	}
}

func TestEventsLostWithAMemoryChannelAreInTheLedger(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	mkdir(t, filepath.Join(dir, "out"))
	n := channeltest.Open(t, filepath.Join(dir, "data"))
	defer n.Close()
	g, log := filled(t, n, defined(t, dir, ""))
	if got := g.Report.Holds("c1"); !strings.Contains(got, "500 events") || !strings.Contains(got, "dead letters") {
		t.Errorf("before: %q, want that 500 events may become dead letters", got)
	}
	if err := os.WriteFile(filepath.Join(n.Dir, "dead-letters"), nil, 0o600); err != nil { // no letter can be written
		t.Fatal(err)
	}
	if err := g.Apply(t.Context(), defined(t, filepath.Join(dir, "out"), "a1.channels.c1.type = file")); err != nil {
		t.Fatal(err)
	}
	n.Until("what is new is delivered", func() bool { return g.Report.Status().Ledger.Delivered == 500 })
	s := g.Report.Status()
	if c := s.Channels[1]; c.Name != "c1 (memory)" || c.Ledger.Unaccounted != 500 || s.Ledger.Received != 1000 || s.Ledger.Unaccounted != 500 {
		t.Errorf("got %+v and %+v, want 500 of 1000 events lost with c1", c, s.Ledger)
	}
	stop(g)
	if !strings.Contains(log.String(), "channel=c1 events=500") {
		t.Errorf("the log says %q, want a warning with c1 and 500 events", log)
	}
}

// seq goes on where the sinks are, but with Flume's defects, where it begins at 0.
func TestNoNumberIsLostWithAMemoryChannel(t *testing.T) {
	tier.Long(t)
	for _, compat := range []bool{false, true} {
		t.Run(fmt.Sprintf("compat %t", compat), func(t *testing.T) {
			dir := t.TempDir()
			out := filepath.Join(dir, "out")
			mkdir(t, out)
			counting := func(more string) *topologies.Agent {
				a := defined(t, out, "a1.sources.r1.type = seq\na1.sources.r1.totalEvents = 500\n"+more)
				a.Compat = compat
				return a
			}
			n := channeltest.Open(t, filepath.Join(dir, "data"))
			defer n.Close()
			g, _ := filled(t, n, counting(""))
			defer stop(g)
			word, dead := "read again", int64(0)
			if compat {
				word, dead = "dead letters", 500
			}
			if got := g.Report.Holds("c1"); !strings.Contains(got, word) {
				t.Errorf("before: %q, want %q", got, word)
			}
			if err := g.Apply(t.Context(), counting("a1.channels.c1.type = file")); err != nil {
				t.Fatal(err)
			}
			n.Until("everything is delivered", func() bool { return g.Report.Status().Ledger.Delivered == 500 })
			if got := g.Report.Status().Ledger.Unaccounted; got != 0 || letters(t, n, "c1") != dead {
				t.Errorf("%d events are not accounted for and %d are dead letters, want 0 and %d", got, letters(t, n, "c1"), dead)
			}
		})
	}
}

// In Flume, a group without offsets begins at the end at each start.
func TestWhatAKafkaSourceHasReadComesAgainUnlessLatestIsFlumes(t *testing.T) {
	tier.Long(t)
	for reset, want := range map[string]string{"earliest": "read again", "latest": "read again", "latest in Flume": "dead letters"} {
		setting, compat := strings.CutSuffix(reset, " in Flume")
		dir := t.TempDir()
		n := channeltest.Open(t, filepath.Join(dir, "data"))
		defer n.Close()
		a := defined(t, dir, `
a1.sources = r1 r2
a1.sources.r1.type = seq
a1.sources.r1.totalEvents = 500
a1.sources.r2.type = org.apache.flume.source.kafka.KafkaSource
a1.sources.r2.kafka.bootstrap.servers = 127.0.0.1:1
a1.sources.r2.kafka.topics = t
a1.sources.r2.batchSize = 100
a1.sources.r2.kafka.consumer.auto.offset.reset = `+setting+`
a1.sources.r2.channels = c1`)
		a.SetCompat(compat)
		g, _ := filled(t, n, a)
		defer stop(g)
		if got := g.Report.Holds("c1"); !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", reset, got, want)
		}
	}
}

// Who gives an agent up has others to give up as well.
func TestAnAgentIsRemovedThoughItsSinkCannotDeliver(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "blocked"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		n := channeltest.Open(t, filepath.Join(dir, "data"))
		defer func() { n.Close() }()
		n.Log = slog.New(slog.DiscardHandler)
		g := start(t, n, defined(t, filepath.Join(dir, "blocked", "out"), ""))
		n.Until("the channel holds everything", func() bool { return g.Report.Status().Channels[0].Size == 500 })
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if g.Remove(ctx); ctx.Err() != nil {
			t.Error("after an hour it still waits for its memory channel to be empty")
		}
		if got := letters(t, n, "k1"); got != 500 || g.Report.LeftBehind() == nil {
			t.Errorf("%d dead letters, and it reports %v; want 500, reported", got, g.Report.LeftBehind())
		}
	})
}

func TestAStopLeavesTimeToWriteDeadLetters(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := channeltest.Open(t, dir)
		defer n.Close()
		n.Log = slog.New(slog.DiscardHandler)
		g := start(t, n, defined(t, filepath.Join(os.DevNull, "out"), ""))
		n.Until("the channel holds everything", func() bool { return g.Report.Status().Channels[0].Size == 500 })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		g.Drain(ctx, t.Context(), true)
		if end, _ := ctx.Deadline(); ctx.Err() != nil || time.Until(end) > time.Second {
			t.Errorf("the sink is abandoned %s before the deadline, want shortly before it", time.Until(end))
		}
		if g.Stop(ctx); letters(t, n, "k1") != 500 {
			t.Errorf("%d dead letters, want 500", letters(t, n, "k1"))
		}
	})
}

// letters counts the dead letters in a queue of a1.
func letters(t *testing.T, n *channeltest.Node, component string) int64 {
	t.Helper()
	s, err := deadletter.NewStore(n.Dir, n.Store.Cipher()).InFile(deadletter.Name{Agent: "a1", Component: component}).Stats()
	if err != nil {
		t.Fatal(err)
	}
	return s.Letters
}
