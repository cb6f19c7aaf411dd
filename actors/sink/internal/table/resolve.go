package table

import (
	"cmp"
	"errors"
	"slices"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// rowState is that of the row being made of a datum.
type rowState struct {
	unmapped datum.Unmapped
	ignored  int
	missing  int
	misfits  []misfit // unless it is empty, the row does not count
	fields   [][]byte // a stack: the fields of each open record
	err      error    // the first
}

func (r *rowState) fail(err error) { r.err = cmp.Or(r.err, err) }

func (r *rowState) keep(t *datum.Type, data []byte) {
	text, err := datum.Value{Type: t, Data: data}.AppendJSON(nil)
	r.unmapped.Add(text)
	r.fail(cmp.Or(err, r.unmapped.Err()))
}

// step appends what a column holds for a datum. nil copies the datum, which is the usual case.
type step func(r *rowState, dst, data []byte) ([]byte, datum.Fit)

func (s step) run(r *rowState, dst, data []byte) ([]byte, datum.Fit) {
	if s == nil {
		return append(dst, data...), datum.Exact
	}
	return s(r, dst, data)
}

// resolver makes the steps from the datums of one schema to the rows of a table that has evolved for it.
type resolver struct {
	matcher
	speller  speller
	sortMaps bool
}

// column returns the step for a field or item. It deals with null and with what is rounded, so it is always Exact.
func (b resolver) column(c *column, t *datum.Type, place string) step {
	if c.Kind == datum.JSON {
		return jsonColumn(c, b.speller.at(place, t))
	}
	branches := t.Branches
	if t.Kind != datum.Union {
		branches = []*datum.Type{t}
	}
	types, _ := t.Alternatives()
	steps := make([]step, len(branches))
	var printed *datum.Type // nil if no value can be rounded
	for i, branch := range branches {
		switch {
		case branch.Kind == datum.Null:
			continue
		case b.takes(c, branch):
			steps[i] = b.value(c, branch, types, place)
		case c.Given:
			steps[i] = b.byText(c, branch)
		default:
			steps[i] = orMisfit(c, branch, noFit)
		}
		if isAnotherRecord(c, branch, types) {
			steps[i] = rounded(steps[i])
			printed = b.speller.at(place, t)
		} else if steps[i] != nil && (c.isScalar() || c.Given || b.becomesSingle(c, branch)) {
			printed = b.speller.at(place, t)
		}
	}
	if !c.Nullable && t.Kind != datum.Union && steps[0] == nil || len(branches) == 2 && branches[0].Kind == datum.Null && steps[1] == nil {
		return nil
	}
	return func(r *rowState, dst, data []byte) ([]byte, datum.Fit) {
		i, value := int64(0), data
		if t.Kind == datum.Union {
			i, value = datum.CutLong(data)
		}
		switch isNull := branches[i].Kind == datum.Null; {
		case isNull && b.becomesList(c, t):
			return append(dst, datum.ValueBranch, 0), datum.Exact
		case isNull, b.becomesSingle(c, t) && value[0] == 0:
			return append(dst, datum.NullBranch), datum.Exact
		}
		out, fit := steps[i].run(r, c.beginValue(dst), value)
		if fit == datum.Rounded && b.options.IgnoreUnknown {
			r.ignored++
		} else if fit == datum.Rounded {
			r.keep(printed, data)
		}
		return out, datum.Exact
	}
}

// isAnotherRecord reports whether t shares c with the other records of a union, though c was not
// made for it. The columns do not say which of them a value was.
func isAnotherRecord(c *column, t *datum.Type, types []*datum.Type) bool {
	isRecord := func(t *datum.Type) bool { return t.Kind == datum.Record && !t.IsScalar() }
	isSibling := func(other *datum.Type) bool { return other != t && isRecord(other) }
	return c.Kind == datum.Record && isRecord(t) && t.Name != c.Source && slices.ContainsFunc(types, isSibling)
}

func rounded(s step) step {
	return func(r *rowState, dst, data []byte) ([]byte, datum.Fit) {
		dst, _ = s.run(r, dst, data)
		return dst, datum.Rounded
	}
}

func noFit(_ *rowState, dst, _ []byte) ([]byte, datum.Fit) { return dst, datum.NoFit }

// orMisfit notes the values of t that s cannot put into c.
func orMisfit(c *column, t *datum.Type, s step) step {
	found := misfit{column: c, typ: t}
	return func(r *rowState, dst, data []byte) ([]byte, datum.Fit) {
		out, fit := s(r, dst, data)
		if fit != datum.NoFit {
			return out, fit
		}
		if !slices.ContainsFunc(r.misfits, func(m misfit) bool { return m.column == c && m.typ == t }) {
			r.misfits = append(r.misfits, found)
		}
		return dst, datum.Exact
	}
}

func (c *column) beginValue(dst []byte) []byte {
	if c.Nullable {
		return append(dst, datum.ValueBranch)
	}
	return dst
}

func jsonColumn(c *column, t *datum.Type) step {
	return func(r *rowState, dst, data []byte) ([]byte, datum.Fit) {
		text, err := datum.Value{Type: t, Data: data}.AppendJSON(make([]byte, 0, 2*len(data)+16))
		if r.fail(err); c.Nullable && string(text) == "null" {
			return append(dst, datum.NullBranch), datum.Exact
		}
		return datum.AppendBytes(c.beginValue(dst), text), datum.Exact
	}
}

// value returns the step for a type that c takes, without the branch of a nullable column. It is one of its field's types.
func (b resolver) value(c *column, t *datum.Type, types []*datum.Type, place string) step {
	switch {
	case b.becomesList(c, t):
		item := b.column(c.Items, t, place)
		return func(r *rowState, dst, data []byte) ([]byte, datum.Fit) {
			out, _ := item.run(r, dst, data)
			return datum.EndItems(out, len(dst), 1), datum.Exact
		}
	case b.becomesSingle(c, t):
		return orMisfit(c, t, onlyItem(t, b.value(c, t.Items, nil, itemPlace(place))))
	case c.Kind == datum.Record:
		return b.record(c, t)
	case t.Kind == datum.Map && b.sortMaps && !b.protobuf: // those are sorted already
		entries := eachItem(t, b.column(c.Items, t.Items, itemPlace(place)))
		return func(r *rowState, dst, data []byte) ([]byte, datum.Fit) {
			return entries.run(r, dst, datum.SortMap(append(make([]byte, 0, 2*len(data)), data...), 0, t))
		}
	case !c.isScalar():
		return eachItem(t, b.column(c.Items, t.Items, itemPlace(place)))
	case !b.reads(c, t, types):
		return orMisfit(c, t, noFit)
	}
	to := b.scalar(c, t)
	if c.countsMillis(t) {
		return orMisfit(c, t, throughMillis(t, to))
	}
	if to.Was == nil && datum.Copies(t, to) {
		return nil
	}
	convert := datum.ConversionOf(t, to)
	return orMisfit(c, t, func(_ *rowState, dst, data []byte) ([]byte, datum.Fit) {
		return convert(dst, datum.Value{Type: t, Data: data}, to)
	})
}

// onlyItem reads a list that is not empty into a single field.
func onlyItem(t *datum.Type, item step) step {
	return func(r *rowState, dst, data []byte) ([]byte, datum.Fit) {
		items := datum.ItemsOf(t, data)
		items.Next()
		first := items.Data
		if items.Next() {
			return dst, datum.NoFit
		}
		return item.run(r, dst, first)
	}
}

func eachItem(t *datum.Type, item step) step {
	if item == nil {
		return nil
	}
	return func(r *rowState, dst, data []byte) ([]byte, datum.Fit) {
		start, count := len(dst), 0
		for items := datum.ItemsOf(t, data); r.err == nil && items.Next(); count++ {
			if t.Kind == datum.Map {
				dst = datum.AppendBytes(dst, items.Key)
			}
			first := r.unmapped.Len()
			if dst, _ = item(r, dst, items.Data); len(dst) > datum.MaxBytes {
				r.fail(datum.ErrTooLarge)
			}
			r.unmapped.InItem(first, t, count, items.Key)
		}
		return datum.EndItems(dst, start, count), datum.Exact
	}
}

// fieldStep fills one column of a record, or keeps a field that has none.
type fieldStep struct {
	field int // its index in the writer's type; -1 for null
	step  step
}

func (b resolver) record(c *column, t *datum.Type) step {
	steps := slices.Repeat([]fieldStep{{field: -1}}, len(c.Fields))
	copies := len(t.Fields) == len(c.Fields)
	for i, field := range b.columnsOf(c, t) {
		f, place := t.Fields[i], fieldPlace(t, t.Fields[i].Name)
		if field == nil {
			steps, copies = append(steps, fieldStep{i, b.withoutColumn(f, place)}), false
			continue
		}
		at := slices.Index(c.Fields, field)
		steps[at] = fieldStep{i, b.column(field, f.Type, place)}
		copies = copies && at == i && steps[at].step == nil
	}
	if copies {
		return nil
	}
	return func(r *rowState, dst, data []byte) ([]byte, datum.Fit) {
		base := len(r.fields)
		for i := range t.Fields {
			var field []byte
			field, data = datum.Cut(t.Fields[i].Type, data)
			r.fields = append(r.fields, field)
		}
		for _, s := range steps {
			switch first := r.unmapped.Len(); {
			case s.field < 0:
				dst = append(dst, datum.NullBranch)
			case len(dst) > datum.MaxBytes:
				r.fail(datum.ErrTooLarge)
			case r.err == nil:
				dst, _ = s.step.run(r, dst, r.fields[base+s.field])
				r.unmapped.InField(first, t.Fields[s.field].Name)
			}
		}
		clear(r.fields[base:])
		r.fields = r.fields[:base]
		return dst, datum.Exact
	}
}

var errUnknownNumber = errors.New("the message has a field whose number the schema lacks")

func (b resolver) withoutColumn(f datum.Field, place string) step {
	printed := f.Type
	if !isUnknown(f) {
		printed = b.speller.at(place, f.Type)
	}
	return func(r *rowState, dst, data []byte) ([]byte, datum.Fit) {
		switch {
		case datum.Value{Type: f.Type, Data: data}.IsNull():
		case b.options.IgnoreUnknown:
			r.ignored++
		case b.options.RejectUnknown && isUnknown(f):
			r.fail(errUnknownNumber)
		case isUnknown(f):
			r.keep(printed, data)
		default:
			r.keep(printed, data)
			r.missing++
		}
		return dst, datum.Exact
	}
}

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
