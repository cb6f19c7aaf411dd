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
	"github.com/sluicehq/sluice/actors/agent/internal/removal"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies"
)

// twoChannels has a replayable source copy 500 events into c1 and c2. k1 reads c1.
const twoChannels = `
a1.sources.r1.type = seq
a1.sources.r1.totalEvents = 500
a1.sources.r1.channels = c1 c2
a1.channels = c1 c2
a1.channels.c1.transactionCapacity = 100
a1.channels.c2.type = file
a1.sinks = k1 k2
a1.sinks.k2.type = null
a1.sinks.k2.channel = c2
`

const (
	withoutC1   = twoChannels + "a1.channels = c2\na1.sources.r1.channels = c2\n"
	sinkRemoved = withoutC1 + "a1.sinks = k2\n"
	sinkMoved   = withoutC1 + "a1.sinks.k1.channel = c2\n"
)

func TestARemovedChannelIsDrainedOrItsEventsAreKept(t *testing.T) {
	tier.Medium(t)
	type outcome struct{ delivered, kept, dead int64 }
	for name, c := range map[string]struct {
		kind, next string
		// then is what happens during the drain.
		then string
		want outcome
	}{
		"file":              {"file", sinkRemoved, "recovery", outcome{delivered: 500}},
		"memory":            {"memory", sinkRemoved, "recovery", outcome{delivered: 500}},
		"file, sink moves":  {"file", sinkMoved, "recovery", outcome{delivered: 500}},
		"file, long outage": {"file", sinkRemoved, "", outcome{kept: 500}},
		"memory, outage":    {"memory", sinkMoved, "", outcome{dead: 500}},
		"memory, stop":      {"memory", sinkRemoved, "stop", outcome{dead: 500}},
		"file, added again": {"file", sinkRemoved, "undo", outcome{kept: 500}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			out := filepath.Join(dir, "out")
			synctest.Test(t, func(t *testing.T) {
				n := channeltest.Open(t, filepath.Join(dir, "data"))
				defer n.Close()
				n.Log = slog.New(slog.DiscardHandler)
				first := twoChannels + "a1.channels.c1.type = " + c.kind
				g := start(t, n, defined(t, out, first))
				defer stop(g)
				apply := func(conf string) {
					if err := g.Apply(t.Context(), defined(t, out, conf)); err != nil {
						t.Fatal(err)
					}
				}
				n.Until("k2 has delivered", func() bool { return g.Report.Status().Ledger.Delivered == 500 })
				apply(c.next)
				apply(c.next) // a further reload does not end the drain
				if s := g.Report.Status(); s.Draining != 500 || c.next == sinkRemoved && s.Sinks[0].State != agent.Running {
					t.Errorf("got %+v, want 500 events draining, and no failure of a removed sink", s)
				}
				switch c.then {
				case "recovery":
					mkdir(t, out)
				case "undo":
					apply(first)
				case "stop":
					stop(g)
				}
				time.Sleep(20 * time.Second)
				got := outcome{delivered: int64(lines(t, out)), dead: letters(t, n, "k1")}
				if c.then != "stop" {
					s := g.Report.Status()
					got.kept = s.Ledger.Held
					if s.Draining != 0 || s.Ledger.Unaccounted != 0 || (s.Sinks[0].Channel == "c1") != (c.then == "undo") {
						t.Errorf("got %+v, want only what was last applied", s)
					}
				}
				if got != c.want {
					t.Errorf("got %+v, want %+v", got, c.want)
				}
			})
		})
	}
}

// slowToClose is a healthy sink that has a file to finish.
type slowToClose struct{}

func (slowToClose) Deliver(context.Context, *api.Batch) error { return nil }

func (slowToClose) Close() error {
	<-time.After(100 * time.Millisecond)
	return nil
}

func TestASinkThatUsesUpTheDrainLeavesOthersTimeToStop(t *testing.T) {
	for name, next := range map[string]string{"its channel stays": twoChannels, "its channel is removed": sinkRemoved} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			kind := *defined(t, dir, twoChannels).Sinks[1].Kind
			kind.Factory = func(topologies.Settings, api.Env) (api.Sink, error) { return slowToClose{}, nil }
			define := func(conf string) *topologies.Agent {
				a := defined(t, filepath.Join(os.DevNull, "out"), conf+"a1.sources.r1.type = org.apache.flume.source.StressSource\n")
				k2 := &a.Sinks[len(a.Sinks)-1]
				k2.Kind = &kind
				k2.Settings = topologies.NewSettings(&kind, k2.Settings.Name(), k2.Settings.Values())
				return a
			}
			synctest.Test(t, func(t *testing.T) {
				n := channeltest.Open(t, dir)
				defer n.Close()
				var log bytes.Buffer
				n.Log = slog.New(slog.NewTextHandler(&log, nil))
				g := start(t, n, define(twoChannels))
				n.Until("k2 has delivered", func() bool { return g.Report.Status().Ledger.Delivered == 500 })
				if err := g.Apply(t.Context(), define(next)); err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				grace, cancel := context.WithTimeout(t.Context(), 7*time.Second)
				defer cancel()
				g.Drain(ctx, grace, true)
				g.Stop(ctx)
				if strings.Contains(log.String(), "did not stop in time") || letters(t, n, "k1") != 500 {
					t.Errorf("want 500 dead letters, and no error of a sink; got %d and:\n%s", letters(t, n, "k1"), &log)
				}
			})
		})
	}
}

func TestOnlyUnchangedSinksStayWithARemovedChannel(t *testing.T) {
	const group = "a1.sinkgroups = g\na1.sinkgroups.g.processor.type = failover\na1.sinkgroups.g.sinks = "
	for _, c := range []struct{ old, next, want string }{
		{"", sinkRemoved, "k2[c2] k1[c1] 0 groups"},
		{"", sinkMoved, "k1[c1] k2[c2] 0 groups"},
		{"", sinkMoved + "a1.sinks.k1.sink.directory = other", "k1[c2] k2[c2] 0 groups"},
		{group + "k1", sinkRemoved, "k2[c2] k1[c1] 1 groups"},
		{group + "k1 k2", sinkRemoved, "k2[c2] 0 groups"},
	} {
		old := defined(t, "out", twoChannels+c.old)
		with := removal.Keep(old, defined(t, "out", c.next), &old.Channels[0])
		got := ""
		for _, k := range with.Sinks {
			got += fmt.Sprint(k.Name, k.Channels, " ")
		}
		if got += fmt.Sprint(len(with.Groups), " groups"); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestADrainHasNoLimitWhileItMoves(t *testing.T) {
	var p removal.Progress
	for hour, s := range []struct {
		events          int64
		sinkWorks, done bool
	}{{9, false, false}, {8, false, false}, {8, true, false}, {8, false, true}, {0, true, true}} {
		if got := p.Step(s.events, s.sinkWorks, time.Minute, time.Unix(int64(hour)*3600, 0)); got != s.done {
			t.Errorf("hour %d: got %t at %+v", hour, got, s)
		}
	}
}
