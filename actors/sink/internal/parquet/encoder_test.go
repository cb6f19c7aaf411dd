package parquet_test

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
)

// encoder makes rows as a sink with a schema in its settings does.
type encoder struct {
	datum.Encoder
	parquet.Checker
	schema *parquet.Schema
	typ    *datum.Type
}

func newEncoder(t testing.TB, text string) *encoder {
	t.Helper()
	typ, err := formats.RowType(text)
	if err != nil {
		t.Fatalf("schema %s: %v", text, err)
	}
	return &encoder{Encoder: datum.Encoder{CheckUnits: true}, schema: mustParse(t, text), typ: typ}
}

func (e *encoder) AppendAvro(dst, row []byte) ([]byte, error) {
	if err := e.Check(e.schema, row); err != nil {
		return dst, err
	}
	return append(dst, row...), nil
}

func (e *encoder) AppendJSON(dst, body []byte) (out []byte, _ error) {
	v, err := datum.FromJSON(e.typ, body)
	if err == nil {
		out, err = e.Append(dst, v)
	}
	if err != nil {
		return dst, err
	}
	return e.AppendAvro(dst, out[len(dst):])
}

func logical(typ, name string) string { return `{"type":"` + typ + `","logicalType":"` + name + `"}` }

func decimalOf(precision, scale int) string {
	return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
}

const (
	enumType  = `{"type":"enum","name":"E","symbols":["A","B"]}`
	fixedType = `{"type":"fixed","name":"F","size":2}`
)

func TestJSONValuesBecomeThoseOfTheirColumn(t *testing.T) {
	for _, c := range [][3]string{
		{`"int"`, `-2147483648`, le32(math.MinInt32)},
		{`"long"`, `9007199254740993`, le64(1<<53 + 1)},
		{`"long"`, `-1.20e2`, le64(-120)},
		{`["long"]`, `0.0`, le64(0)},
		{`"string"`, `"a\n\u00e9\ud83d\ude00\""`, "a\né😀\""},
		{`"bytes"`, `"AP8="`, "\x00\xff"},
		{fixedType, `"AP8="`, "\x00\xff"},
		{enumType, `"B"`, "B"},
		{logical("int", "date"), `"1969-12-31"`, le32(-1)},
		{logical("int", "time-millis"), `"01:00:00.25"`, le32(3_600_250)},
		{logical("long", "timestamp-millis"), `"1970-01-01T01:00:00.0019+01:00"`, le64(1)},
		{logical("long", "timestamp-micros"), `"1969-12-31 23:59:59.5Z"`, le64(-500_000)},
		{logical("long", "timestamp-millis"), `"2023-11-14T22:13:20.000987654+0000"`, le64(1700000000000)},
		{logical("long", "timestamp-millis"), `"20231115T061320+08"`, le64(1700000000000)},
		{logical("long", "local-timestamp-millis"), `"20231114221320"`, le64(1700000000000)},
		{logical("int", "date"), `"19700103"`, le32(2)},
		{logical("long", "timestamp-millis"), `1700000000000`, le64(1700000000000)},
		{logical("long", "local-timestamp-nanos"), `"1970-01-01T00:00:01.000000001"`, le64(1_000_000_001)},
		{logical("long", "timestamp-millis"), `253402318799000`, le64(253402318799000)},
		{logical("long", "timestamp-millis"), `-62135769600000`, le64(-62135769600000)},
		{logical("long", "timestamp-millis"), `9223372036825200000`, le64(math.MaxInt64)},
		{logical("long", "timestamp-micros"), `-9223372036854775808`, le64(-math.MaxInt64)},
		{logical("long", "timestamp-millis"), `"+12000-01-01T00:00:00Z"`, le64(316516204800000)},
		{logical("int", "date"), `"infinity"`, le32(math.MaxInt32)},
		{logical("int", "date"), `-2147472691`, le32(-math.MaxInt32)},
		{logical("int", "time-millis"), `86400000`, le32(86400000)},
		{`["null","long"]`, `{"long":5}`, le64(5)},
		{decimalOf(9, 2), `-12.3`, le32(-1230)},
		{decimalOf(18, 2), `"1e-2"`, le64(1)},
		{`{"type":"fixed","name":"D","size":20,"logicalType":"decimal","precision":4,"scale":1}`, `-0.1`, le32(-1)},
		{`{"type":"fixed","name":"D","size":2,"logicalType":"decimal","precision":4,"scale":1}`, `999.9`, le32(9999)},
	} {
		if got := fileOf(t, oneField(c[0]), parquet.Snappy, 1<<20, `{"v":`+c[1]+`}`).Columns["v"].Strings()[0]; got != c[2] {
			t.Errorf("%s as %s: %q, want %q", c[1], c[0], got, c[2])
		}
	}
}

