package kindtest_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/persistence/record"
)

const flumePackage = "org.apache.flume.sink.elasticsearch."

// indexed delivers one event, and returns its document or else its dead letter.
func indexed(t *testing.T, f *fake, env api.Env, p props, batch *api.Batch) (d document, dead string) {
	t.Helper()
	s, err := tryNewSink(t, env, f.URL, p)
	if err != nil {
		t.Fatal(err)
	}
	f.set(rules{item: func(got document) (int, string, string) { d = got; return 0, "", "" }})
	s.mustDeliver(batch)
	f.set(rules{})
	return d, strings.Join(s.dead, "\n")
}

func TestSerializersWriteFlumesFields(t *testing.T) {
	f := newFake(t)
	dynamic := props{"serializer": flumePackage + "ElasticSearchDynamicSerializer"}
	for _, c := range []struct {
		props  props
		compat bool
		event  []string
		want   string
	}{
		{nil, false, []string{"hi", "timestamp", "1000", "host", "h", "source", "s", "type", "t", "src_path", "/p"},
			`{"@message":"hi","@timestamp":"1970-01-01T00:00:01.000Z","@source":"s","@type":"t","@source_host":"h","@source_path":"/p",` +
				`"@fields":{"timestamp":"1000","host":"h","source":"s","type":"t","src_path":"/p"}}`},
		{nil, false, []string{"hi"}, `{"@message":"hi","@timestamp":"2023-11-14T22:13:20.000Z","@fields":{}}`},
		{nil, true, []string{"hi", "type", "t", "@type", "u"}, `{"@message":"hi","@fields":{"type":"t","@type":"u"}}`},
		{dynamic, false, []string{"{\"a\":\r\n1}\n", "h", `[{"b":2}]`, "n", "[3]"}, `{"body":{"a":  1},"h":[{"b":2}],"n":"[3]"}`},
		{dynamic, false, []string{"{\"a\":1}\n{\"delete\":{}}", "body", "x"}, `{"body":"{\"a\":1}\u000a{\"delete\":{}}","header_body":"x"}`},
		{dynamic, false, []string{"\xff\\é", `"`, ""}, `{"body":"` + "\uFFFD" + `\\é","\"":""}`},
	} {
		if d, _ := indexed(t, f, api.Env{Compat: c.compat}, c.props, eventOf(t, c.event[0], c.event[1:]...)); d.source != c.want {
			t.Errorf("event %q:\n got %s\nwant %s", c.event, d.source, c.want)
		}
	}
}

func TestIndexNames(t *testing.T) {
	f := newFake(t)
	simple := func(name string) props {
		return props{"indexName": name, "indexNameBuilder": flumePackage + "SimpleIndexNameBuilder"}
	}
	for _, c := range []struct {
		props       props
		headers     []string
		index, dead string
	}{
		{nil, []string{"timestamp", "86400000"}, "flume-1970-01-02", ""},
		{nil, []string{"@timestamp", "2020-02-03T23:00:00-02:00"}, "flume-2020-02-04", ""},
		{nil, nil, "flume-2023-11-14", ""}, // when it was read, so the same in every retry
		{nil, []string{"timestamp", "yesterday"}, "flume-2023-11-14", ""},
		{props{"indexName": "l-%H", "indexNameBuilder.dateFormat": "yyyy.MMM.dd", "indexNameBuilder.timeZone": "GMT+03:00"}, nil, "l-01-2023.nov.15", ""},
		{simple("app-%{h}"), []string{"h", "Shop"}, "app-shop", ""},
		{simple("app-%{h}"), []string{"h", "a,secrets*/../<{now}>:\"\\\n\xff"}, "app-a_secrets__..__{now}______", ""},
		{simple("app-%{h}"), []string{"h", strings.Repeat("x", 300)}, "", "longer than 255 bytes"},
		{simple("%{h}"), []string{"h", ".security"}, "", "system indexes"},
		{simple("%{h}"), []string{"h", "_all"}, "", "begins with"},
		{simple("%{h}"), nil, "", "is empty"},
	} {
		d, dead := indexed(t, f, api.Env{}, c.props, eventOf(t, "x", c.headers...))
		if d.index != c.index || !strings.Contains(dead, c.dead) {
			t.Errorf("%v with headers %q: index %q, dead letter %q; want %q, %q", c.props, c.headers, d.index, dead, c.index, c.dead)
		}
	}
}

func TestAnIDIsTheSameOnlyForTheSameEventAtTheSamePlace(t *testing.T) {
	f := newFake(t)
	id := func(change func(*api.Batch, *record.Slab), event ...string) string {
		batch := eventOf(t, event[0], event[1:]...)
		if change != nil {
			change(batch, batch.Views[0].Slab)
		}
		d, _ := indexed(t, f, api.Env{}, nil, batch)
		return d.id
	}
	readLater := func(_ *api.Batch, s *record.Slab) { s.SetTime(readTime + 1) }
	unplaced := func(b *api.Batch, _ *record.Slab) { b.Origin, b.First = "", -1 }
	base := id(nil, "x", "a", "1", "b", "2")
	if want := "WO5iBIso9WMbphoHAAAAAAAAAACuwvhUlQ_h67tr"; base != want {
		t.Errorf("id %s, want %s: a changed layout duplicates what is retried across an upgrade", base, want)
	}
	if got := id(nil, "x", "b", "2", "a", "1"); got != base {
		t.Errorf("the order of headers changes the id: %s, %s", got, base)
	}
	if id(nil, "x", "timestamp", "5") != id(readLater, "x", "timestamp", "5") {
		t.Error("a topic's record gets another id when it is fetched again")
	}
	seen := map[string]string{base: "the original"}
	for what, got := range map[string]string{
		"another origin":       id(func(b *api.Batch, _ *record.Slab) { b.Origin = "other/a1/c1" }, "x", "a", "1", "b", "2"),
		"another position":     id(func(b *api.Batch, _ *record.Slab) { b.Places[0] = 1 }, "x", "a", "1", "b", "2"),
		"read at another time": id(readLater, "x", "a", "1", "b", "2"),
		"another body":         id(nil, "y", "a", "1", "b", "2"),
		"other headers":        id(nil, "x", "a", "2", "b", "1"),
		"no position":          id(unplaced, "x"),
		"no position, again":   id(unplaced, "x"),
	} {
		if other, taken := seen[got]; taken {
			t.Errorf("%s has the id of %s", what, other)
		}
		seen[got] = what
	}
}

// The fake fails the test on a line that is not JSON, or on a document that spills into another item.
func FuzzAnEventIsOneItemInItsOwnIndex(f *testing.F) {
	f.Add("{\"a\":\n1}", "h", "\"}}\n{\"delete\":{}}")
	f.Add("\u00a0{}", "\n", "\u2028İ")
	f.Fuzz(func(t *testing.T, body, name, value string) {
		server := newFake(t)
		d, dead := indexed(t, server, api.Env{}, props{"indexName": "app-%{h}"}, eventOf(t, body, name, value, "h", value))
		if _, received := server.stored(); dead == "" && (received != 1 || !json.Valid([]byte(d.source)) || !strings.HasPrefix(d.index, "app-")) {
			t.Errorf("%d items, the last %q", received, d)
		}
	})
}
