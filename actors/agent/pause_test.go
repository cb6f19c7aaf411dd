package agent_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func wantErr(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

// startPaused runs the agent of defined, whose components were paused before the node restarted.
func startPaused(t *testing.T, more string, components ...string) (n *channeltest.Node, g *agent.Agent, out string) {
	t.Helper()
	tier.Long(t)
	t.Parallel() // closing a node takes 2 s
	data, out := filepath.Join(t.TempDir(), "data"), t.TempDir()
	n = channeltest.Open(t, data)
	g = start(t, n, defined(t, t.TempDir(), "a1.sources.r1.maxTotalEvents = 0"))
	for _, c := range components {
		wantErr(t, g.Pause(c, "User:admin", false), nil)
	}
	stop(g)
	n.Close()
	n = channeltest.Open(t, data)
	t.Cleanup(func() { n.Close() })
	return n, start(t, n, defined(t, out, more)), out
}

func TestAPauseOutlastsARestartAndLosesNothing(t *testing.T) {
	n, g, out := startPaused(t, "a1.channels.c1.capacity = 100", "source/r1", "channel/c1")
	defer stop(g)
	if s := g.Report.Status().Sources[0]; !s.Paused || s.State != agent.Stopped || s.Reason != "paused by User:admin" || s.Counts.EventReceived != 0 {
		t.Errorf("the paused source is %+v", s)
	}
	wantErr(t, g.Resume("source/r1", ""), nil)
	n.Until("the full channel blocks the source", func() bool { return g.Report.Status().Sources[0].BlockedBy == "c1" })
	if k := g.Report.Status().Sinks[0]; !k.Paused || k.Counts.EventDrainAttempt != 0 {
		t.Errorf("the paused sink is %+v", k)
	}
	wantErr(t, g.Resume("sink/k1", ""), agent.ErrPauseRefused)
	wantErr(t, g.Resume("channel/c1", ""), nil)
	n.Until("everything is delivered", func() bool { return g.Report.Status().Ledger.Delivered == 500 })
	if s := g.Report.Status(); lines(t, out) != 500 || s.Sources[0].BlockedBy != "" || s.Sinks[0].State != agent.Running {
		t.Errorf("%d lines of 500 after resuming, and %+v", lines(t, out), s)
	}
}

func TestAPausedSinkDrainsAMemoryChannelThatStops(t *testing.T) {
	n, g, out := startPaused(t, "", "sink/k1")
	n.Until("the channel holds everything", func() bool { return g.Report.Status().Channels[0].Size == 500 })
	if stop(g); lines(t, out) != 500 {
		t.Errorf("%d lines of 500 were delivered", lines(t, out))
	}
}

func TestASourceThatWouldLoseEventsIsNeverPaused(t *testing.T) {
	_, g, _ := startPaused(t, "a1.sources.r1.type = netcatudp\na1.sources.r1.bind = 127.0.0.1\na1.sources.r1.port = 0", "source/r1")
	defer stop(g)
	if g.Report.Status().Sources[0].Paused {
		t.Error("it has inherited the pause of an earlier source of its name")
	}
	wantErr(t, g.Pause("source/r1", "", true), agent.ErrPauseRefused)
	wantErr(t, g.Pause("sink/r1", "", true), agent.ErrNoComponent)
	wantErr(t, g.Pause("sink/k1", "", false), agent.ErrPauseMayLose)
	wantErr(t, g.Pause("sink/k1", "", true), nil)
}

func TestAPauseHoldsNewSinksOfItsChannelAndEndsWithItsAgent(t *testing.T) {
	n, g, out := startPaused(t, "a1.sinks = k1 k2\na1.sinks.k2.type = null\na1.sinks.k2.channel = c1", "channel/c1")
	if !g.Report.Status().Sinks[1].Paused {
		t.Error("a new sink of the paused channel runs")
	}
	g.Remove(t.Context())
	g = start(t, n, defined(t, out, ""))
	defer stop(g)
	if g.Report.Status().Sinks[0].Paused {
		t.Error("a new agent has inherited the pause")
	}
}
