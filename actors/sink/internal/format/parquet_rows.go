package format

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/columnname"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// maxUnflushedBytes bounds the uncompressed rows of a batch over all its files. The batch's
// size does not: defaults make a row far larger than its record.
const maxUnflushedBytes = 8 << 20

// parquetRow is the row of one record.
type parquetRow struct {
	table.Row
	written datum.Value    // Named, with the names of its own schema
	event   datum.Value    // the whole body, if it is unwrapped
	change  debezium.Event // of event
	unknown int            // values without a column
	layout  *layout
}

// Skips reports whether record i is left out on purpose. It works on nil.
func (p *Parquet) Skips(s *record.Slab, i int) bool {
	return p != nil && p.tombstones == "skip" && typed.IsTombstone(s, i)
}

// Load makes the row of record i. If p.Evolves, that decides on the record's file, and the sink
// calls Load before Append.
func (p *Parquet) Load(s *record.Slab, i int) (err error) {
	dst := p.row.Data[:0]
	if cap(dst) > rowBlockBytes {
		dst = nil
	}
	r := &p.row
	if *r = (parquetRow{}); typed.IsTombstone(s, i) {
		err = p.loadTombstone(dst)
	} else {
		err = p.loadBody(dst, s, i)
	}
	if err != nil {
		return err
	}
	if r.layout = p.layoutOf(r.Columns); r.layout.err != nil {
		return r.layout.err
	}
	for _, c := range r.layout.added {
		if r.Data, err = c.append(r.Data, p, s, i); err != nil {
			return err
		}
	}
	return p.checker.Check(r.layout.schema, r.Data)
}

func (p *Parquet) loadBody(dst []byte, s *record.Slab, i int) error {
	if p.tombstones == "row" {
		dst = append(dst, datum.ValueBranch)
	}
	if p.fixed != nil {
		return p.fixed.load(&p.row, dst, s.Body(i))
	}
	return p.tables.load(&p.row, dst, s, i)
}

func (p *Parquet) loadTombstone(dst []byte) error {
	switch {
	case p.tombstones != "row":
		return errors.New("the body is empty, as that of a tombstone is; serializer.tombstones = skip leaves those out; row keeps them, but moves all columns and so needs a new directory")
	case p.fixed != nil:
		p.row.Columns, p.row.Data = p.fixed.columns, append(dst, datum.NullBranch)
	default:
		p.row.Columns, p.row.Data = tombstoneColumns, dst
	}
	return nil
}

// Loaded returns the name of the loaded row's table, and where to look for its fields.
func (p *Parquet) Loaded() (tableName string, _ typed.Values) {
	return p.row.Columns.Table, p.Values()
}

// Change returns the event from Debezium whose row is loaded, or a zero one. It works on nil.
func (p *Parquet) Change() debezium.Event {
	if p == nil {
		return debezium.Event{}
	}
	return p.row.change
}

// LayoutName is a hash of the loaded row's columns, for the name of its file; "" unless p.Evolves. It works on nil.
func (p *Parquet) LayoutName() string {
	if !p.Evolves() {
		return ""
	}
	return p.row.layout.name
}

// parquetRows is a row file. Its first record decides on its header.
type parquetRows struct {
	rowFile
	of     *Parquet
	layout *layout // nil until the header is written
}

// New returns a Serializer of row files.
func (p *Parquet) New() Serializer {
	f := &parquetRows{of: p}
	f.encode = func(dst []byte, _ *record.Slab, _ int) ([]byte, error) { return append(dst, p.row.Data...), nil }
	return f
}

func (f *parquetRows) Begin(dst []byte) []byte {
	f.layout, f.block, f.count = nil, nil, 0
	return dst
}

func (f *parquetRows) begin(dst []byte, l *layout) []byte {
	f.of.tellOfLayout()
	f.of.warnOfFolders(l)
	f.layout, f.metadata = l, l.metadata
	return f.rowFile.Begin(dst)
}

func (f *parquetRows) Append(dst []byte, s *record.Slab, i int) ([]byte, error) {
	p := f.of
	if !p.Evolves() {
		if err := p.Load(s, i); schema.Retryable(err) {
			return dst, fmt.Errorf("%w: %w", ErrNotNow, err)
		} else if err != nil {
			return dst, err
		}
	}
	switch l := p.row.layout; {
	case f.layout == nil:
		dst = f.begin(dst, l)
	case f.layout != l && !slices.Equal(f.metadata, l.metadata):
		return dst, ErrSchemaChanged
	default:
		f.layout = l
	}
	if p.row.unknown > 0 && p.counters != nil {
		p.counters.UnknownFields.Add(int64(p.row.unknown))
	}
	p.unflushed -= len(f.block)
	dst, err := f.rowFile.Append(dst, s, i)
	if p.unflushed+len(f.block) > maxUnflushedBytes {
		dst = f.rowFile.Flush(dst)
	}
	p.unflushed += len(f.block)
	return dst, err
}

// Flush ends a batch, for which the sink flushes all its files.
func (f *parquetRows) Flush(dst []byte) []byte {
	f.of.unflushed = 0
	return f.rowFile.Flush(dst)
}

