//go:build long

package formats

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

func avroOf(text string) schema.Definition { return schema.Definition{Text: text} }
func protoOf(text string) schema.Definition {
	return schema.Definition{Type: schema.Protobuf, Text: text}
}
func jsonOf(text string) schema.Definition { return schema.Definition{Type: schema.JSON, Text: text} }

func mustParse(t testing.TB, d schema.Definition, imports ...schema.Import) schema.Schema {
	t.Helper()
	s, err := ParseNew(d, imports)
	if err != nil {
		t.Fatalf("parse %.2000s: %v", d.Text, err)
	}
	return s
}

func mustSay(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %.500v, want %q in it", got, want)
	}
}

var samples = []struct {
	schema.Definition
	value string
}{
	{avroOf(`{"type":"record","name":"a.R","fields":[{"name":"n","type":"long"},{"name":"f","type":"float"},{"name":"d","type":"double"},
		{"name":"u","type":["null","int","string"]},{"name":"e","type":{"type":"enum","name":"b.E","symbols":["A","B"]}},
		{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},{"name":"x","type":{"type":"fixed","name":"X","size":2}},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"on","type":{"type":"int","logicalType":"date"}},
		{"name":"m","type":{"type":"map","values":{"type":"array","items":"boolean"}}},{"name":"next","type":["null","R"]}]}`),
		`{"n":9007199254740993,"f":0.1,"d":"NaN","u":"é\n[","e":"B","price":-1.28,"x":"AP8=","at":"1969-12-31T23:59:59.5Z","on":"1960-02-29","m":{"k":[true,false],"l":[]},"next":null}`},
	{avroOf(`"bytes"`), `"AP8="`},
	{protoOf(`syntax = "proto3"; package p; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
		import "google/protobuf/struct.proto"; import "confluent/meta.proto"; option java_package = "x"; option go_package = "y";
		message M { reserved 20, 30 to max; uint64 big_id = 1 [(confluent.field_meta) = {tags: ["a", "b"], params: {key: "k", value: "v"}}, json_name = "B"];
		map<int32, N> m = 2; message N { repeated sint32 n = 1; } optional bool b = 5;
		google.protobuf.Timestamp at = 6; google.protobuf.Int64Value w = 7; google.protobuf.Struct any = 8; M next = 9; oneof o { string s = 3; E e = 4; } }
		enum E { A = 0; B = 1 [deprecated = true]; } service S { rpc Get (M) returns (stream M) { option deprecated = true; } }`),
		`{"big_id":18446744073709551615,"m":{"1":{"n":[-1,2]}},"b":null,"at":"2026-01-31T12:00:00Z","w":5,"any":{"a":[1,"x"]},"next":null,"s":null,"e":"B"}`},
	{protoOf(`syntax = "proto2"; message M { required string s = 1 [default = "a\"b"]; optional group G = 2 { optional double d = 1 [default = -inf]; }
		extensions 10 to 20; } extend M { optional bytes x = 10 [default = "\001"]; }`), `{"s":"x","g":{"d":1.5}}`},
	{jsonOf(`{"type":"object","properties":{"a":{"type":"string","pattern":"^(?!x)"},"b":{"oneOf":[{"type":"null"},{"$ref":"#"}]},
		"c":{"allOf":[{"type":"number"},{"exclusiveMaximum":3}]},"d":{"type":"array","items":[{"enum":[1,2]}],"not":{"maxItems":0}}},"required":["a"]}`), `{"a":"y","b":{"a":"z"}}`},
	{avroOf(`[{"type":"record","name":"Created","fields":[]},{"type":"record","name":"Deleted","fields":[]}]`), `{"Deleted":{}}`},
	{avroOf(`"null"`), `null`},
	{avroOf(`{"type":"array","name":"ignored","items":[{"type":"int","logicalType":"time-millis"},{"type":"long","logicalType":"timestamp-micros"},"null",
		{"type":"bytes","logicalType":"big-decimal"},{"type":"string","logicalType":"uuid"},{"type":"fixed","name":"a.U","size":16,"logicalType":"uuid"},
		{"type":"fixed","name":"D","size":12,"logicalType":"duration"},{"type":"fixed","name":"N","size":2,"logicalType":"decimal","precision":4},
		{"type":"map","values":["N","null"]},{"type":"array","items":["null","bytes"]}]}`),
		`[{"int":5},{"long":9223372036854775807},null,{"bytes":"AgEA"},{"string":"x"},{"a.U":"AAAAAAAAAAAAAAAAAAAAAA=="},{"D":"AAAAAAAAAAAAAAAA"},{"N":-9999},{},{"N":1,"null":null},[],["",null]]`},
}

