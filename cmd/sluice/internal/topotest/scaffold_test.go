//go:build long

package topotest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/scaffold"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies/examples"
)

func save(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func initialize(t *testing.T, name, text string) (*testfile.File, scaffold.Result) {
	t.Helper()
	result, err := scaffold.Write(save(t, name, text), "")
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	f, errs := testfile.Read(result.Path)
	if errs != nil {
		t.Fatal(errs)
	}
	return f, result
}

// agent has a source r1 with the given properties, and the sinks k1 and k2 behind c1 and c2.
func agent(properties ...string) string {
	return `a.sources = r1
a.channels = c1 c2
a.sinks = k1 k2
a.channels.c1.type = file
a.channels.c2.type = memory
a.sinks.k1.type = logger
a.sinks.k1.channel = c1
a.sinks.k2.type = logger
a.sinks.k2.channel = c2
a.sources.r1.type = netcat
a.sources.r1.bind = 127.0.0.1
a.sources.r1.port = ${env:PORT}
a.sources.r1.channels = c1 c2
a.sources.r1.` + strings.Join(properties, "\na.sources.r1.")
}

func TestEveryExampleGetsATestWhoseEventArrives(t *testing.T) {
	tier.Medium(t)
	entries, err := examples.Files.ReadDir(".")
	if err != nil || len(entries) == 0 {
		t.Fatalf("no examples: %v", err)
	}
	for _, e := range entries {
		text, err := examples.Files.ReadFile(e.Name())
		if err != nil {
			t.Fatal(err)
		}
		f, result := initialize(t, e.Name(), string(text))
		onlyNullSinks := e.Name() == "stress.conf" || e.Name() == "legacy-channels.conf" // no fault test could pass
		if len(f.Tests[0].Expect) == 0 || (f.Tests[len(f.Tests)-1].Faults == nil) != onlyNullSinks || strings.Contains(strings.Join(result.Notes, ""), "made-up event") {
			t.Errorf("%s: %q, %+v", e.Name(), result.Notes, f.Tests)
		}
	}
}

func TestTheEventFitsInterceptorsAndSelectors(t *testing.T) {
	const i = "interceptors.i."
	for want, properties := range map[string][]string{
		"hello first-event -> k1 k2: bye first-event":       {i + "type = search_replace", i + "searchPattern = hello", i + "replaceString = bye"},
		"ERROR 1 first-event -> k1 k2: ERROR 1 first-event": {i + "type = regex_filter", i + `regex = ^(ERROR|WARN) \\d+`},
		"<first-event> -> k1 k2: <first-event>":             {i + "type = regex_filter", i + "regex = ^<.*>$"},
		`{"note":"hello first-event","user":{"age":19}} -> k1 k2: {"note":"hello first-event","user":{"age":19}}`: {
			i + "type = expr", i + "filter = json.user.age > 18"},
		"level=warn first-event -> k2: level=warn first-event": {
			i + "type = regex_extractor", i + `regex = level=(\\w+)`, i + "serializers = s", i + "serializers.s.name = level",
			"selector.type = multiplexing", "selector.header = level", "selector.mapping.warn = c2"},
	} {
		f, _ := initialize(t, "flume.conf", agent(append(properties, "interceptors = i")...))
		test := f.Tests[0]
		got := test.Given[0].Events[0].Body + " ->"
		for _, out := range test.Expect {
			got += " " + out.At.Name
		}
		if got += ": " + test.Expect[0].Events[0].Body.Value; got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestItSaysWhatTheUserMustSupply(t *testing.T) {
	t.Setenv("PORT", "25999")
	f, result := initialize(t, "it's: #1.conf", agent("interceptors = i", "interceptors.i.type = regex_filter", "interceptors.i.regex = ^(?=a)b"))
	if notes := strings.Join(result.Notes, "\n"); !strings.Contains(notes, "interceptor i of source r1 stops") || !strings.Contains(notes, `"env"`) {
		t.Errorf("notes: %s", notes)
	}
	if f.Env["PORT"] != "1000" {
		t.Errorf("PORT is %q, want a made-up number and not the shell's", f.Env["PORT"])
	}
}

func TestItNamesTheSourcesThatGetNoEvents(t *testing.T) {
	two := strings.Replace(agent("selector.type = replicating"), "a.sources = r1", "a.sources = r1 r2", 1)
	_, result := initialize(t, "flume.conf", two+"\na.sources.r2.type = seq\na.sources.r2.channels = c1")
	if notes := strings.Join(result.Notes, "\n"); !strings.Contains(notes, "only to source r1; copy them for source r2") {
		t.Errorf("notes: %s", notes)
	}
}

func TestAFileIsNeverOverwritten(t *testing.T) {
	path := save(t, "flume.conf", agent("selector.type = replicating"))
	mine := filepath.Join(filepath.Dir(path), "flume_test.yaml")
	if err := os.WriteFile(mine, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := scaffold.Write(path, ""); err == nil || !strings.Contains(err.Error(), "exists") {
		t.Errorf("got %v, want an error that the file exists", err)
	}
	if text, err := os.ReadFile(mine); string(text) != "mine" {
		t.Errorf("the file holds %q, %v", text, err)
	}
}
