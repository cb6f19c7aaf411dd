package formats

import (
	"maps"
	"slices"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// avroTypes turns the library's tree into datum's types.
type avroTypes struct {
	named       map[string]*datum.Type
	jsonStrings bool // a string with the logical type json takes any JSON
}

// connectName is the property in which Kafka Connect's converters name a logical type.
const connectName = "connect.name"

// connectScale takes the scale of Connect's decimal past the library, if it is negative or above the precision.
const connectScale = "connect.scale"

func (b avroTypes) of(from *avroType) *datum.Type {
	if from.Type == "union" {
		branches := make([]*datum.Type, len(from.Branches))
		for i := range branches {
			branches[i] = b.of(&from.Branches[i])
		}
		return datum.UnionOf(branches...)
	}
	t := &datum.Type{Size: from.Size, Precision: from.Precision, Scale: from.Scale, Symbols: from.Symbols}
	if from.Name != "" {
		if t.Name = avroTag(from); b.named[t.Name] != nil {
			return b.named[t.Name]
		}
		b.named[t.Name] = t
		for _, alias := range from.Aliases {
			t.Aliases = append(t.Aliases, fullName(alias, from.Namespace))
		}
	}
	_ = t.Kind.UnmarshalText([]byte(from.Type)) // link has left no other names
	t.Annotation, _ = from.Props[connectName].(string)
	if scale, ok := from.Props[connectScale].(int64); ok && -datum.MaxDigits <= scale && scale <= datum.MaxScale {
		t.Form, t.Scale = datum.Base64, int(scale)
	}
	switch clock := datum.ClockNamed(from.LogicalType); {
	case clock != nil && clock.Kind == t.Kind:
		t.Clock = clock
	case b.jsonStrings && t.Kind == datum.String && from.LogicalType == "json":
		t.Kind = datum.JSON
	case avroItems(from) != nil:
		t.Items = b.of(avroItems(from))
	case t.Kind == datum.Record:
		t.SetFields(b.fields(from)...)
	}
	return t
}

func (b avroTypes) fields(of *avroType) []datum.Field {
	fields := make([]datum.Field, len(of.Fields))
	for i, f := range of.Fields {
		id, _ := f.Props["field-id"].(int64)
		fields[i] = datum.Field{Name: f.Name, Aliases: f.Aliases, Type: b.of(&of.Fields[i].Type), ID: int(id)}
		if f.HasDefault {
			fields[i].Default = appendJSON(nil, f.Default)
		}
	}
	return fields
}

func (b avroTypes) checkDefaults() error {
	var records []*datum.Type
	for _, name := range slices.Sorted(maps.Keys(b.named)) {
		records = append(records, b.named[name])
	}
	return datum.CheckDefaults(records)
}

// RowType reads the Avro schema of a Parquet file's rows, in which a string with the logical type json takes any JSON.
func RowType(text string) (*datum.Type, error) {
	s, err := Parse(schema.Definition{Text: text}, nil)
	if err != nil {
		return nil, err
	}
	return avroTypes{named: map[string]*datum.Type{}, jsonStrings: true}.of(s.(*avroSchema).root), nil
}

func (s *avroSchema) Read(room, payload []byte) (datum.Value, error) {
	if s.typ.Kind == datum.Bytes { // serializers write these without a length
		payload = datum.AppendBytes(room[:0], payload)
	}
	return datum.FromAvro(s.typ, payload)
}

func (s *avroSchema) Validate(payload []byte) error {
	_, err := s.Read(nil, payload)
	return err
}

func (s *avroSchema) Decode(payload []byte) ([]byte, error) { return decode(s, payload) }

func (s *avroSchema) Encode(dst, value []byte, _ string) ([]byte, error) {
	v, err := datum.FromJSON(s.typ, value)
	if err != nil {
		return dst, err
	}
	encoder := datum.Encoder{Refuse: datum.UnknownMember | datum.FinerTime}
	out, err := encoder.Append(nil, v)
	if err == nil && s.typ.Kind == datum.Bytes { // see Read
		_, out = datum.CutLong(out)
	}
	return append(dst, out...), err
}
