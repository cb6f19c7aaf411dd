package parquet_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
)

func recordOf(fields string) string { return `{"type":"record","name":"R","fields":[` + fields + `]}` }
func oneField(typ string) string    { return recordOf(`{"name":"v","type":` + typ + `}`) }

func mustParse(t testing.TB, text string) *parquet.Schema {
	t.Helper()
	schema, err := parquet.ParseSchema(text)
	if err != nil {
		t.Fatalf("schema %s: %v", text, err)
	}
	return schema
}

// fileOf writes JSON bodies and reads the file back.
func fileOf(t testing.TB, schemaText string, codec parquet.Codec, rowGroupBytes int64, bodies ...string) parquettest.File {
	t.Helper()
	schema := mustParse(t, schemaText)
	var out bytes.Buffer
	w, encoder := parquet.NewWriter(&out, schema, codec, rowGroupBytes), newEncoder(t, schemaText)
	for _, body := range bodies {
		row, err := encoder.AppendJSON(nil, []byte(body))
		if err == nil {
			err = w.WriteRows(row)
		}
		if err != nil {
			t.Fatalf("write %s with schema %s: %v", body, schemaText, err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return parquettest.Read(t, out.Bytes())
}

func le32(v int32) string { return string(binary.LittleEndian.AppendUint32(nil, uint32(v))) }
func le64(v int64) string { return string(binary.LittleEndian.AppendUint64(nil, uint64(v))) }

// shape is a random type, which can draw values and say what their columns must hold.
type shape struct {
	typ      string
	nullable bool
	children []*shape
}

func drawShape(t *rapid.T, depth int) *shape {
	types := []string{"long", "string", "boolean", "record", "array", "map"}
	if depth == 0 {
		types = types[:3]
	}
	s := &shape{typ: rapid.SampledFrom(types).Draw(t, "type"), nullable: rapid.Bool().Draw(t, "nullable")}
	count := map[string]int{"record": rapid.IntRange(1, 3).Draw(t, "fields"), "array": 1, "map": 1}[s.typ]
	for range count {
		s.children = append(s.children, drawShape(t, depth-1))
	}
	return s
}

func (s *shape) schema(name string) string {
	text := strconv.Quote(s.typ)
	switch s.typ {
	case "record":
		var fields []string
		for i, c := range s.children {
			fields = append(fields, fmt.Sprintf(`{"name":"f%d","type":%s}`, i, c.schema(name+strconv.Itoa(i))))
		}
		text = `{"type":"record","name":"` + name + `","fields":[` + strings.Join(fields, ",") + `]}`
	case "array":
		text = `{"type":"array","items":` + s.children[0].schema(name) + `}`
	case "map":
		text = `{"type":"map","values":` + s.children[0].schema(name) + `}`
	}
	switch {
	case !s.nullable:
		return text
	case len(name)%2 == 0:
		return `["null",` + text + `]`
	}
	return `[` + text + `,"null"]`
}

type columns map[string][]parquettest.Entry

// draw returns a value, and adds to want what the Dremel paper says of it.
func (s *shape) draw(t *rapid.T, want columns, path string, rep, def, depth int) any {
	if s.nullable {
		if rapid.Bool().Draw(t, "null") {
			s.absent(want, path, rep, def)
			return nil
		}
		def++
	}
	leaf := func(v any, plain string) any {
		want[path] = append(want[path], parquettest.Entry{Rep: rep, Def: def, Value: plain})
		return v
	}
	switch s.typ {
	case "long":
		v := rapid.Int64().Draw(t, "long")
		return leaf(v, le64(v))
	case "string":
		v := rapid.OneOf(rapid.Just(`same "]}\`), rapid.String()).Draw(t, "string")
		return leaf(v, v)
	case "boolean":
		v := rapid.IntRange(0, 1).Draw(t, "boolean")
		return leaf(v == 1, string([]byte{byte(v)}))
	}
	object, items := map[string]any{}, []any{}
	if s.typ == "record" {
		for i, c := range s.children {
			object["f"+strconv.Itoa(i)] = c.draw(t, want, path+".f"+strconv.Itoa(i), rep, def, depth)
		}
		return object
	}
	count := rapid.IntRange(0, 3).Draw(t, "items")
	if count == 0 {
		s.absent(want, path, rep, def)
	}
	for i := range count {
		if s.typ == "array" {
			items = append(items, s.children[0].draw(t, want, path+".list.element", rep, def+1, depth+1))
		} else {
			key := strconv.Itoa(i)
			want[path+".key_value.key"] = append(want[path+".key_value.key"], parquettest.Entry{Rep: rep, Def: def + 1, Value: key})
			object[key] = s.children[0].draw(t, want, path+".key_value.value", rep, def+1, depth+1)
		}
		rep = depth + 1
	}
	if s.typ == "array" {
		return items
	}
	return object
}

func (s *shape) absent(want columns, path string, rep, def int) {
	switch s.typ {
	case "record":
		for i, c := range s.children {
			c.absent(want, path+".f"+strconv.Itoa(i), rep, def)
		}
	case "array":
		s.children[0].absent(want, path+".list.element", rep, def)
	case "map":
		new(shape).absent(want, path+".key_value.key", rep, def)
		s.children[0].absent(want, path+".key_value.value", rep, def)
	default:
		want[path] = append(want[path], parquettest.Entry{Rep: rep, Def: def})
	}
}

func TestAnyNestingComesBackFromItsColumns(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		s := drawShape(r, 3)
		text, want, got := oneField(s.schema("N")), columns{}, columns{}
		reference, encoder := avro.MustParse(text), newEncoder(t, text)
		var bodies []string
		for range rapid.IntRange(1, 30).Draw(r, "rows") {
			value := map[string]any{"v": s.draw(r, want, "v", 0, 0, 0)}
			body, _ := json.MarshalIndent(value, "", rapid.SampledFrom([]string{"", "\t "}).Draw(r, "indent"))
			bodies = append(bodies, string(body))
			datum, err := reference.Encode(value)
			if err == nil {
				_, err = encoder.AppendAvro(nil, datum)
			}
			if err != nil {
				r.Fatalf("%s as Avro: %v", body, err)
			}
		}
		f := fileOf(t, text, parquet.Snappy, rapid.SampledFrom([]int64{100, 1 << 20}).Draw(r, "row group"), bodies...)
		for name, c := range f.Columns {
			got[name] = c.Entries
		}
		if f.Rows != len(bodies) || !reflect.DeepEqual(got, want) {
			r.Fatalf("schema %s, bodies %s: %d rows\n got %+v\nwant %+v", text, bodies, f.Rows, got, want)
		}
	})
}

func TestAFullDictionaryFallsBackToPlainPages(t *testing.T) {
	var bodies, want []string
	for i := range 70_000 {
		v := strconv.Itoa(i % 300) // nine bits
		if i > 25_000 {
			v = strconv.Itoa(i)
		}
		bodies, want = append(bodies, `{"v":"`+v+`"}`), append(want, v)
	}
	c := fileOf(t, oneField(`"string"`), parquet.Zstd, 32<<20, bodies...).Columns["v"]
	if len(c.Chunks) != 1 || !c.Chunks[0].Dictionary || !slices.Equal(c.Strings(), want) {
		t.Errorf("chunks %+v; values equal: %v", c.Chunks, slices.Equal(c.Strings(), want))
	}
}

func TestStatisticsBoundTheValuesInTheOrderOfTheirType(t *testing.T) {
	negativeZero := le64(math.MinInt64)
	for _, c := range []struct {
		typ, values string
		want        parquettest.Chunk
	}{
		{`["null","int"]`, `3 null -7 256`, parquettest.Chunk{Min: le32(-7), Max: le32(256), Nulls: 1}},
		{`"long"`, `-1 1 -256`, parquettest.Chunk{Min: le64(-256), Max: le64(1)}},
		{`"double"`, `0 -0.0`, parquettest.Chunk{Min: negativeZero, Max: le64(0)}},
		{`"float"`, `-2 -1 0.5`, parquettest.Chunk{Min: "\x00\x00\x00\xc0", Max: "\x00\x00\x00\x3f"}},
		{`"string"`, `"é" "" "z"`, parquettest.Chunk{Min: "", Max: "é"}},
		{`"string"`, `"a" "` + strings.Repeat("z", 300) + `"`, parquettest.Chunk{}},
		{`["null","long"]`, `null`, parquettest.Chunk{Nulls: 1}},
		{decimalOf(20, 0), `1 -1 -2`, parquettest.Chunk{Min: strings.Repeat("\xff", 8) + "\xfe", Max: strings.Repeat("\x00", 8) + "\x01"}},
	} {
		var bodies []string
		for v := range strings.FieldsSeq(c.values) {
			bodies = append(bodies, `{"v":`+v+`}`)
		}
		if got := fileOf(t, oneField(c.typ), parquet.Snappy, 1<<20, bodies...).Columns["v"].Chunks[0]; got != c.want {
			t.Errorf("%s of %s: %#v, want %#v", c.typ, c.values, got, c.want)
		}
	}
}

const (
	clickSchema = `{"type":"record","name":"Click","fields":[{"name":"id","type":"long"},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"url","type":"string"},{"name":"status","type":"int"},
		{"name":"user","type":["null",{"type":"record","name":"User","fields":[{"name":"name","type":"string"},{"name":"country","type":"string"}]}]},
		{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},{"name":"tags","type":{"type":"array","items":"string"}}]}`
	clickBody = `{"id":%d,"at":"2026-01-02T03:04:%02d.678Z","url":"https://shop.example/items/%x","status":200,"user":{"name":"user%d","country":"DE"},"price":%d.99,"tags":["new","sale"]}`
)

func BenchmarkClicks(b *testing.B) {
	schema := mustParse(b, clickSchema)
	encoder := newEncoder(b, clickSchema)
	var bodies, rows [][]byte
	for i := range 100_000 {
		bodies = append(bodies, fmt.Appendf(nil, clickBody, i, i%60, uint32(i)*2654435761, i%5000, i%97))
		row, err := encoder.AppendJSON(nil, bodies[i])
		if rows = append(rows, row); err != nil {
			b.Fatal(err)
		}
	}
	b.Run("JSON to row", func(b *testing.B) {
		var row []byte
		for i := 0; b.Loop(); i++ {
			row, _ = encoder.AppendJSON(row[:0], bodies[i%len(bodies)])
		}
	})
	for name, codec := range parquet.Codecs {
		b.Run("row to "+name, func(b *testing.B) {
			w := parquet.NewWriter(io.Discard, schema, codec, 32<<20)
			for i := 0; b.Loop(); i++ {
				_ = w.WriteRows(rows[i%len(rows)])
			}
		})
	}
}
