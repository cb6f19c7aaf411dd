//go:build long

package agentstore_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/agentstore"
	"github.com/sluicehq/sluice/topologies"
)

func TestARenamedAgentFindsItsStore(t *testing.T) {
	named := func(t *testing.T, home, name, words string, others ...string) agentstore.Request {
		r := request(t, home, words)
		r.Agent.Name, r.OtherAgents = name, others
		return r
	}
	for name, c := range map[string]struct {
		words  string
		others []string
		same   bool
	}{
		"renamed":                  {"a/f /in h", nil, true},
		"the first is in the file": {"a/f /in h", []string{"a1"}, false},
		"another file":             {"b/f /in h", nil, false},
		"another source":           {"a/f /in2 h", nil, false},
		"another sink":             {"a/f /in h2", nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			home := enterHome(t)
			first := run(t, named(t, home, "a1", "a/f /in h"))
			if second := run(t, named(t, home, "web", c.words, c.others...)); (second == first) != c.same {
				t.Errorf("a1 has %s, and web %s", first, second)
			}
		})
	}
	t.Run("and its state, after a crash", func(t *testing.T) {
		home := enterHome(t)
		first := run(t, named(t, home, "a1", "a/f /in h"))
		r := named(t, home, "web", "a/f /in h")
		must(t, agent.RenameIn(first, "a1", "web"))
		if got := run(t, r); got != first || agent.StateNameIn(got, r.Agent) != "a1" {
			t.Errorf("web has the state %s in %s, want a1 in %s", agent.StateNameIn(got, r.Agent), got, first)
		}
	})
	t.Run("or is warned, when its file has moved", func(t *testing.T) {
		for words, same := range map[string]bool{"b/f /in h": true, "b/f /in2 h2": false} {
			home := enterHome(t)
			old := named(t, home, "a1", "a/f /in h")
			first := run(t, old)
			must(t, os.Remove(old.Definition.Paths[0]))
			stage(t, first)
			var log strings.Builder
			r := named(t, home, "web", words)
			r.Log = slog.New(slog.NewTextHandler(&log, nil))
			if got := run(t, r); (got == first) != same || strings.Contains(log.String(), "undelivered events") == same {
				t.Errorf("%s: a1 has %s, and web %s; log: %s", words, first, got, &log)
			}
		}
	})
	t.Run("in dataDirs", func(t *testing.T) {
		home := enterHome(t)
		want := filepath.Join(home, "data", "sluice-a1")
		must(t, os.MkdirAll(want, 0o700))
		store, err := persistence.Open(want, persistence.Options{Fatal: func(err error) { t.Error(err) }})
		must(t, err)
		must(t, store.Close())
		for _, name := range []string{"a1", "web", "web", "a1", "web"} {
			r := named(t, home, name, "a/f /in h")
			c := &r.Agent.Channels[0]
			c.Settings = c.Settings.With("checkpointDir", topologies.Value{Text: "checkpoint"}).With("dataDirs", topologies.Value{Text: "data"})
			if got := run(t, r); got != want {
				t.Fatalf("%s has %s, want %s", name, got, want)
			}
			must(t, os.RemoveAll(".flume"), os.RemoveAll("checkpoint"), os.RemoveAll("checkpoint.sluice")) // it needs no pointer
		}
	})
	t.Run("and keeps it", func(t *testing.T) {
		home := enterHome(t)
		first := run(t, named(t, home, "a1", "a/f /in h"))
		for _, step := range [][2]string{{"web", "a/f /in h"}, {"a1", "a/f /in h"}, {"web", "a/f /in h"}, {"web", "a/f /in2 h"}} {
			if got := run(t, named(t, home, step[0], step[1])); got != first {
				t.Fatalf("%v has %s, want %s", step, got, first)
			}
		}
		if got := run(t, named(t, home, "a1", "a/f /in3 h", "web")); got == first {
			t.Errorf("a new agent of the old name has %s too", got)
		}
	})
}
