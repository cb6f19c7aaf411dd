package widen

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Converter applies changes to the rows of one type. It is not safe for concurrent use.
type Converter struct {
	root    *record
	unknown unknown // of the current row
	moved   int64

	changes bool
	// mayHaveUnknown is false if _unknown is missing, or known to be null in all rows.
	mayHaveUnknown bool
	strict         bool // see parquet.ParseStrictSchema
	// copiesColumns says that it sees only a part of each row, and so must keep the nulls of the
	// structs and lists that the rows have: see parquet.Edit.
	copiesColumns bool
}

// NewConverter takes the record type of rows, in which a union is of null and one other type, in
// that order. A column that from lacks is added only if its seconds or _unknown may fill it.
func NewConverter(from *datum.Type, changes []Change) (*Converter, error) {
	c := &Converter{mayHaveUnknown: unknownAt(from) >= 0}
	return c, c.plan(from, changes)
}

func (c *Converter) plan(from *datum.Type, changes []Change) (err error) {
	if slices.ContainsFunc(changes, func(change Change) bool { return len(change.Path) == 0 }) {
		return errors.New("a change of a column has no path")
	}
	c.root, err = c.newRecord(from, changes, 0)
	return err
}

// To is the type of the converted rows.
func (c *Converter) To() *datum.Type { return c.root.to }

// Changes reports whether a row may need anything.
func (c *Converter) Changes() bool { return c.changes }

// Moved counts the values so far that have come from seconds or from _unknown.
func (c *Converter) Moved() int64 { return c.moved }

// Append appends the conversion of one well-formed row. It fails only with an *InexactError.
func (c *Converter) Append(dst, row []byte) ([]byte, error) {
	r := c.root
	if r.split(row); r.unknownAt >= 0 {
		c.unknown.load(r.values[r.unknownAt])
	}
	return r.join(dst)
}

// step appends the conversion of one datum.
type step func(dst, data []byte) ([]byte, error)

// record converts a record that has changed columns at or below its fields.
type record struct {
	from, to *datum.Type
	// read is from without the fields that are only copied, at any depth. It is nil if all are.
	read   *datum.Type
	fields []field  // of to
	values [][]byte // the fields of the current datum

	unknown   *unknown
	unknownAt int // in from, or -1
}

// field makes one field of a converted record, in the first way that it has.
type field struct {
	column *column
	below  step
	at     int // in from; -1 if that lacks it
}

func (c *Converter) newRecord(from *datum.Type, changes []Change, depth int) (*record, error) {
	r := &record{from: from, values: make([][]byte, len(from.Fields)), unknown: &c.unknown, unknownAt: -1}
	p := recordPlan{record: r, read: make([]*datum.Type, len(from.Fields)), dropped: map[int]bool{}}
	for i, f := range from.Fields {
		r.fields, p.to = append(r.fields, field{at: i}), append(p.to, f)
	}
	for i := range changes {
		var err error
		name := changes[i].Path[depth]
		switch {
		case len(changes[i].Path) == depth+1:
			err = p.addColumn(c, &changes[i])
		case c.mayHaveUnknown && changes[i].unfolds() && !p.has(name):
			err = p.addStruct(c, &changes[i], changesBelow(changes, depth, name), depth)
		}
		if err != nil {
			return nil, datum.InField(name, err)
		}
	}
	for i, f := range from.Fields {
		below := changesBelow(changes, depth, f.Name)
		if len(below) == 0 {
			continue
		}
		var unfolded *Change
		if at := slices.IndexFunc(below, func(change Change) bool { return change.unfolds() }); at >= 0 && !c.copiesColumns {
			unfolded = &below[at]
		}
		n, err := c.newNested(f.Type, below, depth, unfolded)
		if err != nil {
			return nil, datum.InField(f.Name, err)
		}
		if n.read != nil {
			r.fields[i].below, p.to[i].Type, p.read[i] = n.step, n.to, n.read
		}
	}
	usesUnknown := c.mayHaveUnknown || slices.ContainsFunc(changes, func(change Change) bool { return change.DropSeconds })
	if at := unknownAt(from); depth == 0 && usesUnknown && at >= 0 && r.fields[at].column == nil {
		r.unknownAt, p.read[at] = at, from.Fields[at].Type
	}
	p.finish()
	return r, nil
}

// changesBelow returns those of the columns within the field of this name at Path[depth].
func changesBelow(changes []Change, depth int, name string) []Change {
	return slices.DeleteFunc(slices.Clone(changes), func(change Change) bool {
		return len(change.Path) <= depth+1 || change.Path[depth] != name
	})
}

// recordPlan is a record while it is made. Until finish, fields and to begin with those of from.
type recordPlan struct {
	*record
	to      []datum.Field
	read    []*datum.Type // for each field of from; nil if it is only copied
	dropped map[int]bool
}

func (p *recordPlan) addColumn(c *Converter, change *Change) error {
	col, err := c.newColumn(p.from, change)
	if col == nil {
		return err
	}
	for _, s := range col.seconds {
		p.read[s.at], p.dropped[s.at] = p.from.Fields[s.at].Type, change.DropSeconds
	}
	if at := col.own.at; at >= 0 {
		p.fields[at].column, p.to[at].Type, p.read[at] = col, col.to, p.from.Fields[at].Type
		return nil
	}
	p.add(field{column: col, at: -1}, change, len(change.Path)-1, col.to)
	return nil
}

