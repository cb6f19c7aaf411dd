//go:build long

package format

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/load/measure"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/internal/schema/schematest"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func parquetWith(t testing.TB, d *schema.Decoder, settings map[string]string) *Parquet {
	t.Helper()
	p, err := NewParquet(topologies.SettingsOf(kinds.Serializer, "parquet", settings))
	if err != nil {
		t.Fatal(err)
	}
	env := api.Env{Internal: private.Env{Schemas: d}, Counters: new(api.Counters)}
	p.Attach(env)
	if err := p.OpenLake(env, "/lake/%{topic}/part=%Y/file"); err != nil {
		t.Fatal(err)
	}
	return p
}

// slabOfRecords has the key k for each body.
func slabOfRecords(t testing.TB, bodies ...[]byte) *record.Slab {
	slab := record.NewSlab(0)
	t.Cleanup(slab.Release)
	for i, body := range bodies {
		slab.Append(body)
		slab.SetHeader(i, "key", []byte("k"))
	}
	return slab
}

// landed makes a Parquet file as the hdfs sink does.
func landed(t testing.TB, p *Parquet, slab *record.Slab) []byte {
	t.Helper()
	return landedBy(t, p, slab, nil)
}

func landedBy(t testing.TB, p *Parquet, slab *record.Slab, fields *typed.Fields) []byte {
	t.Helper()
	s := p.New()
	file := s.Begin(nil)
	for i := range slab.Len() {
		var err error
		if p.Evolves() {
			err = p.Load(slab, i)
		}
		if fields != nil {
			_, values := p.Loaded()
			if fields.Use(values); fields.Value("body.country") == nil {
				t.Fatal("the row has no country")
			}
		}
		if err == nil {
			file, err = s.Append(file, slab, i)
		}
		if err != nil {
			t.Fatalf("append %q: %v", slab.Body(i), err)
		}
	}
	var out bytes.Buffer
	file = s.End(file)
	if _, err := Convert(&out, bytes.NewReader(file), int64(len(file)), 0); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func mustHaveColumns(t *testing.T, file []byte, want map[string]string) {
	t.Helper()
	got := parquettest.Read(t, file).Columns
	for name, values := range want {
		if c := got[name]; c == nil || strings.Join(c.Strings(), "|") != values {
			t.Errorf("column %s of %v is %v, want %q", name, slices.Sorted(maps.Keys(got)), c, values)
		}
	}
}

func TestEverySchemaHasColumns(t *testing.T) {
	for _, c := range []struct {
		format, text, value string
		want                map[string]string
	}{
		{schema.Avro, `"string"`, `"x"`, map[string]string{"value": "x", "_key": "k"}},
		{schema.Avro, `{"type":"record","name":"R","fields":[{"name":"a-b","type":["int","string"]},{"name":"n","type":"null"},{"name":"r","type":["R","null"]}]}`,
			`{"a-b":"x","r":{"a-b":1}}`, map[string]string{"a-b": `"x"`, "r": `{"a-b":1,"n":null,"r":null}`}},
		{schema.Protobuf, `syntax = "proto3"; import "google/protobuf/timestamp.proto"; enum E { A = 0; }
			message M { map<int32, string> m = 1; repeated E e = 2; uint64 u = 3; google.protobuf.Timestamp at = 4; double d = 5; }`,
			`{"m":{"1":"x"},"e":["A",7],"u":"18446744073709551615","at":"1970-01-01T00:00:00.000001Z","d":"NaN"}`,
			map[string]string{"m.key_value.value": "x", "e.list.element": "A|7", "u": "\x00" + strings.Repeat("\xff", 8), "at": "\x01\x00\x00\x00\x00\x00\x00\x00"}},
		{schema.JSON, `{"properties":{"a b.c":{"oneOf":[{"type":"null"},{"type":"string"}]},"any":{},"l":{"type":"array","items":{"properties":{"s":{"enum":["x"]}}}}}}`,
			`{"a b.c":"x","any":[1],"l":[{"s":"x","new":2}]}`, map[string]string{"a b.c": "x", "any": "[1]", "l.list.element.s": "x", "_unknown": `{"l.0.new":2}`}},
	} {
		d := schematest.Decoder("", schema.Definition{Type: c.format, Text: c.text})
		p := parquetWith(t, d, map[string]string{"input": "registry", "recordColumns": "key", "unknownFields": "keep"})
		mustHaveColumns(t, landed(t, p, slabOfRecords(t, schematest.Record(t, d, 1, c.value))), c.want)
	}
}

func TestAnInferredSchemaTakesItsSampleAndCountsWhatIsNew(t *testing.T) {
	var sample formats.Sample
	bodies := [][]byte{[]byte(`{"user-id":"a","mixed":1,"n":1,"at":"2026-01-31T12:00:00Z","o":{}}`), []byte(`{"mixed":"x","n":1.5,"l":[null,{"b":true}]}`)}
	for _, body := range bodies {
		if err := sample.Add(body); err != nil {
			t.Fatal(err)
		}
	}
	d, err := sample.Schema("R")
	if err != nil {
		t.Fatal(err)
	}
	p := parquetWith(t, nil, map[string]string{"schema": d.Text, "unknownFields": "keep", "tombstones": "row", "recordColumns": "key"})
	mustHaveColumns(t, landed(t, p, slabOfRecords(t, append(bodies, []byte(`{"x":[1],"y":2}`), nil)...)),
		map[string]string{"value.user_id": "a|||", "value.mixed": `1|"x"||`, "_unknown": `||{"x":[1],"y":2}|`, "_key": "k|k|k|k"})
	if got := p.counters.UnknownFields.Load(); got != 2 {
		t.Errorf("%d unknown fields are counted, want 2", got)
	}
}

// A sink finds the records of a lost upload by this name, also after an upgrade.
func TestATableKeepsItsName(t *testing.T) {
	d := schematest.Decoder("", schema.Definition{Text: `"string"`})
	p, slab := parquetWith(t, d, map[string]string{"input": "registry"}), slabOfRecords(t, schematest.Record(t, d, 1, `""`))
	slab.SetHeader(0, "topic", []byte("orders"))
	if err := p.Load(slab, 0); err != nil {
		t.Fatal(err)
	}
	if name, _ := p.Loaded(); name != "table/part/orders/" {
		t.Errorf("the name is %s; if that is meant, raise tableNameVersion and migrate the state", name)
	}
}

// BenchmarkTypedToParquet goes from records of about 200 bytes with a schema id to a zstd file, in
// memory. The formats take turns, so that their ratios hold on a busy machine.
func BenchmarkTypedToParquet(b *testing.B) {
	d := schematest.Decoder("", schema.Definition{Text: `{"type":"record","name":"R","fields":[{"name":"id","type":"long"},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"user","type":"string"},{"name":"country","type":"string"},
		{"name":"price","type":"double"},{"name":"count","type":"int"},{"name":"url","type":"string"},{"name":"note","type":["null","string"]}]}`},
		schema.Definition{Type: schema.Protobuf, Text: `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message R { int64 id = 1;
		google.protobuf.Timestamp at = 2; string user = 3; string country = 4; double price = 5; int32 count = 6; string url = 7; optional string note = 8; }`},
		schema.Definition{Type: schema.JSON, Text: `{"properties":{"id":{"type":"integer"},"at":{"type":"string"},"user":{"type":"string"},"country":{"type":"string"},
		"price":{"type":"number"},"count":{"type":"integer"},"url":{"type":"string"},"note":{"type":"string"}}}`})
	const records = 50_000
	type run struct {
		name   string
		id     int
		fields *typed.Fields
		p      *Parquet
		slab   *record.Slab
		cpu    time.Duration
	}
	runs := []*run{{name: "avro", id: 1}, {name: "avro+field", id: 1, fields: typed.NewFields("%{body.country}")}, {name: "protobuf", id: 2}, {name: "json", id: 3}}
	for _, r := range runs {
		var bodies [][]byte
		for i := range records {
			sum := sha256.Sum256(fmt.Append(nil, i))
			bodies = append(bodies, schematest.Record(b, d, r.id, fmt.Sprintf(`{"id":%d,"at":%q,"user":"%x","country":"c%d","price":%d.5,"count":%d,`+
				`"url":"https://shop.example.com/catalogue/items/%x","note":"deliver to the side entrance after %d o'clock, and ring the bell of flat %d twice"}`,
				i, time.UnixMilli(1_800_000_000_000+int64(i)).UTC().Format(time.RFC3339Nano), sum[:16], i%40, sum[16], i%9, sum[20:28], i%12, i%997)))
		}
		r.p, r.slab = parquetWith(b, d, map[string]string{"input": "registry"}), slabOfRecords(b, bodies...)
	}
	for b.Loop() {
		for _, r := range runs {
			began := measure.OwnCPU()
			landedBy(b, r.p, r.slab, r.fields)
			r.cpu += measure.OwnCPU() - began
		}
	}
	b.ReportMetric(float64(b.N*records)/runs[0].cpu.Seconds(), "avro-records/CPU-s")
	for _, r := range runs[1:] {
		b.ReportMetric(runs[0].cpu.Seconds()/r.cpu.Seconds(), r.name+"/avro")
	}
}

func TestMembersThatAGivenSchemaLacksAreKeptByDefault(t *testing.T) {
	for field, column := range map[string]string{"a": "_unknown", "_unknown": "_unknown_2"} {
		p := parquetWith(t, nil, map[string]string{"schema": `{"type":"record","name":"R","fields":[{"name":"` + field + `","type":"string"}]}`})
		slab := slabOfRecords(t, []byte(`{"`+field+`":"1","x":[1]}`), []byte(`{"`+field+`":"2"}`))
		mustHaveColumns(t, landed(t, p, slab), map[string]string{field: "1|2", column: `{"x":[1]}|`})
		if err := p.Load(slabOfRecords(t, []byte(`{"`+field+`":3}`)), 0); err == nil {
			t.Errorf("a number in the string %s is not refused", field)
		}
	}
}
