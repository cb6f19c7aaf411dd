//go:build long

package formats

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/schema"
)

func decodedOrError(s schema.Schema, payload string) string {
	text, err := s.Decode([]byte(payload))
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func TestAMessageIsNeverReadAsItsNeighbour(t *testing.T) {
	const (
		nested  = `message Paid { optional int32 paid = 1; } message Refund { optional int32 refund = 1; } message Note { optional string note = 1; }`
		implied = `message O { map<string, string> tags = 1; ` + nested + `}`
		written = `message O { repeated TagsEntry tags = 1; message TagsEntry { option map_entry = true; optional string key = 1; optional string value = 2; } ` + nested + `}`
		grouped = `message O { optional group G = 1 { optional double g = 1; } ` + nested + `}`
		five    = "\x08\x05"
	)
	for _, c := range [][3]string{
		{implied, "\x04\x00\x00" + five, `{"paid":5}`},
		{implied, "\x04\x00\x02" + five, "may be a O.Paid or a O.Refund"},
		{implied, "\x04\x00\x04" + five, `{"refund":5}`},
		{implied, "\x04\x00\x04\x0a\x01x", `{"note":"x"}`},
		{implied, "\x04\x00\x06\x0a\x01x", `{"note":"x"}`},
		{implied, "\x04\x00\x08" + five, errIndexes.Error()},
		{written, "\x04\x00\x02" + five, `{"paid":5}`},
		{written, "\x04\x00\x00" + five, `{"paid":5}`},
		{written, "\x02\x00\x02" + five, `{"refund":5}`}, // unsigned
		{grouped, "\x04\x00\x00" + five, `{"paid":5}`},
		{grouped, "\x04\x00\x02" + five, "ambiguous"},
		{nested, "\x01\x01" + five, `{"refund":5}`},
		{nested, five, "no message indexes"},
		{nested, "\x0a\x01x", `{"note":"x"}`},
		{nested, "\x10\x01", errIndexes.Error()},
		{`message M { optional int32 n = 1; optional P p = 2; } message P { optional int32 q = 1; }`, five, `{"n":5,"p":null}`},
		{`message M { optional int32 n = 1; }`, "", `{"n":null}`},
		{`import public "nested";`, "\x02\x02" + five, `{"refund":5}`},
	} {
		mustSay(t, decodedOrError(mustParse(t, protoOf(c[0]), schema.Import{Name: "nested", Text: nested}), c[1]), c[2])
	}
	for _, text := range []string{implied, written, grouped} {
		s := mustParse(t, protoOf(text))
		for _, name := range []string{"O", "O.Paid", "O.Refund", "O.Note"} {
			if payload, err := s.Encode(nil, []byte("{}"), name); s.RecordName(payload) != name {
				t.Errorf("%s is written as %x (%v), which is read as %q", name, payload, err, s.RecordName(payload))
			}
		}
	}
}

func TestWhatJavaAcceptsIsRead(t *testing.T) {
	record := func(fields string) schema.Definition {
		return avroOf(`{"type":"record","name":"Café","namespace":"é.ü","fields":[` + fields + `]}`)
	}
	proto3 := func(text string) schema.Definition { return protoOf(`syntax = "proto3"; ` + text) }
	properties := func(more string) schema.Definition {
		return jsonOf(`{"type":"object","properties":{"n":{"type":"integer"},` + more + `}}`)
	}
	const m = ` message M { int32 n = 1; }`
	for _, c := range []struct {
		schema.Definition
		asNew bool
	}{
		{record(`/* a " */ {"name":"n", // b` + "\n" + `"type":"int","doc":"http://x /* NaN"}`), true},
		{record(`{"name":"n","aliases":["größe"],"type":["int",{"type":"enum","name":"É","aliases":["È"],"symbols":["é"]}]},{"name":"名","type":"null"}`), true},
		{record(`{"name":"n","type":["int",{"type":"record","name":"D","fields":[{"name":"d","type":"double","default":NaN}]}]}`), true},
		{record(`{"name":"n","type":["int",{"type":"enum","name":"E","symbols":["a b","1"],"default":"x"}]},{"name":"a-b.c","type":"null"}`), false},
		{record(`{"name":"n","type":["int",{"type":"array","items":"F"},{"type":"fixed","name":"F","size":1,"logicalType":1}]}`), false},
		{record(`{"name":"n","type":["int",{"type":"enum","name":"E","symbols":[],"aliases":["a-b"]},{"type":"fixed","name":"1","size":0}]}`), false},
		{avroOf("\ufeff" + record(`{"name":"n","type":"int"}`).Text + "};"), false},
		{proto3(`option (a.b).c = {[x.y]: 1}; message M { option (m) = "é"; int32 n = 1 [(confluent.field_meta) = {params: [{key: "k"}]}, odd = 1]; }`), true},
		{proto3(`import "google/type/date.proto"; import "google/type/date.proto";` + m), true},
		{proto3(`enum A { UNKNOWN = 0; } enum B { UNKNOWN = 0; M = 1; }` + m), true},
		{proto3(`import "validate/validate.proto"; message M { int32 n = 1 [(validate.rules).int32.gt = 0]; }`), false},
		{proto3(`enum A { X = 1; Y = 1; } service S { rpc Get (No) returns (No); } message M { reserved 1; reserved "n"; int32 n = 1; }`), false},
		{protoOf(m), false},
		{properties(`"a":{"$id":"/u","definitions":{"d":{}},"items":{"$ref":"#/definitions/d"}},"b":{"$id":"/u","definitions":{"d":{}},"items":{"$ref":"#/definitions/d"}}`), true},
		{properties(`"a":{"$id":"#u"},"b":{"$id":"#u"},"c":{"$id":"urn:x","items":{"$id":"urn:x"}},"d":{"$id":"urn:x"},"e":{"$id":"a b%"}`), true},
		{jsonOf(`{"$schema":"http://json-schema.org/draft-04/schema#","required":[],"properties":{"n":{"id":"x","type":"integer"},"id":{"id":"x"}}}`), true},
		{properties(`"a":{"minimum":1,"exclusiveMinimum":true,"description":null,"examples":1,"required":["x","x"],"enum":[1,1]} // c` + "\n"), true},
		{properties(`"a":{"required":true,"type":"any","pattern":"\\p{javaLowerCase}++[","maxLength":"3"}`), false},
		{properties(`"a":{"$ref":"elsewhere.json"},"b":{"$ref":"#/none"}`), false},
	} {
		s, err := Parse(c.Definition, nil)
		if _, asNew := ParseNew(c.Definition, nil); err != nil || (asNew == nil) != c.asNew {
			t.Errorf("%s: got %v, and as a new schema %v", c.Text, err, asNew)
			continue
		}
		payload := map[string]string{schema.Avro: "\x0e", schema.Protobuf: "\x00\x08\x07", schema.JSON: `{"n":7}`}[c.Format()]
		if strings.Contains(c.Text, `["int"`) {
			payload = "\x00\x0e"
		}
		mustSay(t, decodedOrError(s, payload), `{"n":7`)
		if j, ok := s.(*jsonSchema); ok && (j.root.Properties["n"] == nil || (s.Validate([]byte(payload)) == nil) != c.asNew || s.Validate([]byte(`{"n":""}`)) == nil) {
			t.Errorf("%s has lost its properties or its checks", c.Text)
		}
		for _, normalize := range []bool{false, true} {
			if _, err := parse(schema.Definition{Type: c.Type, Text: s.Text(normalize)}, nil, c.asNew); err != nil {
				t.Errorf("reprinted as %s: %v", s.Text(normalize), err)
			}
		}
	}
	s := mustParse(t, protoOf(`enum A { X = 0; } enum B { Y = 0; X = 1; } message M { optional B b = 1 [default = X]; optional B c = 2; }`))
	payload, _ := s.Encode(nil, []byte(`{"c":"X"}`), "")
	mustSay(t, decodedOrError(s, string(payload)), `{"b":"X","c":"X"}`)
}

func TestParsedBytesCoverTheHeap(t *testing.T) {
	many := func(format, separator string) string {
		var parts []string
		for i := range 500 {
			parts = append(parts, fmt.Sprintf(format, i+1))
		}
		return strings.Join(parts, separator)
	}
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	wide := protoOf(`syntax = "proto3"; message M {` + many(`int32 f%d = %[1]d;`, "") + `}`)
	descriptor, _ := Render(mustParse(t, wide), "serialized")
	for _, d := range []schema.Definition{
		samples[0].Definition, samples[2].Definition, samples[4].Definition, wide, protoOf(descriptor),
		protoOf(`message M {` + many(`map<int32,M> f%d = %[1]d;`, "") + `}`), protoOf(many(`message M%d {}`, "")),
		avroOf(`{"type":"record","name":"R","fields":[` + many(`{"name":"f%d","type":"int"}`, ",") + `]}`),
		avroOf(`{"type":"record","name":"R","fields":[` + many(`{"name":"f%d","type":["null","string"],"default":null}`, ",") + `]}`),
		jsonOf(`{"properties":{` + many(`"f%d":{"type":"string"}`, ",") + `}}`), jsonOf(`{"properties":{` + many(`"f%d":true`, ",") + `}}`),
		jsonOf(`{"properties":{` + many(`"f%d":{"pattern":"^%[1]d[a-z]{1,20}$"}`, ",") + `}}`),
	} {
		var kept [4]schema.Schema
		mustParse(t, d)
		before := heap()
		for i := range kept {
			kept[i] = mustParse(t, d)
			_, _ = kept[i].Read(nil, []byte{0}) // for what is built on first use
		}
		measured, counted := (heap()-before)/int64(len(kept)), schema.ParsedBytes(d, nil)
		if with, ok := kept[0].(schema.WithPatterns); ok {
			counted += with.PatternBytes()
		}
		if t.Logf("%.70q of %d bytes takes %d, and counts as %d", d.Text, len(d.Text), measured, counted); measured > counted || counted > 6*measured {
			t.Error("want it to count as 1 to 6 times what it takes")
		}
		runtime.KeepAlive(kept)
	}
}
