package connectors

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// tailWithKills feeds lines to the source r of an agent that it kills several times, and
// stops the agent once all are delivered. conf has a channel and a sink for each name in
// sinks, and DIR/ in it stands for dir.
func tailWithKills(t *testing.T, dir, conf string, sinks []string, lines [][]byte, kills int, env ...string) {
	t.Helper()
	conf = strings.NewReplacer("SINKS", strings.Join(sinks, " "), "DIR/", dir+"/").Replace(harness.TailConf + conf)
	harness.WriteFile(t, filepath.Join(dir, "a.conf"), conf)
	in, err := os.Create(filepath.Join(dir, "in"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = in.Close() }()
	run := func(lines ...[]byte) *harness.Node {
		if _, err := in.Write(bytes.Join(lines, nil)); err != nil {
			t.Fatal(err)
		}
		c := harness.Command(nil, "agent", "-n", "a", "-f", filepath.Join(dir, "a.conf"), "--data", filepath.Join(dir, "data"), "--http", "127.0.0.1:0", "--ready-json")
		c.Env = append(os.Environ(), env...)
		n := harness.Start(t, filepath.Join(dir, "stderr"), c)
		n.MustBeReady()
		return n
	}
	delivered := regexp.MustCompile(`sluice_ledger_events\{account="delivered",[^}]*\} [1-9]`)
	rnd, last := harness.Choices(t, 1), len(lines)-1
	for some := range slices.Chunk(lines[:last], last/kills+1) {
		n := run(some...)
		harness.Until(t, "something is delivered", func() bool { return delivered.MatchString(n.Get("/metrics")) })
		time.Sleep(time.Duration(rnd.IntN(300)) * time.Millisecond)
		n.Kill()
	}
	n := run(lines[last])
	position := regexp.MustCompile(`"pos": ?` + strconv.Itoa(len(bytes.Join(lines, nil))) + `\b`)
	drained := regexp.MustCompile(`sluice_channel_events\{[^}]*\} 0\n`) // the ledger also holds what is staged for S3 until the stop
	harness.Until(t, "all lines are delivered", func() bool {
		text, _ := os.ReadFile(filepath.Join(dir, "position.json"))
		return position.Match(text) && len(drained.FindAllString(n.Get("/metrics"), -1)) == len(sinks)
	})
	n.Stop()
	if n.Said("recovered in-use file") == 0 {
		t.Error("no file was finished after a kill")
	}
}

// mustHaveNoRowFiles allows empty ones: a kill just after the creation of a file leaves
// it for a later start.
func mustHaveNoRowFiles(t *testing.T, dir string) {
	t.Helper()
	for _, pattern := range []string{".*", "*/.*"} {
		hidden, _ := filepath.Glob(filepath.Join(dir, pattern))
		for _, name := range hidden {
			if info, err := os.Stat(name); err != nil || info.Size() > 0 {
				t.Errorf("%s is left over", name)
			}
		}
	}
}
