package measure

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/load/gen"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const inputLines = 400

// input is a file of lines, and its lines.
func input(t *testing.T) (name string, lines []string) {
	t.Helper()
	for g := gen.New(gen.Seed); len(lines) < inputLines; {
		lines = append(lines, string(g.Next(nil)))
	}
	return write(t, strings.Join(lines, "")), lines
}

func write(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestTheCheckFindsWhatIsWrong(t *testing.T) {
	in, lines := input(t)
	without := func(at int) []string { return slices.Delete(slices.Clone(lines), at, at+1) }
	swapped := slices.Clone(lines)
	swapped[10], swapped[11] = swapped[11], swapped[10]
	var matching []string
	for _, line := range lines {
		if strings.Contains(line, "status=200") || strings.Contains(line, "status=500") {
			matching = append(matching, line)
		}
	}
	// The second half before the first: right where two connections sent them.
	sent := split([]byte(strings.Join(lines, "")), 2)
	halves := []string{string(sent[1]), string(sent[0])}
	for _, c := range []struct {
		name  string
		rule  Rule
		lines []string
		want  Verdict
	}{
		{"equal", Rule{Form: "equal", Split: 1}, lines, Verdict{Want: 400, Got: 400}},
		{"one missing", Rule{Form: "ids", Split: 1}, without(7), Verdict{Want: 400, Got: 399, Missing: 1}},
		{"one twice", Rule{Form: "ids", Split: 1}, append([]string{lines[0]}, lines...), Verdict{Want: 400, Got: 401, Duplicate: 1}},
		{"out of order", Rule{Form: "ids", Split: 1}, swapped, Verdict{Want: 400, Got: 400, OutOfOrder: 1}},
		{"any order", Rule{Form: "ids", Split: 0}, halves, Verdict{Want: 400, Got: 400}},
		{"order of two connections", Rule{Form: "ids", Split: 2}, halves, Verdict{Want: 400, Got: 400}},
		{"order within a connection", Rule{Form: "ids", Split: 2}, swapped, Verdict{Want: 400, Got: 400, OutOfOrder: 1}},
		{"another order than the input", Rule{Form: "equal", Split: 1}, swapped, Verdict{Want: 400, Got: 400, OutOfOrder: 1, Different: true}},
		{"never sent", Rule{Form: "ids", Split: 1}, append(slices.Clone(lines), "seq=000000400\n"), Verdict{Want: 400, Got: 401, Unknown: 1}},
		{"the matching ones", Rule{Form: "matching", Split: 1}, matching, Verdict{Want: len(matching), Got: len(matching)}},
		{"one that should be filtered", Rule{Form: "matching", Split: 1}, lines, Verdict{Want: len(matching), Got: 400, Unknown: 400 - len(matching)}},
		{"the end missing", Rule{Form: "equal"}, lines[:398], Verdict{Want: 400, Got: 398, Missing: 2, Different: true}},
		{"nothing", Rule{Form: "ids"}, nil, Verdict{Want: 400, Missing: 400}},
		{"a line cut off", Rule{Form: "ids", WholeLines: true}, append(without(399), lines[399][:60]), Verdict{Want: 400, Got: 399, Missing: 1}},
		{"all in one line", Rule{Form: "ids", Split: 1}, []string{strings.ReplaceAll(strings.Join(lines, ""), "\n", " ")}, Verdict{Want: 400, Got: 400}},
	} {
		got, err := c.rule.Check(in, write(t, strings.Join(c.lines, "")))
		if err != nil || got != c.want {
			t.Errorf("%s: got %+v, %v, want %+v", c.name, got, err, c.want)
		}
	}
}

// File_roll numbers its files; 10 comes after 9.
func TestOutputFilesAreReadInTheOrderOfTheirNumbers(t *testing.T) {
	in, lines := input(t)
	dir := t.TempDir()
	for i := range 12 {
		part := lines[i*inputLines/12 : (i+1)*inputLines/12]
		name := filepath.Join(dir, fmt.Sprintf("1700000000000-%d", i+1))
		if err := os.WriteFile(name, []byte(strings.Join(part, "")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if v, err := (Rule{Form: "equal", Split: 1}).Check(in, dir); err != nil || !v.OK() {
		t.Fatalf("got %v, %v", v, err)
	}
}

func TestSyslogGoesOverAllConnectionsInOrder(t *testing.T) {
	in, _ := input(t)
	text, _ := os.ReadFile(in)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	parts := make(chan []byte, 4)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				got, _ := io.ReadAll(c)
				parts <- got
				_ = c.Close()
			}()
		}
	}()
	if err := SendSyslog(t.Context(), l.Addr().String(), text, 4); err != nil {
		t.Fatal(err)
	}
	var all []byte
	for range 4 {
		all = append(all, <-parts...)
	}
	v, err := Rule{Form: "ids", Split: 4}.Check(in, write(t, string(all)))
	if err != nil || !v.OK() {
		t.Fatalf("got %v, %v", v, err)
	}
}

func TestBatchesThatAreRefusedAreSentAgain(t *testing.T) {
	in, _ := input(t)
	text, _ := os.ReadFile(in)
	for form, path := range map[string]string{"flume": "body", "otlp": "stringValue"} {
		var mu sync.Mutex
		var got []string
		requests := 0
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			if requests++; requests%3 == 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			var body any
			if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
				t.Errorf("%s: %v", form, err)
			}
			events := find(body, path)
			if got = append(got, events...); len(events) > 50 {
				t.Errorf("%s: %d events in a request, want at most 50", form, len(events))
			}
		}))
		err := SendHTTP(t.Context(), server.URL, text, 2, 50, form)
		server.Close()
		if err != nil {
			t.Fatal(err)
		}
		v, err := Rule{Form: "ids", Split: 0}.Check(in, write(t, strings.Join(got, "\n")))
		if err != nil || !v.OK() || v.Got != inputLines {
			t.Errorf("%s: got %v, %v", form, v, err)
		}
	}
}

