//go:build long

package rows

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/schematest"
)

// withSchemas returns a function that writes JSON with the schema of an id, from 1 on.
func withSchemas(t testing.TB, s *sink, definitions ...schema.Definition) func(id int, value string) string {
	s.options.Schemas = schematest.Decoder("t-key", definitions...)
	return func(id int, value string) string { return string(schematest.Record(t, s.options.Schemas, id, value)) }
}

func TestColumnsHaveIcebergsTypes(t *testing.T) {
	s := appends(t)
	write := withSchemas(t, s, avro("ms "+logical("long", "timestamp-millis"), "local "+logical("long", "local-timestamp-millis"),
		"ns "+logical("long", "timestamp-nanos"), `times {"type":"array","items":`+logical("int", "time-millis")+`}`, "day "+logical("int", "date"),
		`e {"type":"enum","name":"E","symbols":["A"]}`, `u ["int","string"]`, `d {"type":"fixed","name":"D","size":4,"logicalType":"decimal","precision":9,"scale":2}`,
		"_file int", "_OFFSET int"))
	s.mustLand(write(1, `{"ms":-1,"local":1,"ns":1,"times":[1500,86400000],"day":-1,"e":"A","u":7,"d":-1.5,"_file":1,"_OFFSET":2}`),
		`ms="1969-12-31T23:59:59.999Z" local="1970-01-01T00:00:00.001" ns="1970-01-01T00:00:00.000000001Z" times=["00:00:01.500000","24:00:00.000000"] `+
			`day="1969-12-31" e="A" u="7" d=-1.50 _file_2=1 _OFFSET_2=2`)
	s.mustHave("ms timestamptz, local timestamp, ns string, times list<string>, day date, e string, u string, d decimal(9, 2), _file_2 int, _OFFSET_2 int, …")
}

func TestAColumnWidensUnderItsName(t *testing.T) {
	for _, c := range []struct{ first, then, value, row, columns string }{
		{"int", "long", "4294967296", "v=4294967296", "v long, …"},
		{"long", "int", "1", "v=1", "v long, …"},
		{"float", "double", "0.1", "v=0.1", "v double, …"},
		{"int", "double", "0.5", "v=0.5", "v double, …"},
		{"int", "float", "0.5", "v=0.5", "v double, …"},
		{"long", "double", "0.5", "v=0.5", "v double, …"},
		{"long", "string", `"x"`, `v="x"`, "v string, …"},
		{"double", "long", "9007199254740993", `v="9007199254740993"`, "v string, …"},
		{"int", decimal(12, 0), "5", "v=5", "v decimal(12, 0), …"},
		{decimal(4, 2), decimal(20, 2), "1234.5", "v=1234.50", "v decimal(20, 2), …"},
		{decimal(4, 2), decimal(4, 1), "123.4", "v=123.40", "v decimal(5, 2), …"},
		{decimal(4, 2), decimal(6, 4), "0.1234", "v=0.1234", "v decimal(6, 4), …"},
		{decimal(38, 2), decimal(38, 4), "0.1234", "v=0.1234", "v decimal(38, 4), …"},
		{fixed(1), fixed(2), `"AAA="`, `v="AAA="`, "v binary, …"},
		{logical("long", "timestamp-millis"), logical("long", "timestamp-micros"), "1", `v="1970-01-01T00:00:00.000001Z"`, "v timestamptz, …"},
		{logical("long", "timestamp-millis"), "long", "1000", `v="1970-01-01T00:00:01Z"`, "v timestamptz, …"},
		{logical("long", "timestamp-millis"), "long", "9007199254740993000", `v="9007199254740993000"`, "v string, …"},
		{logical("int", "time-millis"), "int", "20", `v="00:00:00.020000"`, "v string, …"},
		{`{"type":"array","items":"int"}`, `{"type":"array","items":"double"}`, "[0.5]", "v=[0.5]", "v list<double>, …"},
		{`{"type":"map","values":"int"}`, `{"type":"map","values":"double"}`, `{"a":0.5}`, `v={"a":0.5}`, "v map<string, double>, …"},
		{`{"type":"map","values":"int"}`, `{"type":"map","values":"long"}`, `{"a":1}`, `v={"a":1}`, "v map<string, long>, …"},
	} {
		t.Run(c.first+" to "+c.then, func(t *testing.T) {
			s := appends(t)
			write := withSchemas(t, s, avro(`v ["null",`+quoted(c.first)+`]`), avro("v "+c.then))
			s.mustLand(write(1, `{"v":null}`), "")
			s.mustLand(write(2, `{"v":`+c.value+`}`), c.row)
			s.mustHave(c.columns)
		})
	}
}

