package rows

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/persistence/record"
)

// maxKeptBytes bounds each buffer that a Maker keeps between records.
const maxKeptBytes = 64 << 10

// Maker makes the rows of one table. It is not safe for concurrent use.
type Maker struct {
	options Options
	format  Format
	upsert  bool
	columns []recordColumn

	state
	set *table.Set
	ice table.Iceberg
	// version is a value that set has returned for the columns of layout, or nil.
	version        *table.Columns
	initialMapping string

	reader   reader
	times    partitionTimes
	event    event
	versions func() ([]*datum.Type, error) // of event's schema
	checker  parquet.Checker

	keys   *Keys  // may be nil
	source string // of the last row, so that the next needs no new string

	key, table, partition, scratch []byte
	room                           [typed.RoomBytes]byte
	text                           [1 << 10]byte
}

// NewMaker returns a Maker that needs Use before its first Row, and Close.
func NewMaker(o Options, f Format, upsert bool) *Maker {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	m := &Maker{options: o, format: f, upsert: upsert, columns: recordColumns(o, f, upsert), reader: reader{input: o.Input, schemas: o.Schemas}}
	m.ice = table.Iceberg{Frozen: !o.AddColumns, NextID: m.nextID, Names: m.takenNames}
	m.times.init(o)
	m.versions = func() ([]*datum.Type, error) {
		return typed.Versions(context.Background(), o.Schemas, m.event.slab, m.event.index)
	}
	reserved := slices.Clone(reservedNames)
	if f.Debezium {
		reserved = append(reserved, changeNames...)
	}
	for _, header := range o.HeaderColumns {
		reserved = append(reserved, headerColumnName(header))
	}
	m.set, _ = table.NewSet(table.Options{ // only a state can be wrong
		Iceberg: &m.ice, Strict: new(true), Inherited: new(false), Reserved: reserved, Debezium: f.Debezium, Memory: o.Schemas.Pool(),
		JSONTimes: o.TimeField != "", // or else no field of a JSON Schema could be one
	}, nil)
	return m
}

// UseKeys says what is known of the topic of the next records, which must be Debezium's upserts.
// Row adds to it, and can then fail with a *KeyChange.
func (m *Maker) UseKeys(k *Keys) { m.keys = k }

// Close returns the Maker's memory to the pool of Options.Schemas.
func (m *Maker) Close() { m.set.DropCache() }

var (
	errNoTable  = errors.New("the table is not in use")
	errNoColumn = errors.New("it has no value, and the table has no column that can be written")
	errNoKey    = errors.New("it has no key, which an upsert needs: give the records keys, or set mode = append")
)

// Row appends the row of record i to dst. batch is what is being delivered, and may hold other topics:
// plain JSON gets its columns for all of it. An error makes a dead letter and leaves no columns
// behind, unless schema.Retryable(err), it is ErrSkip, or it is a *table.Widening: see Widen and Refuse.
func (m *Maker) Row(dst []byte, batch []record.View, s *record.Slab, i int) (row Row, err error) {
	if m.layout == nil {
		return row, errNoTable
	}
	e := &m.event
	*e = event{slab: s, index: i, room: m.text[:0]}
	row.Op, err = m.read(e)
	if err != nil {
		return Row{}, err
	}
	row.Order, row.Creates = e.order(), e.change.Op == debezium.Create
	if string(e.table) != m.source && len(e.table) > 0 {
		m.source = string(e.table)
	}
	row.Source = m.source[:len(e.table)]
	if m.upsert && row.Op != Truncate {
		row.Key, row.OtherKey = e.key, m.reader.otherKey(e, m.keys)
	}
	if row.Op != Put {
		if row.OtherKey != nil {
			row.Layout = m.layout
		}
		return row, nil
	}
	before := m.state
	err = m.put(&row, dst, noRecords)
	// Only a record that is written may bring columns for the rest of its batch, and only if those are sure to be written too.
	// One rewrite then does for the whole batch.
	changes := err == nil && m.layout.version != before.layout.version || err != nil && isWidening(err)
	if changes && e.input == inputJSON && !slices.ContainsFunc(m.layout.Schema.Fields(), isRequired) {
		m.undo(before)
		err = m.put(&row, dst, m.plainRecords(batch))
	}
	if err != nil {
		m.undo(before)
		return Row{}, err
	}
	return row, nil
}

