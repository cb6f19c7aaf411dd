package rows

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/persistence/record"
)

// body is the value of a record.
type body struct {
	// Value has no Data in a tombstone. Of a change event, it is the row once that is unwrapped.
	datum.Value
	input string // the form that it has: never auto
	change

	schema  schema.Schema // nil without a registry
	payload []byte
}

// reader reads bodies. It is not safe for concurrent use.
type reader struct {
	input   string // the setting
	schemas *schema.Decoder
	opener  typed.Opener
	connect formats.ConnectReader
}

// Detect returns the format of a topic from its first usable record. The error is ErrSkip for a
// tombstone, a truncation or a message of the database's log, which say nothing.
func Detect(o Options, s *record.Slab, i int) (Format, error) {
	r := reader{input: o.Input, schemas: o.Schemas}
	b, err := r.read(nil, s, i)
	if err != nil {
		return Format{}, err
	}
	if b.Data == nil {
		return Format{}, ErrSkip
	}
	_, hasKey := recordfield.Get(s, i, "key")
	f := Format{Input: b.input, HasKey: hasKey}
	if o.Unwrap == unwrapNone {
		return f, nil
	}
	err = b.open()
	switch {
	case o.Unwrap != unwrapDebezium && (b.op == 0 || !b.hasSourceTime()):
		return f, nil
	case err != nil:
		return f, err
	case b.op == 0, b.op == opTruncate, b.op == opMessage:
		return f, ErrSkip
	}
	if err = b.unwrap(); o.Unwrap == unwrapDebezium && err != nil {
		return f, err
	}
	f.Debezium = err == nil
	return f, nil
}

// read may overwrite room.
func (r *reader) read(room []byte, s *record.Slab, i int) (b body, err error) {
	if typed.IsTombstone(s, i) {
		return b, nil
	}
	if r.input != inputRegistry && (r.input == inputJSON || r.input == inputConnect || !hasSchemaID(s, i)) {
		return r.readJSON(s.Body(i))
	}
	b.input = inputRegistry
	b.schema, b.payload, err = r.opener.Open(context.Background(), r.schemas, s, i)
	switch {
	case errors.Is(err, schema.ErrNoID):
		return b, fmt.Errorf("%w; input = auto also takes JSON", err)
	case err == nil:
		b.Value, err = typed.Read(b.schema, room, b.payload)
	}
	return b, err
}

func hasSchemaID(s *record.Slab, i int) bool {
	header, _ := s.Header(i, schema.ValueHeader)
	_, _, ok := schema.Split(s.Body(i), header)
	return ok
}

var errNotConnect = errors.New(`it is not {"schema": …, "payload": …}: set schemas.enable=true for Connect's JsonConverter, or input = auto`)

func (r *reader) readJSON(text []byte) (b body, err error) {
	b.input = inputJSON
	b.Value, err = typed.ReadPlain(text, "input")
	if err != nil || r.input == inputJSON {
		return b, err
	}
	payload, isConnect, err := r.payloadOf(b.Value)
	switch {
	case err != nil:
		return b, err
	case !isConnect && r.input == inputConnect:
		return b, errNotConnect
	case !isConnect:
	case payload.IsNull(): // how the converters of early releases wrote a tombstone
		b.Data = nil
	case payload.Type == datum.Any:
		b.Value = payload
	default:
		b.Value, b.input = payload, inputConnect
	}
	return b, nil
}

// payloadOf returns the payload of v, if v is JSON that Connect's JsonConverter has written with a schema or with null.
func (r *reader) payloadOf(v datum.Value) (payload datum.Value, isConnect bool, err error) {
	if v.Data[0] != '{' {
		return v, false, nil
	}
	var text []byte
	members := jsonscan.Open(v.Data)
	for name := members.Next(); name != nil; name = members.Next() {
		switch string(name) {
		case `"schema"`:
			text = members.Next()
		case `"payload"`:
			payload = datum.Value{Type: datum.Any, Data: members.Next(), IsJSON: true}
		default:
			return v, false, nil
		}
	}
	if text == nil || payload.Data == nil || text[0] != '{' && text[0] != 'n' {
		return v, false, nil
	}
	payload.Type, err = r.connect.Type(text)
	if payload.Type == datum.Any && text[0] == '{' {
		_, isConnect = datum.Value{Type: datum.Any, Data: text, IsJSON: true}.Member("type")
		return payload, isConnect, nil
	}
	return payload, true, err
}
