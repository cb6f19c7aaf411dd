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
