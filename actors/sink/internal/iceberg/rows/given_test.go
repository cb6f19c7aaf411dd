//go:build long

package rows

import (
	"errors"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/schema"
)

const (
	mapOfInts  = `{"type":"map","key-id":101,"key":"string","value-id":102,"value":"int","value-required":false}`
	mapByInts  = `{"type":"map","key-id":103,"key":"int","value-id":104,"value":"int","value-required":false}`
	structOfX  = `{"type":"struct","fields":[{"id":105,"name":"X","type":"int","required":true,"doc":"nested"}]}`
	listOfDays = `{"type":"list","element-id":106,"element":"date","element-required":true}`
	recordOfX  = `{"type":"record","name":"N","fields":[{"name":"x","type":"long"}]}`
)

func TestValuesAreConvertedToTheColumnsOfSomebodyElse(t *testing.T) {
	const uuid, uuidBytes = `"00010203-0405-0607-0809-0a0b0c0d0e0f"`, `v="AAECAwQFBgcICQoLDA0ODw=="`
	const refused = ""
	for _, c := range []struct{ column, field, value, want string }{
		{"date", "string", `"2026-01-31"`, `v="2026-01-31"`},
		{"timestamptz", "string", `"2026-01-31T13:00:00+01:00"`, `v="2026-01-31T12:00:00Z"`},
		{"timestamptz", "string", `"2026-01-31T12:00:00"`, `v="2026-01-31T12:00:00Z"`},
		{"timestamp", "string", `"2026-01-31T13:00:00+01:00"`, `v="2026-01-31T12:00:00"`},
		{"timestamp", logical("long", "timestamp-millis"), `"2026-01-31T12:00:00Z"`, `v="2026-01-31T12:00:00"`},
		{"timestamptz", "long", `1800000000000`, refused},
		{"time", "string", `"00:00:01.5"`, `v=1500000`},
		{"time", logical("int", "time-millis"), `"00:00:01.5"`, `v=1500000`},
		{"uuid", "string", uuid, uuidBytes},
		{"uuid", "string", `"0001"`, refused},
		{"decimal(9,2)", "string", `"12.5"`, `v=12.50`},
		{"decimal(9,2)", "double", `12.34`, `v=12.34`},
		{"decimal(9,2)", "double", `12.345`, refused},
		{"int", "long", `7`, `v=7`},
		{"int", "long", `4294967296`, refused},
		{"int", "string", `"7"`, `v=7`},
		{"float", "double", `0.1`, `v=0.1`},
		{"float", "double", `0.123456789`, `v=0.12345679 _unknown="{'v':0.123456789}"`},
		{"double", "long", `7`, `v=7`},
		{"string", "long", `7`, `v="7"`},
		{"string", "boolean", `true`, `v="true"`},
		{"string", recordOfX, `{"x":1}`, `v="{'x':1}"`},
		{mapOfInts, recordOfX, `{"x":1}`, `v={"x":1}`},
		{structOfX, recordOfX, `{"x":1}`, `v={"X":1}`},
		{structOfX, `{"type":"map","values":"long"}`, `{"X":1}`, `v={"X":1}`},
		{listOfDays, `{"type":"array","items":"string"}`, `["2026-01-31"]`, `v=["2026-01-31"]`},
	} {
		t.Run(c.column+" of "+c.value, func(t *testing.T) {
			check := func(s *sink, body string) {
				t.Helper()
				if c.want == refused {
					s.mustRefuse(body, "field v", "change the column's type")
				} else {
					s.mustLand(body, c.want)
				}
			}
			typed := appends(t).given("v " + c.column)
			check(typed, withSchemas(t, typed, avro("v "+c.field))(1, `{"v":`+c.value+`}`))
			check(appends(t).given("v "+c.column), `{"v":`+c.value+`}`)
			declared := appends(t).given("v " + c.column)
			jsonType := map[byte]string{'"': "string", '{': "object", '[': "array", 't': "boolean"}[c.value[0]]
			if jsonType == "" {
				jsonType = "number"
			}
			write := withSchemas(t, declared, schema.Definition{Type: schema.JSON, Text: `{"properties":{"v":{"type":"` + jsonType + `"}}}`})
			if c.column != structOfX || c.field != recordOfX { // an undeclared member needs the column's own spelling
				check(declared, write(1, `{"v":`+c.value+`}`))
			}
		})
	}
}

func TestColumnsAreMatchedByName(t *testing.T) {
	s := appends(t).given("id long", "log_level string", "NAME string", "m "+mapByInts, "_offset long", "_key int")
	s.mustLand(`{"ID":1,"id":2,"log.level":"x","name":"y","m":3}`, `id=2 log_level="x" NAME="y" ID_2=1 m_2=3`)
	s.mustHave("id long, log_level string, NAME string, m map<int, int>, _offset long, _key int, ID_2 long, m_2 long")
	if p := s.maker.layout.Parquet; p.Has("m") || !p.Has("_offset") {
		t.Error("files have the map with int keys, or lack _offset")
	}
}

func TestAColumnTakesEverySpellingOfItsName(t *testing.T) {
	s := appends(t).given("price long")
	s.mustLand(`{"price":1}`, `price=1`)
	s.mustLand(`{"Price":2}`, `price=2`)
	s.mustRefuse(`{"PRICE":"x"}`, "field PRICE", "cannot hold")
	s.mustHave("price long")
}

