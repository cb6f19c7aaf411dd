package topologies_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/topologies"
)

func TestAPlanShowsNoHeaderOfASink(t *testing.T) {
	for _, kind := range []string{"http", "otlp"} {
		plan := topologies.Diff(oneSink(kind, map[string]string{"headers.X-Key": "old"}), oneSink(kind, map[string]string{"headers.X-Key": "new"}))
		if got, want := fmt.Sprint(plan.Edits), "[{agent/a/sink/k headers.X-Key *** *** false false}]"; got != want {
			t.Errorf("%s: got %s, want %s", kind, got, want)
		}
	}
}

func TestAMaskedFileHidesTheHeadersOfSinksOnly(t *testing.T) {
	for text, want := range map[string]string{
		"a.sinks.k.headers.X-Key = x\\\n y":                         "a.sinks.k.headers.X-Key = ***\n ***",
		"#a.sinks.k.headers.Cookie x":                               "#a.sinks.k.headers.Cookie ***",
		"a.sinks.k.endpoint = http://h/write?p=x&db=logs":           "a.sinks.k.endpoint = http://h/***",
		"key = x\na.sinks.k.headers.X-Key = ${key}":                 "key = ***\na.sinks.k.headers.X-Key = ***",
		"a.sources.r.headers.f1.app = shop":                         "a.sources.r.headers.f1.app = shop",
		"sinks:\n k:\n  headers:\n   X-Key: x\n  compression: gzip": "sinks:\n k:\n  headers:\n   ***\n  compression: gzip",
		"sinks:\n# note\n k:\n  headers.X-Key: x":                   "sinks:\n# note\n k:\n  headers.X-Key: ***",
		"sinks: {k: {headers: {X-Key: x}, token: y}}":               "sinks: {k: {headers: ***",
		"sinks:\n k: {}\nsources:\n r: {headers: {f1: {a: b}}}":     "sinks:\n k: {}\nsources:\n r: {headers: {f1: {a: b}}}",
	} {
		if got := topologies.MaskFile(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestABatchSizeWithoutABatchFormatIsWarnedOf(t *testing.T) {
	for format, want := range map[string]bool{"none": true, "lines": false} {
		faults := topologies.Validate(oneSink("http", map[string]string{"endpoint": "http://h/", "batchSize": "5000", "batchFormat": format}))
		if got := slices.Contains(codes(faults), "warning SL0320"); got != want {
			t.Errorf("batchFormat = %s: %v", format, codes(faults))
		}
	}
}
