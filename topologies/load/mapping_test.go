package load_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

const withClasses = `a1.sources = r1
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = seq
a1.sources.r1.channels = c1
a1.channels.c1.type = memory
a1.sinks.k1.type = null
a1.sinks.k1.channel = c1
a1.sources.r1.interceptors = i1 i2 i3
a1.sources.r1.interceptors.i1.type = com.example.Check$Builder
a1.sources.r1.interceptors.i2.type = com.example.Stamp$Builder
a1.sources.r1.interceptors.i2.field = ${env:FIELD}
a1.sources.r1.interceptors.i2.verbose = true
a1.sources.r1.interceptors.i3.type = host
`

const mapping = `check.class = com.example.Check$Builder
check.type = json
check.onInvalid = drop

stamp.class = com.example.Stamp$Builder
stamp.type = json
stamp.time.field = ${this.field}
stamp.time.format = ${this.unit:-seconds}
stamp.time.zone = ${this.zone:-}
tag.class = com.example.Stamp$Builder
tag.type = static
`

var mappingOptions = load.Options{Options: flume.Options{Env: map[string]string{"FIELD": "ts"}}}

func mappedFiles(mapping string) []flume.File {
	return []flume.File{{Name: "flume.conf", Data: []byte(withClasses)}, {Name: "flume.conf.mapping", Data: []byte(mapping)}}
}

// interceptorsOf lists the properties of the first source's interceptors, sorted.
func interceptorsOf(t *testing.T, top *topologies.Topology) (lines []string) {
	t.Helper()
	if len(top.Agents) == 0 || len(top.Agents[0].Sources) == 0 {
		t.Fatal("no source runs")
	}
	s := top.Agents[0].Sources[0].Settings
	for _, key := range s.Keys("interceptors") {
		lines = append(lines, key+"="+s.String("interceptors"+key))
	}
	return lines
}

var mapped = []string{"=i1 i2-stamp i2-tag i3", ".i1.onInvalid=drop", ".i1.type=json",
	".i2-stamp.time.field=ts", ".i2-stamp.time.format=seconds", ".i2-stamp.type=json", ".i2-tag.type=static", ".i3.type=host"}

func TestAMappingFileReplacesClasses(t *testing.T) {
	for _, text := range []string{mapping, "\ufeff" + strings.ReplaceAll(mapping, "\n", "\r\n"), strings.ReplaceAll(mapping, "\n", "\r")} {
		top, faults, err := load.Read(mappedFiles(text), mappingOptions)
		if err != nil {
			t.Fatal(err)
		}
		if got := interceptorsOf(t, top); !slices.Equal(got, mapped) {
			t.Errorf("got %q, want %q", got, mapped)
		}
		faults = slices.DeleteFunc(faults, func(f topologies.Fault) bool { return f.Code == "SL0135" })
		want := `[flume.conf:10:38: note[SL0520]: interceptor "i1" of source "r1": com.example.Check$Builder is replaced by json ` +
			`flume.conf:11:38: note[SL0520]: interceptor "i2" of source "r1": com.example.Stamp$Builder is replaced by json, then static; ` +
			`the mapping does not use its properties verbose]`
		if got := fmt.Sprint(faults); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestFaultsOfAMappingFileHaveTheirPlaceInIt(t *testing.T) {
	for more, want := range map[string]string{
		"check.onMissing = maybe":                    "12:19: error[SL0305]",
		"check.onMisssing = drop":                    "12:7: warning[SL0104]",
		"check.onInvalid = keep":                     "12:1: error[SL0521]",
		"check.headers.h = ${this.path}":             "12:19: error[SL0523]",
		"x.type = json":                              "12:1: error[SL0521]",
		"x.class = com.example.Check$Builder":        "12:1: error[SL0521]",
		"com.example.Check$Builder = json":           "12:1: error[SL0521]",
		"x.class = com.example.Check\nx.type = json": `12:11: warning[SL0522]: the mapping entry "x" is unused: no interceptor has the type com.example.Check; did you mean "com.example.Check$Builder"?`,
		"x.class = host\nx.type = jsno":              `13:10: error[SL0125]`,
	} {
		_, faults, err := load.Read(mappedFiles(mapping+more), mappingOptions)
		if got := fmt.Sprint(faults); err != nil || !strings.Contains(got, "flume.conf.mapping:"+want) {
			t.Errorf("%s: got %s, %v; want %s", more, got, err, want)
		}
	}
}

func TestAMappingFileAloneIsRefused(t *testing.T) {
	_, faults, err := load.Read(mappedFiles(mapping)[1:], mappingOptions)
	if want := "[flume.conf.mapping: error[SL0521]: a mapping file is not a configuration; name flume.conf; its mapping file is read with it]"; err != nil || fmt.Sprint(faults) != want {
		t.Errorf("got %v, %v", faults, err)
	}
}

func TestAnExpressionsNumberSignIsNoComment(t *testing.T) {
	_, faults, err := load.Read(mappedFiles(mapping+"x.class = host\nx.type = expr\nx.filter = any(json.l, # > 1)"), mappingOptions)
	if err != nil || slices.ContainsFunc(faults, func(f topologies.Fault) bool { return f.Severity != topologies.Note }) {
		t.Errorf("got %v, %v", faults, err)
	}
}

func TestConvertWritesTheMappedInterceptors(t *testing.T) {
	text, _, err := load.Convert(mappedFiles(mapping), mappingOptions)
	if err != nil || !strings.Contains(string(text), "${env:FIELD}") {
		t.Fatalf("got %s, %v; want the reference kept", text, err)
	}
	top, faults, err := load.Read([]flume.File{{Name: "flume.yaml", Data: text}}, mappingOptions)
	if err != nil || len(faults) > 0 {
		t.Fatalf("%s\n%v %v", text, faults, err)
	}
	if got := interceptorsOf(t, top); !slices.Equal(got, mapped) {
		t.Errorf("got %q, want %q", got, mapped)
	}
}

func TestTheMappingFileIsReadOnceWithItsConfiguration(t *testing.T) {
	dir := t.TempDir()
	conf := filepath.Join(dir, "flume.conf")
	for _, f := range mappedFiles(mapping) {
		if err := os.WriteFile(filepath.Join(dir, f.Name), f.Data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, paths := range [][]string{{conf}, {dir}, {conf, conf + ".mapping"}, {conf, conf}} {
		top, _, err := load.Load(paths, mappingOptions)
		if err != nil {
			t.Fatal(err)
		}
		if got := interceptorsOf(t, top); !slices.Equal(got, mapped) {
			t.Errorf("%q: got %q, want %q", paths, got, mapped)
		}
	}
}
