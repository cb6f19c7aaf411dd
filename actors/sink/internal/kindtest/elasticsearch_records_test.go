//go:build long

package kindtest_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/schematest"
)

func TestEachBinaryKeyHasADocumentOfItsOwn(t *testing.T) {
	f, keys := newFake(t), []string{"\xff", "0xff", "\x000xff", "\x00\x00\x00\x00\x00\x00\x00\xc8", "\x00\x00\x00\x00\x01\x31\x2d\x00"}
	batch := batchOf(t, slices.Repeat([]string{"{}"}, len(keys))...)
	for i, key := range keys {
		batch.Views[0].Slab.SetHeader(i, "key", []byte(key))
	}
	s := newSink(t, f.URL, props{"serializer": "body", "documentId": "key", "indexNameBuilder": "simple"})
	s.mustDeliver(batch)
	if docs, _ := f.stored(); len(docs) != len(keys) || !slices.Contains(docs, document{"index", "flume", "\x000x00000000000000c8", "{}"}) {
		t.Errorf("the index has %q, and the dead letters are %q", docs, s.dead)
	}
}

func TestAnIndexEndsWithTheLastValueOfEachKey(t *testing.T) {
	d := schematest.Decoder("", schema.Definition{Type: schema.Protobuf, Text: "message M { optional int64 n = 1; }"})
	f, settings := newFake(t), props{"serializer": "body", "documentId": "key", "tombstones": "delete", "indexNameBuilder": "simple"}
	batch := batchOf(t, `{"n":"old"}`, string(schematest.Record(t, d, 1, `{"n":2}`)), "{\n}", "", "", "[{}]", "{}")
	for i, key := range []string{"a\"\n", "a\"\n", "b", "b", "never", "c"} {
		batch.Views[0].Slab.SetHeader(i, "key", []byte(key))
	}
	down := &schema.Client{Send: func(context.Context, string, string, []byte) ([]byte, error) { return nil, schema.ErrUnavailable }}
	s, err := tryNewSink(t, api.Env{Internal: private.Env{Schemas: schema.NewDecoder(down, nil)}}, f.URL, settings)
	if err != nil {
		t.Fatal(err)
	}
	s.mustFail(batch, "registry is unavailable")

	s, err = tryNewSink(t, api.Env{Internal: private.Env{Schemas: d}}, f.URL, settings)
	if err != nil {
		t.Fatal(err)
	}
	f.set(rules{item: func(d document) (int, string, string) {
		if strings.Contains(d.source, "old") {
			return 429, "busy", "busy"
		}
		return 0, "", ""
	}})
	s.mustFail(batch, "busy")
	f.set(rules{})
	s.mustDeliver(batch)
	if docs, _ := f.stored(); !slices.Equal(docs, []document{{"index", "flume", "a\"\n", `{"n":2}`}}) || len(s.dead) != 2 {
		t.Errorf("the index has %q, and the dead letters are %q", docs, s.dead)
	}
	mustContain(t, s.dead, "not a JSON object", "key has 0 bytes")
}