// A date is an int to Avro, but no number.
func TestAUnionWithATimeWidensOnlyForItsValues(t *testing.T) {
	s := appends(t)
	write := withSchemas(t, s, avro("v double"), avro(`v ["double",`+logical("int", "date")+`]`))
	s.mustLand(write(1, `{"v":0.125}`), "v=0.125")
	s.mustLand(write(2, `{"v":0.375}`), "v=0.375")
	s.mustHave("v double, …")
	s.mustLand(write(2, `{"v":"2026-01-31"}`), `v="2026-01-31"`)
}

func TestAFieldBetweenSingleAndRepeatedWidens(t *testing.T) {
	message := func(field string) schema.Definition {
		return schema.Definition{Type: schema.Protobuf, Text: `syntax = "proto3"; message M { ` + field + ` v = 1; }`}
	}
	s := appends(t)
	write := withSchemas(t, s, message("int32"), message("uint64"), message("repeated uint64"))
	s.mustLand(write(1, `{"v":1}`), "v=1")
	s.mustLand(write(2, `{"v":4294967296}`), "v=4294967296")
	s.mustLand(write(3, `{"v":[4294967297]}`), "v=4294967297")

	s = appends(t)
	write = withSchemas(t, s, message("repeated int32"), message("repeated uint64"), message("uint64"))
	s.mustLand(write(1, `{"v":[1]}`), "v=[1]")
	s.mustLand(write(2, `{"v":[4294967296]}`), "v=[4294967296]")
	s.mustLand(write(3, `{"v":4294967297}`), "v=[4294967297]")
}

func quoted(typ string) string {
	if strings.ContainsAny(typ, "{[") {
		return typ
	}
	return `"` + typ + `"`
}

func TestPlainJSONGrowsForItsWholeBatch(t *testing.T) {
	s := appends(t)
	_, err := s.row(message{body: `{"n":1}`}, message{body: `not JSON`}, message{body: `{"n":1.5,"log.level":"x","o":{"a":1}}`})
	s.must(err)
	s.mustHave("n double, log_level string, o struct<4: a: optional long>, …")
	s.mustLand(`{"n":"x","o":{"a":1.5}}`, `n="x" o={"a":1.5}`)
	s.mustLand(`7`, `o={"a":null} _unknown="{'@body':7}"`)
	s.mustRefuse(`{"o":1}`, "field o", "an object", "expr")
}

func TestAColumnForAnUndeclaredMemberIsFilledOnceTheTableHasIt(t *testing.T) {
	s := appends(t)
	version := func(properties string) schema.Definition {
		return schema.Definition{Type: schema.JSON, Text: `{"properties":{"a":{"type":"integer"}` + properties + `}}`}
	}
	write := withSchemas(t, s, version(""), version(`,"b":{"type":"integer"}`))
	s.mustLand(write(1, `{"b":1}`), `_unknown="{'b':1}"`)
	s.mustLand(write(2, `{"b":2}`), "b=2")
	if got := s.maker.SecondColumns(); !slices.Equal(got, []string{"b"}) {
		t.Errorf("the columns to fill are %q, want b", got)
	}
	s.mustLand(write(2, `{"b":2}`), "b=2")
	if got := s.maker.SecondColumns(); len(got) > 0 {
		t.Errorf("%q are still to be filled", got)
	}
}

