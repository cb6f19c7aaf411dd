package load_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/text/textfile/textfiletest"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

// withValue are two forms of one topology, whose interceptor sets a header to VALUE.
var withValue = map[string]string{
	"a.conf": `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = seq
a.sources.r.channels = c
a.sources.r.interceptors = i
a.sources.r.interceptors.i.type = static
a.sources.r.interceptors.i.value = VALUE
a.channels.c.type = \
  memory
a.sinks.k.type = null
a.sinks.k.channel = c
`,
	"a.yaml": `version: 1
agents:
  a:
    sources:
      r:
        type: seq
        channels: [c]
        interceptors: [i]
        interceptors.i.type: static
        interceptors.i.value: VALUE
    channels:
      c: {type: memory}
    sinks:
      k: {type: "null", channel: c}
`,
}

func readSaved(t *testing.T, name string, data []byte) (topology string, warnings []string) {
	t.Helper()
	top, faults, err := load.Read([]flume.File{{Name: name, Data: data}}, load.Options{})
	if err != nil || topologies.Failed(faults, "") {
		t.Fatalf("%s: %v %v", name, err, faults)
	}
	for _, f := range faults {
		if f.Code == "SL0570" || f.Code == "SL0106" {
			warnings = append(warnings, f.String())
		}
	}
	text, err := json.Marshal(top.Agents[0].Sources[0].Settings.Values())
	if err != nil {
		t.Fatal(err)
	}
	return string(text), warnings
}

func TestATopologyIsTheSameHoweverItWasSaved(t *testing.T) {
	for name, form := range withValue {
		text := strings.Replace(form, "VALUE", "日志\u00a0", 1)
		want, wantWarnings := readSaved(t, name, []byte(text))
		if !strings.Contains(want, "日志") || len(wantWarnings) != 1 {
			t.Fatalf("%s: got %s with %q", name, want, wantWarnings)
		}
		for how, saved := range textfiletest.Saved(text) {
			if got, warnings := readSaved(t, name, saved); got != want || len(warnings) != 1 || warnings[0] != wantWarnings[0] {
				t.Errorf("%s, %s: got %s with %q, want %s with %q", name, how, got, warnings, want, wantWarnings)
			}
		}
	}
}

func TestPastedValuesGetAWarning(t *testing.T) {
	for _, c := range []struct{ file, value, want string }{
		{"a.conf", "x\u3000", `a.conf:8:37: warning[SL0570]: "a.sources.r.interceptors.i.value" has the invisible character U+3000 (ideographic space)`},
		{"a.conf", "x #注释", "a.conf:8:38: warning[SL0106]"},
		{"a.conf", `x\u3000`, ""},
		{"a.yaml", "x\u200b", `a.yaml:10:31: warning[SL0570]: "interceptors.i.value" has the invisible character U+200B (zero-width space)`},
		{"a.yaml", `"x\u200b"`, ""},
	} {
		_, warnings := readSaved(t, c.file, []byte(strings.Replace(withValue[c.file], "VALUE", c.value, 1)))
		if got := strings.Join(warnings, "\n"); !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s with %q: got %q, want %q", c.file, c.value, got, c.want)
		}
	}
}
