package widen

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// column makes the values of a changed column: scalars, or lists and maps of them.
type column struct {
	converter *Converter
	change    *Change
	to        *datum.Type
	own       source
	seconds   []source
	scratch   []byte
}

// source is a field that has values for a column.
type source struct {
	at   int // in its record; -1 if that lacks it, and it is then always null
	typ  *datum.Type
	step step
}

var (
	nullDatum = []byte{datum.NullBranch}
	errShape  = errors.New("its values and those of its second columns are not all scalars, lists or maps alike")
)

// newColumn returns nil if no row of the record needs anything for the change.
func (c *Converter) newColumn(record *datum.Type, change *Change) (*column, error) {
	col := &column{converter: c, change: change, own: sourceNamed(record, change.Path[len(change.Path)-1])}
	for _, name := range change.Seconds {
		if s := sourceNamed(record, name); s.at >= 0 {
			col.seconds = append(col.seconds, s)
		}
	}
	fromUnknown := c.mayHaveUnknown && len(change.Field) > 0
	switch {
	case col.own.at >= 0:
	case len(col.seconds) > 0:
		col.own.typ = nullable(col.seconds[0].typ)
	case !fromUnknown, change.To.Kind == datum.Fixed && change.To.Precision == 0:
		return nil, nil
	case !change.Repeated:
		col.own.typ = datum.Nullable(change.To.datum(c.strict))
	case change.unfolds():
		col.own.typ = change.inLists(len(change.Path)-1, change.To.datum(c.strict))
	default:
		return nil, nil
	}
	if col.to = col.widened(col.own.typ); col.to == nil {
		return nil, errors.New("the file has a struct where the table has scalars")
	}
	if col.to == col.own.typ && len(col.seconds) == 0 && !fromUnknown {
		return nil, nil
	}
	for _, s := range col.seconds {
		if col.to = withNullsOf(col.to, s.typ); col.to == nil {
			return nil, errShape
		}
	}
	col.own.step = col.newStep(col.own.typ, col.to, true)
	for i := range col.seconds {
		col.seconds[i].step = col.newStep(col.seconds[i].typ, col.to, false)
	}
	c.changes = true
	return col, nil
}

func sourceNamed(record *datum.Type, name string) source {
	at := slices.IndexFunc(record.Fields, func(f datum.Field) bool { return f.Name == name })
	if at < 0 {
		return source{at: -1}
	}
	return source{at: at, typ: record.Fields[at].Type}
}

// widened returns from with the new type of its scalars: from itself if that is the same, and nil for a struct.
func (col *column) widened(from *datum.Type) *datum.Type {
	switch from.Kind {
	case datum.Record:
		return nil
	case datum.Union:
		value := col.widened(from.Branches[1])
		if value == nil || value == from.Branches[1] {
			return sameOrNil(from, value)
		}
		return datum.Nullable(value)
	case datum.Array, datum.Map:
		items := col.widened(from.Items)
		if items == nil || items == from.Items {
			return sameOrNil(from, items)
		}
		return withItems(from, items)
	}
	if col.change.To.IsStoredAs(from) {
		return from
	}
	return col.change.To.datum(col.converter.strict)
}

func sameOrNil(outer, inner *datum.Type) *datum.Type {
	if inner == nil {
		return nil
	}
	return outer
}

// withNullsOf returns t, nullable wherever other is. It is nil if the two are nested differently.
func withNullsOf(t, other *datum.Type) *datum.Type {
	value, otherValue := valueOf(t), valueOf(other)
	switch {
	case otherValue.Kind == datum.Record, (value.Items != nil || otherValue.Items != nil) && value.Kind != otherValue.Kind:
		return nil
	case value.Items != nil:
		items := withNullsOf(value.Items, otherValue.Items)
		if items == nil {
			return nil
		}
		value = withItems(value, items)
	}
	if t.Kind == datum.Union || other.Kind == datum.Union {
		return datum.Nullable(value)
	}
	return value
}

