//go:build long

package topotest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/text/textfile/textfiletest"
	"github.com/sluicehq/sluice/topologies/load"
)

const examplesDir = "../../../../topologies/examples"

// parse reads text as a test file that lies among the examples.
func parse(text string) (*testfile.File, []testfile.Error) {
	return testfile.Parse(filepath.Join(examplesDir, "a_test.yaml"), []byte(text))
}

func mustParse(t *testing.T, text string) *testfile.File {
	t.Helper()
	f, errs := parse(text)
	if errs != nil {
		t.Fatal(errs)
	}
	return f
}

const validFile = `topology: kafka.conf
tests:
  - name: behaviour
    given:
      - topic: orders
        events: [007, {body: !!binary /wA=, key: k, headers: {n: no}}]
    expect:
      - sink: a1.kafka
        order: any
        events:
          - {body: {regex: ^0}, key: k, headers: {a: 1.50, b: {absent: true}}}
      - {deadLetters: log, events: []}
  - name: faults
    nodes: 3
    seed: 18446744073709551615
    load: {source: log, duration: 10s, body: 'a {{id}} {{seq}}', headers: {key: '{{key}}'}}
    faults:
      - {every: 1s, fault: kill-actor, channel: out}
      - {at: 9500ms, fault: partition, groups: [[n1], [n2, n3]]}
    expect: {lost: 0, order: per-key, recovery: 1m, topics: orders}
`

func TestValuesAreReadAsWritten(t *testing.T) {
	test := mustParse(t, validFile).Tests[0]
	given, want := test.Given[0], test.Expect[0]
	if e := given.Events; given.To.String() != "topic orders" || e[0].Body != "007" || e[1].Body != "\xff\x00" || *e[1].Key != "k" || e[1].Headers["n"] != "no" {
		t.Errorf("given: %+v", given)
	}
	if e := want.Events[0]; want.At.String() != "sink a1/kafka" || !want.AnyOrder || e.Pos.Line != 11 ||
		!e.Body.Matches("007") || e.Body.Matches("70") || e.Headers["a"].Value != "1.50" || e.Absent[0] != "b" {
		t.Errorf("expect: %+v", want)
	}
	if id := test.Expect[1].At.ID(); id != "a1/log.source" {
		t.Errorf("the dead letters of a source are in %s", id)
	}
}

func TestAFaultTestGetsItsDefaults(t *testing.T) {
	test := mustParse(t, validFile).Tests[1]
	repeated, late := test.Faults[0], test.Faults[1]
	if repeated.At != time.Second || repeated.Spec.For != chaos.Duration(500*time.Millisecond) || repeated.Spec.Actor != "agent/a1/channel/out" {
		t.Errorf("every 1s: %+v", repeated)
	}
	if late.Spec.For != chaos.Duration(500*time.Millisecond) || late.Spec.String() != "partition n1 | n2,n3" {
		t.Errorf("at 9.5s of 10s: %+v", late)
	}
	if g := test.Guarantees; *g.Lost != 0 || g.Duplicates != nil || !g.OrderPerKey || test.Timeout != time.Minute || *test.Seed != 1<<64-1 {
		t.Errorf("%+v", test)
	}
	if body, headers := test.Load.Event("X", 7, 3, time.Time{}); body != "a X 7" || headers["key"] != "3" || test.Load.Rate != 200 {
		t.Errorf("event 7 is %q %v at %d a second", body, headers, test.Load.Rate)
	}
}

func TestAFileMeansTheSameHoweverItWasSaved(t *testing.T) {
	want := mustParse(t, validFile).Tests
	for name, text := range textfiletest.Saved(validFile) {
		if f, errs := parse(string(text)); errs != nil || !reflect.DeepEqual(f.Tests, want) {
			t.Errorf("%s: read differently: %v", name, errs)
		}
	}
}

