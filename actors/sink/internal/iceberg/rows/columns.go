package rows

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/schema/columnname"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

var (
	// reservedNames are those of Iceberg's metadata columns, and of the record columns that any table may have.
	reservedNames = []string{
		"_file", "_pos", "_deleted", "_spec_id", "_partition", "_row_id", "_last_updated_sequence_number",
		"_change_type", "_change_ordinal", "_commit_snapshot_id",
		KeyColumn, PartitionColumn, OffsetColumn, TimestampColumn, PartitionTimeColumn, UnknownColumn,
	}
	// changeNames are those of the record columns for Debezium.
	changeNames = []string{SourceMsColumn, SourcePositionColumn, SourceTableColumn, FilledColumn, "_op", "_source"}
)

// event is a record on its way to a row.
type event struct {
	slab  *record.Slab
	index int
	body

	key                          []byte
	hasKey                       bool
	partition, offset, timestamp number
	partitionTime                number // in microseconds
	sourceMs, sourcePosition     int64
	table                        []byte // see Row.Source
	unknown                      []byte // the JSON of the values without a column; nil without any
	room                         []byte // for any text
}

// number is a value that may be null, and is then 0.
type number struct {
	value   int64
	present bool
}

// readPosition reads the fields that say where the record is.
func (e *event) readPosition() {
	e.partition.value, e.partition.present = escape.ParseMillis(e.field("partition"))
	if e.partition.value != int64(int32(e.partition.value)) {
		e.partition = number{}
	}
	e.offset.value, e.offset.present = escape.ParseMillis(e.field("offset"))
	text := e.field("timestamp")
	ms, ok := escape.ParseMillis(text)
	if ms < usualFromMs || ms > usualToMs {
		if meant, known := eventtime.Header(text, time.UTC); known { // as a lake reads it
			ms, ok = meant, true
		}
	}
	if ok && math.Abs(float64(ms)) < maxTimestampMs {
		e.timestamp = number{ms, true}
	}
}

const (
	// A number from 2001 to 2128 is surely a count of milliseconds.
	usualFromMs, usualToMs = 1e12, 5e12
	// maxTimestampMs is about 280,000 years, which microseconds can count.
	maxTimestampMs = 9e15
)

func (e *event) field(name string) []byte {
	text, _ := recordfield.Get(e.slab, e.index, name)
	return text
}

func (e *event) order() Order {
	return Order{
		Partition: int32(e.partition.value), Offset: e.offset.value, TimestampMs: e.timestamp.value,
		SourceMs: e.sourceMs, SourcePosition: e.sourcePosition,
	}
}

func (n number) append(dst []byte) []byte {
	if !n.present {
		return append(dst, datum.NullBranch)
	}
	return binary.AppendVarint(append(dst, datum.ValueBranch), n.value)
}

// recordColumn is a column beside those of the body.
type recordColumn struct {
	name string
	// types are those that it may have. It is made with the first.
	types []iceberg.Type
	// append appends a nullable datum.
	append func(dst []byte, e *event) []byte
	// asked says that a table of somebody else gets it too, although rows can do without it.
	asked bool
}

var (
	stringTypes = []iceberg.Type{iceberg.StringType{}}
	longTypes   = []iceberg.Type{iceberg.Int64Type{}}
)

var commonColumns = []recordColumn{
	{name: KeyColumn, types: stringTypes, append: func(dst []byte, e *event) []byte { return datum.AppendNullable(dst, e.key, e.hasKey) }},
	{
		name: PartitionColumn, types: []iceberg.Type{iceberg.Int32Type{}, iceberg.Int64Type{}},
		append: func(dst []byte, e *event) []byte { return e.partition.append(dst) },
	},
	{name: OffsetColumn, types: longTypes, append: func(dst []byte, e *event) []byte { return e.offset.append(dst) }},
	{
		name: TimestampColumn, types: []iceberg.Type{iceberg.TimestampTzType{}, iceberg.TimestampType{}},
		append: func(dst []byte, e *event) []byte {
			return number{e.timestamp.value * 1000, e.timestamp.present}.append(dst)
		},
	},
}

var upsertChangeColumns = []recordColumn{
	{name: SourceMsColumn, types: longTypes, append: func(dst []byte, e *event) []byte { return number{e.sourceMs, true}.append(dst) }},
	{name: SourcePositionColumn, types: longTypes, append: func(dst []byte, e *event) []byte { return number{e.sourcePosition, true}.append(dst) }},
	{name: FilledColumn, types: stringTypes, append: func(dst []byte, _ *event) []byte { return append(dst, datum.NullBranch) }}, // see Layout.Fill
	// A table that may get no columns does without it.
	{name: SourceTableColumn, types: stringTypes, asked: true, append: func(dst []byte, e *event) []byte {
		return datum.AppendNullable(dst, e.table, len(e.table) > 0)
	}},
}

var appendChangeColumns = []recordColumn{
	{name: "_op", types: stringTypes, append: func(dst []byte, e *event) []byte { return datum.AppendNullable(dst, []byte{byte(e.change.Op)}, true) }},
	{name: "_source", types: stringTypes, append: func(dst []byte, e *event) []byte {
		text := typed.Text(e.room[:0], e.change.Source.Value)
		return datum.AppendNullable(dst, text, text != nil)
	}},
}