// find are all texts with seq= under the name key, wherever they stand.
func find(value any, key string) []string {
	var found []string
	switch v := value.(type) {
	case []any:
		for _, e := range v {
			found = append(found, find(e, key)...)
		}
	case map[string]any:
		for k, e := range v {
			if text, ok := e.(string); ok && k == key && strings.Contains(text, "seq=") {
				found = append(found, text)
			}
			found = append(found, find(e, key)...)
		}
	}
	return found
}

func TestPartsAreWholeLines(t *testing.T) {
	for text, want := range map[string]int{"": 1, "a": 1, "a\nb\n": 2, "a\nb\nc\nd\ne\n": 4, "\n\n\n\n": 4} {
		parts := split([]byte(text), 4)
		if string(bytes.Join(parts, nil)) != text || len(parts) < want-1 {
			t.Errorf("%q: got %q", text, parts)
		}
		for _, p := range parts[:len(parts)-1] {
			if p[len(p)-1] != '\n' {
				t.Errorf("%q: part %q is no whole line", text, p)
			}
		}
	}
}

func TestARunMeasuresAndChecksATool(t *testing.T) {
	tier.Long(t)
	in, _ := input(t)
	a := Agent{Workload: Workloads["a"], Input: in, Dir: filepath.Join(t.TempDir(), "run"), ConfigName: "script", Command: []string{"sh", "@CONF@"}, Wait: 2 * time.Second, Quiet: time.Minute}
	do := func(script string) (AgentRun, error) {
		a.Config = script
		return a.Run(t.Context())
	}
	// A file's time is a clock tick coarse: written at once, it may be older than the run.
	res, err := do("sleep 0.05; cat @IN@ > @OUT@/out; i=0; while [ $i -lt 20000 ]; do i=$((i+1)); done; sleep 60")
	if err != nil || !res.OK || res.Lines != inputLines || res.Seconds <= 0 || res.PeakRSS == 0 || res.CPU == 0 {
		t.Errorf("a tool that copies: got %+v, %v", res, err)
	}
	if res, err := do("head -n 300 @IN@ > @OUT@/out; sleep 60"); err != nil || res.OK || !strings.Contains(res.Verdict, "missing 100") {
		t.Errorf("a tool that stops half-way: got %+v, %v", res, err)
	}
	if _, err := do("exit 3"); err == nil || !strings.Contains(err.Error(), "exit status 3") {
		t.Errorf("a tool that fails: got %v", err)
	}
	a.Form, a.Wait, a.Quiet, a.Patience = "ids", 0, time.Millisecond, time.Minute
	if res, err := do("head -n 300 @IN@ > @OUT@/1; sleep 0.2; cat @IN@ > @OUT@/2; sleep 60"); err != nil || res.Found.Missing != 0 || res.Found.Duplicate != 300 {
		t.Errorf("a tool that pauses and then repeats lines: got %+v, %v", res, err)
	}
}

func TestWorkloadFIsWrongUnlessInvalidLinesAreDropped(t *testing.T) {
	path := filepath.Join(t.TempDir(), "in")
	if err := WriteInput(path, JSON, 300); err != nil {
		t.Fatal(err)
	}
	if v, err := Workloads["f"].Check(path, path); err != nil || v.OK() || v.Want != 297 {
		t.Errorf("the input as its own output: %v, %v; want 297 ids and a failure", v, err)
	}
}

func TestPercentilesAreOfTheSortedSamples(t *testing.T) {
	var l Latencies
	for ms := 200; ms > 0; ms-- {
		l = append(l, time.Duration(ms)*time.Millisecond)
	}
	if got, want := [...]float64{l.Millis(50), l.Millis(99), l.Millis(100), Latencies{}.Millis(50)}, [...]float64{101, 199, 200, 0}; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
