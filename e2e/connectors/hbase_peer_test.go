package connectors

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// hbase is a real HBase with its own Java client (peers/hbase/Client.java).
type hbase struct {
	*peers.Peer
	commands io.Writer
	answers  *bufio.Scanner
}

func startHBase(t *testing.T, peer *peers.Peer) *hbase {
	h := &hbase{Peer: peer}
	c := exec.Command(h.Values["client"])
	c.SysProcAttr = harness.WithTheTest()
	commands, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	answers, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = c.Process.Kill(), c.Wait() })
	h.commands, h.answers = commands, bufio.NewScanner(answers)
	return h
}

// newTableName is unused, also in a peer that is kept between runs.
func newTableName() string { return fmt.Sprint("t", time.Now().UnixMicro()) }

// do runs a command of the Java client and returns its output.
func (h *hbase) do(t *testing.T, words ...string) (lines []string) {
	t.Helper()
	if _, err := fmt.Fprintln(h.commands, strings.Join(words, " ")); err != nil {
		t.Fatal(err)
	}
	for h.answers.Scan() {
		switch line := h.answers.Text(); {
		case line == "ok":
			return lines
		case strings.HasPrefix(line, "failed: "):
			t.Fatalf("%v %s", words, line)
		default:
			lines = append(lines, line)
		}
	}
	t.Fatalf("%v: the Java client has ended: %v", words, h.answers.Err())
	return nil
}

// scan returns the values of a table by row and qualifier.
func (h *hbase) scan(t *testing.T, table string) map[string]map[string]string {
	t.Helper()
	rows := map[string]map[string]string{}
	for _, line := range h.do(t, "scan", table) {
		cell := strings.Split(line, ",")
		for i, field := range cell {
			decoded, err := base64.StdEncoding.DecodeString(field)
			if err != nil || len(cell) != 3 {
				t.Fatalf("scan %s: unexpected line %q", table, line)
			}
			cell[i] = string(decoded)
		}
		if rows[cell[0]] == nil {
			rows[cell[0]] = map[string]string{}
		}
		rows[cell[0]][cell[1]] = cell[2]
	}
	return rows
}

// hbaseAgent is TAILDIR, a file channel and an HBase sink that writes to the family f.
type hbaseAgent struct {
	*harness.Node
	dir, conf, table string
	env, flags       []string
	lines            int // written to the log so far
}

// newHBaseAgent writes the configuration, with the sink's properties as "name = value".
func newHBaseAgent(t *testing.T, table string, properties ...string) *hbaseAgent {
	a := &hbaseAgent{dir: harness.WorkDir(t), table: table}
	a.conf = filepath.Join(a.dir, "flume.conf")
	text := strings.NewReplacer("DIR/", a.dir+"/", "TABLE", table).Replace(`a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = TAILDIR
a.sources.r.filegroups = g
a.sources.r.filegroups.g = DIR/app.log
a.sources.r.positionFile = DIR/positions.json
a.sources.r.headers.g.site = berlin
a.sources.r.channels = c
a.channels.c.type = file
a.sinks.k.channel = c
a.sinks.k.table = TABLE
a.sinks.k.columnFamily = f
`)
	for _, property := range properties {
		text += "a.sinks.k." + property + "\n"
	}
	harness.WriteFile(t, a.conf, text)
	return a
}

func (a *hbaseAgent) command(args ...string) *exec.Cmd {
	c := harness.Command(nil, args...)
	c.Env = append(append(os.Environ(), "HOME="+a.dir), a.env...)
	return c
}

func (a *hbaseAgent) start(t *testing.T) {
	t.Helper()
	args := []string{"agent", "-n", "a", "-f", a.conf, "--data", filepath.Join(a.dir, "data"), "--http", "127.0.0.1:0", "--ready-json"}
	a.Node = harness.Start(t, filepath.Join(a.dir, "stderr"), a.command(append(args, a.flags...)...))
	a.MustBeReady()
}

func hbaseLine(n int) string { return fmt.Sprintf("%06d line", n) }

// log appends count numbered lines to the tailed file.
func (a *hbaseAgent) log(t *testing.T, count int) {
	t.Helper()
	var text strings.Builder
	for range count {
		text.WriteString(hbaseLine(a.lines) + "\n")
		a.lines++
	}
	a.logText(t, text.String())
}

func (a *hbaseAgent) logText(t *testing.T, text string) {
	t.Helper()
	appendToFile(t, filepath.Join(a.dir, "app.log"), text)
}

// awaitHealth waits until the node gives cause as a reason for not being ready.
func (a *hbaseAgent) awaitHealth(t *testing.T, cause string) {
	t.Helper()
	harness.Until(t, "health says "+cause, func() bool { return strings.Contains(a.Get("/readyz?verbose"), cause) })
}

// awaitRows waits until the table has every line in column, and fails if one is there twice.
func (a *hbaseAgent) awaitRows(t *testing.T, h *hbase, column string) (rows map[string]map[string]string) {
	t.Helper()
	var stored map[string]int
	harness.UntilStill(t, "HBase has every line", func() (done, moved bool) {
		time.Sleep(300 * time.Millisecond)
		before := len(stored)
		rows, stored = h.scan(t, a.table), map[string]int{}
		for _, cells := range rows {
			if value, ok := cells[column]; ok {
				stored[value]++
			}
		}
		return len(stored) >= a.lines, len(stored) > before
	})
	for n := range a.lines {
		if line := hbaseLine(n); stored[line] != 1 {
			t.Fatalf("%q is in %d rows, want 1; %d distinct values for %d lines", line, stored[line], len(stored), a.lines)
		}
	}
	return rows
}
