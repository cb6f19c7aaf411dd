package beside

import (
	"encoding/xml"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/load/measure"
)

func TestReportComparesCountedRoundsPairwise(t *testing.T) {
	dir := t.TempDir()
	err := os.WriteFile(filepath.Join(dir, runsFile), []byte(`
{"row":"d","server":"Kafka","round":0,"values":{"produce_mbs":1}}
{"row":"d","server":"sluice","round":0,"values":{"produce_mbs":900}}
{"row":"d","server":"Kafka","round":1,"values":{"produce_mbs":400,"produce_cpu":2,"consume_mbs":500,"jit_share":0.3}}
{"row":"d","server":"sluice","round":1,"values":{"produce_mbs":200,"produce_cpu":1,"consume_mbs":400}}
{"row":"d","server":"Kafka","round":2,"values":{"produce_mbs":200,"produce_cpu":2,"consume_mbs":500,"jit_share":0.3}}
{"row":"d","server":"sluice","round":2,"values":{"produce_mbs":180,"produce_cpu":1,"consume_mbs":600}}
{"row":"d","server":"Kafka","round":3,"values":{"produce_mbs":9000,"jit_share":0.3}}
{"row":"f3","server":"Kafka","round":1,"values":{"ack_p99_ms":1}}`), 0o600)
	all, readErr := readResults([]string{dir})
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	r := report{about: "<Kafka> & sluice", results: all}
	got := r.summary()
	for _, want := range []string{
		"| 1 KiB records; only sluice fsyncs | 190 | 300 | **0.70 [0.50-0.90]** | 1.00 | 2.00 | 0.50 [0.50-0.50] |\n",
		"| 1 KiB records; only sluice fsyncs | 500 | 500 | 1.00 [0.80-1.20] | | | |\n",
		"Row d, sluice: 30 % of Kafka's CPU",
	} {
		if !strings.Contains(got, want) || strings.Contains(got, "fixed rate") {
			t.Errorf("want %q, and no row that only Kafka ran, in:\n%s", want, got)
		}
	}
	if err := xml.Unmarshal([]byte(r.chart()), new(struct{})); err != nil {
		t.Errorf("the chart is not XML: %v", err)
	}
}

func TestAgentsAreComparedWithFlumeAndWrongRunsDoNotCount(t *testing.T) {
	r := report{results: results{}}
	add := func(tool, letter string, round int, seconds, cpu float64, ok bool) {
		run := measure.AgentRun{Lines: 1e6, Bytes: 1e9, Seconds: seconds, Usage: measure.Usage{CPU: cpu}, OK: ok}
		r.results.add(toolRun{tool, letter, run}.result(round))
	}
	add("x", "a", 1, 10, 5, true)
	add("x", "a", 2, 20, 7, true)
	add("x", "a", 3, 1, 1, false)
	for round, ok := range []bool{true, false} {
		add(flumeName, "f", round+1, 4, 8, true)
		add(sluiceName, "f", round+1, 1/float64(round+1), 4, ok)
	}
	add(flumeName, "b", 1, 4, 8, true)
	for _, want := range []string{
		"| TAILDIR, memory channel (x) | 75.0 [50.0-100] | | | 6.00 [5.00-7.00] | | |\n",
		"| TAILDIR, file channel (flume) | 250 [250-250] | | |",
		"| TAILDIR, JSON interceptor | 1000 | 250 | 4.00 [4.00-4.00] | 4.00 | 8.00 | 0.50 [0.50-0.50] |\n",
		"Row agent-a, x: a run had a wrong output",
	} {
		if got := r.summary(); !strings.Contains(got, want) {
			t.Errorf("want %q in:\n%s", want, got)
		}
	}
}

func TestEveryRowIsInTheSummary(t *testing.T) {
	shown := map[string]bool{}
	for _, s := range sections {
		for _, name := range s.rows {
			shown[name] = true
		}
	}
	all := settings{}.rows()
	for _, r := range all {
		if !shown[r.name] {
			t.Errorf("row %s is in no section", r.name)
		}
	}
	if len(shown) != len(all) {
		t.Errorf("the sections name %d rows, and there are %d", len(shown), len(all))
	}
}

func TestASoakFailsForEachThingThatDoesNotLast(t *testing.T) {
	level := values{"produce_mbs": 100, "anon_mb": 200}
	if err := soakVerdict([]values{level, level, {"produce_mbs": 80, "anon_mb": 220}}, 0); err != nil {
		t.Error(err)
	}
	err := soakVerdict([]values{level, level, {"produce_mbs": 79, "anon_mb": 300, "failed": 2}}, 1)
	for _, want := range []string{"0.79 of the first", "memory grew 1.50", "2 requests had no answer in minute 3", "leaders changed"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the verdict is %v, want %q in it", err, want)
		}
	}
}