// addStruct adds the struct, or the lists of structs, at Path[depth] of a change, with the columns below it.
func (p *recordPlan) addStruct(c *Converter, change *Change, below []Change, depth int) error {
	if change.stepsTo(depth) < 1 {
		return nil
	}
	n, err := c.newNested(change.inLists(depth, datum.RecordOf()), below, depth, change)
	if n.read != nil {
		p.add(field{below: n.step, at: -1}, change, depth, n.to)
	}
	return err
}

// add appends the field at Path[depth] of a change, which the rows lack.
func (p *recordPlan) add(f field, change *Change, depth int, to *datum.Type) {
	p.fields = append(p.fields, f)
	p.to = append(p.to, datum.Field{Name: change.Path[depth], Type: to})
	if depth > 0 && len(p.read) > 0 && p.read[0] == nil { // some field must show where the record is
		p.read[0] = p.from.Fields[0].Type
	}
}

func (p *recordPlan) has(name string) bool {
	return slices.ContainsFunc(p.to, func(f datum.Field) bool { return f.Name == name })
}

func (p *recordPlan) finish() {
	var to, read []datum.Field
	var fields []field
	for i, f := range p.to {
		if !p.dropped[i] {
			to, fields = append(to, f), append(fields, p.fields[i])
		}
	}
	for i, t := range p.read {
		if t != nil {
			read = append(read, datum.Field{Name: p.from.Fields[i].Name, Type: t})
		}
	}
	p.fields, p.record.to = fields, new(*p.from).SetFields(to...)
	isNewStruct := len(p.from.Fields) == 0 && len(fields) > 0 // it changes, though it has nothing to read: see addStruct
	if read != nil || isNewStruct {
		p.record.read = datum.RecordOf(read...)
	}
}

func (r *record) split(data []byte) {
	for i := range r.values {
		r.values[i], data = datum.Cut(r.from.Fields[i].Type, data)
	}
}

func (r *record) join(dst []byte) (_ []byte, err error) {
	unknownStart := -1
	for _, f := range r.fields {
		switch {
		case f.column != nil:
			dst, err = f.column.append(dst, r.values)
		case f.at < 0:
			dst, err = f.below(dst, nullDatum)
		case f.below != nil:
			dst, err = f.below(dst, r.values[f.at])
		case f.at == r.unknownAt: // later fields may yet take from it
			unknownStart = len(dst)
			fallthrough
		default:
			dst = append(dst, r.values[f.at]...)
		}
		if err != nil {
			return dst, err
		}
	}
	if unknownStart >= 0 && r.unknown.changed {
		dst = slices.Replace(dst, unknownStart, unknownStart+len(r.values[r.unknownAt]), r.unknown.encode()...)
	}
	return dst, nil
}

// nested converts a type on the way to changed columns. Without any, read is nil.
type nested struct {
	step     step
	to, read *datum.Type
}

// newNested is for the type of the field at Path[depth] of the changes, or for a part of that type.
// unfolded, unless nil, is the change by whose path its nulls unfold.
func (c *Converter) newNested(from *datum.Type, changes []Change, depth int, unfolded *Change) (n nested, err error) {
	switch from.Kind {
	case datum.Union:
		if n, err = c.newNested(from.Branches[1], changes, depth, unfolded); n.read != nil {
			n = nested{unlessNull(n.step), datum.Nullable(n.to), datum.Nullable(n.read)}
			if unfolded != nil {
				n.step = c.unfolding(from.Branches[1], unfolded, depth, n.step)
			}
		}
	case datum.Array, datum.Map:
		if n, err = c.newNested(from.Items, changes, depth, unfolded); n.read != nil {
			n = nested{c.eachItem(from, depth, n.step), withItems(from, n.to), withItems(from, n.read)}
		}
	case datum.Record:
		var r *record
		if r, err = c.newRecord(from, changes, depth+1); err == nil {
			n = nested{r.append, r.to, r.read}
		}
	default:
		err = fmt.Errorf("the file has a %s where the table has a struct", from.Kind)
	}
	return n, err
}

func (r *record) append(dst, data []byte) ([]byte, error) {
	r.split(data)
	return r.join(dst)
}

func withItems(t, items *datum.Type) *datum.Type {
	t = new(*t)
	t.Items = items
	return t
}

func unlessNull(value step) step {
	return func(dst, data []byte) ([]byte, error) {
		if dst = append(dst, data[0]); data[0] == datum.NullBranch {
			return dst, nil
		}
		return value(dst, data[1:])
	}
}

// eachItem converts a list or map in the field at Path[depth].
func (c *Converter) eachItem(t *datum.Type, depth int, item step) step {
	return func(dst, data []byte) (_ []byte, err error) {
		start, count, outer := len(dst), 0, len(c.unknown.items)
		for items := datum.ItemsOf(t, data); err == nil && items.Next(); count++ {
			if t.Kind == datum.Map {
				dst = datum.AppendBytes(dst, items.Key)
			}
			c.unknown.items = append(c.unknown.items[:outer], position{depth, t.Kind, count, items.Key})
			dst, err = item(dst, items.Data)
		}
		c.unknown.items = c.unknown.items[:outer]
		return datum.EndItems(dst, start, count), err
	}
}