func isWidening(err error) bool {
	_, widens := errors.AsType[*table.Widening](err)
	return widens
}

func isRequired(f iceberg.NestedField) bool { return f.Required }

func (m *Maker) undo(to state) {
	m.state, m.version = to, nil
	if !m.set.Is(to.layout.version) {
		_, _ = m.set.Restore(to.layout.version.Stored, nil) // the set has written it
	}
}

// read completes e, and says what it does.
func (m *Maker) read(e *event) (op Op, err error) {
	e.body, err = m.reader.read(m.room[:], e.slab, e.index)
	if err != nil {
		if m.format.Input != inputRegistry { // one binary record must not stop a topic of JSON
			err = typed.WithoutWaiting(err)
		}
		return op, err
	}
	if err := m.keepTombstone(e); err != nil {
		return op, err
	}
	whole := e.Value
	if op, err = m.operation(&e.body); err != nil {
		return op, err
	}
	e.readPosition()
	if m.mapping.Columns[PartitionTimeColumn] != 0 {
		m.readPartitionTime(e, whole)
	}
	if m.upsert && e.change.Op != 0 {
		e.sourceMs, e.sourcePosition = e.change.Source.Position()
		m.table = e.change.Source.AppendTable(reuse(m.table))
		e.table = m.table
	}
	if op == Truncate || m.mapping.Columns[KeyColumn] == 0 {
		return op, nil
	}
	e.key, e.hasKey, err = m.reader.key(reuse(m.key), m.format, e.slab, e.index)
	if err == nil && m.upsert && !e.hasKey {
		err = errNoKey
	}
	if values := &m.reader.values; err == nil && m.keys != nil && len(values.fields) > 0 {
		err = m.keys.arrange(e, values)
		e.key = values.appendTo(e.key[:0])
	}
	m.key = e.key
	return op, err
}

// keepTombstone makes an appended tombstone a row with only its key. Debezium's follow a deletion, which is a row already.
func (m *Maker) keepTombstone(e *event) error {
	if e.Data != nil || m.upsert || m.format.Debezium {
		return nil
	}
	if _, hasKey := recordfield.Get(e.slab, e.index, "key"); !hasKey {
		return nil
	}
	if m.mapping.Columns[KeyColumn] == 0 {
		return errors.New("it is a tombstone, and the table has no string column _key to say of what: add that, or set mode = upsert")
	}
	e.body = body{input: inputJSON, Value: datum.Value{Type: datum.Any, Data: []byte("{}"), IsJSON: true}}
	return nil
}

// operation leaves the row of a change event in b, if it is needed.
func (m *Maker) operation(b *body) (Op, error) {
	if m.format.Debezium {
		if err := b.open(); err != nil {
			return Put, err
		}
	}
	switch {
	case b.change.Op == debezium.Message, b.Data == nil && !m.upsert:
		return Put, ErrSkip
	case b.Data == nil, b.change.Op == debezium.Delete && m.upsert:
		return Delete, nil
	case b.change.Op == debezium.Truncate && m.upsert:
		return Truncate, nil
	case m.format.Debezium:
		return Put, b.unwrap()
	}
	return Put, nil
}

// reuse returns an empty buffer that is not nil.
func reuse(buffer []byte) []byte {
	if buffer == nil || cap(buffer) > maxKeptBytes {
		return []byte{}
	}
	return buffer[:0]
}