func TestMissingFieldsTakeTheirDefaults(t *testing.T) {
	schema := recordOf(`{"name":"a","type":"int","default":7},{"name":"b","type":["string","null"],"default":"x"},{"name":"c","type":["null","long"]},
		{"name":"d","type":` + enumType + `,"default":"B"},{"name":"e","type":` + decimalOf(4, 2) + `,"default":"\u00ff"},{"name":"f","type":"long","aliases":["old"]},
		{"name":"g","type":{"type":"map","values":{"type":"array","items":"boolean"}},"default":{"k":[true]}},
		{"name":"h","type":{"type":"record","name":"H","fields":[{"name":"x","type":"float"},{"name":"y","type":"E","default":"A"}]},"default":{"x":2}},
		{"name":"i","type":` + logical("long", "timestamp-millis") + `,"default":5}`)
	f := fileOf(t, schema, parquet.Snappy, 1<<20, `{"unknown":[{"a":1}],"old":3}`)
	for name, want := range map[string]string{
		"a": le32(7), "b": "x", "c": "", "d": "B", "e": le32(-1), "f": le64(3), "g.key_value.key": "k",
		"g.key_value.value.list.element": "\x01", "h.x": "\x00\x00\x00\x40", "h.y": "A", "i": le64(5),
	} {
		if got := f.Columns[name].Strings()[0]; got != want {
			t.Errorf("column %s: %q, want %q", name, got, want)
		}
	}
}

func TestABodyThatDoesNotFitIsRefusedWithItsField(t *testing.T) {
	nested := `{"type":"array","items":{"type":"map","values":{"type":"record","name":"N","fields":[{"name":"n","type":"int"}]}}}`
	for _, c := range [][3]string{
		{`"int"`, `{"v":1`, "not JSON: unexpected end"},
		{`"int"`, `[1]`, "want an object, got an array"},
		{`"int"`, `{}`, "field v: it is missing"},
		{`"int"`, `{"v":1,"w":2}`, `the schema has no field "w"`},
		{`"int"`, `{"v":null}`, "field v: want a 32-bit integer, got null"},
		{`"int"`, `{"v":2147483648}`, "field v: want a 32-bit integer, got the number 2147483648"},
		{`"long"`, `{"v":1.5}`, "got the number 1.5"},
		{`"long"`, `{"v":9223372036854775808}`, "want a 64-bit integer"},
		{`"long"`, `{"v":"1"}`, `got the string "1"`},
		{`"float"`, `{"v":1e39}`, "want a 32-bit float"},
		{`"string"`, "{\"v\":\"\xff\"}", "not valid UTF-8"},
		{`"string"`, "{\"v\":\"\\n\xff\"}", "not valid UTF-8"},
		{enumType, `{"v":"C"}`, "want a symbol"},
		{fixedType, `{"v":"AA=="}`, "want 2 bytes"},
		{nested, `{"v":[{},{"k":{"n":true}}]}`, `field v[1]["k"].n: want a 32-bit integer, got true`},
		{nested, `{"v":[{"k":{"n":1},"k":{"n":2}}]}`, `field v[0]: the map has the key "k" twice`},
		{logical("int", "date"), `{"v":"2026-02-30"}`, `such as "2026-01-31"`},
		{logical("int", "time-millis"), `{"v":86400001}`, "time of day"},
		{logical("long", "timestamp-millis"), `{"v":"2026-01-01T00:00:00"}`, `such as "2026-01-31T23:59:59Z"`},
		{logical("long", "timestamp-millis"), `{"v":1700000000000000}`, "check its unit"},
		{logical("long", "timestamp-millis"), `{"v":1700000000}`, "check its unit"},
		{logical("long", "timestamp-micros"), `{"v":1700000000000}`, "check its unit"},
		{logical("long", "timestamp-millis"), `{"v":20260301235000}`, "check its unit"},
		{logical("long", "local-timestamp-millis"), `{"v":"2026-01-01T00:00:00Z"}`, "such as"},
		{logical("long", "timestamp-nanos"), `{"v":"2300-01-01T00:00:00Z"}`, "outside the years"},
		{decimalOf(4, 2), `{"v":1.001}`, "too many digits after the point"},
		{decimalOf(4, 2), `{"v":100}`, "does not fit decimal(4,2)"},
		{decimalOf(4, 2), `{"v":"1x1"}`, "not a number"},
		{`{"type":"array","items":{"type":"record","name":"N","fields":[{"name":"n","type":"string","default":"` + strings.Repeat("x", 1<<16) + `"}]}}`,
			`{"v":[{}` + strings.Repeat(",{}", 300) + `]}`, "larger than 16 MiB"},
	} {
		e := newEncoder(t, oneField(c[0]))
		e.Refuse = datum.UnknownMember
		if got, err := e.AppendJSON([]byte("before"), []byte(c[1])); err == nil || !strings.Contains(err.Error(), c[2]) || string(got) != "before" {
			t.Errorf("%.80s: %.20q with error %v, want %s", c[1], got, err, c[2])
		}
	}
}