func TestAColumnWidensForTheRecordThatBringsIt(t *testing.T) {
	s := appends(t)
	version := func(name string) schema.Definition {
		return schema.Definition{Type: schema.JSON, Text: `{"properties":{"` + name + `":{"type":"integer"}}}`}
	}
	write := withSchemas(t, s, version("a"), version("b"))
	s.mustLand(write(1, `{"a":18446744073709551616}`), `a="18446744073709551616"`)
	s.mustLand(write(2, `{"b":18446744073709551616}`), `b="18446744073709551616"`)
}

func TestOneWideningDoesForAWholeBatch(t *testing.T) {
	s := appends(t)
	s.mustLand(`{"a":1,"b":1}`, "a=1 b=1")
	_, err := s.row(message{body: `{"a":0.5}`}, message{body: `{"a":"x","b":0.5}`})
	s.must(err)
	s.mustHave("a string, b double, …")
	if retired := s.widened.Retired(s.schema); len(retired) != 2 {
		t.Errorf("the retired field ids are %v, want one of each column", retired)
	}
}

func TestALayoutStaysWhileNothingChanges(t *testing.T) {
	s := appends(t)
	s.mustLand(`{"a":1}`, "a=1")
	first := s.mustLand(`{"a":2}`, "a=2").Layout
	s.must(s.use())
	if l := s.mustLand(`{"a":3}`, "a=3").Layout; l != first || l.Schema != s.schema {
		t.Error("the layout has changed, or lacks the schema that Use got")
	}
}

func TestUseForgetsWhatWasNotCommitted(t *testing.T) {
	s := appends(t)
	s.mustLand(`{"a":1}`, "a=1")
	_, err := s.maker.Row(nil, nil, slabOf(message{body: `{"lost":1}`}), 0)
	s.must(err)
	s.alter(func(f []iceberg.NestedField) []iceberg.NestedField {
		return append(f, iceberg.NestedField{ID: s.lastID + 1, Name: "theirs", Type: iceberg.Int32Type{}})
	})
	s.mustLand(`{"b":1,"theirs":"2"}`, "theirs=2 b=1")
	s.mustHave("a long, …, theirs int, b long")
}

func TestTheTableFollowsAnotherEngine(t *testing.T) {
	s := appends(t)
	write := withSchemas(t, s, avro("a int", "b int", "c float"))
	body := write(1, `{"a":1,"b":2,"c":0.5}`)
	s.mustLand(body, "a=1 b=2 c=0.5")
	s.alter(func(f []iceberg.NestedField) []iceberg.NestedField {
		f[0].Name, f[0].Type, f[2].Type, f[5].Name = "renamed", iceberg.Int64Type{}, iceberg.Float64Type{}, "position"
		f = slices.Delete(f, 1, 2)
		slices.Reverse(f)
		return f
	})
	s.mustLand(body, "renamed=1 c=0.5 b=2 position=0")
	s.mustHave("_timestamp timestamptz, position long, _topic_partition int, _key string, c double, renamed long, b int")
}

func TestADroppedValueColumnComesBack(t *testing.T) {
	s := appends(t)
	write := withSchemas(t, s, schema.Definition{Type: schema.JSON, Text: `{"type":"string"}`})
	s.mustLand(write(1, `"a"`), `value="a"`)
	s.alter(func(f []iceberg.NestedField) []iceberg.NestedField { return f[1:] })
	s.mustLand(write(1, `"b"`), `value="b"`)
}

func TestATableThatHasLostItsMappingKeepsItsColumns(t *testing.T) {
	s := appends(t)
	write := withSchemas(t, s, avro("at "+logical("int", "time-millis"), "n int"), avro("n long"), avro("n string"))
	s.mustLand(write(1, `{"at":1,"n":1}`), `at="00:00:00.001000" n=1`)
	s.restart()
	s.mapping = ""
	s.mustLand(write(1, `{"at":1,"n":1}`), `at="00:00:00.001000" n=1`)
	s.mustLand(write(2, `{"n":4294967296}`), `n=4294967296`)
	s.mustRefuse(write(3, `{"n":"x"}`), "field n", "has not made")
}