func TestAnUpsertAddsItsColumnsAndKeepsTheIdentifiers(t *testing.T) {
	s := upserts(t).given("id! long", "s "+structOfX)
	s.schema.IdentifierFieldIDs = []int{1}
	s.mustLand(`{"id":1,"s":{"x":2,"y":3}}`, `id=1 s={"X":2,"y":3}`)
	s.mustLand(`{"id":1}`, `id=1`)
	s.mustHave("id long, s struct<105: X: required int (nested), 110: y: optional long>, …")
}

func TestANullInARequiredColumnIsADeadLetterThatLeavesNoColumns(t *testing.T) {
	s := appends(t).given("id! long", "s "+structOfX, "days "+listOfDays, "_key! string")
	write := withSchemas(t, s, avro("extra int"))
	s.mustRefuse(`{"extra":1}`, "column id is required")
	s.mustRefuse(write(1, `{"extra":1}`), "column id is required")
	s.mustRefuse(`{"id":"x"}`, "field id", "cannot hold")
	s.mustRefuse(`{"id":1,"s":{}}`, "column s.X is required")
	s.mustRefuse(`{"id":1,"days":[null]}`, "column days[] is required")
	_, err := s.row(message{body: `{"id":1}`})
	mustSay(t, err, "column _key is required")
	if row := s.mustLand(`{"id":1}`, "id=1"); row.Layout.Schema.NumFields() != 4 {
		t.Errorf("the schema has become %s", row.Layout.Schema)
	}
	s.alter(func(f []iceberg.NestedField) []iceberg.NestedField {
		f[0].Required = false
		return f
	})
	s.mustLand(`{"extra":1}`, "extra=1")
}

func TestUseSaysWhyATableCannotBeWritten(t *testing.T) {
	appends(t).given("m! "+mapByInts).mustRefuse(`{}`, "required column m", "map<int, int>")
	upserts(t).given("_key long").mustRefuse(`{}`, "_key of type string", "mode = append")
	frozen := upserts(t).given("id long")
	frozen.options.AddColumns = false
	frozen.mustRefuse(`{}`, "need the column _key", "addColumns")

	renamed := upserts(t)
	renamed.mustLand(`{}`, "")
	renamed.restart()
	renamed.alter(func(f []iceberg.NestedField) []iceberg.NestedField {
		f[0].Name = "key"
		return f
	})
	renamed.mustRefuse(`{}`, "need the column _key", "is key")
}

func TestATableMayHaveNothingButAColumnThatCannotBeWritten(t *testing.T) {
	s := appends(t).given("m " + mapByInts)
	s.mustRefuse(`{}`, "no column")
	s.mustLand(`{"a":1}`, "a=1")
}

func TestAValueIsInAnOptionalColumnOrIsAMisfit(t *testing.T) {
	proto := func(field string) schema.Definition {
		return schema.Definition{Type: schema.Protobuf, Text: `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
			message M { ` + field + ` v = 1; } enum E { A = 0; B = 1; } message N { int32 X = 1; M m = 2; }`}
	}
	jsonSchema := func(typ string) schema.Definition {
		return schema.Definition{Type: schema.JSON, Text: `{"properties":{"v":` + typ + `}}`}
	}
	var definitions []schema.Definition
	var values, bodies []string
	for d, value := range map[*schema.Definition]string{
		new(proto("uint64")): `7`, new(proto("E")): `"B"`, new(proto("bool")): `true`, new(proto("repeated int32")): `[1,2]`, new(proto("N")): `{"X":1,"m":{}}`,
		new(proto("map<int32,string>")): `{"1":"a"}`, new(proto("google.protobuf.Timestamp")): `"2026-01-31T12:00:00Z"`, new(proto("google.protobuf.Struct")): `{"X":1}`,
		new(jsonSchema(`{}`)): `{"X":1}`, new(jsonSchema(`{"type":["string","array"]}`)): `[1]`, new(jsonSchema(`{"enum":["a"]}`)): `"a"`,
		new(avro(`v ["int",` + recordOfX + `]`)): `{"x":1}`, new(avro("v " + fixed(1))): `"/w=="`, new(avro("v " + decimal(50, 1))): `1.5`,
	} {
		definitions, values = append(definitions, *d), append(values, value)
	}
	first := appends(t)
	write := withSchemas(t, first, definitions...)
	for i, value := range values {
		bodies = append(bodies, write(i+1, `{"v":`+value+`}`))
	}
	for typ, value := range map[string]string{
		`"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"1"}`: `"Dw=="`, `"int64","name":"io.debezium.time.NanoTimestamp"`: `1`,
		`"string","name":"io.debezium.time.ZonedTimestamp"`: `"2026-01-31T12:00:00Z"`, `"float"`: `0.1`,
		`"struct","name":"io.debezium.data.VariableScaleDecimal","fields":[{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]`: `{"scale":1,"value":"Dw=="}`,
	} {
		bodies = append(bodies, `{"schema":{"type":"struct","fields":[{"field":"v","type":`+typ+`}]},"payload":{"v":`+value+`}}`)
	}
	optional := strings.NewReplacer(`required":true`, `required":false`)
	for _, column := range append(columnTypes, "boolean", "binary", "date", "fixed[2]", mapOfInts, optional.Replace(structOfX), optional.Replace(listOfDays)) {
		for _, body := range bodies {
			s := appends(t).given("v " + column)
			s.options.Schemas = first.options.Schemas
			row, err := s.row(message{body: body})
			if !isMisfit(err) && (err != nil || !strings.HasPrefix(show(row.Layout, row.Data), "v=")) {
				t.Errorf("%q gives nothing in a column of %s: %v", body, column, err)
			}
		}
	}
}

func isMisfit(err error) bool {
	_, is := errors.AsType[*table.Misfit](err)
	return is
}
