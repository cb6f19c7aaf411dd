package agent

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// bombs are places in the code at which a part panics for as long as a file
// exists. No kind panics by itself, so the binary is built with them.
var bombs = []struct{ name, path, file, behind string }{
	{"interceptor", "agent/a1/source/r1", "actors/source/interceptor/static.go", "func (c *static) Intercept(batch *record.Slab) error {\n"},
	{"reader", "agent/a1/source/r1", "actors/source/internal/taildir/emitter.go", "	for e := range em.queue {\n"},
	{"sink", "agent/a1/sink/k1", "actors/sink/internal/file/file_roll.go", "func (f *fileRoll) Deliver(ctx context.Context, batch *api.Batch) error {\n"},
}

// bombVariable names the files, each with the name of its bomb behind it.
const bombVariable = "SLUICE_E2E_BOMB"

// armed builds the binary with the bombs.
var armed = sync.OnceValues(func() (string, error) {
	dir := harness.SuiteDir
	overlay := map[string]map[string]string{"Replace": {}}
	for _, b := range bombs {
		file, err := filepath.Abs(filepath.Join("..", "..", b.file))
		if err != nil {
			return "", err
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		clause, rest, _ := strings.Cut(string(text), "\n")
		before, after, found := strings.Cut(rest, b.behind)
		if !strings.HasPrefix(clause, "package ") || !found {
			return "", fmt.Errorf("%s has changed: no place for a bomb", file)
		}
		bomb := fmt.Sprintf("if _, err := bomb.Stat(bomb.Getenv(%q) + %q); err == nil { panic(%q) }\n", bombVariable, b.name, "on purpose: "+b.name)
		replaced := filepath.Join(dir, filepath.Base(file))
		if err := os.WriteFile(replaced, []byte(clause+"\nimport bomb \"os\"\n"+before+b.behind+bomb+after), 0o600); err != nil {
			return "", err
		}
		overlay["Replace"][file] = replaced
	}
	list, err := json.Marshal(overlay)
	if err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(dir, "overlay.json"), list, 0o600); err != nil {
		return "", err
	}
	bin := filepath.Join(dir, "sluice-armed")
	if err := harness.BuildTo(bin, "-overlay", filepath.Join(dir, "overlay.json")); err != nil {
		return "", err
	}
	return bin, nil
})

func TestOnlyThePartThatPanicsRestartsAndTheLedgerBalances(t *testing.T) {
	tier.Full(t)
	bin, err := armed()
	if err != nil {
		t.Fatal(err)
	}
	for i, bomb := range bombs {
		for j, channel := range []string{"file", "memory"} {
			t.Run(bomb.name+"/"+channel, func(t *testing.T) {
				t.Parallel()
				l := harness.NewLogAgent(t, harness.Choices(t, 450+10*j+i), harness.LogAgentSettings{Channel: channel, Sinks: 1, Rotates: true})
				l.Configure("a1.sources.r1.interceptors = i1", "a1.sources.r1.interceptors.i1.type = static",
					"a1.sources.r1.interceptors.i1.key = k", "a1.sources.r1.interceptors.i1.value = v")
				fuse := filepath.Join(l.Dir, "bomb-")
				l.Env, l.Binary = []string{bombVariable + "=" + fuse}, bin
				n := l.Start()
				n.MustBeReady()
				l.Feed.Begin()
				harness.Until(t, "lines come out", func() bool { return harness.BytesIn(l.Outs()...) > 10_000 })
				harness.WriteFile(t, fuse+bomb.name, "")
				waits := false
				harness.Until(t, bomb.path+" has panicked again and again", func() bool {
					p := harness.Actors(t, l.Data())[bomb.path]
					waits = waits || p.State == "BACKOFF" && strings.Contains(p.Reason, "on purpose: "+bomb.name)
					return waits && p.Restarts >= 2
				})
				if err := os.Remove(fuse + bomb.name); err != nil {
					t.Fatal(err)
				}
				l.Feed.End(t)
				awaitIdleParts(t, l)
				l.Await(n)
				for path, p := range harness.Actors(t, l.Data()) {
					if path != bomb.path && p.Restarts != 0 {
						t.Errorf("%s was restarted %d times, and had not panicked", path, p.Restarts)
					}
				}
				if n.Said("on purpose: "+bomb.name) == 0 {
					t.Error("the messages do not tell of the panic")
				}
				mustBalance(l, n)
				l.MustBeWhole(l.Finish(n))
			})
		}
	}
}