func TestEveryFormOfASchemaReadsItsRecords(t *testing.T) {
	for _, c := range samples {
		s := mustParse(t, c.Definition)
		payload, err := s.Encode(nil, []byte(c.value), "")
		if err != nil {
			t.Fatalf("encode %s: %v", c.value, err)
		}
		descriptor, _ := Render(s, "serialized")
		for _, text := range []string{s.Text(false), s.Text(true), cmp.Or(descriptor, c.Text)} {
			again := mustParse(t, schema.Definition{Type: c.Type, Text: text})
			if got, err := again.Decode(payload); err != nil || string(got) != c.value {
				t.Errorf("decoded %s (%v), want %s", got, err, c.value)
			}
			if why := append(again.Reads(s), s.Reads(again)...); len(why) > 0 || again.Text(true) != s.Text(true) {
				t.Errorf("%s\ndiffers (%q) from\n%s", again.Text(true), why, s.Text(true))
			}
		}
	}
}

// Stored schemas may have these. regexp2/v2 reads the escapes as letters, or refuses the pattern.
func TestAPatternWithALookaheadKeepsItsEscapes(t *testing.T) {
	s := mustParse(t, jsonOf(`{"type":"string","pattern":"\\A(?!x)\\p{L}\\-\\z"}`))
	for text, matches := range map[string]bool{`"é-"`: true, `"x-"`: false, `"Ap{L}-z"`: false} {
		if _, err := s.Encode(nil, []byte(text), ""); (err == nil) != matches {
			t.Errorf("%s: got %v, want a match: %v", text, err, matches)
		}
	}
}

func TestAvroThatOnlyOlderRegistriesTookIsRead(t *testing.T) {
	d := avroOf(`{"type":"record","name":"a-b.R","fields":[{"name":"s","type":"string","default":null,"aliases":["s"]},
		{"name":"d","type":{"type":"bytes","logicalType":"decimal"},"default":"\u00ff"},{"name":"m","type":"x.M","default":{}}]}`)
	imports := []schema.Import{{Name: "x.M", Text: `{"type":"record","name":"M","namespace":"x","fields":[{"name":"n","type":["int","M"],"default":7}]}`}}
	if _, err := ParseNew(d, imports); err == nil {
		t.Error("it is accepted as a new schema")
	}
	s, err := Parse(d, imports)
	if err != nil {
		t.Fatal(err)
	}
	if payload, err := s.Encode(nil, []byte(`{"s":"x"}`), ""); string(payload) != "\x02x\x02\xff\x00\x0e" {
		t.Errorf("encoded %q (%v)", payload, err)
	} else if got, err := s.Decode(payload); string(got) != `{"s":"x","d":"/w==","m":{"n":7}}` {
		t.Errorf("decoded %s (%v)", got, err)
	}
}

// Debezium describes PostgreSQL's numeric(5,-2) like this, and Java ignores the logical type.
func TestAnInvalidDecimalIsBytes(t *testing.T) {
	got, err := mustParse(t, avroOf(`{"type":"bytes","logicalType":"decimal","precision":5,"scale":2046}`)).Decode([]byte{1})
	if string(got) != `"AQ=="` {
		t.Errorf("decoded %s (%v)", got, err)
	}
}

