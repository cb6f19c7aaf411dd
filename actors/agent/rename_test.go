package agent_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies"
)

// renamer runs versions of one agent, as a node does.
type renamer struct {
	*channeltest.Node
	*agent.Agent
	t          *testing.T
	identities *agent.Identities
}

func newRenamer(t *testing.T) *renamer {
	r := &renamer{Node: channeltest.Open(t, t.TempDir()), t: t}
	r.identities = agent.OpenIdentities(r.Dir, nil)
	return r
}

func (r *renamer) close() {
	stop(r.Agent)
	r.Close()
}

func (r *renamer) run(a *topologies.Agent) {
	r.t.Helper()
	claimed, err := r.identities.Claim(&topologies.Topology{Name: "test", Agents: []topologies.Agent{*a}}, nil)
	switch {
	case err != nil:
	case r.Agent != nil && r.Name() == a.Name:
		err = r.Apply(r.t.Context(), &claimed.Agents[0])
	default:
		if r.Agent != nil {
			r.StopForRename(r.t.Context())
		}
		r.Agent, err = agent.Start(r.t.Context(), agent.Env{
			Kinds: builtIn,
			Store: r.Store, Tree: r.Tree, Log: r.Log, Dir: r.Dir, Identities: r.identities, Fatal: func(err error) { r.t.Error(err) },
		}, &claimed.Agents[0])
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

// tailing returns an agent that copies dir/in to dir/out, with some words replaced.
func tailing(t *testing.T, dir string, replacements ...string) *topologies.Agent {
	t.Helper()
	conf := strings.NewReplacer(append(replacements, "DIR", dir)...).Replace(`
a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = taildir
a1.sources.r1.filegroups = f
a1.sources.r1.filegroups.f = DIR/in
a1.sources.r1.positionFile = DIR/r1.json
a1.sources.r1.channels = c1
a1.channels.c1.type = file
a1.sinks.k1.type = file_roll
a1.sinks.k1.sink.directory = DIR/out
a1.sinks.k1.channel = c1
`)
	return readAgent(t, conf)
}

func TestPositionsEventsAndPausesFollowARename(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	in, out := filepath.Join(dir, "in"), filepath.Join(dir, "out")
	if err := os.Mkdir(out, 0o700); err != nil {
		t.Fatal(err)
	}
	r := newRenamer(t)
	r.run(tailing(t, dir))
	defer r.close()
	if err := r.Pause("sink/k1", "test", false); err != nil {
		t.Fatal(err)
	}
	for i, names := range [][]string{{}, {"r1", "log"}, {"r1", "log", "c1", "disk", "k1", "files"}, {"a1", "web", "r1", "r2", "k1", "k2"}} {
		r.run(tailing(t, dir, names...))
		appendTo(t, in, "line\n")
		r.Until("the channel holds each line once", func() bool { return r.Report.Status().Channels[0].Size == int64(i+1) })
		if s := r.Report.Status(); len(s.Channels) != 1 || !s.Sinks[0].Paused || s.Ledger.Unaccounted != 0 {
			t.Fatalf("after %v: %+v", names, s)
		}
	}
	if err := r.Resume("sink/k2", "test"); err != nil {
		t.Fatal(err)
	}
	r.Until("all is delivered", func() bool { return r.Report.Status().Channels[0].Size == 0 })
	if got := lines(t, out); got != 4 {
		t.Errorf("%d lines have arrived, want 4", got)
	}
}

func TestASinkDoesNotGetThePauseOfOneWhoseNameItTakes(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	r := newRenamer(t)
	r.run(tailing(t, dir, "DIR/out", dir, "a1.sinks = k1", "a1.sinks = k1 k2\na1.sinks.k2.type = null\na1.sinks.k2.channel = c1"))
	defer r.close()
	if err := r.Pause("sink/k2", "test", false); err != nil {
		t.Fatal(err)
	}
	r.run(tailing(t, dir, "DIR/out", dir, "k1", "k2"))
	if sinks := r.Report.Status().Sinks; len(sinks) != 1 || sinks[0].Paused {
		t.Errorf("sinks %+v, want one that runs", sinks)
	}
}

func TestARemovedChannelWaitsUnderItsLastName(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	appendTo(t, filepath.Join(dir, "in"), "line\n")
	r := newRenamer(t)
	r.run(tailing(t, dir, "a1.sinks = k1", ""))
	defer r.close()
	r.Until("the line is in the channel", func() bool { return r.Report.Status().Channels[0].Size == 1 })
	r.run(tailing(t, dir, "a1.sinks = k1", "", "c1", "disk"))
	r.run(&topologies.Agent{Name: "a1"})
	if got := r.Report.Status().Channels; len(got) != 1 || !strings.Contains(got[0].Reason, "1 events wait until there is a file channel disk again") {
		t.Errorf("channels: %+v", got)
	}
}

func TestARenamedSinkUploadsWhatItHasStaged(t *testing.T) {
	tier.Slow(t)
	server := s3test.Start(t)
	server.Use(t)
	server.SetFault(refusingPuts)
	r := newRenamer(t)
	first := stagingAgent(t, "k1", "lake")
	r.run(first)
	defer r.close()
	r.Until("all is staged", func() bool { return r.Report.Status().Channels[0].Ledger.Delivered == 30 })
	renamed := stagingAgent(t, "s3", "lake")
	renamed.Sources = nil
	renamed.Sinks[0].Settings = first.Sinks[0].Settings // each has another temporary sink.directory
	r.run(renamed)
	if s := r.Report.Status(); len(s.Channels) != 1 || s.Sinks[0].Ledger.Held != 30 {
		t.Errorf("the renamed sink does not hold the events: %+v", s)
	}
	server.SetFault(nil)
	r.Until("the object exists", func() bool {
		r.UploadNow()
		held, err := r.Report.Held()
		return err == nil && held == 0 && len(server.Objects("logs/")) == 1
	})
}

func TestNoAgentRunsWithoutItsIdentities(t *testing.T) {
	dir := t.TempDir()
	claim := func(s *agent.Identities, replacements ...string) (agent.Identified, error) {
		return s.Claim(&topologies.Topology{Name: "test", Agents: []topologies.Agent{*tailing(t, dir, replacements...)}}, nil)
	}
	s := agent.OpenIdentities(dir, nil)
	if _, err := claim(s); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "agents", "identities.json")
	if err := os.MkdirAll(filepath.Join(path+".tmp", "in the way"), 0o700); err != nil {
		t.Fatal(err)
	}
	if got, err := claim(s, "DIR/out", "/other"); got.Topology == nil || err == nil {
		t.Errorf("an edit that cannot be recorded: %v, want it to run with a warning", err)
	}
	if got, err := claim(s, "r1", "log"); got.Topology != nil || err == nil {
		t.Errorf("a rename that cannot be recorded: %v, want it refused", err)
	}
	if err := errors.Join(os.Truncate(path, 9), os.Truncate(filepath.Join(dir, "agents", "identities.copy"), 9)); err != nil {
		t.Fatal(err)
	}
	if got, err := claim(agent.OpenIdentities(dir, nil)); got.Topology != nil || err == nil {
		t.Errorf("with both copies damaged: %v, want it refused", err)
	}
}