func TestALargeMappingIsCompressed(t *testing.T) {
	var members []string
	for i := range 800 {
		members = append(members, fmt.Sprintf(`"member_%d":1`, i))
	}
	s := appends(t)
	_, err := s.row(message{body: "{" + strings.Join(members, ",") + "}"})
	if s.must(err); len(s.mapping) > 12<<10 {
		t.Errorf("the mapping of 800 columns has %d bytes", len(s.mapping))
	}
	s.mapping = s.mapping[:100]
	mustSay(t, s.use(), "remove that property")
}

func TestRecordsOfAnotherFormLandToo(t *testing.T) {
	const connect = `{"schema":{"type":"struct","fields":[{"field":"a","type":"int32"},{"field":"d","type":"int32","name":"org.apache.kafka.connect.data.Date"}]},"payload":{"a":3,"d":1}}`
	for first := range 4 {
		s := appends(t)
		write := withSchemas(t, s, avro("a int"))
		bodies := []string{`{"a":1}`, write(1, `{"a":2}`), connect, `{"schema":null,"payload":{"a":4}}`}
		for n := range 8 {
			at := (first + n) % 4
			s.mustLand(bodies[at], []string{"a=1", "a=2", `a=3 d="1970-01-02"`, "a=4"}[at])
		}
	}
}

func TestAnInputThatIsSetIsKeptTo(t *testing.T) {
	newSink(t, Options{Input: inputRegistry}).mustRefuse(`{}`, "input = auto")
	newSink(t, Options{Input: inputConnect}).mustRefuse(`{"a":1}`, "input = auto")
	newSink(t, Options{Input: inputJSON}).mustRefuse("\x00\x00\x00\x00\x01", "set input = registry")
	newSink(t, Options{Input: inputJSON}).mustLand(`{"schema":null,"payload":1}`, "payload=1")
	appends(t).mustLand(`{"schema":{"version":1},"payload":1}`, `schema={"version":1} payload=1`)
}

func TestOnlyATypedTopicWaitsForARegistry(t *testing.T) {
	const typed = "\x00\x00\x00\x00\x01\x02"
	s := appends(t)
	if _, err := s.row(message{body: typed}); !schema.Retryable(err) {
		t.Errorf("a first record with a schema id fails with %v, want an outage", err)
	}
	s.mustLand(`{"a":1}`, "a=1")
	s.mustRefuse(typed, "no schema registry")
}

func TestWithoutAddColumnsTheSchemaStays(t *testing.T) {
	s := newSink(t, Options{})
	write := withSchemas(t, s, avro("a int"), avro("a long", `b ["null","int"]`))
	s.mustLand(write(1, `{"a":1}`), "a=1")
	s.mustLand(write(2, `{"a":2,"b":null}`), "a=2")
	s.mustLand(`{"a":3,"b":null}`, "a=3")
	s.mustRefuse(write(2, `{"a":2,"b":1}`), "field b:", "another column", "addColumns")
	s.mustRefuse(`{"b":1}`, "field b:", "another column")
	_, err := s.row(message{"k", `{"b":1}`})
	if misfit, ok := errors.AsType[*table.Misfit](err); !ok || misfit.Field != "b" {
		t.Errorf("health cannot name the field of %v", err)
	}
	s.mustRefuse(write(2, `{"a":4294967296,"b":null}`), "field a", "from int to long", "addColumns")
	s.mustHave("a int, …")
	s.alter(func(f []iceberg.NestedField) []iceberg.NestedField {
		return append(f, iceberg.NestedField{ID: 20, Name: "_unknown", Type: iceberg.StringType{}}, iceberg.NestedField{ID: 21, Name: "B", Type: iceberg.Int64Type{}})
	})
	s.mustLand(write(2, `{"a":2,"b":1}`), `a=2 B=1`)
	s.mustRefuse(write(2, `{"a":4294967296,"b":1}`), "field a", "addColumns")
}

func TestHeadersGetColumns(t *testing.T) {
	s := appends(t)
	s.mustLand(`{"_pod":"own"}`, `_pod="own"`)
	s.restart()
	s.options.HeaderColumns = []string{"pod", "topic"}
	s.mustLand(`{"_pod":"own","_topic":1}`, `_pod="own" _topic_2=1 _topic="t"`)
	s.mustHave("_pod string, …, _pod_2 string, _topic string, _topic_2 long")
}