func TestAllErrorsComeAtOnceWithTheirLines(t *testing.T) {
	_, errs := parse(`topology: http.conf
tests:
  - name: one
    given:
      - {source: jsno, events: [a]}
    expct:
      - {sink: berlin, events: [a]}
  - name: one
    load: {source: json, duration: 2s}
    faults:
      - {at: 5s, fault: kill-node}
      - {at: 1s, fault: partition}
`)
	var got []string
	for _, e := range errs {
		got = append(got, fmt.Sprintf("%d: %s; %s", e.Pos.Line, e.Message, e.Hint))
	}
	want := []string{
		`5: the topology has no source "jsno"; did you mean "json"?`,
		`6: unknown key "expct" in a test; did you mean "expect"?`,
		`8: the test asserts nothing; say what must hold, as in expect: {lost: 0}`,
		`8: the test in line 3 is also called "one"; give each test its own name`,
		`11: the fault starts at 5s, but the load ends at 2s; start it earlier, or raise the load's duration`,
		`12: partition acts between nodes, and this test has one; add nodes: 3 to the test or the file`,
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestEachMistakeGetsOneError(t *testing.T) {
	test := func(body string) string { return "topology: kafka.conf\ntests:\n  - {name: a, " + body + "}" }
	given := func(event string) string {
		return test("given: [{source: log, events: [" + event + "]}], expect: [{sink: files, events: []}]")
	}
	expect := func(item string) string { return test("given: [{source: log, events: [a]}], expect: [" + item + "]") }
	withLoad := func(keys string) string { return test("load: {source: log, " + keys + "}, expect: {lost: 0}") }
	fault := func(keys string) string {
		return test("load: {source: log}, faults: [{" + keys + "}], expect: {lost: 0}")
	}
	valid := withLoad("rate: 1")
	for want, text := range map[string]string{
		"the file is empty":                    "",
		"invalid YAML":                         "topology: a\n\ttests: b",
		":2: the line is not UTF-8":            "a: b\nc: caf\xe9",
		":2: invalid YAML":                     "topology:\u00a0a\ntests: b",
		":1: invalid YAML":                     "```yaml\n" + valid + "\n```",
		"this is a topology":                   "version: 1\nagents: {}",
		"test --init":                          "a1.channels = c1\na1.sinks = k1",
		"levels deep":                          "a: " + strings.Repeat("[", 100),
		"has no tests":                         "topology: kafka.conf\ntests: []",
		"relative to the test file":            strings.Replace(valid, "kafka.conf", "none.conf", 1),
		`no agent "A1"; did you mean "a1"`:     "agent: A1\n" + valid,
		`nodes cannot be "2"`:                  "nodes: 2\n" + valid,
		"appears twice":                        "nodes: 1\nnodes: 3\n" + valid,
		"merge keys":                           "<<: {nodes: 3}\n" + valid,
		"U+00A0":                               "\u00a0nodes: 3\n" + valid,
		"sends nothing":                        test("expect: {lost: 0}"),
		"needs generated load":                 test("seed: 1, given: [{source: log, events: [a]}], expect: [{sink: files, events: []}]"),
		"does not say where its events go":     test("load: {}, expect: {lost: 0}"),
		"the test asserts nothing":             test("load: {source: log}, expect: {order: any, sinks: [files]}"),
		"no fault to recover from":             test("load: {source: log}, expect: {recovery: 1s}"),
		"must be a mapping, not a list":        test("load: {source: log}, expect: [{lost: 0}]"),
		"if this is a JSON body":               given(`{"order": 1}`),
		"body must be text":                    given(`{body: {"order": 1}}`),
		"takes for a tag":                      given(`!alert now`),
		"cannot have a key":                    given(`{body: a, key: b}`),
		`"body" has no value`:                  given(`{body: }`),
		"the limit is 1000":                    given(strings.Repeat("a,", 1001)),
		"say what must hold":                   expect(""),
		"the item asserts nothing":             expect("{sink: files}"),
		`"log" is a source, not a sink`:        expect("{sink: log, events: []}"),
		`no topic "order"; did you mean`:       expect("{topic: order, events: []}"),
		`both "sink" and "topic"`:              expect("{sink: files, topic: orders, events: []}"),
		"already expected in line 3":           expect("{sink: files, events: []}, {sink: [kafka, files], events: []}"),
		"sink a1/kafka have no path":           expect("{sink: kafka, events: [{path: a}]}"),
		"have no reason":                       expect("{sink: kafka, events: [{reason: a}]}"),
		"without lookaround":                   expect("{sink: files, events: [{body: {regex: '(?=a)'}}]}"),
		`rate cannot be "500/s"`:               withLoad("rate: 500/s"),
		"put a space after the colon":          withLoad("rate:5"),
		`duration is not a duration: "10"`:     withLoad("duration: 10"),
		"the limit is 2000000":                 withLoad("rate: 100000, duration: 1h"),
		"{{id}} exactly once":                  withLoad("body: hello"),
		`unknown placeholder "{{ id }}"`:       withLoad("body: '{{ id }}'"),
		`did you mean "kill-node"`:             fault("at: 1s, fault: kill_node"),
		"does not say when it starts":          fault("fault: kill-node"),
		"ends at 6s, after the load at 5s":     fault("at: 4s, for: 2s, fault: kill-node"),
		"starts again every 1s":                fault("every: 1s, for: 2s, fault: kill-node"),
		"this test has only n1":                fault("at: 1s, fault: kill-node, node: n2"),
		"sink: does not apply to kill-node":    fault("at: 1s, fault: kill-node, sink: files"),
		"would destroy every copy":             fault("at: 1s, fault: corrupt-record, topic: orders"),
		"applies only to corrupt-record":       fault("at: 1s, fault: stall-disk, partition: 1"),
		"needs an offset":                      fault("at: 1s, fault: shift-clock"),
		"fail-sink takes a sink":               fault("at: 1s, fault: fail-sink, source: log"),
		`did you mean "agent/a1/sink/files"`:   fault("at: 1s, fault: kill-actor, actor: agent/a1/sink/file"),
		`"duration" in a fault; did you mean `: fault("at: 1s, fault: kill-node, duration: 1s"),
	} {
		if _, errs := parse(text); len(errs) != 1 || !strings.Contains(errs[0].Error(), want) {
			t.Errorf("%.200s\ngot %q\nwant one error with %q", text, errs, want)
		}
	}
}

func TestExpectingNothingAtAnUnnamedTopicIsFound(t *testing.T) {
	f := mustParse(t, `topology: kafka.conf
tests:
  - name: a
    given: [{source: log, events: [a, {body: b, headers: {topic: returns}}]}]
    expect: [{topic: orders, events: []}, {topic: returns, events: []}, {topic: audit, events: []}, {topic: billing, events: [a]}, {sink: files, events: []}]`)
	if got := f.UnnamedTopics(&f.Tests[0]); len(got) != 1 || got[0].At.Name != "audit" {
		t.Errorf("got %+v, want topic audit", got)
	}
}

func TestAliasesCannotBlowAFileUp(t *testing.T) {
	text := "topology: netcat.conf\ntests:\n  - &t {name: a, expect: [{sink: k1, events: []}], given: [&g {source: r1, events: [" +
		strings.Repeat("a,", 1000) + "]}" + strings.Repeat(", *g", 99) + "]}\n" + strings.Repeat("  - *t\n", 199)
	if _, errs := parse(text); len(errs) != 1 || !strings.Contains(errs[0].Message, "counting what aliases repeat") {
		t.Errorf("20 million events: got %q", errs)
	}
	if _, errs := parse("topology: netcat.conf\ntests: &all [*all]"); len(errs) != 1 {
		t.Errorf("a list that holds itself: got %q", errs)
	}
}

func TestPathsMatchByGlob(t *testing.T) {
	const path = "hdfs://nn:8020/logs/web/day=01/part.1"
	for pattern, want := range map[string]bool{
		path: true, "hdfs://nn:8020/logs/*/day=??/*": true, "/logs/**": true, "/logs/web/**/day=01/*": true, "day=01/part.*": true,
		"/logs/*": false, "/web/**": false, "ay=01/*": false, "part?1x": false, "s3a://**": false, "day=0[1]/*": false,
	} {
		f := mustParse(t, "topology: hdfs.conf\ntests: {name: a, given: {events: a}, expect: {sink: lake, events: {path: '"+pattern+"'}}}")
		if got := f.Tests[0].Expect[0].Events[0].Path.Matches(path); got != want {
			t.Errorf("%s matches %s: got %v", pattern, path, got)
		}
	}
}

func TestATestFileIsNotReadAsPartOfItsTopology(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"load_test.yaml": "version: 1\ntopics: {t: {partitions: 1}}",
		"all_test.yaml":  "topology: .\ntests: {name: a, load: {topic: t}, expect: {lost: 0}}",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if files, err := load.Files([]string{dir}); err != nil || len(files) != 1 || filepath.Base(files[0].Name) != "load_test.yaml" {
		t.Errorf("the directory's topology is %v, %v", files, err)
	}
	if _, errs := testfile.Read(filepath.Join(dir, "all_test.yaml")); errs != nil {
		t.Error(errs)
	}
}

func TestTheExampleTestsAreValid(t *testing.T) {
	paths, err := filepath.Glob(filepath.Join(examplesDir, "tests", "*_test.yaml"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no example tests: %v", err)
	}
	for _, path := range paths {
		if _, errs := testfile.Read(path); errs != nil {
			t.Error(errs)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(strings.TrimPrefix(validFile, "topology: kafka.conf\n"))
	f.Fuzz(func(t *testing.T, text string) {
		// A second "topology" is an error, so no other file is read.
		if file, errs := parse("topology: kafka.conf\n#\n" + text); (file == nil) == (errs == nil) {
			t.Errorf("got the file %v and the errors %v", file, errs)
		}
	})
}
