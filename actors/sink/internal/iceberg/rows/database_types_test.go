//go:build long

package rows

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
)

var (
	widest  = strings.Repeat("9", 35) + "." + strings.Repeat("9", 30)
	timeMs  = timeType("int64", "Timestamp")
	zoned   = timeType("string", "ZonedTimestamp")
	nanoDay = timeType("int64", "NanoTime")
)

// databaseTypes go into one table each. A value is "SENT=STORED", or only one text if that is both.
// column is the type that Iceberg has in the end.
var databaseTypes = []struct {
	name   string
	typ    connectType
	column string
	values []string
}{
	{"MySQL's TIME", timeType("int64", "MicroTime"), "string", []string{
		"30600500000=08:30:00.500000", "86400000000=24:00:00.000000", "3020399000000=838:59:59.000000", "-3020399000000=-838:59:59.000000", "-1=-00:00:00.000001",
	}},
	{"time(3)", timeType("int32", "Time"), "string", []string{"0=00:00:00.000000", "86400000=24:00:00.000000", "-5400000=-01:30:00.000000"}},
	{"time(7)", nanoDay, "string", []string{"0=00:00:00.000000000", "86399999999900=23:59:59.999999900"}},
	{"time(7)[]", listOf(nanoDay), "list<string>", []string{"1=00:00:00.000000001"}},
	{"timetz", timeType("string", "ZonedTime"), "string", []string{`"23:59:59.999999Z"=23:59:59.999999Z`}},
	{"date", timeType("int32", "Date"), "date", []string{
		"-719162=0001-01-01", "2932896=9999-12-31", "-2440550=-4712-01-01", "2145042905=+5874897-12-31", "2146033979=infinity", "-2147472692=-infinity", "0=1970-01-01",
	}},
	{"datetime(3)", timeMs, "timestamp", []string{
		"-62135596800000=0001-01-01T00:00:00", "253402300799999=9999-12-31T23:59:59.999", "9223372036825200000=infinity", "-9223372036832400000=-infinity",
	}},
	{"the last timestamp(3)", timeMs, "string", []string{"1=1970-01-01T00:00:00.001", "9224318015999999=+294276-12-31T23:59:59.999", "9223372036825200000=infinity"}},
	{"timestamp", timeType("int64", "MicroTimestamp"), "timestamp", []string{
		"-210863520000000000=-4712-01-01T00:00:00", "253402300799999999=9999-12-31T23:59:59.999999", "9223371244800000000=+294247-01-01T00:00:00", "9223372036825200000=infinity",
	}},
	{"datetime2(7)", timeType("int64", "NanoTimestamp"), "string", []string{"-100=1969-12-31T23:59:59.999999900", "9223372036854775807=infinity", "-9223372036854775808=-infinity"}},
	{"timestamptz", zoned, "timestamptz", []string{
		`"0001-01-01T00:00:00.000000Z"=0001-01-01T00:00:00Z`, `"-0043-03-15T12:00:00Z"=-0043-03-15T12:00:00Z`, `"0000-02-29T00:00:00Z"=0000-02-29T00:00:00Z`,
		`"+12000-01-01T00:00:00Z"=+12000-01-01T00:00:00Z`, `"infinity"=infinity`, `"2026-01-31T12:00:00.1234560+02:00"=2026-01-31T10:00:00.123456Z`,
	}},
	{"the last timestamptz", zoned, "string", []string{`"1970-01-01T00:00:00Z"=1970-01-01T00:00:00Z`, `"+294276-12-31T23:59:59.999999Z"=+294276-12-31T23:59:59.999999Z`}},
	{"datetimeoffset(7)", zoned, "string", []string{
		`"2026-01-31T12:00:00+02:00"=2026-01-31T10:00:00Z`, `"2026-01-31T12:00:00.1234567+02:00"=2026-01-31T10:00:00.1234567Z`, `"9999-12-31T23:59:59.9999999Z"=9999-12-31T23:59:59.9999999Z`,
	}},
	{"datetimeoffset(7) from the start", listOf(zoned), "list<string>", []string{`"0001-01-01T00:00:00.0000001Z"=0001-01-01T00:00:00.0000001Z`}},
	{"isostring", timeType("string", "IsoTimestamp"), "string", []string{`"9999-12-31T23:59:59.9999999Z"=9999-12-31T23:59:59.9999999Z`}},
	{"interval", timeType("int64", "MicroDuration"), "long", []string{"-9223372036854775808"}},
	{"YEAR", timeType("int32", "Year"), "int", []string{"0", "2155"}},
	{"DECIMAL(38,10)", decimalType(38, 10), "decimal(38, 10)", []string{"-0.0000000001", "9999999999999999999999999999.9999999999"}},
	{"DECIMAL(65,30)", decimalType(65, 30), "string", []string{"19.99", "0", "100000000", widest, "-" + widest}},
	{"DECIMAL(65,2)", decimalType(65, 2), "decimal(38, 2)", []string{"19.99", strings.Repeat("9", 36)}},
	{"the largest DECIMAL(65,0)", decimalType(65, 0), "string", []string{"1", strings.Repeat("9", 65), "2"}},
	{"numeric(5,-2)", decimalType(5, -2), "", []string{"-9999900", "0"}},
	{"numeric(5,-2) as Debezium has it", decimalType(5, 2046), "decimal(38, 0)", []string{"9999900", "-100", "0"}},
	{"numeric(3,5)", decimalType(3, 5), "", []string{"0.00999"}},
	{"numeric(2,50)", decimalType(2, 50), "string", []string{"0." + strings.Repeat("0", 48) + "12"}},
	{"BIGINT UNSIGNED", decimalType(0, 0), "decimal(38, 0)", []string{"18446744073709551615"}},
	{"money", decimalType(0, 2), "decimal(38, 2)", []string{"-92233720368547758.08"}},
	{"numeric", numericType, "decimal(38, 18)", []string{"0", "-0.5", "12345678901234567890.123456789012345678"}},
	{"a long fraction", numericType, "string", []string{"1", "0.33333333333333333333", "2"}},
	{"a large numeric", listOf(numericType), "list<string>", []string{"1", "-1" + strings.Repeat("0", 200) + "1"}},
	{"numeric as a string", connectType{kind: "string"}, "string", []string{`"NAN"=NAN`, `"1.10"=1.10`}},
	{"real", connectType{kind: "float"}, "float", []string{"0.1", "3.4028235E38=3.4028235e+38", `"NaN"=NaN`, `"-Infinity"=-Infinity`}},
	{"double", connectType{kind: "double"}, "double", []string{
		"0.1", "1.7976931348623157E308=1.7976931348623157e+308", "4.9E-324=5e-324", "5.684341886080802E-14=5.684341886080802e-14",
		"1.2345678901234567E19=12345678901234567000", "2.82879384806159008E17=282879384806159000", `"NaN"=NaN`, `"Infinity"=Infinity`,
	}},
	{"vector", listOf(connectType{kind: "float"}), "list<float>", []string{"-1.1754944E-38=-1.1754944e-38"}},
	{"BIT(n)", connectType{kind: "bytes", name: "io.debezium.data.Bits"}, "binary", []string{`"//8B"=//8B`, `""=`}},
	{"SET", connectType{kind: "string", name: "io.debezium.data.EnumSet"}, "string", []string{`"a,b"=a,b`, `""=`}},
	{"JSON", connectType{kind: "string", name: "io.debezium.data.Json"}, "string", []string{`"{\"a\": 1.10}"={"a": 1.10}`, `"\u0000"=` + "\x00"}},
}