// valueOf returns t without its null.
func valueOf(t *datum.Type) *datum.Type {
	if t.Kind == datum.Union {
		return t.Branches[1]
	}
	return t
}

func nullable(t *datum.Type) *datum.Type { return datum.Nullable(valueOf(t)) }

// datum returns the type with which files store t.
func (t Type) datum(strict bool) *datum.Type {
	clock := datum.ClockNamed(t.Clock)
	switch {
	case t.Precision > 0:
		return &datum.Type{Kind: datum.Bytes, Precision: t.Precision, Scale: t.Scale}
	case strict && isTextIfStrict(clock):
		return &datum.Type{Kind: datum.String}
	case strict && clock != nil && clock.Unit == time.Millisecond:
		clock = clock.In(time.Microsecond)
	}
	return &datum.Type{Kind: t.Kind, Clock: clock}
}

// isTextIfStrict works on nil.
func isTextIfStrict(c *datum.Clock) bool {
	return c != nil && (c.Family == datum.TimeOfDay || c.Unit == time.Nanosecond)
}

// IsStoredAs reports whether a file's column has the type t already, in one of the ways to store it.
func (t Type) IsStoredAs(stored *datum.Type) bool {
	clock := datum.ClockNamed(t.Clock)
	switch {
	case stored.Kind == datum.String:
		return t.Kind == datum.String || t.Kind == datum.JSON || isTextIfStrict(clock)
	case clock != nil && stored.Clock != nil:
		return stored.Clock.Family == clock.Family && stored.Clock.Unit <= clock.Unit
	case t.Precision > 0 || stored.IsDecimal():
		return stored.Precision == t.Precision && stored.Scale == t.Scale
	}
	return stored.Kind == t.Kind && stored.Clock == clock
}

// newStep takes two types that are nested alike. to is nullable wherever from is.
func (col *column) newStep(from, to *datum.Type, own bool) step {
	value := valueOf(from)
	if value.Items == nil {
		return newScalar(col, from, to, own).append
	}
	items := col.converter.eachItem(value, len(col.change.Path)-1, col.newStep(value.Items, valueOf(to).Items, own))
	switch {
	case from.Kind == datum.Union && own && col.change.unfolds(): // no other column is in its lists
		return col.converter.unfolding(value, col.change, len(col.change.Path)-1, unlessNull(items))
	case from.Kind == datum.Union:
		return unlessNull(items)
	case to.Kind == datum.Union:
		return func(dst, data []byte) ([]byte, error) { return items(append(dst, datum.ValueBranch), data) }
	}
	return items
}

func (s *source) in(fields [][]byte) (data []byte, isNull bool) {
	if s.at < 0 {
		return nullDatum, true
	}
	data = fields[s.at]
	return data, s.typ.Kind == datum.Union && data[0] == datum.NullBranch
}

// append takes the fields of the column's record.
func (col *column) append(dst []byte, fields [][]byte) (_ []byte, err error) {
	first, next := &col.own, 0
	data, isNull := first.in(fields)
	for ; isNull && next < len(col.seconds); next++ {
		if second, empty := col.seconds[next].in(fields); !empty {
			first, data, isNull = &col.seconds[next], second, false
			col.converter.moved++
		}
	}
	start := len(dst)
	if dst, err = first.step(dst, data); err != nil || !col.change.DropSeconds {
		return dst, err
	}
	for i := next; i < len(col.seconds); i++ {
		col.keepOther(&col.seconds[i], fields, dst[start:])
	}
	return dst, nil
}

// keepOther saves the value of a second column that is dropped, if the column has another: an
// object had the member twice.
func (col *column) keepOther(s *source, fields [][]byte, taken []byte) {
	data, isNull := s.in(fields)
	if isNull {
		return
	}
	var err error
	if col.scratch, err = s.step(col.scratch[:0], data); err == nil && bytes.Equal(col.scratch, taken) {
		return
	}
	if text, err := (datum.Value{Type: s.typ, Data: data}).AppendJSON(nil); err == nil {
		col.converter.unknown.add(col.change, text)
	}
}
