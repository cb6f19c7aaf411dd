package table

import (
	"cmp"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

var stringType = &datum.Type{Kind: datum.String}

// jsonType returns the type with which an Encoder makes the datum of c, of JSON whose schema says t.
// A member that t does not declare still goes into its column, if it fits.
func (m matcher) jsonType(c *column, t *datum.Type) *datum.Type {
	types, _ := t.Alternatives()
	if t = m.shape(c, types[0]); !m.takes(c, t, false) {
		t = datum.Any
	}
	out := c.scalar()
	switch {
	case c.Kind == datum.Record:
		out.SetFields(m.jsonFields(c, t)...)
	case c.Items != nil && t.Items != nil:
		out.Items = m.jsonType(c.Items, t.Items)
	case c.Items != nil:
		out.Items = m.jsonType(c.Items, datum.Any)
	case t.Kind == datum.JSON && c.Clock != "": // a number is no time
		out.Written = stringType
	case t.Kind == datum.JSON && c.Kind == datum.Double:
		out.Form = datum.Finite
	case c.isScalar() && (t.Clock != nil || out.Clock != nil || t.Form != datum.Plain || t.Kind != c.Kind && !exactInJSON(t)):
		out.Written = t
	}
	if c.Nullable {
		return datum.Nullable(out)
	}
	return out
}

// exactInJSON reports whether the text of a value says all, whatever the type of its column.
func exactInJSON(t *datum.Type) bool {
	return t.Kind == datum.JSON || t.Kind == datum.Int || t.Kind == datum.Long || t.Kind == datum.Double
}

// noMember is not UTF-8, and so the name of no member.
const noMember = "\xff"

func (m matcher) jsonFields(c *column, t *datum.Type) []datum.Field {
	declared, named := map[*column]*datum.Type{}, map[string]bool{}
	for i, field := range m.columnsOf(c, t) {
		declared[field], named[t.Fields[i].Name] = t.Fields[i].Type, true
	}
	fields := make([]datum.Field, len(c.Fields))
	for i, field := range c.Fields {
		name, written := cmp.Or(field.Field, field.Name), declared[field]
		if written == nil {
			taken := named[name]
			named[name] = true
			if written = datum.Any; taken {
				name = noMember
			}
		}
		fields[i] = datum.Field{Name: name, Type: m.jsonType(field, written)}
	}
	return fields
}
