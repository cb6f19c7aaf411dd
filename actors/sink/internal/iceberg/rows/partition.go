package rows

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// A Row.Partition has, for each of Layout.partitions, nullable bytes with the value as Iceberg serializes it.

// partitionField is a field of a spec.
type partitionField struct {
	iceberg.PartitionField
	// path has the indexes of the fields that lead to the source in a row. It is nil if the value is always null.
	path           []int
	source, result iceberg.Type
	// isDay and ofTimestamp choose faster ways: the transform is day, and its source is TimestampColumn.
	isDay, ofTimestamp bool
}

func partitionFields(l *Layout, timestampID int) (fields []partitionField, _ error) {
	for _, field := range l.Spec.Fields() {
		f := partitionField{PartitionField: field}
		_, isUnknown := field.Transform.(iceberg.UnknownTransform)
		if !field.Transform.Equals(iceberg.VoidTransform{}) {
			f.path = pathTo(l.row, field.SourceID())
		}
		if f.path != nil {
			f.source, _ = l.Schema.FindTypeByID(field.SourceID())
		}
		if isUnknown || f.path != nil && !field.Transform.CanTransform(f.source) {
			return nil, fmt.Errorf("the transform %s of the partition field %s is not supported: change the table's partitions", field.Transform, field.Name)
		}
		if f.path != nil {
			f.result = field.Transform.ResultType(f.source)
			f.isDay, f.ofTimestamp = field.Transform.Equals(iceberg.DayTransform{}), field.SourceID() == timestampID
		}
		fields = append(fields, f)
	}
	return fields, nil
}

// pathTo returns nil unless the field is within records alone.
func pathTo(t *datum.Type, id int) []int {
	types, _ := t.Alternatives()
	for i, f := range types[0].Fields {
		if f.ID == id {
			return []int{i}
		}
		if below := pathTo(f.Type, id); below != nil {
			return slices.Insert(below, 0, i)
		}
	}
	return nil
}

// follow returns the value at a path of v, or null.
func follow(v datum.Value, path []int) datum.Value {
	for _, at := range path {
		if v.IsNull() {
			break
		}
		v = v.Branch()
		for i := range at {
			_, v.Data = datum.Cut(v.Type.Fields[i].Type, v.Data)
		}
		v.Type = v.Type.Fields[at].Type
		v.Data, _ = datum.Cut(v.Type, v.Data)
	}
	return v.Branch()
}

const dayMicros = int64(datum.Day / 1000)

// PartitionOf returns the Row.Partition of a row.
func (l *Layout) PartitionOf(row []byte) ([]byte, error) {
	return l.appendPartition(nil, row, number{})
}

func (l *Layout) appendPartition(dst, row []byte, timestamp number) ([]byte, error) {
	for i := range l.partitions {
		f := &l.partitions[i]
		if f.isDay && f.ofTimestamp && timestamp.present {
			dst = appendDay(dst, timestamp.value*1000, dayMicros)
			continue
		}
		switch v := follow(datum.Value{Type: l.row, Data: row}, f.path); {
		case f.path == nil, v.IsNull():
			dst = append(dst, datum.NullBranch)
		case f.isDay && v.Type.Kind == datum.Int:
			dst = appendDay(dst, storedCount(v), 1)
		case f.isDay:
			dst = appendDay(dst, storedCount(v), dayMicros)
		default:
			value, err := f.transform(v)
			if err != nil {
				return dst, fmt.Errorf("find the partition %s: %w", f.Name, err)
			}
			dst = datum.AppendNullable(dst, value, true)
		}
	}
	return dst, nil
}

// storedCount returns an Int or Long as a file has it, where "infinity" has one spelling.
func storedCount(v datum.Value) int64 {
	count, _ := datum.CutLong(v.Data)
	if clock := v.Type.Clock; clock != nil && clock.Infinite(count) != 0 {
		return clock.Infinite(count) * clock.Infinity()
	}
	return count
}

func appendDay(dst []byte, count, perDay int64) []byte {
	day := count / perDay
	if count%perDay < 0 {
		day--
	}
	var room [4]byte
	return datum.AppendNullable(dst, binary.LittleEndian.AppendUint32(room[:0], uint32(day)), true)
}

func (f *partitionField) transform(v datum.Value) ([]byte, error) {
	serialized := v.Data // a Boolean, Float, Double or Fixed is the same in Avro
	switch v.Type.Kind {
	case datum.Int:
		serialized = binary.LittleEndian.AppendUint32(nil, uint32(storedCount(v)))
	case datum.Long:
		serialized = binary.LittleEndian.AppendUint64(nil, uint64(storedCount(v)))
	case datum.String, datum.Bytes:
		if serialized = v.Content(); v.Type.IsDecimal() {
			serialized = datum.ShortestDecimal(serialized)
		}
	}
	source, err := iceberg.LiteralFromBytes(f.source, serialized)
	if err != nil {
		return nil, err
	}
	result := f.Transform.Apply(iceberg.Optional[iceberg.Literal]{Valid: true, Val: source})
	if !result.Valid {
		return nil, fmt.Errorf("the transform %s has no result for a %s", f.Transform, f.source)
	}
	return result.Val.MarshalBinary()
}

// PartitionValues returns the values of a Row.Partition by the ids of their partition fields,
// as iceberg.NewDataFileBuilder takes them. A null is nil.
func (l *Layout) PartitionValues(partition []byte) map[int]any {
	values, nullable := map[int]any{}, datum.Nullable(&datum.Type{Kind: datum.Bytes})
	for _, f := range l.partitions {
		v := datum.Value{Type: nullable}
		v.Data, partition = datum.Cut(nullable, partition)
		values[f.FieldID] = nil
		if v.IsNull() {
			continue
		}
		if literal, err := iceberg.LiteralFromBytes(f.result, slices.Clone(v.Branch().Content())); err == nil {
			values[f.FieldID] = literal.Any()
		}
	}
	return values
}

// partitionTimeColumn is what a table that is created with a timeField is partitioned by. The
// field's own column cannot be: it may hold numbers or text, and must be free to widen.
var partitionTimeColumn = recordColumn{
	name: PartitionTimeColumn, types: []iceberg.Type{iceberg.TimestampTzType{}},
	append: func(dst []byte, e *event) []byte { return e.partitionTime.append(dst) },
}

// partitionTimes fills PartitionTimeColumn.
type partitionTimes struct {
	field  *typed.TimeField
	fields typed.Fields
	// creating says that Initial is making a table with the column. No table gets it later.
	creating bool
}

func (p *partitionTimes) init(o Options) {
	// ReadOptions has checked the path. An empty one fails, and then no record has the field.
	p.field, _ = typed.NewTimeField(o.TimeField, cmp.Or(o.TimeZone, time.UTC), &p.fields)
}

// readPartitionTime gives e the time of its timeField, or else its timestamp. whole is its body
// before a change event was unwrapped.
func (m *Maker) readPartitionTime(e *event, whole datum.Value) {
	p := &m.times
	if m.options.TimeField != "" && whole.Data != nil {
		values := typed.Values{e.Value}
		if m.format.Debezium {
			values[1] = whole
		}
		p.fields.Use(values)
		t, err := p.field.Read(&p.fields, e.change, e.slab, e.index)
		if err == nil {
			e.partitionTime = number{t.UnixMicro(), true}
			return
		}
		if !p.creating { // the record's row is made again for the new table
			p.field.Missed(err, m.options.NoTime, m.options.Log)
		}
	}
	e.partitionTime = number{p.field.RecordTime(e.slab, e.index).UnixMicro(), true}
}
