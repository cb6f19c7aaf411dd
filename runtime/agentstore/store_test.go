//go:build long

package agentstore_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/agentstore"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// request writes a configuration. Its words are its path, the source's directory, the sink's
// host or "logger", and then system properties.
func request(t *testing.T, home, words string) agentstore.Request {
	t.Helper()
	w := strings.Fields(words)
	text := fmt.Sprintf(`a1.sources = r
a1.channels = c
a1.sinks = k
a1.sources.r.type = spooldir
a1.sources.r.spoolDir = %s
a1.sources.r.channels = c
a1.channels.c.type = file
a1.sinks.k.type = avro
a1.sinks.k.hostname = %s
a1.sinks.k.port = 4141
a1.sinks.k.channel = c
`, w[1], w[2])
	if w[2] == "logger" {
		text = regexp.MustCompile(`avro\n.*\n.*`).ReplaceAllString(text, "logger")
	}
	must(t, os.MkdirAll(filepath.Dir(w[0]), 0o700), os.WriteFile(w[0], []byte(text), 0o600))
	def, err := deploy.ReadDefinition(deploy.Definition{Agent: "a1", Properties: map[string]string{}}, w[0])
	must(t, err)
	for _, property := range w[3:] {
		name, value, _ := strings.Cut(property, "=")
		def.Properties[name] = value
	}
	top, faults := daemon.Load(def, daemon.LoadOptions{})
	if top == nil || len(top.Agents) != 1 {
		t.Fatal(faults)
	}
	return agentstore.Request{Agent: &top.Agents[0], Definition: def, Home: home, Log: slog.New(slog.DiscardHandler)}
}

func start(t *testing.T, r agentstore.Request) *agentstore.Store {
	t.Helper()
	s, err := agentstore.Find(t.Context(), r)
	must(t, err)
	t.Cleanup(s.Release)
	return s
}

// run starts an agent, opens its store, and stops it.
func run(t *testing.T, r agentstore.Request) (dir string) {
	t.Helper()
	s := start(t, r)
	defer s.Release()
	store, err := persistence.Open(s.Dir, persistence.Options{Log: r.Log, Fatal: func(err error) { t.Error(err) }})
	must(t, err)
	s.Record(r.Agent)
	must(t, store.Close())
	return s.Dir
}

// guess returns the store of a dry run, or the error's text.
func guess(t *testing.T, r agentstore.Request) string {
	r.DryRun = true
	s, err := agentstore.Find(t.Context(), r)
	if err != nil {
		return err.Error()
	}
	return s.Dir
}

// stage leaves something undelivered in a store.
func stage(t *testing.T, store string) {
	must(t, os.MkdirAll(store+"/staging/a1/k", 0o700), os.WriteFile(store+"/staging/a1/k/1", nil, 0o600))
}

func enterHome(t *testing.T) string {
	home := t.TempDir()
	t.Chdir(home)
	return home
}

func TestAnAgentGetsAStoreOnlyIfItIsItsOwn(t *testing.T) {
	remove := func() error { return os.Remove("a/f") }
	for name, c := range map[string]struct {
		first, second string
		between       func() error
		// Whether the second gets the first's store, if that is stopped and if it runs.
		stopped, running bool
	}{
		"unchanged":              {"a/f /in h", "b/../a/f /in h", func() error { return os.Mkdir("b", 0o700) }, true, true},
		"edited":                 {"a/f /in h", "a/f /in2 h2", nil, true, true},
		"copied":                 {"a/f /in h", "b/g /in h", nil, true, true},
		"moved":                  {"a/f /in h", "b/g /in h", remove, true, true},
		"moved with its folder":  {"a/f in h", "f in h", func() error { return errors.Join(os.Rename("a", "b"), os.Chdir("b")) }, true, false},
		"edited through a link":  {"a/f /in h", "b/f /in2 h2", func() error { return os.Symlink("a", "b") }, true, true},
		"a new release":          {"releases/1/f /in h", "releases/2/f /in2 h2", nil, true, true},
		"copied, with a logger":  {"a/f /in logger", "b/g /in logger", nil, true, false},
		"mktemp, with new sink":  {"tmp.Kb4CuWSO30 /in h", "tmp.8aNYCqgdpx /in h2", nil, true, false},
		"mktemp, another source": {"tmp.Kb4CuWSO30 /in h", "tmp.8aNYCqgdpx /in2 h", nil, true, false},
		"mktemp, another agent":  {"tmp.Kb4CuWSO30 /in h", "tmp.8aNYCqgdpx /in2 h2", nil, false, false},
		"generated with a date":  {"a/f /in/2026/01/31 h", "b/g /in/2026/02/01 h", nil, true, false},
		"a date on both sides":   {"a/f /${sys:v} h${sys:v} v=20260131", "a/f /${sys:v} h${sys:v} v=20260201", nil, true, false},
		"same base name":         {"a/f /in h", "b/f /in2 h2", nil, false, false},
		"same source":            {"a/f /in h", "a/g /in h2", nil, false, false},
		"same sink":              {"a/f /in h", "a/g /in2 h", nil, false, false},
		"after a deleted one":    {"a/f /in h", "a/g /in2 h", remove, false, false},
		"variable source":        {"a/f /${sys:v} h v=web", "a/f /${sys:v} h v=db", nil, true, false},
		"both variable":          {"a/f /${sys:v} ${sys:v} v=web", "a/f /${sys:v} ${sys:v} v=db", nil, false, false},
		"variable sink":          {"a/f /in ${sys:v} v=web", "a/f /in ${sys:v} v=db", nil, true, false},
		"edited template":        {"a/f /${sys:v} h v=web", "a/f /log/${sys:v} h2 v=web", nil, true, true},
	} {
		for running, want := range map[bool]bool{false: c.stopped, true: c.running} {
			t.Run(fmt.Sprint(name, ", running ", running), func(t *testing.T) {
				home := enterHome(t)
				one := request(t, home, c.first)
				first := start(t, one)
				if !running {
					first.Release()
				}
				if c.between != nil {
					must(t, c.between())
				}
				two := request(t, home, c.second)
				second := start(t, two)
				if same := first.Dir == second.Dir; same != want {
					t.Fatalf("got %s and %s; want the same: %t", first.Dir, second.Dir, want)
				}
				first.Release()
				second.Release()
				if got := guess(t, two); got != second.Dir {
					t.Errorf("the second finds %s next time, want %s", got, second.Dir)
				}
				t.Chdir(home)
				if got := guess(t, one); !want && got != first.Dir {
					t.Errorf("the first finds %s next time, want %s", got, first.Dir)
				}
			})
		}
	}
}