func TestEncodingAvroNeverDropsOrRounds(t *testing.T) {
	s := mustParse(t, samples[0].Definition)
	for _, c := range [][3]string{{`"next"`, `"nxet"`, `no field "nxet"`}, {"1.28", "1.285", "field price"}, {"1.28", "1e7", "field price"}, {"59.5Z", "59.5001Z", "field at"}} {
		_, err := s.Encode(nil, []byte(strings.Replace(samples[0].value, c[0], c[1], 1)), "")
		mustSay(t, err, c[2])
	}
}

// doublingDefaults is a record whose default has 2^levels values.
func doublingDefaults(levels int) string {
	text := `{"type":"record","name":"R0","fields":[{"name":"a","type":"string","default":"` + strings.Repeat("x", 1000) + `"}]}`
	for i := range levels {
		text = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s,"default":{}},{"name":"b","type":"R%d","default":{}}]}`, i+1, text, i)
	}
	return text
}

func TestAllBuiltInImportsLink(t *testing.T) {
	for name := range builtinTypes {
		mustParse(t, protoOf(fmt.Sprintf(`syntax = "proto3"; import %q;`, name)))
	}
}

func TestMessageIndexesDoNotCountMaps(t *testing.T) {
	s := mustParse(t, samples[2].Definition)
	payload, err := s.Encode(nil, []byte(`{}`), "M.N")
	if err != nil || string(payload) != "\x04\x00\x00" || s.RecordName(payload) != "p.M.N" {
		t.Errorf("got %x (%v), which is %q", payload, err, s.RecordName(payload))
	}
}

func TestBadSchemasAreRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "there")
	if err := os.WriteFile(file, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a $ref was fetched") }))
	defer server.Close()
	for want, all := range map[string][]schema.Definition{
		"never opened":  {jsonOf(`{"$ref":"file://` + file + `"}`), jsonOf(`{"$ref":"` + server.URL + `"}`), jsonOf(`{"$schema":"` + server.URL + `"}`)},
		"neither built": {protoOf(`import "` + file + `";`)},
		"levels deep":   {avroOf(strings.Repeat("[", 200) + strings.Repeat("]", 200)), protoOf("option (a) = " + strings.Repeat("{a:", 200))},
		"larger than":   {avroOf(strings.Repeat(" ", schema.MaxBytes) + `"int"`)},
		"its default":   {avroOf(doublingDefaults(16))},
		"defined twice": {avroOf(`[{"type":"fixed","name":"F","size":1},{"type":"array","items":{"type":"fixed","name":"F","size":2}}]`)},
		"many digits":   {jsonOf(`{"maximum":1e999999}`)},
		"map_entry":     {protoOf(`message M { repeated E e = 1; message E { option map_entry = true; } }`)},
	} {
		for _, d := range all {
			_, err := ParseNew(d, nil)
			mustSay(t, err, want)
		}
	}
	_, err := ParseNew(protoOf(`import "a";`), []schema.Import{{Name: "a", Text: `import "a";`}})
	mustSay(t, err, "cycle")
}

func TestSmallRecordsCannotCostMuch(t *testing.T) {
	for _, c := range []struct {
		schema.Definition
		payload string
		want    error
	}{
		{avroOf(`{"type":"array","items":"null"}`), string(binary.AppendVarint(nil, 1<<60)), datum.ErrTooMany},
		{avroOf(`{"type":"array","items":{"type":"array","items":"null"}}`), strings.Repeat("\x02\x80\x40\x00", 1000) + "\x00", datum.ErrTooMany},
		{avroOf(`"string"`), string(binary.AppendVarint(nil, 1<<60)), datum.ErrMalformed},
		{avroOf(`{"type":"record","name":"R","fields":[{"name":"r","type":["null","R"]}]}`), strings.Repeat("\x02", 1000), errTooDeep},
		{protoOf(`message M { repeated M m = 1; }`), "\x00" + strings.Repeat("\x0a\x00", datum.MaxValues+1), datum.ErrTooMany},
		{protoOf(`message M {}`), "\x02\x08", errIndexes},
		{jsonOf(`{"items":{"allOf":[{"$ref":"#"},{"$ref":"#"}]}}`), strings.Repeat("[", 40) + strings.Repeat("]", 40), errTooComplex},
	} {
		mustSay(t, mustParse(t, c.Definition).Validate([]byte(c.payload)), c.want.Error())
	}
}

func TestAnIncompatibilityNamesItsField(t *testing.T) {
	for _, c := range []struct {
		schema.Definition
		writer, reader, want string
	}{
		{samples[0].Definition, `"A","B"`, `"A"`, "field e: the reader's enum E has neither the symbol B"},
		{samples[2].Definition, "sint32", "string", "field M.N.n: sint32 cannot be read as string"},
		{samples[4].Definition, `Maximum":3`, `Maximum":2`, "field c: "},
		{samples[4].Definition, `["a"]`, `["a","d"]`, "field d: the reader requires it"},
	} {
		reader := mustParse(t, schema.Definition{Type: c.Type, Text: strings.Replace(c.Text, c.writer, c.reader, 1)})
		mustSay(t, reader.Reads(mustParse(t, c.Definition)), c.want)
	}
}

func TestOnlyNotFoundIsTheRecordsFault(t *testing.T) {
	for answer, wantRetry := range map[string]bool{
		`404{"error_code":40403,"message":"m"}`: false, `404{"error_code":404,"message":"m"}`: true,
		`403{"error_code":40301,"message":"m"}`: true, `502`: true, `200<html>`: true, `200{}`: true,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			status, _ := strconv.Atoi(answer[:3])
			w.WriteHeader(status)
			_, _ = io.WriteString(w, answer[3:])
		}))
		client, err := schema.NewClient(strings.Replace(server.URL, "//", "//me:hush@", 1), "")
		if err == nil {
			_, err = schema.NewDecoder(client, Parse).JSON(t.Context(), schema.AppendID(nil, 1), nil)
		}
		if server.Close(); err == nil || schema.Retryable(err) != wantRetry || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: got %v, want a retry: %v", answer, err, wantRetry)
		}
	}
}

func TestADecoderFollowsAReplacedRegistryAndOutlastsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text string // "" is an outage
		d := schema.NewDecoder(&schema.Client{Send: func(context.Context, string, string, []byte) ([]byte, error) { return json.Marshal(avroOf(text)) }}, Parse)
		for _, step := range [][2]string{{`"int"`, "0"}, {"", "0"}, {`"boolean"`, "false"}} {
			text = step[0]
			if got, err := d.JSON(t.Context(), append(schema.AppendID(nil, 1), 0), nil); string(got) != step[1] {
				t.Errorf("with %s: got %s (%v), want %s", text, got, err, step[1])
			}
			time.Sleep(time.Minute)
		}
	})
}

func FuzzASchemaAndItsRecord(f *testing.F) {
	for _, c := range samples {
		payload, _ := mustParse(f, c.Definition).Encode(nil, []byte(c.value), "")
		f.Add(c.Type, c.Text, payload, c.value)
	}
	f.Fuzz(func(t *testing.T, format, text string, payload []byte, value string) {
		s, err := Parse(schema.Definition{Type: format, Text: text}, nil)
		if err != nil {
			return
		}
		s.Text(true)
		s.Reads(s)
		_, _ = s.Encode(nil, []byte(value), "")
		if decoded, err := s.Decode(payload); err == nil && !json.Valid(decoded) {
			t.Errorf("not JSON: %s", decoded)
		}
	})
}

func BenchmarkAvroToJSON(b *testing.B) {
	s := mustParse(b, samples[0].Definition)
	payload, err := s.Encode(nil, []byte(samples[0].value), "")
	for b.Loop() {
		if err != nil {
			b.Fatal(err)
		}
		_, err = s.Decode(payload)
	}
}

// Elasticsearch maps a field by its first value.
func TestAWholeDoubleIsDecodedAsAFraction(t *testing.T) {
	s := mustParse(t, avroOf(`"double"`))
	if got, err := s.Decode([]byte{0, 0, 0, 0, 0, 0, 0x24, 0x40}); err != nil || string(got) != "10.0" {
		t.Errorf("got %s (%v), want 10.0", got, err)
	}
}