// plainJSON reads bodies that have no schema.
type plainJSON struct {
	unwrap  bool
	escapes []string      // whose values set the tables apart
	fields  *typed.Fields // of those; may be nil
	batch   []record.View // being delivered
}

func newPlainJSON(pattern string, unwrap bool) *plainJSON {
	p := &plainJSON{unwrap: unwrap}
	directories := patternPart.FindAllString(pattern, -1)
	for _, directory := range directories[:len(directories)-1] {
		for _, escape := range headerEscape.FindAllString(directory, -1) {
			if escape == "%{topic}" || !partitionFolder.MatchString(directory) {
				p.escapes = append(p.escapes, escape[2:len(escape)-1])
			}
		}
	}
	p.fields = typed.NewFields(pattern)
	return p
}

// read appends the name of the record's table to room.
func (p *plainJSON) read(room []byte, s *record.Slab, i int) (b typedBody, err error) {
	if b.Value, err = typed.ReadPlain(s.Body(i), "serializer.input"); err == nil && p.unwrap {
		err = b.unwrap()
	}
	if err != nil {
		return b, err
	}
	p.fields.Use(typed.Values{b.Value, b.event})
	for n, name := range p.escapes {
		value, ok := s.Header(i, name)
		if !ok && p.fields != nil {
			value = p.fields.Value(name)
		}
		if n > 0 {
			room = append(room, '/')
		}
		room = append(room, value...)
	}
	b.Topic = room
	return b, nil
}

// records yields those of the batch that can be read.
func (p *plainJSON) records(yield func(table.Record) bool) {
	for _, v := range p.batch {
		for i := v.First; i < v.First+v.Count; i++ {
			if b, err := p.read(nil, v.Slab, i); err == nil && !yield(b.Record) {
				return
			}
		}
	}
}

// fixedSchema makes rows of bodies whose schema is in the settings.
type fixedSchema struct {
	columns *table.Columns
	typ     *datum.Type
	parsed  *parquet.Schema
	isAvro  bool
	encoder datum.Encoder
	checker parquet.Checker
}

// readFixedSchema returns nil after a failure.
func readFixedSchema(settings topologies.Settings, input, unknownFields string) *fixedSchema {
	var err error
	property, where := "schema", settings.Path("schemaFile")
	text := settings.String(property)
	switch {
	case (text == "") == (where == ""):
		settings.Fail(property, "set either schema or schemaFile to an Avro schema; JSON also works without both, and records with a schema id with input = registry")
		return nil
	case len(text) > schemaBytesMax:
		settings.Fail(property, "it is larger than 1 MiB")
		return nil
	case where != "":
		property = "schemaFile"
		text, err = loadSchema(where, settings)
	}
	f := &fixedSchema{columns: &table.Columns{Avro: text}, isAvro: input == "avro", encoder: datum.Encoder{CheckUnits: true}}
	if err == nil {
		f.parsed, err = parquet.ParseSchema(text)
	}
	if err == nil {
		f.typ, err = formats.RowType(text)
	}
	if err != nil {
		settings.Fail(property, err.Error())
		return nil
	}
	switch unknownFields {
	case "auto", "keep":
		f.encoder.Keep = datum.UnknownMember
	case "reject":
		f.encoder.Refuse = datum.UnknownMember
	}
	return f
}

func (f *fixedSchema) load(r *parquetRow, dst, body []byte) error {
	if r.Columns = f.columns; f.isAvro {
		r.Data = append(dst, body...)
		return f.checker.Check(f.parsed, body) // by itself, or its end could pass for an added column
	}
	v, err := datum.FromJSON(f.typ, body)
	if err != nil {
		return fmt.Errorf("the body is %w", err)
	}
	r.Data, err = f.encoder.Append(dst, v)
	r.Unmapped, r.unknown = f.encoder.Unmapped, f.encoder.Unknown
	// Files get _unknown only when a row needs it: some importers refuse a column that their table lacks.
	if err == nil && r.Unmapped.Len() > 0 && !f.columns.Unmapped {
		f.columns = &table.Columns{Avro: f.columns.Avro, Unmapped: true}
		r.Columns = f.columns
	}
	return err
}

// has reports whether a column has one of the names.
func (f *fixedSchema) has(names ...string) bool {
	return slices.ContainsFunc(f.typ.Fields, func(field datum.Field) bool { return slices.Contains(names, field.Name) })
}

// avoid renames the columns that have one of the names.
func (f *fixedSchema) avoid(names []string) error {
	var row avroRecord
	if err := json.Unmarshal([]byte(f.columns.Avro), &row); err != nil {
		return err
	}
	for i, field := range f.typ.Fields {
		if slices.Contains(names, field.Name) {
			row.Fields[i]["name"] = datum.AppendString(nil, columnname.Free(field.Name, func(name string) bool { return f.has(name) || slices.Contains(names, name) }))
		}
	}
	text, err := json.Marshal(row)
	f.columns = &table.Columns{Avro: string(text), Unmapped: f.columns.Unmapped}
	return err
}
