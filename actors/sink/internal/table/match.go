package table

import (
	"slices"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// matcher says which values of one schema go into which columns. Types have their stable names.
type matcher struct {
	options *Options
	types   namedTypes
	// protobuf reads booleans, enums and integers as each other, and so single and repeated fields.
	protobuf bool
	// avro reads a decimal as a string, so a union of the two can become either.
	avro   bool
	strict bool // see takesAny
	// keepLongs gives a field that goes from long to floating point a new column. Spark cannot read
	// a long as a double, and others round it.
	keepLongs bool
}

// columnsOf returns the column in c of each field of t, or nil.
func (m matcher) columnsOf(c *column, t *datum.Type) []*column {
	byField, found := map[string][]*column{}, make([]*column, len(t.Fields))
	for _, f := range c.Fields {
		byField[f.Field] = append(byField[f.Field], f)
	}
	take := func(i int, name string) {
		for _, m.strict = range []bool{false, true} { // a column that holds values is the better one
			if at := slices.IndexFunc(byField[name], func(c *column) bool { return m.takesAny(c, t.Fields[i].Type) }); at >= 0 {
				found[i] = byField[name][at]
			}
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
	return found
}

// takesAny reports whether some value of t goes into c, or t is only null. Unless strict, c also
// keeps a type whose values another version leaves unmapped: in a new column they would differ from those.
func (m matcher) takesAny(c *column, t *datum.Type) bool {
	types, _ := t.Alternatives()
	if c.Given {
		if m.converts(c, types) {
			return true
		}
		c = new(*c)
		c.Given = false // a field that changes its type does so as in any table
	}
	taken := m.taken(c, types)
	if m.forbidsPromotion(c, taken) {
		return false
	}
	if len(types) == 0 || len(taken) > 0 {
		return true
	}
	bothBytes := isBytes(c.Kind) && slices.ContainsFunc(types, func(t *datum.Type) bool { return isBytes(t.Kind) })
	return !m.strict && (c.Mixed || m.avro && bothBytes)
}

// taken returns those of a field's types whose values go into c.
func (m matcher) taken(c *column, types []*datum.Type) []*datum.Type {
	several := m.compete(c, types)
	return slices.DeleteFunc(slices.Clone(types), func(t *datum.Type) bool { return !m.takes(c, t, several) })
}

// forbidsPromotion reports whether the types taken into c ask for a change that its table does not allow.
// Between Protobuf's single and repeated fields, which are never unions, the items decide.
func (m matcher) forbidsPromotion(c *column, taken []*datum.Type) bool {
	switch {
	case len(taken) != 1:
	case m.becomesList(c, taken[0]):
		c = c.Items
	case m.becomesSingle(c, taken[0]):
		taken, _ = taken[0].Items.Alternatives()
	}
	becomesFloat := hasKind(taken, datum.Float, datum.Double) && !hasKind(taken, datum.Int, datum.Long)
	return m.outgrows(c, taken) || m.keepLongs && c.isLong() && becomesFloat
}

// hasKind reports whether one of the types, or of those that JSON may have, is of one of the kinds.
func hasKind(types []*datum.Type, kinds ...datum.Kind) bool {
	is := func(t *datum.Type) bool { return slices.Contains(kinds, t.Target().Kind) }
	return slices.ContainsFunc(types, func(t *datum.Type) bool { return is(t) || slices.ContainsFunc(t.Branches, is) })
}

func isBytes(k datum.Kind) bool { return k == datum.String || k == datum.Bytes }

// compete reports whether several branches of a union might go into c. Plain numbers share
// a column of times if no branch is a time.
func (m matcher) compete(c *column, types []*datum.Type) bool {
	if c.isScalar() {
		types = slices.DeleteFunc(slices.Clone(types), func(t *datum.Type) bool { return !m.takes(c, t, false) })
	}
	isTime := func(t *datum.Type) bool { return t.Clock != nil }
	return len(types) > 1 && (c.Clock == "" || slices.ContainsFunc(types, isTime))
}

// takes reports whether some value of t, which is no union, goes into c. Among several
// branches of a union, only those of the column's own meaning do.
func (m matcher) takes(c *column, t *datum.Type, several bool) bool {
	switch {
	case c.Kind == datum.JSON, t.Kind == datum.JSON:
		return true
	case m.becomesList(c, t):
		return m.takes(c.Items, t, several)
	case m.becomesSingle(c, t):
		return m.takes(c, t.Items, several)
	case c.isScalar() != t.IsScalar(), t.Form == datum.Inline:
		return false
	case c.isScalar():
		return m.takesScalar(c, t) && (!several || (c.Clock == "") == (t.Clock == nil))
	case c.Kind == datum.Record:
		return t.Kind == c.Kind && (!several || t.Name == c.Source)
	}
	return t.Kind == c.Kind && m.takesAny(c.Items, t.Items)
}

// shape returns the one kind of object or array that the JSON t allows for c, or else t.
func (m matcher) shape(c *column, t *datum.Type) *datum.Type {
	if t.Kind != datum.JSON || c.Kind != datum.Record && c.Kind != datum.Array {
		return t
	}
	shapes := slices.DeleteFunc(slices.Clone(t.Branches), func(b *datum.Type) bool { return b.Target().Kind != c.Kind })
	if len(shapes) != 1 || !m.takes(c, shapes[0].Target(), false) {
		return t
	}
	return shapes[0].Target()
}

func (m matcher) takesScalar(c *column, t *datum.Type) bool {
	return datum.ConversionOf(t, m.scalar(c, t)) != nil && (m.protobuf || (c.Kind == datum.Boolean) == (t.Kind == datum.Boolean))
}

// scalar is the type to which from is converted for c: with the unit of time that c counts, or
// the numbers of the Protobuf enum that c was made for.
func (m matcher) scalar(c *column, from *datum.Type) *datum.Type {
	t := c.scalar()
	if c.Counts != "" && c.countsTime(from) {
		t.Clock = datum.ClockNamed(c.Counts)
	}
	if m.protobuf && c.Source != "" && from.Kind != datum.Enum {
		if enum := m.types.find(c.Source); enum != nil {
			t.Numbers = enum.numbers()
		}
	}
	return t
}

// countsTime reports whether c is a plain integer, and t counts units of time.
func (c *column) countsTime(t *datum.Type) bool {
	isInteger := func(k datum.Kind) bool { return k == datum.Int || k == datum.Long }
	return c.Clock == "" && isInteger(c.Kind) && t.Clock != nil && isInteger(t.Kind)
}

func (m matcher) becomesList(c *column, t *datum.Type) bool {
	return m.protobuf && c.Kind == datum.Array && t.Form != datum.Repeated
}

func (m matcher) becomesSingle(c *column, t *datum.Type) bool {
	return m.protobuf && c.Kind != datum.Array && t.Kind == datum.Array
}
