package connectors

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// logTable is one of the examples table-NAME.yaml.
type logTable struct {
	name       string
	log        string
	timeColumn string
	sample     logSample
}

var logTables = []logTable{
	{"nginx", "var/log/nginx/access.log", "time", nginxSample},
	{"spring", "var/log/pods/shop_web-0_7f3a/app/0.log", "time", springSample},
	{"ecs", "var/log/shop/shop.json", "timestamp", ecsSample},
}

// The logs pass midnight after 500 entries.
var logsBegin = time.Date(2026, 2, 28, 23, 59, 0, 0, time.UTC)

const logStep = 120_001 * time.Microsecond

func TestLogsBecomeTablesThatDuckDBReadsAfterKills(t *testing.T) {
	tier.Long(t)
	peers.Home(t, "parquet-readers")
	t.Parallel()
	testLogTables(t, startDuckDB)
}

func TestLogsBecomeTablesThatSparkReadsAfterKills(t *testing.T) {
	tier.Full(t)
	peers.Home(t, "parquet-readers")
	peers.Home(t, "spark")
	testLogTables(t, startSpark, startDuckDB)
}

func testLogTables(t *testing.T, starts ...func(*testing.T) *engine) {
	var engines []*engine
	for _, start := range starts {
		engines = append(engines, start(t))
	}
	var reading sync.Mutex
	for i, table := range logTables {
		t.Run(table.name, func(t *testing.T) {
			t.Parallel()
			dir := harness.WorkDir(t)
			rows := table.land(t, dir, harness.Choices(t, i))
			reading.Lock()
			defer reading.Unlock()
			for _, e := range engines {
				e.plainJSON = true
				e.open(t, filepath.Join(dir, "var/lake", table.name))
				table.mustHave(t, e, rows)
			}
		})
	}
}

// mustHave compares all values, also under filters, for which an engine skips files by their statistics.
func (table logTable) mustHave(t *testing.T, e *engine, rows []fields) {
	timeOf := func(row fields) string { return fmt.Sprint(row[table.timeColumn]) }
	literal := func(text string) string { return "CAST('" + strings.TrimPrefix(text, "timestamp ") + "' AS TIMESTAMP)" }
	from, to := timeOf(rows[len(rows)/3]), timeOf(rows[len(rows)/2])
	var all, between, firstDay []string
	for _, row := range rows {
		at := timeOf(row)
		day := strings.TrimPrefix(at, "timestamp ")[:len(time.DateOnly)]
		row["day"] = "date " + day
		all = append(all, jsonOf(row))
		if from <= at && at < to {
			between = append(between, jsonOf(row))
		}
		if day == logsBegin.Format(time.DateOnly) {
			firstDay = append(firstDay, jsonOf(row))
		}
	}
	e.mustReturn(t, "SELECT * FROM lake", all)
	e.mustReturn(t, fmt.Sprintf("SELECT * FROM lake WHERE %[1]s >= %[2]s AND %[1]s < %[3]s", "lake."+table.timeColumn, literal(from), literal(to)), between)
	e.mustReturn(t, "SELECT * FROM lake WHERE day = DATE '"+logsBegin.Format(time.DateOnly)+"'", firstDay)
	t.Logf("%s has read %d rows", e.name, len(all))
}

// land runs the example in dir, and kills it while the log is written and rotated. It returns the rows to expect.
func (table logTable) land(t *testing.T, dir string, rnd *rand.Rand) []fields {
	example, err := os.ReadFile(filepath.Join(harness.Examples, "table-"+table.name+".yaml"))
	harness.Must(t, err)
	if lines := strings.Count(string(example), "\n"); lines >= 20 {
		t.Errorf("the example has %d lines, want under 20", lines)
	}
	conf := filepath.Join(dir, "table.yaml")
	harness.WriteFile(t, conf, strings.ReplaceAll(string(example), "/var/", dir+"/var/"))
	w := &logWriter{t: t, rnd: rnd, sample: table.sample, path: filepath.Join(dir, table.log)}
	harness.Must(t, os.MkdirAll(filepath.Dir(w.path), 0o700))
	w.write()
	start := func() *harness.Node {
		w.flush(len(w.unwritten)) // half a trace would time out during a slow start
		n := harness.Start(t, filepath.Join(dir, "stderr"),
			harness.Command([]string{"env", "HOME=" + dir}, "agent", "-n", table.name, "-f", conf, "--data", filepath.Join(dir, "data"), "--http", "127.0.0.1:0", "--ready-json"))
		n.MustBeReady()
		return n
	}
	for range harness.Times(4, 15, 300) {
		n := start()
		writes := 1 + rnd.IntN(20)
		harness.Until(t, "something is delivered", func() bool {
			w.write()
			writes--
			return writes <= 0 && harness.SumOfMetric(n, "sluice_ledger_events", `account="delivered"`) > 0
		})
		if rnd.IntN(2) == 0 {
			w.rotate()
			for range rnd.IntN(20) {
				w.write()
				n.Get("/metrics") // gives the agent a moment
			}
		}
		n.Kill()
		w.write()
	}
	n := start()
	for w.entries < 1000 {
		w.write()
	}
	w.flush(len(w.unwritten))
	atEnd := regexp.MustCompile(fmt.Sprintf(`"pos": ?%d, ?"file": ?"%s"`, w.size, regexp.QuoteMeta(w.path)))
	harness.Until(t, "all lines are delivered", func() bool {
		positions, _ := os.ReadFile(filepath.Join(dir, ".flume/taildir_position.json"))
		return atEnd.Match(positions) && harness.SumOfMetric(n, "sluice_channel_events{") == 0
	})
	n.Stop()
	return w.rows
}

// logWriter writes a log in pieces that end anywhere.
type logWriter struct {
	t      *testing.T
	rnd    *rand.Rand
	sample logSample
	path   string

	unwritten string
	size      int // of the live log
	entries   int
	rotations int
	rows      []fields
}

func (w *logWriter) write() {
	for range 2 + w.rnd.IntN(20) {
		text, rows := w.sample(w.rnd, w.entries, logsBegin.Add(time.Duration(w.entries)*logStep))
		w.unwritten, w.rows = w.unwritten+text, append(w.rows, rows...)
		w.entries++
	}
	w.flush(len(w.unwritten) - 1 - w.rnd.IntN(len(w.unwritten)/2))
}

func (w *logWriter) flush(n int) {
	appendToFile(w.t, w.path, w.unwritten[:n])
	w.unwritten, w.size = w.unwritten[n:], w.size+n
}

// rotate renames the log at the end of a line, which may be inside a stack trace.
func (w *logWriter) rotate() {
	w.flush(strings.IndexByte(w.unwritten, '\n') + 1)
	w.rotations++
	harness.Must(w.t, os.Rename(w.path, fmt.Sprintf("%s.20260301-%06d", w.path, w.rotations)))
	w.size = 0
	w.write()
}