var unknownColumn = recordColumn{name: UnknownColumn, types: stringTypes, append: func(dst []byte, e *event) []byte {
	return datum.AppendNullable(dst, e.unknown, e.unknown != nil)
}}

// isOnDemand reports whether a table gets the column with the first row that needs it.
func (c recordColumn) isOnDemand() bool { return c.name == UnknownColumn }

func headerColumnName(header string) string { return "_" + columnname.Of(header) }

// recordColumns returns those that a table of ours has, with that on demand last.
func recordColumns(o Options, f Format, upsert bool) []recordColumn {
	columns := slices.Clone(commonColumns)
	if !upsert {
		columns = append(columns, partitionTimeColumn)
	}
	if f.Debezium && upsert {
		columns = append(columns, upsertChangeColumns...)
	} else if f.Debezium {
		columns = append(columns, appendChangeColumns...)
	}
	for _, header := range o.HeaderColumns {
		columns = append(columns, recordColumn{name: headerColumnName(header), types: stringTypes, asked: true, append: func(dst []byte, e *event) []byte {
			value, ok := e.slab.Header(e.index, header)
			return datum.AppendNullable(dst, value, ok)
		}})
	}
	return append(columns, unknownColumn)
}

func (c recordColumn) fits(f iceberg.NestedField) bool {
	return slices.ContainsFunc(c.types, f.Type.Equals)
}

// placedColumn is a record column in a table.
type placedColumn struct {
	recordColumn
	field iceberg.NestedField
}

// appendTo appends the column's datum as a row has it.
func (c *placedColumn) appendTo(dst []byte, e *event) ([]byte, error) {
	start := len(dst)
	dst = c.append(dst, e)
	switch {
	case !c.field.Required:
		return dst, nil
	case dst[start] == datum.NullBranch:
		return dst, errRequired(c.field.Name)
	}
	return slices.Delete(dst, start, start+1), nil
}

func errRequired(column string) error {
	return fmt.Errorf("the column %s is required, and the record has no value that fits it: correct the record, or make the column optional", column)
}

// Cell describes the value of a top-level column in a row.
type Cell struct {
	Placeholder bool
	// Origin is nil if the row's own change has set it.
	Origin Origin
}

// Choice is what becomes of a cell.
type Choice uint8

// The choices.
const (
	Keep Choice = iota
	// Take gives it the other row's value.
	Take
	// Ambiguous says that either row may have the current value. Unless those are equal, it gets the placeholder.
	Ambiguous
)

// Rule chooses for a cell, and says what its origin is if it changes.
type Rule func(own, other Cell) (Choice, Origin)

// Filled is the result of Layout.Fill.
type Filled struct {
	Row []byte
	// Unchanged says that Row has placeholders, and TookPlaceholder that one is from the other row.
	Unchanged, TookPlaceholder bool
}

// Fill gives a row those values of another that rule chooses, matched by field id.
func (l *Layout) Fill(row []byte, otherLayout *Layout, other []byte, rule Rule) (result Filled) {
	from := datum.Value{Type: otherLayout.row, Data: other}
	origins, otherOrigins := l.Origins(row), otherLayout.Origins(other)
	dst := make([]byte, 0, len(row))
	for _, f := range l.bodyFields() {
		own, given := datum.Value{Type: f.Type}, fieldByID(from, f.ID)
		own.Data, row = datum.Cut(f.Type, row)
		lacks, givenLacks := isPlaceholder(own), isPlaceholder(given)
		choice, origin := rule(Cell{lacks, origins[f.ID]}, Cell{givenLacks, otherOrigins[f.ID]})
		if choice != Keep {
			own.Data = chosenValue(choice, own, given)
			lacks = isPlaceholder(own)
		}
		if choice == Take || choice == Ambiguous && lacks {
			origins[f.ID] = origin
		}
		dst = append(dst, own.Data...)
		result.TookPlaceholder = result.TookPlaceholder || choice == Take && givenLacks
		result.Unchanged = result.Unchanged || lacks
	}
	for _, f := range l.row.Fields[len(l.bodyFields()):] {
		var data []byte
		data, row = datum.Cut(f.Type, row)
		if f.ID == l.filledID {
			data = appendOrigins(nil, origins)
		}
		dst = append(dst, data...)
	}
	result.Row = dst
	return result
}

// chosenValue returns the datum of a cell that is not kept. A value that its column cannot hold becomes the placeholder.
func chosenValue(choice Choice, own, given datum.Value) []byte {
	if isPlaceholder(own) && (choice == Ambiguous || given.IsNull() || isPlaceholder(given)) { // a long value was not null
		return own.Data
	}
	value, fits := appendAs(nil, given, own.Type)
	switch {
	case fits && (choice == Take || bytes.Equal(value, own.Data)):
		return value
	case isPlaceholder(own):
		return own.Data
	}
	value, fits = appendPlaceholder(nil, own.Type)
	if !fits { // then Debezium sends the column with each change
		return own.Data
	}
	return value
}

// Convert returns a row of another layout as one of l, and reports whether l holds all its values.
func (l *Layout) Convert(from *Layout, row []byte) (_ []byte, ok bool) {
	return appendAs(nil, datum.Value{Type: from.row, Data: row}, l.row)
}