func TestAnAvroBodyOfAnotherSchemaIsRefused(t *testing.T) {
	for _, c := range [][3]string{
		{`"string"`, "\x06ab", "field v: the Avro datum ends early"},
		{`"int"`, "\x02\x02", "1 bytes follow"},
		{`["null","int"]`, "\x04", "no branch 2"},
		{enumType, "\x04", "no symbol 2"},
		{decimalOf(2, 0), "\x02\x9c", "too many digits"},
		{`{"type":"array","items":"int"}`, "\xfe\xff\xff\xff\x0f", "ends early"},
	} {
		if _, err := newEncoder(t, oneField(c[0])).AppendAvro(nil, []byte(c[1])); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%q as %s: error %v, want %s", c[1], c[0], err, c[2])
		}
	}
}

func TestASchemaThatParquetCannotHoldIsRefused(t *testing.T) {
	for schema, want := range map[string]string{
		`{`:                          "not an Avro schema",
		`"string"`:                   "must be a record",
		recordOf(``):                 "at least one field",
		oneField(`["int","string"]`): "field v: a union must be",
		oneField(`"null"`):           "field v: a column cannot",
		oneField(`["null","R"]`):     `field v: type "R" is recursive`,
		oneField(decimalOf(39, 0)):   "between 1 and 38",
		oneField(strings.Repeat(`{"type":"array","items":`, 33) + `"int"` + strings.Repeat("}", 33)): "more than 32 deep",
	} {
		if _, err := parquet.ParseSchema(schema); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: error %v, want %s", schema, err, want)
		}
	}
}

func TestDecimalsAreExact(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		precision := rapid.IntRange(1, 38).Draw(r, "precision")
		scale := rapid.IntRange(0, precision).Draw(r, "scale")
		digits := rapid.StringMatching(fmt.Sprintf(`-?([0-9]{1,%d}|9{%[1]d})`, precision)).Draw(r, "digits")
		want, _ := new(big.Rat).SetString(digits + ".0e-" + fmt.Sprint(scale))
		text := oneField(decimalOf(precision, scale))
		row, err := newEncoder(t, text).AppendJSON(nil, []byte(`{"v":`+want.FloatString(scale)+`}`))
		var got struct {
			V *big.Rat `avro:"v"`
		}
		if err == nil {
			_, err = avro.MustParse(text).Decode(row, &got)
		}
		if err != nil || got.V.Cmp(want) != 0 {
			r.Fatalf("%s became %v, error %v", want.FloatString(scale), got.V, err)
		}
	})
}

// A row that the Encoder accepts and the Writer refuses would block its whole file.
func FuzzAcceptedRowsCanBeWritten(f *testing.F) {
	text := strings.TrimSuffix(clickSchema, "]}") + `,{"name":"m","type":{"type":"map","values":["null",` + enumType + `]},"default":{"k":"A"}}]}`
	schema, reference := mustParse(f, text), avro.MustParse(text)
	seed := fmt.Appendf(nil, clickBody, 1, 2, 3, 4, 5)
	datum, err := newEncoder(f, text).AppendJSON(nil, seed)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Add(datum)
	f.Fuzz(func(t *testing.T, body []byte) {
		e := newEncoder(t, text)
		row, err := e.AppendJSON(nil, body)
		if err == nil {
			if rest, err := reference.Decode(row, new(any)); err != nil || len(rest) > 0 {
				t.Fatalf("row %q is not Avro: %v", row, err)
			}
		} else if row, err = e.AppendAvro(nil, body); err != nil {
			return
		}
		var out bytes.Buffer
		w := parquet.NewWriter(&out, schema, parquet.Snappy, 1<<20)
		if err := w.WriteRows(row); err != nil || w.Close() != nil || parquettest.Read(t, out.Bytes()).Rows != 1 {
			t.Fatalf("write %q: %v", row, err)
		}
	})
}