func TestALinkMayLeadElsewhereAfterEachDeployment(t *testing.T) {
	home := enterHome(t)
	for _, version := range []string{"x", "y"} {
		must(t, os.Mkdir(version, 0o700), os.RemoveAll("current"), os.Symlink(version, "current"))
		if dir := run(t, request(t, home, "current/f /"+version+" "+version)); filepath.Base(dir) != "a1" {
			t.Errorf("version %s got %s, want the first store", version, dir)
		}
	}
}

func TestAgentsThatStartAtOnceGetAStoreEach(t *testing.T) {
	home := enterHome(t)
	requests, dirs := make([]agentstore.Request, 12), make([]string, 12)
	for i := range requests {
		requests[i] = request(t, home, fmt.Sprintf("%d/f /in%[1]d h", i))
	}
	var starts sync.WaitGroup
	for i, r := range requests {
		starts.Go(func() { dirs[i] = start(t, r).Dir })
	}
	starts.Wait()
	for i, r := range requests {
		if got := guess(t, r); slices.Index(dirs, got) != i {
			t.Errorf("agent %d finds %s, and they had %q", i, got, dirs)
		}
	}
}

func TestAReloadIsRemembered(t *testing.T) {
	home := enterHome(t)
	s := start(t, request(t, home, "f /in h"))
	s.Record(request(t, home, "f /in2 h2").Agent)
	s.Release()
	if got := guess(t, request(t, home, "g /in2 h2")); got != s.Dir {
		t.Errorf("got %s, want %s", got, s.Dir)
	}
}

func TestOneStartWithDataHandsAStoreOver(t *testing.T) {
	home := enterHome(t)
	old := run(t, request(t, home, "f /in h"))
	r := request(t, home, "g /in2 h2")
	run(t, r)
	fixed := r
	fixed.Data = old
	run(t, fixed)
	if got := run(t, r); got != old {
		t.Errorf("got %s, want %s", got, old)
	}
}

func TestAMissingStoreStopsOnlyItsOwnAgent(t *testing.T) {
	home := enterHome(t)
	r := request(t, home, "f /in h")
	must(t, os.RemoveAll(run(t, r)))
	if _, err := agentstore.Find(t.Context(), r); err == nil || !strings.Contains(err.Error(), "is missing") {
		t.Errorf("got %v, want that the store is missing", err)
	}
	run(t, request(t, home, "g /in2 h2"))
}

func TestInstancesOfOneFileThatHaveRunTogetherKeepTheirStores(t *testing.T) {
	home := enterHome(t)
	requests := []agentstore.Request{request(t, home, "f /${sys:v} h v=web"), request(t, home, "f /${sys:v} h v=db")}
	stores := []*agentstore.Store{start(t, requests[0]), start(t, requests[1])}
	for _, s := range stores {
		s.Release()
	}
	for _, i := range []int{1, 0, 1} {
		if got := run(t, requests[i]); got != stores[i].Dir || got == stores[1-i].Dir {
			t.Errorf("instance %d got %s; they had %s and %s", i, got, stores[0].Dir, stores[1].Dir)
		}
	}
}

func TestANewAgentWarnsOfEventsInAStoppedOnesStore(t *testing.T) {
	home := enterHome(t)
	staged := run(t, request(t, home, "f /in h"))
	stage(t, staged)
	var log bytes.Buffer
	r := request(t, home, "g /in2 h2")
	r.Log = slog.New(slog.NewTextHandler(&log, nil))
	if run(t, r); !strings.Contains(log.String(), `its path" store=`+staged) {
		t.Errorf("no warning names %s:\n%s", staged, &log)
	}
}
