package table

import (
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// matcher says which values of one schema go into which columns. Types have their stable names.
type matcher struct {
	options *Options
	types   namedTypes
	// protobuf reads booleans, enums and integers as each other, and so single and repeated fields.
	protobuf bool
}

// columnsOf returns the column in c of each field of t, or nil.
func (m matcher) columnsOf(c *column, t *datum.Type) []*column {
	byField, found := map[string][]*column{}, make([]*column, len(t.Fields))
	for _, f := range c.Fields {
		byField[f.Field] = append(byField[f.Field], f)
	}
	take := func(i int, name string) {
		if len(byField[name]) > 0 {
			found[i] = m.amongSeconds(byField[name], t.Fields[i].Type)
		}
		delete(byField, name)
	}
	for i, f := range t.Fields {
		take(i, f.Name)
	}
	for i, f := range t.Fields { // t may have replaced another type here
		for _, alias := range f.Aliases {
			if found[i] == nil && c.Source != t.Name && !m.protobuf {
				take(i, alias)
			}
		}
	}
	for i, f := range t.Fields {
		for _, other := range c.Fields {
			if found[i] == nil && m.options.ConnectTypes && isRespelling(f.Name, other.Field) && m.takesAny(other, f.Type) {
				take(i, other.Field)
			}
		}
	}
	return found
}

// takesAny reports whether some value of t has the shape of c, or t is only null.
func (m matcher) takesAny(c *column, t *datum.Type) bool {
	types, _ := t.Alternatives()
	return len(types) == 0 || m.converts(c, types) || len(m.taken(c, types)) > 0
}

// taken returns those of a field's types that have the shape of c.
func (m matcher) taken(c *column, types []*datum.Type) []*datum.Type {
	return slices.DeleteFunc(slices.Clone(types), func(t *datum.Type) bool { return !m.takes(c, t) })
}

// takes reports whether t, which is no union, has the shape of c. A scalar may need a wider column.
func (m matcher) takes(c *column, t *datum.Type) bool {
	switch {
	case c.Kind == datum.JSON, t.Kind == datum.JSON:
		return true
	case m.becomesList(c, t):
		return m.takes(c.Items, t)
	case m.becomesSingle(c, t):
		return m.takes(c, t.Items)
	case c.isScalar() != t.IsScalar(), t.Form == datum.Inline:
		return false
	case c.isScalar():
		return true
	}
	return t.Kind == c.Kind && (c.Kind == datum.Record || m.takesAny(c.Items, t.Items))
}

// shape returns the one kind of object or array that the JSON t allows for c, or else t.
func (m matcher) shape(c *column, t *datum.Type) *datum.Type {
	if t.Kind != datum.JSON || c.Kind != datum.Record && c.Kind != datum.Array {
		return t
	}
	shapes := slices.DeleteFunc(slices.Clone(t.Branches), func(b *datum.Type) bool { return b.Target().Kind != c.Kind })
	if len(shapes) != 1 || !m.takes(c, shapes[0].Target()) {
		return t
	}
	return shapes[0].Target()
}

// reads reports whether values of the scalar t keep their meaning in c, if they fit. types are all
// that its field has in this schema.
func (m matcher) reads(c *column, t *datum.Type, types []*datum.Type) bool {
	switch {
	case c.Given, c.Kind == datum.String:
		return true
	case (c.Kind == datum.Boolean) != (t.Kind == datum.Boolean) && !m.protobuf:
		return false
	case (c.Clock == "") == (t.Clock == nil), c.Clock != "" && t.Kind == datum.String:
	case !isInteger(c.Kind) || !isInteger(t.Kind):
		return false
	// Avro lets a count gain or lose its logical type. A database has changed its column's meaning, and so has a union of both.
	case m.options.ConnectTypes && c.Counts == "", slices.ContainsFunc(types, isTime) && slices.ContainsFunc(types, isCount):
		return false
	}
	return datum.ConversionOf(t, m.scalar(c, t)) != nil
}

func isInteger(k datum.Kind) bool { return k == datum.Int || k == datum.Long }
func isTime(t *datum.Type) bool   { return t.Clock != nil }
func isCount(t *datum.Type) bool  { return t.Clock == nil && isInteger(t.Kind) }

// wider returns the type that the scalar column c needs for the values of the scalar t. That may be its own.
func (m matcher) wider(c *column, t *datum.Type) widen.Type {
	own := m.options.scalarColumn(t).typ()
	switch {
	case !m.reads(c, t, nil):
	case c.countsTime(t):
		own = widen.Type{Kind: t.Kind}
	case c.Clock != "" && t.Clock == nil, m.protobuf && (c.Kind == datum.Boolean || t.Kind == datum.Boolean || t.Kind == datum.Enum):
		return c.typ()
	case isRaw(c.typ()) && (own == widen.Text || own.Kind == datum.Fixed && t.Size != c.Size):
		own = bytesType
	}
	return join(c.typ(), own)
}

// scalar is the type to which from is converted for c: with the unit of time that c counts, the
// numbers of the Protobuf enum that c was made for, or the type that c had for such values.
func (m matcher) scalar(c *column, from *datum.Type) *datum.Type {
	t := c.scalar()
	if c.Counts != "" && c.countsTime(from) {
		t.Clock = datum.ClockNamed(c.Counts)
	}
	if c.Clock != "" && !c.Given && m.options.ConnectTypes { // a copy of a database has all its digits
		t.Form = datum.Unrounded
	}
	t.Bounded = m.options.mayExceed(c, from)
	if c.Was != nil && m.wentInto(*c.Was, from) {
		t.Was = &datum.Type{Kind: c.Was.Kind, Clock: datum.ClockNamed(c.Was.Clock), Precision: c.Was.Precision, Scale: c.Was.Scale}
	} else if c.Kind == datum.String {
		t.Form = datum.Text
	}
	if m.protobuf && c.Source != "" && from.Kind != datum.Enum {
		if enum := m.types.find(c.Source); enum != nil {
			t.Numbers = enum.numbers()
		}
	}
	return t
}

// wentInto reports whether a column of some type took the values of the scalar t as they are.
func (m matcher) wentInto(was widen.Type, t *datum.Type) bool {
	return join(was, m.options.scalarColumn(t).typ()) == was
}

// countsTime reports whether c is a plain integer, and t counts units of time.
func (c *column) countsTime(t *datum.Type) bool {
	return c.Clock == "" && isInteger(c.Kind) && t.Clock != nil && isInteger(t.Kind)
}

func (m matcher) becomesList(c *column, t *datum.Type) bool {
	return m.protobuf && c.Kind == datum.Array && t.Form != datum.Repeated
}

func (m matcher) becomesSingle(c *column, t *datum.Type) bool {
	return m.protobuf && c.Kind != datum.Array && t.Kind == datum.Array
}
