package report

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func reportFaultTest() Test {
	timeline := &Timeline{Interval: 250 * time.Millisecond, Faults: []FaultSpan{
		{"fail-sink", "k1", 2 * time.Second, 3 * time.Second},
		{"kill-node", "n1", 3 * time.Second, 4 * time.Second},
	}}
	for i := range 32 {
		s := Sample{Sent: 125, Delivered: 125}
		if i >= 8 && i < 18 {
			s.Delivered = 0
		}
		if i >= 12 && i < 18 {
			s.Sent = 0
		}
		timeline.Samples = append(timeline.Samples, s)
	}
	return Test{
		Name: "a node kill loses nothing", Line: 12, Status: Failed, Duration: 8340 * time.Millisecond,
		Failures: []Failure{{
			File: "syslog.test.yaml", Line: 17, Message: "500 events lost, expected 0",
			Why: "they were in memory channel c1 when n1 was killed",
			Fix: "keep the channel on disk:\n  a1.channels.c1.type = file",
		}},
		Counts: &Counts{Sent: 3250, Delivered: 2750, Lost: 500, Unacknowledged: true, Recovery: 520 * time.Millisecond},
		Seed:   new(uint64(math.MaxUint64)), Replay: "sluice test syslog.test.yaml --seed 18446744073709551615",
		Timeline: timeline, TimelineFile: "out/kill.svg",
	}
}

func reportRun() *Run {
	return &Run{Started: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Duration: 9 * time.Second, Files: []File{
		{Path: "syslog.test.yaml", Topology: "syslog.conf", Duration: 9 * time.Second, Tests: []Test{
			{Name: "bodies arrive", Line: 3, Status: Passed, Duration: 41 * time.Millisecond},
			{Name: "errors go to alerts", Line: 7, Status: Failed, Duration: 300 * time.Millisecond, Failures: []Failure{
				{File: "syslog.test.yaml", Line: 10, Message: "sink k1 got other events", Diff: "  body: disk full\n- topic: alerts\n+ topic: logs\n"},
			}},
			reportFaultTest(),
			{Name: "later", Status: Skipped, Notes: []string{"not selected"}},
		}},
		{Path: "bad.yaml", Errors: []Failure{{File: "bad.yaml", Line: 2, Message: `unknown key "test"`}, {File: "bad.yaml", Message: "no tests"}}},
	}}
}

func reportWritten[T any](t *testing.T, write func(io.Writer, *T) error, v *T) string {
	t.Helper()
	var b bytes.Buffer
	if err := write(&b, v); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// SLUICE_ACCEPT=1 rewrites the files.
func TestEachFormatMatchesItsGoldenFile(t *testing.T) {
	for name, got := range map[string]string{
		"run.txt":      reportWritten(t, writeText, reportRun()),
		"run.json":     reportWritten(t, WriteJSON, reportRun()),
		"run.xml":      reportWritten(t, WriteJUnit, reportRun()),
		"timeline.svg": reportWritten(t, WriteSVG, new(reportFaultTest())),
	} {
		path := filepath.Join("testdata", name)
		if os.Getenv("SLUICE_ACCEPT") == "1" {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(path); err != nil || got != string(want) {
			t.Errorf("%s differs (%v); got:\n%s", path, err, got)
		}
	}
}

func TestTextWrittenPieceByPieceIsTheSame(t *testing.T) {
	r := reportRun()
	var got string
	for _, f := range r.Files {
		got += reportWritten(t, WriteFileText, &f)
		for _, test := range f.Tests {
			got += reportWritten(t, WriteTestText, &test)
		}
	}
	if got += reportWritten(t, WriteSummaryText, r); got != reportWritten(t, writeText, r) {
		t.Errorf("the pieces differ from writeText:\n%s", got)
	}
}

// reportElements parses a document strictly and counts its elements by name.
func reportElements(t *testing.T, document string) map[string]int {
	t.Helper()
	count := map[string]int{}
	for d := xml.NewDecoder(strings.NewReader(document)); ; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return count
		}
		if err != nil {
			t.Fatalf("%v in:\n%s", err, document)
		}
		if e, ok := token.(xml.StartElement); ok {
			count[e.Name.Local]++
		}
	}
}

