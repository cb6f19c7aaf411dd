package parquet_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
)

// Package widen is tested here, through the files that it rewrites.

// columnsOf makes a record of "name type" pairs. A type is nullable unless it begins with "!".
func columnsOf(name string, pairs ...string) string {
	var fields []string
	for _, pair := range pairs {
		field, typ, _ := strings.Cut(pair, " ")
		fields = append(fields, fmt.Sprintf(`{"name":%q,"type":%s}`, field, avroType(typ)))
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func avroType(typ string) string {
	typ, required := strings.CutPrefix(typ, "!")
	var precision, scale int
	_, notDecimal := fmt.Sscanf(typ, "decimal(%d,%d)", &precision, &scale)
	switch clock := datum.ClockNamed(typ); {
	case notDecimal == nil:
		typ = fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
	case clock != nil:
		typ = fmt.Sprintf(`{"type":%q,"logicalType":%q}`, clock.Kind, typ)
	case strings.HasPrefix(typ, "[]"):
		typ = `{"type":"array","items":` + avroType(typ[2:]) + `}`
	case strings.HasPrefix(typ, "map:"):
		typ = `{"type":"map","values":` + avroType(typ[4:]) + `}`
	case typ[0] != '{':
		typ = `"` + typ + `"`
	}
	if required {
		return typ
	}
	return `["null",` + typ + `]`
}

func row(pairs ...string) string { return columnsOf("Row", pairs...) }

type parseFunc func(string) (*parquet.Schema, error)

func datumsOf(t testing.TB, schemaText string, bodies []string) (*datum.Type, [][]byte) {
	t.Helper()
	typ, err := formats.RowType(schemaText)
	if err != nil {
		t.Fatalf("schema %s: %v", schemaText, err)
	}
	rows := make([][]byte, len(bodies))
	for i, body := range bodies {
		encoder := datum.Encoder{Refuse: datum.UnknownMember}
		if rows[i], err = encoder.Append(nil, datum.Value{Type: typ, Data: []byte(body), IsJSON: true}); err != nil {
			t.Fatalf("row %s: %v", body, err)
		}
	}
	return typ, rows
}

func lakeFile(t testing.TB, parse parseFunc, codec parquet.Codec, rowGroupBytes int64, schemaText string, bodies []string) []byte {
	t.Helper()
	schema, err := parse(schemaText)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	w := parquet.NewWriter(&out, schema, codec, rowGroupBytes)
	_, rows := datumsOf(t, schemaText, bodies)
	if err := errors.Join(w.WriteRows(slices.Concat(rows...)), w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func openLakeFile(t testing.TB, file []byte, changes ...widen.Change) *widen.File {
	t.Helper()
	f, err := widen.Open(bytes.NewReader(file), int64(len(file)), changes)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func rewritten(t testing.TB, file []byte, changes ...widen.Change) ([]byte, error) {
	t.Helper()
	var out bytes.Buffer
	err := openLakeFile(t, file, changes...).Rewrite(t.Context(), &out, nil)
	return out.Bytes(), err
}

var (
	toLong   = widen.Type{Kind: datum.Long}
	toDouble = widen.Type{Kind: datum.Double}
)

func toDecimal(precision, scale int) widen.Type {
	return widen.Type{Kind: datum.Bytes, Precision: precision, Scale: scale}
}

func change(path string, to widen.Type, seconds ...string) widen.Change {
	names := strings.Split(path, ".")
	return widen.Change{Path: names, Field: names, To: to, Seconds: seconds}
}

func merge(path string, to widen.Type, seconds ...string) widen.Change {
	c := change(path, to, seconds...)
	c.DropSeconds = true
	return c
}

// unfold is the change for a column at or below an object or list that a schema has declared late.
func unfold(path string, to widen.Type, lists ...int) widen.Change {
	c := change(path, to)
	c.Lists, c.Repeated = lists, lists[len(lists)-1] > 0
	return c
}

// unknownOf returns a row for each of these objects in _unknown.
func unknownOf(objects ...string) (rows string) {
	for _, object := range objects {
		rows += fmt.Sprintf(`{"_unknown":%q}`+"\n", object)
	}
	return rows
}

type rewriteCase struct {
	name       string
	changes    []widen.Change
	from, to   string
	rows, want string // JSON, one on a line
	moved      int64
}

// scalarCase has values separated by spaces, and a null.
func scalarCase(from, values string, to widen.Type, toName, want string) rewriteCase {
	rows := func(values string) (rows string) {
		for i, value := range strings.Fields(values + " null") {
			rows += fmt.Sprintf("{\"id\":%d,\"v\":%s}\n", i, value)
		}
		return rows
	}
	name := fmt.Sprintf("%.22s to %s", from, toName)
	return rewriteCase{name, []widen.Change{change("v", to)}, row("id !int", "v "+from), row("id !int", "v "+toName), rows(values), rows(want), 0}
}

func textCase(from, values, want string) rewriteCase {
	return scalarCase(from, values, widen.Text, "string", `"`+strings.Join(strings.Fields(want), `" "`)+`"`)
}

func item(price string) string { return "[]" + columnsOf("Item", "sku string", "price "+price) }

var rewriteCases = []rewriteCase{
	scalarCase("int", "-2147483648 7", toLong, "long", "-2147483648 7"),
	scalarCase("long", "20 -9007199254740992", toDouble, "double", "20 -9007199254740992"),
	scalarCase("float", `0.5 0.1 "Infinity"`, toDouble, "double", `0.5 0.10000000149011612 "Infinity"`),
	scalarCase("float", `0.1`, toDecimal(10, 2), "decimal(10,2)", `0.10`),
	scalarCase("long", "-9223372036854775808 3", toDecimal(22, 2), "decimal(22,2)", "-9223372036854775808 3"),
	scalarCase("decimal(5,2)", "-999.99 0.01", toDecimal(38, 9), "decimal(38,9)", "-999.99 0.01"),
	scalarCase("decimal(5,2)", "19.99", toDouble, "double", "19.99"),
	scalarCase("timestamp-millis", "-1", widen.Type{Kind: datum.Long, Clock: "timestamp-micros"}, "timestamp-micros", "-1000"),
	scalarCase(`{"type":"fixed","name":"F","size":2}`, `"/wA="`, widen.Type{Kind: datum.Bytes}, "bytes", `"/wA="`),
	scalarCase("date", `"2026-01-31"`, widen.Type{Kind: datum.Long, Clock: "timestamp-micros"}, "timestamp-micros", `"2026-01-31T00:00:00Z"`),
	textCase("long", "20 -9223372036854775807", "20 -9223372036854775807"),
	textCase("boolean", "true false", "true false"),
	textCase("double", `20.0 19.99 1e20 1e21 1e-6 1.5e-7 1e-10 0 "NaN" "-Infinity"`, "20 19.99 100000000000000000000 1e+21 0.000001 1.5e-7 1e-10 0 NaN -Infinity"),
	textCase("float", "19.99 1e-6", "19.99 0.000001"),
	textCase("decimal(9,2)", "1.10 -0.05", "1.10 -0.05"),
	textCase("decimal(30,0)", "123456789012345678901234567890", "123456789012345678901234567890"),
	textCase("bytes", `"/wA="`, "/wA="),
	textCase(`{"type":"fixed","name":"F","size":2}`, `"/wA="`, "/wA="),
	textCase(`{"type":"enum","name":"E","symbols":["A","B"]}`, `"B"`, "B"),
	textCase("date", `"2026-01-31" "infinity" "+12000-01-01" "-0043-03-15"`, "2026-01-31 infinity +12000-01-01 -0043-03-15"),
	textCase("timestamp-millis", `"2026-01-31T13:00:00.5+01:00" "1969-12-31T23:59:59Z"`, "2026-01-31T12:00:00.5Z 1969-12-31T23:59:59Z"),
	textCase("local-timestamp-micros", `"2026-01-31T12:00:00.000001"`, "2026-01-31T12:00:00.000001"),
	textCase("timestamp-nanos", `"2026-01-31T12:00:00.5Z"`, "2026-01-31T12:00:00.500000000Z"),
	textCase("time-millis", `"08:30:00.5"`, "08:30:00.500000"),
	{
		name: "required", changes: []widen.Change{change("v", widen.Text)}, from: row("v !long"), to: row("v !string"),
		rows: `{"v":1}`, want: `{"v":"1"}`,
	},
	{
		name:    "the other columns stay",
		changes: []widen.Change{change("v", toDouble)},
		from:    row("a time-micros", "b timestamp-millis", "v long", "c decimal(20,2)", "d map:[]boolean", "e string"),
		to:      row("a time-micros", "b timestamp-millis", "v double", "c decimal(20,2)", "d map:[]boolean", "e string"),
		rows:    `{"a":1,"b":2,"v":3,"c":-4.5,"d":{"k":[true,null]},"e":""}` + "\n{}",
		want:    `{"a":1,"b":2,"v":3,"c":-4.5,"d":{"k":[true,null]},"e":""}` + "\n{}",
	},
	{
		name:    "in lists and maps",
		changes: []widen.Change{change("items.price", toDouble), change("m", widen.Text)},
		from:    row("items "+item("long"), "m map:[]long", "_unknown string"),
		to:      row("items "+item("double"), "m map:[]string", "_unknown string"),
		rows: `{"items":[{"sku":"a","price":1},null,{"sku":"b"}],"m":{"k":[1,null]},"_unknown":"{\"items.2.price\":2.5,\"m.k.1\":\"x\"}"}
			{"items":[],"m":{}}
			{"_unknown":"{\"items\":5}"}`,
		want: `{"items":[{"sku":"a","price":1},null,{"sku":"b","price":2.5}],"m":{"k":["1","x"]}}
			{"items":[],"m":{}}
			{"_unknown":"{\"items\":5}"}`,
		moved: 2,
	},
	{
		name:    "below value, in a column that is named like a folder",
		changes: []widen.Change{{Path: []string{"value", "zip_2"}, Field: []string{"zip"}, To: widen.Text}},
		from:    row("value "+columnsOf("V", "n int", "zip_2 long"), "_unknown string"),
		to:      row("value "+columnsOf("V", "n int", "zip_2 string"), "_unknown string"),
		rows:    `{"value":{"n":1,"zip_2":10115}}` + "\n{}\n" + `{"value":{},"_unknown":"{\"x\":[1],\"zip\":\"01067\"}"}`,
		want:    `{"value":{"n":1,"zip_2":"10115"}}` + "\n{}\n" + `{"value":{"zip_2":"01067"},"_unknown":"{\"x\":[1]}"}`,
		moved:   1,
	},
	{
		name:    "an exact value wins over a rounded one, and not over another",
		changes: []widen.Change{change("v", widen.Text), change("at", widen.Text)},
		from:    row("v double", "at timestamp-micros", "_unknown string"),
		to:      row("v string", "at string", "_unknown string"),
		rows: `{"v":9007199254740992,"_unknown":"{\"v\":9007199254740993}"}
			{"at":"2026-01-31T12:00:00.000001Z","_unknown":"{\"at\":\"2026-01-31T12:00:00.000001002Z\"}"}
			{"v":2,"_unknown":"{\"v\":1}"}
			{"_unknown":"{\"v\":{\"a\":1}}"}
			{"_unknown":"{no JSON"}`,
		want: `{"v":"9007199254740993"}
			{"at":"2026-01-31T12:00:00.000001002Z"}
			{"v":"2","_unknown":"{\"v\":1}"}
			{"_unknown":"{\"v\":{\"a\":1}}"}
			{"_unknown":"{no JSON"}`,
		moved: 2,
	},
	{
		name: "a union's tag goes, and a long fraction stays in _unknown too", changes: []widen.Change{change("v", toDouble)},
		from: row("v long", "_unknown string"), to: row("v double", "_unknown string"),
		rows: `{"_unknown":"{\"v\":{\"double\":1.5}}"}` + "\n" + `{"_unknown":"{\"v\":0.1234567890123456789}"}`,
		want: `{"v":1.5}` + "\n" + `{"v":0.1234567890123456789,"_unknown":"{\"v\":0.1234567890123456789}"}`, moved: 2,
	},
	{
		name: "seconds fill the column", changes: []widen.Change{change("v", toDouble, "v_2", "v_3")},
		from: row("v long", "v_2 double"), to: row("v double", "v_2 double"),
		rows: `{"v":20}` + "\n" + `{"v_2":19.99}` + "\n{}", want: `{"v":20}` + "\n" + `{"v":19.99,"v_2":19.99}` + "\n{}", moved: 1,
	},
	{
		name: "a merge drops seconds and loses no value", changes: []widen.Change{merge("v", toDouble, "v_2")},
		from: row("v long", "v_2 double", "_unknown string"), to: row("v double", "_unknown string"),
		rows:  `{"v_2":19.99}` + "\n" + `{"v":1,"v_2":1}` + "\n" + `{"v":1,"v_2":1.5}`,
		want:  `{"v":19.99}` + "\n" + `{"v":1}` + "\n" + `{"v":1,"_unknown":"{\"v\":1.5}"}`,
		moved: 1,
	},
	{
		name: "a second list", changes: []widen.Change{merge("v", toDouble, "v_2")},
		from: row("v []!long", "v_2 []double"), to: row("v []double"),
		rows: `{"v":[1]}` + "\n" + `{"v_2":[0.5,null]}`, want: `{"v":[1]}` + "\n" + `{"v":[0.5,null]}`, moved: 1,
	},
	{
		name: "a missing column is filled", changes: []widen.Change{change("items.price", toLong), merge("v", widen.Text, "v_2")},
		from: row("items []"+columnsOf("Item", "sku string"), "v_2 boolean", "_unknown string"),
		to:   row("items "+item("long"), "_unknown string", "v string"),
		rows: `{"items":[{"sku":"a"},{"sku":"b"}],"v_2":true,"_unknown":"{\"items.1.price\":7}"}`,
		want: `{"items":[{"sku":"a"},{"sku":"b","price":7}],"v":"true"}`, moved: 2,
	},
	{
		name:    "an object of _unknown becomes a struct, and leaves its other members there",
		changes: []widen.Change{unfold("to.geo.lat", toDouble, 0, 0, 0), unfold("to.city", widen.Text, 0, 0)},
		from:    row("id int", "_unknown string"),
		to:      row("id int", "_unknown string", "to "+columnsOf("To", "geo "+columnsOf("Geo", "lat double"), "city string")),
		rows:    unknownOf(`{"to":{"c\u0069ty":"a","geo":{"lat":1.5},"note":[1]}}`, `{"to":{"city":null,"geo":7}}`, `{"to":{}}`, `{"to":[1]}`) + `{"id":1}`,
		want: `{"to":{"city":"a","geo":{"lat":1.5}},"_unknown":"{\"to.note\":[1]}"}
			{"to":{},"_unknown":"{\"to.geo\":7}"}
			{"to":{}}
			{"_unknown":"{\"to\":[1]}"}
			{"id":1}`,
		moved: 2,
	},
	{
		name:    "lists of _unknown become lists",
		changes: []widen.Change{unfold("grid", toLong, 2), unfold("items.sizes", toLong, 1, 1)},
		from:    row("_unknown string"),
		to:      row("_unknown string", "grid [][]long", "items []"+columnsOf("Item", "sizes []long")),
		rows:    unknownOf(`{"grid":[[1,null],[],null,[2]]}`, `{"items":[{"sizes":[3]},null,"x",{"sizes":[]}]}`),
		want: `{"grid":[[1,null],[],null,[2]]}
			{"items":[{"sizes":[3]},null,null,{"sizes":[]}],"_unknown":"{\"items.2\":\"x\"}"}`,
		moved: 3,
	},
	{
		name: "an object within a list that the file has", changes: []widen.Change{unfold("items.box.size", toLong, 1, 0, 0)},
		from: row("items []"+columnsOf("Item", "sku string", "n int"), "_unknown string"),
		to:   row("items []"+columnsOf("Item", "sku string", "n int", "box "+columnsOf("Box", "size long")), "_unknown string"),
		rows: `{"items":[{"sku":"a"},null,{"n":2}],"_unknown":"{\"items.2.box\":{\"size\":7}}"}`,
		want: `{"items":[{"sku":"a"},null,{"n":2,"box":{"size":7}}]}`, moved: 1,
	},
	{
		name: "a repeated member and a name with a dot lose nothing", changes: []widen.Change{unfold("to.city", widen.Text, 0, 0)},
		from: row("_unknown string"), to: row("_unknown string", "to "+columnsOf("To", "city string")),
		rows: unknownOf(`{"to.city":"dotted","to":{"city":"first","city":"last"}}`),
		want: `{"to":{"city":"last"},"_unknown":"{\"to.city\":\"dotted\",\"to.city_2\":\"first\"}"}`, moved: 1,
	},
	{
		name:    "a name with a dot is no member of an object",
		changes: []widen.Change{unfold("to.city", widen.Text, 0, 0), {Path: []string{"to_city"}, Field: []string{"to.city"}, To: widen.Text}},
		from:    row("_unknown string"), to: row("_unknown string", "to "+columnsOf("To", "city string"), "to_city string"),
		rows: unknownOf(`{"to.city":"dotted","to":{}}`, `{"to":{"city":"nested"}}`),
		want: `{"to":{},"to_city":"dotted"}` + "\n" + `{"to":{"city":"nested"}}`, moved: 2,
	},
	{
		name: "JSON stays JSON", changes: []widen.Change{merge("v", widen.Type{Kind: datum.JSON}, "v_2")},
		from: row("v string", "v_2 string", "_unknown string"), to: row("v string", "_unknown string"),
		rows: `{"v":"\"a\""}` + "\n" + `{"v_2":"b"}` + "\n" + `{"_unknown":"{\"v\":[1]}"}`,
		want: `{"v":"\"a\""}` + "\n" + `{"v":"\"b\""}` + "\n" + `{"v":"[1]"}`, moved: 2,
	},
}

func lines(text string) (all []string) {
	for line := range strings.Lines(text) {
		all = append(all, strings.TrimSpace(line))
	}
	return all
}

// sameFile compares the schemas, with their field ids, and then values, levels and statistics.
func sameFile(t *testing.T, got, want []byte) {
	t.Helper()
	if got, want := openLakeFile(t, got).Type(), openLakeFile(t, want).Type(); !reflect.DeepEqual(got, want) {
		t.Errorf("the columns are %+v, want %+v", got.Fields, want.Fields)
	}
	if got, want := parquettest.Read(t, got), parquettest.Read(t, want); !reflect.DeepEqual(got, want) {
		t.Errorf("the file has\n%+v, want\n%+v", got, want)
	}
}

func TestARewrittenFileIsAsIfItHadBeenWrittenWithTheWiderColumns(t *testing.T) {
	for i, c := range rewriteCases {
		for layout, parse := range map[string]parseFunc{"strict": parquet.ParseStrictSchema, "numbered": parquet.ParseSchema} {
			t.Run(c.name+"/"+layout, func(t *testing.T) {
				codec := []parquet.Codec{parquet.Zstd, parquet.Snappy}[i%2]
				for _, rowGroupBytes := range []int64{1, 1 << 20} {
					f := openLakeFile(t, lakeFile(t, parse, codec, rowGroupBytes, c.from, lines(c.rows)), c.changes...)
					var once bytes.Buffer
					if err := f.Rewrite(t.Context(), &once, nil); err != nil || f.Moved() != c.moved {
						t.Fatalf("the rewrite has moved %d values, want %d; error %v", f.Moved(), c.moved, err)
					}
					want := lakeFile(t, parse, codec, rowGroupBytes, c.to, lines(c.want))
					sameFile(t, once.Bytes(), want)
					if openLakeFile(t, once.Bytes(), c.changes...).Changes() {
						t.Error("the new file needs a rewrite too")
					}
					twice, err := rewritten(t, once.Bytes(), c.changes...)
					if err != nil {
						t.Fatal(err)
					}
					sameFile(t, twice, want)
				}
			})
		}
	}
}

func TestAConverterMakesTheRowsOfARewrite(t *testing.T) {
	for _, c := range rewriteCases {
		from, rows := datumsOf(t, c.from, lines(c.rows))
		_, want := datumsOf(t, c.to, lines(c.want))
		converter, err := widen.NewConverter(from, c.changes)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		for i := range rows {
			if got, err := converter.Append([]byte("x"), rows[i]); err != nil || string(got) != "x"+string(want[i]) {
				t.Errorf("%s: row %d is %q, want %q; error %v", c.name, i, got[1:], want[i], err)
			}
		}
	}
}

func TestAValueThatWouldChangeAsksForAWiderType(t *testing.T) {
	for _, c := range []struct {
		from, value, unknown string
		to, want             widen.Type
	}{
		{"long", "9007199254740993", "", toDouble, widen.Text},
		{"long", "-1152921504606846976", "", toDouble, widen.Text},
		{"double", "9007199254740992", "9007199254740993", toDouble, widen.Text},
		{"decimal(30,2)", "1234567890123456789.01", "", toDouble, widen.Text},
		{"decimal(38,0)", strings.Repeat("9", 38), "", toDecimal(38, 2), widen.Text},
		{"decimal(5,2)", "1.23", "1.234", toDecimal(5, 2), toDecimal(6, 3)},
		{"int", "null", "4294967296", widen.Type{Kind: datum.Int}, toLong},
		{"long", "null", "19.99", toLong, toDouble},
		{"long", "null", "18446744073709551616", toLong, widen.Text},
		{"long", "null", `"01067"`, toLong, widen.Text},
		{"double", "null", `"1.10"`, toDouble, widen.Text},
		{"long", "null", "10.0", toLong, toDouble},
		{"float", "null", "0.123456789", widen.Type{Kind: datum.Float}, toDouble},
		{"timestamp-micros", "null", "5", widen.Type{Kind: datum.Long, Clock: "timestamp-micros"}, widen.Text},
		{"string", `"A-1"`, "", toDouble, widen.Text},
	} {
		body := fmt.Sprintf(`{"v":%s}`, c.value)
		if c.unknown != "" {
			body = fmt.Sprintf(`{"v":%s,"_unknown":%q}`, c.value, `{"v":`+c.unknown+`}`)
		}
		file := lakeFile(t, parquet.ParseStrictSchema, parquet.Zstd, 1<<20, row("v "+c.from, "_unknown string"), []string{body})
		_, err := rewritten(t, file, change("v", c.to))
		if inexact, ok := errors.AsType[*widen.InexactError](err); !ok || inexact.To != c.want || inexact.Path[0] != "v" {
			t.Errorf("%s as %v: got %v, %+v, want a request for %v", body, c.to, err, inexact, c.want)
		}
		if _, err := rewritten(t, file, change("v", c.want)); err != nil {
			t.Errorf("%s as %v: %v", body, c.want, err)
		}
	}
}

func TestTheFooterSaysWhetherAFileNeedsARewrite(t *testing.T) {
	list := change("other", toLong)
	list.Repeated = true
	const withUnknown = `{"_unknown":"{\"x\":1}"}`
	for _, c := range []struct {
		from, body string
		change     widen.Change
		want       bool
	}{
		{"long", "{}", change("v", toDouble), true},
		{"double", "{}", change("v", toDouble, "v_2"), false},
		{"double", withUnknown, change("v", toDouble), true},
		{"long", "{}", change("other", toDouble), false},
		{"long", withUnknown, change("other.below", toDouble), false},
		{"long", withUnknown, list, false},
		{"timestamp-millis", "{}", change("v", widen.Type{Kind: datum.Long, Clock: "timestamp-millis"}), false},
		{"time-micros", "{}", change("v", widen.Type{Kind: datum.Long, Clock: "time-micros"}), false},
	} {
		file := lakeFile(t, parquet.ParseStrictSchema, parquet.Zstd, 1<<20, row("v "+c.from, "_unknown string"), []string{c.body})
		if got := openLakeFile(t, file, c.change).Changes(); got != c.want {
			t.Errorf("a %s with %s and the change %+v: got %v", c.from, c.body, c.change, got)
		}
	}
}

func TestTheFileOfAnotherProgramIsNotRewritten(t *testing.T) {
	file, err := os.ReadFile("testdata/duckdb-v1-zstd.parquet")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := widen.Open(bytes.NewReader(file), int64(len(file)), nil); !errors.Is(err, parquet.ErrForeign) {
		t.Errorf("got %v, want ErrForeign", err)
	}
}

func accessLog(t testing.TB, rows int, rowGroupBytes int64) []byte {
	bodies := make([]string, rows)
	for i := range bodies {
		n := uint64(i) * 0x9E3779B97F4A7C15
		bodies[i] = fmt.Sprintf(`{"at":%d,"ip":"10.0.%d.%d","path":"/item/%x/%x","status":%d,"bytes":%d,"agent":"curl/8.%d"}`,
			1_769_860_800_000_000+i*1000, n>>56, n>>48&255, n, n*n, 200+n>>62*100, n>>50, n>>61)
	}
	schema := row("at timestamp-micros", "ip string", "path string", "status long", "bytes long", "agent string", "_unknown string")
	return lakeFile(t, parquet.ParseStrictSchema, parquet.Zstd, rowGroupBytes, schema, bodies)
}

type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestARewriteReportsProgressAndStopsOnAFailure(t *testing.T) {
	const rows = 3000
	file := accessLog(t, rows, 64<<10)
	f := openLakeFile(t, file, change("bytes", toDouble))
	var reported []int64
	if err := f.Rewrite(t.Context(), io.Discard, func(rows int64) { reported = append(reported, rows) }); err != nil {
		t.Fatal(err)
	}
	if len(reported) < 2 || !slices.IsSorted(reported) || reported[len(reported)-1] != rows {
		t.Errorf("the progress of %d rows was %v", rows, reported)
	}
	ctx, cancel := context.WithCancel(t.Context())
	if err := f.Rewrite(ctx, io.Discard, func(int64) { cancel() }); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled rewrite returns %v", err)
	}
	if err := f.Rewrite(t.Context(), failingWriter{}, nil); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("a rewrite that cannot write returns %v", err)
	}
}

func BenchmarkRewrite(b *testing.B) {
	const rows = 500_000
	file := accessLog(b, rows, 16<<20)
	for _, to := range []widen.Type{toDouble, toDecimal(22, 2), widen.Text} {
		b.Run(to.Kind.String(), func(b *testing.B) {
			b.SetBytes(int64(len(file)))
			b.ReportAllocs()
			f := openLakeFile(b, file, change("bytes", to))
			for b.Loop() {
				if err := f.Rewrite(b.Context(), io.Discard, nil); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/rows, "ns/row")
			b.ReportMetric(float64(f.Memory()), "B/charged")
		})
	}
}
