package agent

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const logrotateConf = `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = TAILDIR
a.sources.r.channels = c
a.sources.r.positionFile = DIR/position.json
a.sources.r.filegroups = f
a.sources.r.filegroups.f = DIR/*/app[.]log.*
a.sources.r.multiline = true
a.sources.r.multilinePattern = ^ at
a.sources.r.multilinePatternBelong = previous
a.sources.r.multilineEventTimeoutSeconds = 1
a.sources.r.interceptors = i
a.sources.r.interceptors.i.type = search_replace
a.sources.r.interceptors.i.searchPattern = \\n
a.sources.r.interceptors.i.replaceString = |
a.channels.c.type = file
a.sinks.k.type = file_roll
a.sinks.k.channel = c
a.sinks.k.sink.directory = DIR/out
a.sinks.k.sink.rollInterval = 0
`

// A writer goes on while real logrotate rotates its log and the agent is killed. Every
// event that is in any of the logs afterwards is delivered once, and whole.
func TestTailingIsExactlyOnceUnderLogrotateAndKills(t *testing.T) {
	tier.Full(t)
	if _, err := exec.LookPath("logrotate"); err != nil {
		t.Skip("needs logrotate on the PATH")
	}
	for _, directives := range []string{"copytruncate", "copytruncate compress", "create compress delaycompress"} {
		t.Run(directives, func(t *testing.T) {
			t.Parallel()
			tailUnderLogrotate(t, directives)
		})
	}
}

func tailUnderLogrotate(t *testing.T, directives string) {
	dir := t.TempDir()
	log, rules := filepath.Join(dir, "logs", "app.log"), filepath.Join(dir, "rules")
	conf := strings.ReplaceAll(logrotateConf, "DIR/", dir+"/")
	for _, err := range []error{
		os.Mkdir(filepath.Dir(log), 0o755), os.Mkdir(filepath.Join(dir, "out"), 0o755), os.WriteFile(log, nil, 0o600),
		os.WriteFile(filepath.Join(dir, "a.conf"), []byte(conf), 0o600),
		os.WriteFile(rules, fmt.Appendf(nil, "%s {\nrotate 1000\n%s\n}\n", log, strings.ReplaceAll(directives, " ", "\n")), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	var beside errgroup.Group
	defer func() { stop(); _ = beside.Wait() }() // its error is checked below
	beside.Go(func() error { return writeTraces(ctx, log) })
	beside.Go(func() error {
		for ; ctx.Err() == nil; time.Sleep(400 * time.Millisecond) {
			if text, err := exec.Command("logrotate", "-f", "-s", rules+".state", rules).CombinedOutput(); err != nil {
				return fmt.Errorf("logrotate: %w: %s", err, text)
			}
		}
		return nil
	})
	run := func() *harness.Node {
		n := harness.Start(t, filepath.Join(dir, "stderr"), harness.Command(nil, "agent", "-n", "a", "-f", filepath.Join(dir, "a.conf"),
			"--data", filepath.Join(dir, "data"), "--http", "127.0.0.1:0", "--ready-json"))
		n.MustBeReady()
		return n
	}
	rnd := harness.Choices(t, 1)
	for range 10 {
		n := run()
		time.Sleep(time.Duration(rnd.IntN(1000)) * time.Millisecond)
		n.Kill()
	}
	stop()
	if err := beside.Wait(); err != nil {
		t.Fatal(err)
	}
	cat := func(pattern string) string {
		names, _ := filepath.Glob(pattern) // the pattern is valid
		text, err := exec.Command("gzip", append([]string{"-dcf", "/dev/null"}, names...)...).Output()
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	written := regexp.MustCompile(`(?m)^event \d+;\n at \d+;$`).FindAllString(cat(log+"*"), -1)
	if len(written) < 100 {
		t.Fatalf("only %d events were written", len(written))
	}
	n := run()
	delivered := func() (count map[string]int, missing int) {
		count = map[string]int{}
		for line := range strings.Lines(cat(filepath.Join(dir, "out", "*"))) {
			count[strings.Replace(strings.TrimSuffix(line, "\n"), "|", "\n", 1)]++
		}
		for _, event := range written {
			if count[event] == 0 {
				missing++
			}
		}
		return count, missing
	}
	harness.Until(t, "all events are delivered", func() bool { _, missing := delivered(); return missing == 0 })
	n.Stop()
	count, _ := delivered()
	for event, times := range count {
		if times > 1 {
			t.Fatalf("%q was delivered %d times", event, times)
		}
	}
	t.Logf("%d events in the logs, %d delivered, %d copies recognized", len(written), len(count), n.Said("rotated copy"))
}

// writeTraces appends events of two lines until ctx ends.
func writeTraces(ctx context.Context, path string) error {
	for next := 0; ctx.Err() == nil; time.Sleep(2 * time.Millisecond) {
		var text []byte
		for end := next + 50; next < end; next++ {
			text = fmt.Appendf(text, "event %d;\n at %[1]d;\n", next)
		}
		f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
		if os.IsNotExist(err) {
			continue // logrotate is about to create it
		}
		if err != nil {
			return err
		}
		if _, err = f.Write(text); err != nil {
			_ = f.Close() // the write's error counts
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
	}
	return nil
}
