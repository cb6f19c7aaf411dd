package table

import (
	"cmp"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

var stringType = &datum.Type{Kind: datum.String}

// jsonResolver makes the types with which an Encoder makes rows of JSON that has a schema.
type jsonResolver struct {
	matcher
	places map[*datum.Type]misfit // for each type that it has made, the column and what the schema says
}

// typeOf returns the type for c, of JSON whose schema says t. A member that t does not declare
// still goes into its column.
func (m jsonResolver) typeOf(c *column, t *datum.Type) *datum.Type {
	types, _ := t.Alternatives()
	if t = m.shape(c, types[0]); !m.takes(c, t) {
		t = datum.Any
	}
	out := c.scalar()
	switch {
	case c.Kind == datum.Record:
		out.SetFields(m.fields(c, t)...)
	case c.Items != nil && t.Items != nil:
		out.Items = m.typeOf(c.Items, t.Items)
	case c.Items != nil:
		out.Items = m.typeOf(c.Items, datum.Any)
	case c.Kind == datum.JSON:
	case t.Kind == datum.JSON && c.Clock != "": // a number is no time
		out.Written = stringType
	case t.Kind == datum.JSON && c.Kind == datum.Double:
		out.Form = datum.Finite
	case t.Kind == datum.JSON:
	case !m.reads(c, t, nil):
		out = &datum.Type{Kind: datum.Null, Written: t} // which no value fits
	case c.Kind == datum.String && !c.Given && (t.Kind != c.Kind || t.Clock != nil):
		out = m.scalar(c, t)
		if out.Was != nil || !exactInJSON(t) || t.Clock != nil {
			out.Written = t
		}
	case out.Clock != nil:
		out = m.scalar(c, t)
		out.Written = t
	case t.Clock != nil || t.Form != datum.Plain || t.Kind != c.Kind && !exactInJSON(t):
		out.Written = t
	}
	m.places[out] = misfit{column: c, typ: t}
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

func (m jsonResolver) fields(c *column, t *datum.Type) []datum.Field {
	declared, named := map[*column]*datum.Type{}, map[string]bool{}
	aliases := map[*column][]string{}
	for i, field := range m.columnsOf(c, t) {
		name := t.Fields[i].Name
		declared[field], named[name] = t.Fields[i].Type, true
		if field != nil && field.Field != name {
			aliases[field] = []string{name}
		}
	}
	fields := make([]datum.Field, len(c.Fields))
	for i, field := range c.Fields {
		name, written := cmp.Or(field.Field, field.Name), declared[field]
		if written == nil { // or it is a second column
			taken := named[name]
			named[name] = true
			if written = datum.Any; taken {
				name = noMember
			}
		}
		fields[i] = datum.Field{Name: name, Aliases: aliases[field], Type: m.typeOf(field, written)}
	}
	return fields
}