func TestHostileTextStaysText(t *testing.T) {
	const s = "<script>]]>&\"'\x00\x1b[2J\r\xff\u009b\u202e\ufffe\uffff%s\nPASS: forged"
	failures := []Failure{{File: s, Line: 1, Message: s, Diff: s, Why: s, Fix: s}}
	test := Test{
		Name: s, Status: Failed, Failures: failures, Notes: []string{s}, Replay: s, TimelineFile: s,
		Timeline: &Timeline{Interval: time.Second, Faults: []FaultSpan{{Kind: s, Target: s}}},
	}
	r := &Run{Files: []File{{Path: s, Topology: s, Errors: failures, Tests: []Test{test, {Name: s, Status: Skipped, Notes: []string{s}}}}}}
	text, doc := reportWritten(t, writeText, r), reportWritten(t, WriteJSON, r)
	junit, svg := reportWritten(t, WriteJUnit, r), reportWritten(t, WriteSVG, &test)
	for _, out := range []string{text, doc, junit, svg} {
		if !utf8.ValidString(out) || strings.ContainsAny(out, "\x00\x1b\r\u009b\u202e") {
			t.Errorf("unsafe characters in %q", out)
		}
	}
	if strings.Contains(text, "\nPASS") {
		t.Errorf("a forged line in:\n%s", text)
	}
	var decoded jsonRun
	if err := json.Unmarshal([]byte(doc), &decoded); err != nil || decoded.Files[0].Path != strings.ToValidUTF8(s, "\ufffd") {
		t.Errorf("JSON does not decode to the path (%v):\n%s", err, doc)
	}
	for _, out := range []string{junit, svg} {
		if reportElements(t, out)["script"] > 0 {
			t.Errorf("text became markup in:\n%s", out)
		}
	}
}

func TestARunWithoutAVerdictIsNotGreen(t *testing.T) {
	for verdict, r := range map[string]*Run{
		"INTERRUPTED": {Interrupted: true, Files: []File{{Tests: []Test{{Status: Passed}}}}},
		"ERROR":       {Files: []File{{Tests: []Test{{Status: Passed}, {Name: "no status"}}}}},
	} {
		text, errs := reportWritten(t, WriteSummaryText, r), reportElements(t, reportWritten(t, WriteJUnit, r))["error"]
		if r.Status() != Errored || errs != 1 || !strings.Contains(text, "\n"+verdict+": ") {
			t.Errorf("want %s; got status %s, %d JUnit errors and %q", verdict, r.Status(), errs, text)
		}
	}
}

func TestTimelinesOfAnySizeAreDrawn(t *testing.T) {
	long := &Timeline{Interval: time.Second, Samples: make([]Sample, 100_000)}
	long.Samples[7].Sent = 1 << 40
	for i := range 50 {
		long.Faults = append(long.Faults, FaultSpan{Kind: "delay", Target: fmt.Sprint(i), Start: time.Duration(i) * time.Hour})
	}
	for _, l := range []*Timeline{{Interval: time.Second}, {Interval: time.Millisecond, Samples: []Sample{{}}}, long} {
		svg := reportWritten(t, WriteSVG, &Test{Timeline: l})
		reportElements(t, svg)
		if len(svg) > 40<<10 || strings.Contains(svg, "NaN") || strings.Contains(svg, "Inf") || strings.Count(svg, `class="band"`) != len(l.Faults) {
			t.Errorf("%d samples and %d faults are drawn as:\n%s", len(l.Samples), len(l.Faults), svg)
		}
	}
	if err := WriteSVG(io.Discard, &Test{}); err == nil {
		t.Error("a test without a timeline was drawn")
	}
}

func TestALongActorPathKeepsItsEnd(t *testing.T) {
	if got, want := (faultRow{name: "fail-sink agent/a1/sink/k1 100%"}).label(), "fail-sink …/k1 100%"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// writeText writes the whole run at once.
func writeText(w io.Writer, r *Run) error {
	var b strings.Builder
	for i := range r.Files {
		f := &r.Files[i]
		b.WriteString(fileText(f))
		for j := range f.Tests {
			b.WriteString(testText(&f.Tests[j]))
		}
	}
	_, err := io.WriteString(w, b.String()+summaryText(r))
	return err
}