// land returns the row of a change event, after the widening that it needs.
type land func(t *testing.T, body string) datum.Value

// intoIceberg lands change events in the table of s.
func intoIceberg(s *sink) land {
	return func(t *testing.T, body string) datum.Value {
		t.Helper()
		row, err := s.row(message{"k", body})
		if err != nil || row.Unknown > 0 {
			t.Fatalf("%.400q has %d values in _unknown, or fails: %v", body, row.Unknown, err)
		}
		return datum.Value{Type: row.Layout.row, Data: row.Data}
	}
}

// intoLake lands change events in a table that continues from state.
func intoLake(t *testing.T, d *schema.Decoder, strict bool, state map[string][]byte) land {
	set, err := table.NewSet(table.Options{Strict: &strict, Inherited: new(false), Debezium: true, ConnectTypes: true, Memory: membudget.NewPool(5 << 20)}, state)
	must(t, err)
	r, parse := reader{schemas: d}, parquet.ParseSchema
	if strict {
		parse = parquet.ParseStrictSchema
	}
	return func(t *testing.T, text string) datum.Value {
		t.Helper()
		b, err := r.read(nil, slabOf(message{"k", text}), 0)
		must(t, errors.Join(err, b.open(), b.unwrap()))
		row, err := set.Row(nil, table.Record{Value: b.Value})
		if w, ok := errors.AsType[*table.Widening](err); ok {
			_, err = set.Accept(w)
			must(t, err)
			row, err = set.Row(nil, table.Record{Value: b.Value})
		}
		if err != nil || row.Unmapped.Len() > 0 {
			t.Fatalf("%.400q has %q in _unknown, or fails: %v", text, row.Unmapped.Paths(), err)
		}
		file, err := parse(row.Columns.Avro)
		must(t, err)
		must(t, new(parquet.Checker).Check(file, row.Data))
		columns, err := formats.Parse(schema.Definition{Text: row.Columns.Avro}, nil)
		must(t, err)
		v, err := columns.Read(nil, row.Data)
		must(t, err)
		return v
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func sentAndStored(value string) (sent, stored string) {
	sent, stored, differ := strings.Cut(value, "=")
	if !differ {
		return sent, sent
	}
	return sent, stored
}

func TestEveryValueOfADatabaseLandsInItsColumn(t *testing.T) {
	for _, c := range databaseTypes {
		for name, convert := range typedConverters {
			t.Run(c.name+" in "+name, func(t *testing.T) {
				decoder, write := convert(t, c.typ)
				s := newSink(t, Options{AddColumns: true, Schemas: decoder, Unwrap: unwrapDebezium})
				tables := map[string]land{"Iceberg": intoIceberg(s), "a strict lake": intoLake(t, decoder, true, nil), "an older lake": intoLake(t, decoder, false, nil)}
				for _, value := range c.values {
					sent, want := sentAndStored(value)
					if name == "protobuf" && strings.HasPrefix(c.typ.name, "io.debezium.time.") { // its schema does not have that name
						want = strings.Trim(sent, `"`)
					}
					for where, land := range tables {
						if got := c.typ.textOf(land(t, write(sent))); got != want {
							t.Errorf("%s is %s in %s, want %s", sent, got, where, want)
						}
					}
				}
				// Protobuf and JSON Schema have fewer types.
				v, _ := s.schema.FindFieldByName("v")
				if got := v.Type.String(); got != c.column && c.column != "" && (name == "connect" || name == "avro") {
					t.Errorf("the column is %s, want %s", got, c.column)
				}
			})
		}
	}
}

func TestTheFirstValueOfAnAddedColumnMayNeedText(t *testing.T) {
	s := appends(t)
	land := intoIceberg(s)
	land(t, connectEvent(`{"field":"id","type":"int32"}`, changeEvent("c", `{"id":1}`)))
	_, write := viaConnect(t, numericType)
	if got := numericType.textOf(land(t, write("0.33333333333333333333"))); got != "0.33333333333333333333" || s.widened.Columns != nil {
		t.Errorf("the value is %s, after the rewrites %v; want all its digits, and none", got, s.widened)
	}
}

func TestATableOfAnEarlierReleaseKeepsTheMeaningOfItsColumns(t *testing.T) {
	for _, c := range []struct {
		typ    connectType
		column string
		values []string
		want   datum.Kind
	}{
		{nanoDay, `"type":"long"`, []string{"86399999999900"}, datum.Long},
		{decimalType(65, 30), `"type":"bytes","precision":38,"scale":30`, []string{"19.99", "99999999"}, datum.Bytes},
		{decimalType(65, 30), `"type":"bytes","precision":38,"scale":30`, []string{"100000000", widest}, datum.String},
		{numericType, `"type":"bytes","precision":38,"scale":18`, []string{"0.5"}, datum.Bytes},
	} {
		stored := fmt.Sprintf(`{"v":1,"root":{"type":"record","fields":[{"name":"v","field":"v","id":7,"nullable":true,%s}]},"members":1,"spellings":{}}`, c.column)
		land := intoLake(t, nil, true, map[string][]byte{"table///": []byte(stored)})
		_, write := viaConnect(t, c.typ)
		for _, value := range c.values {
			row := land(t, write(value))
			if v, _ := row.Member("v"); c.typ.textOf(row) != value || v.Branch().Type.Kind != c.want {
				t.Errorf("in {%s}, %s has become %s of the type %s, want %s", c.column, value, c.typ.textOf(row), v.Branch().Type.Kind, c.want)
			}
		}
	}
}

func TestATimeBeyondADayNamesAColumnThatSomebodyElseHasMade(t *testing.T) {
	_, write := viaConnect(t, timeType("int64", "MicroTime"))
	appends(t).given("v time").mustRefuse(write("-1"), "field v", "change the column's type")
	for _, c := range []struct {
		typ         connectType
		value, want string
	}{
		{timeType("int64", "MicroTime"), "-1", "-00:00:00.000001"}, {nanoDay, "1", "00:00:00.000000001"}, {decimalType(65, 30), widest, widest},
	} {
		_, write := viaConnect(t, c.typ)
		if got := c.typ.textOf(intoIceberg(appends(t).given("v string"))(t, write(c.value))); got != c.want {
			t.Errorf("%s is %s in their string column, want %s", c.value, got, c.want)
		}
	}
}
