package formats

import (
	"strconv"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// The annotations of Kafka Connect's types that need more than a name.
const (
	// ConnectDecimal has the form datum.Base64 if its scale is known. Where Avro forbids that
	// scale, or it is above datum.MaxDigits, the type has no precision, and so is no decimal.
	ConnectDecimal = "org.apache.kafka.connect.data.Decimal"
	// ConnectBytes is for a string of a JSON Schema that has bytes in base64.
	ConnectBytes = "connect.bytes"
	// VariableDecimal is Debezium's record for a number whose values each have their own scale.
	VariableDecimal = "io.debezium.data.VariableScaleDecimal"
)

// ConnectTypes reads the schemas that Kafka Connect's JsonConverter writes beside each payload.
// The zero value is ready. It is not safe for concurrent use.
type ConnectTypes struct {
	types map[string]*datum.Type // by their text, which has schema.MaxBytes in all
	bytes int
}

// Of returns the type that a schema, which is valid JSON, describes.
func (r *ConnectTypes) Of(text []byte) (*datum.Type, error) {
	if t := r.types[string(text)]; t != nil {
		return t, nil
	}
	return r.parse(string(text))
}

func (r *ConnectTypes) parse(text string) (*datum.Type, error) {
	if len(text) > schema.MaxBytes {
		return nil, errSchemaTooLarge
	}
	parsed, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	if r.bytes += len(text); r.types == nil || r.bytes > schema.MaxBytes {
		r.types, r.bytes = map[string]*datum.Type{}, len(text)
	}
	o, _ := parsed.(object)
	r.types[text] = connectType(o)
	return r.types[text], nil
}

var connectKinds = map[string]datum.Kind{
	"boolean": datum.Boolean, "int8": datum.Int, "int16": datum.Int, "int32": datum.Int, "int64": datum.Long, "float": datum.Float,
	"double": datum.Double, "string": datum.String, "bytes": datum.Bytes, "array": datum.Array, "map": datum.Map, "struct": datum.Record,
}

func connectType(o object) *datum.Type {
	kind, known := connectKinds[valueOf[string](o, "type")]
	t := &datum.Type{Kind: kind, Annotation: valueOf[string](o, "name")}
	switch {
	case !known, kind == datum.Map && valueOf[string](valueOf[object](o, "keys"), "type") != "string": // that is a list of pairs
		return datum.Any
	case kind == datum.Array, kind == datum.Map:
		t.Items = datum.Nullable(connectType(valueOf[object](o, itemsKey(kind.String()))))
	case kind == datum.Record:
		var fields []datum.Field
		for _, f := range valueOf[[]any](o, "fields") {
			f, _ := f.(object)
			fields = append(fields, datum.Field{Name: valueOf[string](f, "field"), Type: datum.Nullable(connectType(f))})
		}
		t.SetFields(fields...)
	case t.Annotation == ConnectDecimal:
		setConnectDecimal(t, valueOf[object](o, "parameters"))
	}
	return t
}

func setConnectDecimal(t *datum.Type, parameters object) {
	scale, err := strconv.Atoi(valueOf[string](parameters, "scale"))
	if err != nil || scale < -datum.MaxDigits || scale > datum.MaxScale {
		return
	}
	precision, err := strconv.Atoi(valueOf[string](parameters, "connect.decimal.precision"))
	if err != nil || precision < 1 || precision > datum.MaxDigits {
		precision = datum.MaxDigits
	}
	if scale > datum.MaxDigits {
		precision = 0
	}
	t.Form, t.Precision, t.Scale = datum.Base64, precision, scale
}
