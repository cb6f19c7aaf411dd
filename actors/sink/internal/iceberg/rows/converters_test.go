//go:build long

package rows

import (
	"encoding/base64"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/internal/schema/schematest"
)

// connectType is the schema that Debezium gives a database's column.
type connectType struct {
	kind, name       string
	precision, scale int // a precision of 0 is unknown
	isList           bool
}

func timeType(kind, name string) connectType {
	return connectType{kind: kind, name: "io.debezium.time." + name}
}

func decimalType(precision, scale int) connectType {
	return connectType{kind: "bytes", name: formats.ConnectDecimal, precision: precision, scale: scale}
}

func listOf(c connectType) connectType {
	c.isList = true
	return c
}

var numericType = connectType{kind: "struct", name: formats.VariableDecimal}

func (c connectType) isDecimal() bool { return c.name == formats.ConnectDecimal }

func (c connectType) parameters() string {
	if c.precision == 0 {
		return fmt.Sprintf(`{"scale":"%d"}`, c.scale)
	}
	return fmt.Sprintf(`{"scale":"%d","connect.decimal.precision":"%d"}`, c.scale, c.precision)
}

// unscaled returns a number times 10^scale as a string of its bytes.
func unscaled(number string, scale int) string {
	r, _ := new(big.Rat).SetString(fmt.Sprintf("%se%d", number, scale))
	n := r.Num()
	size := n.BitLen()/8 + 1
	n.Mod(n, new(big.Int).Lsh(big.NewInt(1), uint(8*size)))
	return `"` + base64.StdEncoding.EncodeToString(n.FillBytes(make([]byte, size))) + `"`
}

// json returns a value as JsonConverter writes it.
func (c connectType) json(value string) string {
	switch {
	case c.isDecimal():
		return unscaled(value, c.scale)
	case c.kind == "struct":
		_, fraction, _ := strings.Cut(value, ".")
		return fmt.Sprintf(`{"scale":%d,"value":%s}`, len(fraction), unscaled(value, len(fraction)))
	}
	return value
}

// converter writes the change events of a table with the one column v, as Kafka's and Confluent's do.
type converter func(t *testing.T, c connectType) (_ *schema.Decoder, write func(value string) string)

var typedConverters = map[string]converter{"connect": viaConnect, "avro": viaAvro, "jsonschema": viaJSONSchema, "protobuf": viaProtobuf}

func (c connectType) event(value string) string {
	if c.isList {
		value = "[" + value + "]"
	}
	return changeEvent("c", `{"v":`+value+`}`)
}

func viaConnect(_ *testing.T, c connectType) (*schema.Decoder, func(string) string) {
	typ := fmt.Sprintf(`"type":%q,"name":%q,"parameters":%s,"fields":[{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]`, c.kind, c.name, c.parameters())
	if c.isList {
		typ = `"type":"array","items":{` + typ + `}`
	}
	return nil, func(value string) string { return connectEvent(`{"field":"v",`+typ+`}`, c.event(c.json(value))) }
}

func viaRegistry(t *testing.T, c connectType, d schema.Definition, json func(string) string) (*schema.Decoder, func(string) string) {
	decoder := schematest.Decoder("t-key", d)
	return decoder, func(value string) string { return string(schematest.Record(t, decoder, 1, c.event(json(value)))) }
}

func viaAvro(t *testing.T, c connectType) (*schema.Decoder, func(string) string) {
	kind := strings.NewReplacer("int32", "int", "int64", "long").Replace(c.kind)
	typ, json := fmt.Sprintf(`{"type":%q,"connect.name":%q}`, kind, c.name), c.json
	switch {
	case c.kind == "struct":
		typ = fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`, c.name)
	case c.isDecimal():
		precision := c.precision
		if precision == 0 {
			precision = 64
		}
		typ = fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d,"connect.name":%q}`, precision, c.scale, c.name)
		if 0 <= c.scale && c.scale <= precision {
			json = func(value string) string { return value }
		}
	}
	if c.isList {
		typ = `{"type":"array","items":["null",` + typ + `]}`
	}
	return viaRegistry(t, c, avroEnvelope(`v ["null",`+typ+`]`), json)
}

func viaJSONSchema(t *testing.T, c connectType) (*schema.Decoder, func(string) string) {
	kind := map[string]string{"int32": "integer", "int64": "integer", "float": "number", "double": "number", "bytes": "string", "string": "string", "struct": "object"}[c.kind]
	typ := fmt.Sprintf(`{"type":%q,"title":%q,"connect.type":%q,"connect.parameters":%s}`, kind, c.name, c.kind, c.parameters())
	if c.kind == "struct" {
		typ = fmt.Sprintf(`{"type":"object","title":%q,"properties":{"scale":{"type":"integer"},"value":{"type":"string","connect.type":"bytes"}}}`, c.name)
	}
	optional := func(typ string) string { return `{"oneOf":[{"type":"null"},` + typ + `]}` }
	if c.isList {
		typ = `{"type":"array","items":` + optional(typ) + `}`
	}
	row := optional(`{"type":"object","properties":{"v":` + optional(typ) + `}}`)
	text := `{"type":"object","properties":{"before":` + row + `,"after":` + row + `,"op":{"type":"string"},"source":{"type":"object"}}}`
	// The converter does not validate, and writes NaN as a string.
	return schematest.Decoder("t-key", schema.Definition{Type: schema.JSON, Text: text}),
		func(value string) string { return string(schema.AppendID(nil, 1)) + c.event(c.json(value)) }
}

func viaProtobuf(t *testing.T, c connectType) (*schema.Decoder, func(string) string) {
	typ, json := c.kind, c.json
	switch {
	case c.kind == "struct":
		typ = "VariableScaleDecimal"
	case c.isDecimal():
		typ = "confluent.type.Decimal"
		json = func(value string) string { return fmt.Sprintf(`{"value":%s,"scale":%d}`, c.json(value), c.scale) }
	}
	label := "optional "
	if c.isList {
		label = "repeated "
	}
	text := `syntax = "proto3"; package shop; import "confluent/type/decimal.proto";
		message Envelope { Value before = 1; Value after = 2; Source source = 3; string op = 4;
		message Value { ` + label + typ + ` v = 1; } message Source { int64 ts_ms = 1; int64 lsn = 2; }
		message VariableScaleDecimal { int32 scale = 1; bytes value = 2; } }`
	return viaRegistry(t, c, schema.Definition{Type: schema.Protobuf, Text: text}, json)
}

// textOf returns the column v of a row as text, or its only item. A decimal loses the zeros at its end.
func (c connectType) textOf(row datum.Value) string {
	v, _ := row.Member("v")
	if c.isList {
		v, _ = v.Item(0)
	}
	if v.Data == nil || v.IsNull() {
		return "null"
	}
	text := string(datum.AppendText(nil, v))
	if (c.isDecimal() || c.kind == "struct") && strings.Contains(text, ".") {
		return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
	}
	return text
}
