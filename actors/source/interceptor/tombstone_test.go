package interceptor_test

import (
	"slices"
	"testing"
)

const tombstoneMark = "sluice.record.tombstone=true;"

func TestATombstonePassesInterceptorsThatExpectABody(t *testing.T) {
	const tombstone = "key=k;" + tombstoneMark + "|"
	for _, c := range []struct {
		typ      string
		settings []string
		want     []string
	}{
		{"json", []string{"headers.key", "id", "defaults.key", "none", "onInvalid", "drop"}, []string{tombstone}},
		{"json", []string{"headers.dc", "dc", "defaults.dc", "eu"}, []string{"dc=eu;" + tombstone}},
		{"expr", []string{"filter", "json.total > 0", "headers.key", "json.id", "body", `"x"`, "onError", "drop"}, []string{tombstone}},
		{"expr", []string{"filter", `body contains "x"`, "headers.a", "upper(headers.absent)", "headers.b", "upper(headers.key)"}, []string{"b=K;" + tombstone}},
		{"expr", []string{"filter", `headers.key != "k"`}, nil},
		{"expr", []string{"filter", `headers.type == "order"`}, []string{tombstone}},
		{"expr", []string{"filter", `headers["sluice.record.tombstone"] == nil`}, nil},
		{"parse", []string{"format", "json"}, []string{tombstone}},
		{"regex_filter", []string{"regex", "x"}, []string{tombstone}},
		{"regex_filter", []string{"regex", "^$", "excludeEvents", "true"}, nil},
		{"remove_header", []string{"matching", "(?!key).*"}, []string{tombstone}},
	} {
		if got := intercept(t, newOne(t, false, c.typ, c.settings...), batchOf(tombstone)); !slices.Equal(got, c.want) {
			t.Errorf("%s %q: got %q, want %q", c.typ, c.settings, got, c.want)
		}
	}
}

func TestRemoveHeaderAlsoRemovesTheHeadersOfAKafkaRecord(t *testing.T) {
	const kept = "sluice.record.header.1.trace=t;|body"
	for _, property := range []string{"withName", "matching"} {
		event := batchOf("sluice.record.header.0.token=a;sluice.record.header.2.token=b;" + kept)
		if got := intercept(t, newOne(t, false, "remove_header", property, "token"), event); !slices.Equal(got, []string{kept}) {
			t.Errorf("%s: got %q, want %q", property, got, kept)
		}
	}
}
