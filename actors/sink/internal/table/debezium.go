package table

import (
	"errors"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

var errNoEnvelope = errors.New("it is no change event of Debezium, with op and the records before and after")

// Unwrap returns the row of a change event: that after the change, or before a deletion. That
// of a truncation has no Data.
func Unwrap(event datum.Value) (datum.Value, error) {
	_, hasOp := event.Member("op")
	after := event.Branch().Type.Target().FieldType("after")
	if !hasOp || after == nil {
		return event, errNoEnvelope
	}
	types, _ := after.Alternatives()
	if len(types) != 1 || types[0].Kind != datum.Record {
		return event, errNoEnvelope
	}
	for _, name := range []string{"after", "before"} {
		if row, ok := event.Member(name); ok && !row.IsNull() {
			return row.Branch(), nil
		}
	}
	return datum.Value{Type: types[0], IsJSON: event.IsJSON}, nil
}

// UnwrapPlain is Unwrap for JSON without a schema. The row of a truncation is an empty object.
func UnwrapPlain(event datum.Value) (datum.Value, error) {
	op, hasOp := event.Member("op")
	if _, hasSource := event.Member("source"); !hasOp || !hasSource {
		if _, hasPayload := event.Member("payload"); hasPayload {
			return event, errors.New("it has its schema beside its payload: set serializer.input = connect")
		}
		return event, errNoEnvelope
	}
	for _, name := range []string{"after", "before"} {
		if row, ok := event.Member(name); ok && row.Data[0] == '{' {
			return row, nil
		}
	}
	if string(op.Data) != `"t"` && string(op.Data) != `"d"` { // such as a message of the log
		return event, errNoEnvelope
	}
	return datum.Value{Type: datum.Any, Data: []byte("{}"), IsJSON: true}, nil
}