// put makes the row of m.event, and evolves the table for it and for the plain records that follow.
func (m *Maker) put(row *Row, dst []byte, following iter.Seq[table.Record]) error {
	e := &m.event
	made, err := m.bodyRow(dst, following)
	if err != nil {
		return err
	}
	row.Unknown, e.unknown = made.Unmapped.Len(), nil
	if row.Unknown > 0 {
		e.unknown, err = m.unknownValues(&made)
		if err != nil {
			return err
		}
	}
	if err := m.follow(made.Columns, row.Unknown > 0); err != nil {
		return err
	}
	l, out := m.layout, made.Data
	if l.Parquet == nil {
		return errNoColumn
	}
	if l.conform != nil {
		m.scratch = append(reuse(m.scratch), out[len(dst):]...)
		if out, _, err = l.conform(out[:len(dst)], m.scratch); err != nil {
			return withUnknown(err, &made)
		}
	}
	for i := range l.columns {
		if out, err = l.columns[i].appendTo(out, e); err != nil {
			return err
		}
	}
	row.Layout, row.Data = l, out[len(dst):]
	if err := m.checker.Check(l.Parquet, row.Data); err != nil {
		return err
	}
	row.Unchanged = m.upsert && m.format.Debezium && l.HasPlaceholder(row.Data)
	m.partition, err = l.appendPartition(reuse(m.partition), row.Data, e.timestamp)
	row.Partition = m.partition
	return err
}

func (m *Maker) bodyRow(dst []byte, following iter.Seq[table.Record]) (table.Row, error) {
	e := &m.event
	m.set.Expect(e.input == inputJSON, m.format.Debezium || e.input == inputConnect)
	if e.input == inputJSON {
		return m.set.PlainRow(dst, table.Record{Value: e.Value}, following)
	}
	r := table.Record{Value: e.Value}
	if e.schema != nil {
		r.Versions = m.versions
	}
	made, err := m.set.Row(dst, r)
	if made.Mismatched && e.schema != nil { // only a valid value is worth a wider column
		err = cmp.Or(schema.Validate(context.Background(), e.schema, e.payload), err)
	}
	return made, err
}

// unknownValues returns the text of UnknownColumn, unless the table would have to change and may not.
func (m *Maker) unknownValues(made *table.Row) ([]byte, error) {
	switch {
	case m.ice.Frozen && made.Missing > 0:
		return nil, misfitOf(made, "the table needs another column, and addColumns is false: add the column, or set addColumns = true")
	case m.ice.Frozen && m.mapping.Columns[UnknownColumn] == 0:
		return nil, misfitOf(made, "the table needs the string column _unknown, and addColumns is false: correct the record, or add that column")
	}
	return made.Unmapped.AppendJSON(nil)
}

// misfitOf is the error for the values that have no place in a row. Health names only the fields of a Misfit.
func misfitOf(made *table.Row, reason string) error {
	return &table.Misfit{Field: fmt.Sprintf("%.300s", plural.Some(made.Unmapped.Paths(), 3)), Reason: reason}
}

// withUnknown names the values that have no place in a row, if there are any.
func withUnknown(err error, made *table.Row) error {
	if made.Unmapped.Len() == 0 {
		return err
	}
	return fmt.Errorf("no column holds %.300s: %w", plural.Some(made.Unmapped.Paths(), 3), err)
}

func noRecords(func(table.Record) bool) {}

// plainRecords yields the rows in a batch that are plain JSON of the topic of m.event.
func (m *Maker) plainRecords(batch []record.View) iter.Seq[table.Record] {
	topic := recordfield.Topic(m.event.slab, m.event.index)
	return func(yield func(table.Record) bool) {
		for _, v := range batch {
			for i := v.First; i < v.First+v.Count; i++ {
				if !bytes.Equal(recordfield.Topic(v.Slab, i), topic) || len(v.Slab.Body(i)) == 0 || hasSchemaID(v.Slab, i) {
					continue
				}
				b, err := m.reader.readJSON(v.Slab.Body(i))
				if err != nil || b.input != inputJSON {
					continue
				}
				if op, err := m.operation(&b); err == nil && op == Put && !yield(table.Record{Value: b.Value}) {
					return
				}
			}
		}
	}
}
