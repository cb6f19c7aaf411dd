package table

import (
	"fmt"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// plan makes rows of the values of one type, or of one branch of it.
type plan struct {
	table   *table
	columns *Columns    // for which it was made
	named   *datum.Type // the values' type with its stable names
	wrapped bool
	step    step        // for a datum
	json    *datum.Type // for JSON
	err     error       // why there is no plan

	matcher matcher
	places  map[*datum.Type]misfit // of the types in json, unless it is plain
	// rewrites are the wider columns that the type asks for, and that nobody has refused.
	rewrites []need
	// afterFirstRow become the rewrites once a row has been made.
	afterFirstRow []need
}

// Row is a record as its table holds it. It is valid until the next one.
type Row struct {
	Columns *Columns
	Data    []byte // a datum of Columns.Avro
	// Unmapped is what has no column, or is only rounded in it.
	Unmapped datum.Unmapped
	// Missing counts those of its values whose fields have no column.
	Missing int
	// Ignored counts what Options.IgnoreUnknown has left out of that.
	Ignored int
	// Mismatched says that some JSON has another type than its column, and so perhaps than its schema.
	// It is also set beside a Widening, which an invalid record must not bring about.
	Mismatched bool
	// Named is the record with the table's names for its fields.
	Named datum.Value
}

func (p *plan) datumRow(r *rowState, dst []byte, v datum.Value) (row Row, _ error) {
	if !p.wrapped {
		v = v.Branch()
	}
	r.unmapped, r.ignored, r.missing, r.err = datum.Unmapped{}, 0, 0, nil
	row.Data, _ = p.step.run(r, dst, v.Data)
	row.Unmapped, row.Ignored, row.Missing = r.unmapped, r.ignored, r.missing
	return row, r.err
}

func (p *plan) jsonRow(e *datum.Encoder, dst []byte, v datum.Value) (row Row, err error) {
	text, err := v.AppendJSON(nil) // without spaces, so that equal values are equal in a JSON column too
	if err != nil {
		return row, err
	}
	if p.wrapped {
		text = fmt.Appendf(nil, `{%q:%s}`, valueField, text)
	}
	return p.objectRow(e, dst, text)
}

// strayKey is the path of a body that is no object. No column has that name.
const strayKey = "@body"

// objectRow keeps JSON that is no object as unmapped.
func (p *plan) objectRow(e *datum.Encoder, dst, text []byte) (row Row, err error) {
	object, stray := text, text[0] != '{'
	if stray {
		object = []byte("{}")
	}
	row.Data, err = e.Append(dst, datum.Value{Type: p.json, Data: object, IsJSON: true})
	if e.Keep&datum.UnknownMember == 0 {
		row.Ignored = e.Unknown
	} else {
		row.Missing = e.Unknown
	}
	if row.Unmapped, row.Mismatched = e.Unmapped, e.Mismatched || stray; stray {
		row.Unmapped.Add(text)
		row.Unmapped.InField(0, strayKey)
	}
	return row, err
}

// nullRow appends a row of p's table that has only nulls. With ConnectTypes, all columns are nullable.
func (p *plan) nullRow(dst []byte) Row {
	return Row{Data: append(dst, make([]byte, len(p.table.Root.Fields))...)}
}
