package rows

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

// body is the value of a record.
type body struct {
	// Value has no Data in a tombstone. Of a change event, it is the row once that is unwrapped.
	datum.Value
	input  string         // the form that it has: never auto
	change debezium.Event // zero unless it is an open change event

	schema  schema.Schema // nil without a registry
	payload []byte
}

// reader reads bodies. It is not safe for concurrent use.
type reader struct {
	input   string // the setting
	schemas *schema.Decoder
	opener  typed.Opener
	connect debezium.Connect
	values  keyValues // of the last key; empty unless that is one of Debezium's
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
	case o.Unwrap != unwrapDebezium && !b.change.Source.HasTime():
		return f, nil
	case err != nil:
		return f, err
	case b.Data == nil, b.change.Op == debezium.Truncate, b.change.Op == debezium.Message:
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

var errNotConnect = fmt.Errorf("%w, or input = auto", debezium.ErrNotConnect)

func (r *reader) readJSON(text []byte) (b body, err error) {
	b.input = inputJSON
	b.Value, err = typed.ReadPlain(text, "input")
	if err != nil || r.input == inputJSON {
		return b, err
	}
	payload, isConnect, err := r.connect.Payload(b.Value)
	switch {
	case err != nil:
		return b, err
	case !isConnect && r.input == inputConnect:
		return b, errNotConnect
	case !isConnect:
	case payload.IsNull(): // how the first converters of Kafka Connect wrote a tombstone
		b.Data = nil
	case payload.Type == datum.Any:
		b.Value = payload
	default:
		b.Value, b.input = payload, inputConnect
	}
	return b, nil
}

var errNoChange = fmt.Errorf("%w; unwrap = none takes records as they are", debezium.ErrNoEvent)

// open reads the envelope of a change event. JSON's null is a tombstone.
func (b *body) open() (err error) {
	if b.Data == nil || b.IsNull() {
		b.Data = nil
		return nil
	}
	b.change, err = debezium.Open(b.Value)
	if err != nil {
		return errNoChange
	}
	return nil
}

// unwrap replaces an open change event by its row.
func (b *body) unwrap() (err error) {
	b.Value, err = b.change.Row()
	if err != nil {
		return errNoChange
	}
	return nil
}
