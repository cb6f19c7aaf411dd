package table

import (
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/columnname"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Limits of a table of plain JSON, beside those of datum.GetsColumns. Further members are unmapped.
const (
	// These two leave room for other members beside an object whose keys are ids.
	maxNestedFields = 150 // of an object within the record
	maxBelowMember  = 600 // fields and items, at and below a top-level member
	maxMemberBytes  = 128 // of a name
)

// grower adds columns for the members of plain JSON, and finds the types that scalar columns need.
// It changes no column's type, and can undo all that it adds.
type grower struct {
	set   *Set
	name  string
	table *table
	// fits says that the existing columns hold the values of the current record.
	fits bool
	// respelled says that a column may have gained an alias.
	respelled bool

	seen  map[*column]seenValues
	order []*column // the keys of seen
	undo  []func()
	below int // the fields and items of the current top-level member
}

// seenValues is what the values of a batch ask of a scalar column.
type seenValues struct {
	typ widen.Type
	// beyondDouble says that a long has had a number that a double would change.
	beyondDouble bool
}

// add takes the values of a record. After a *Misfit it has changed nothing.
func (g *grower) add(value []byte) error {
	if value[0] != '{' {
		return nil
	}
	mark := len(g.undo)
	if m := g.members(g.table.Root, value, 0); m != nil {
		g.rollBack(mark)
		return m
	}
	return nil
}

func (g *grower) rollBack(mark int) {
	for _, undo := range slices.Backward(g.undo[mark:]) {
		undo()
	}
	g.undo = g.undo[:mark]
}

// needs returns the wider types of the columns that files may have.
func (g *grower) needs() (needs []need) {
	for _, c := range g.order {
		if to := g.seen[c].typ; c.ID != 0 && to != c.typ() {
			needs = append(needs, need{c, to})
		}
	}
	return needs
}

// typeNewColumns gives each new column the type of all its values.
func (g *grower) typeNewColumns() {
	for c, seen := range g.seen {
		if c.ID == 0 && seen.typ != c.typ() {
			c.become(seen.typ)
		}
	}
}

func (g *grower) members(record *column, object []byte, depth int) *Misfit {
	for _, c := range record.bind(namesOfMembers(object)) {
		g.undo = append(g.undo, func() { c.Field = "" })
	}
	g.respell(record, object)
	cursor := jsonscan.Open(object)
	for key := cursor.Next(); key != nil; key = cursor.Next() {
		name, value := string(jsonscan.Unescape(nil, key[1:len(key)-1])), cursor.Next()
		if name == "" {
			continue
		}
		if m := g.member(record, name, value, depth); m != nil {
			if m.Field != "" {
				name += "."
			}
			m.Field = name + m.Field
			return m
		}
	}
	return nil
}

func (g *grower) member(record *column, name string, value []byte, depth int) *Misfit {
	c := record.columnFor(name)
	if depth == 0 {
		g.below = c.size()
	}
	if c != nil {
		return g.column(c, value, depth+1)
	}
	if len(name) > maxMemberBytes || depth > 0 && len(record.Fields) >= maxNestedFields {
		return nil
	}
	c, m := g.newColumn(value, depth+1)
	if c != nil {
		c.Field, c.wantedName = name, columnname.Of(name)
		record.Fields = append(record.Fields, c)
		g.undo = append(g.undo, func() { record.Fields = record.Fields[:len(record.Fields)-1] })
	}
	return m
}

// columnFor returns the first column of a member, or nil.
func (c *column) columnFor(member string) *column {
	for _, f := range c.Fields {
		if f.Field == member {
			return f
		}
	}
	for _, f := range c.Fields {
		if slices.Contains(f.Aliases, member) {
			return f
		}
	}
	return nil
}

// size counts c and all below it. It works on nil.
func (c *column) size() (count int) {
	if c == nil {
		return 0
	}
	for _, f := range c.Fields {
		count += f.size()
	}
	return 1 + count + c.Items.size()
}

func (g *grower) column(c *column, value []byte, depth int) *Misfit {
	switch {
	case value[0] == 'n', c.Kind == datum.JSON:
		return nil
	case c.Given && c.isScalar(): // which may have been vacant until now
		if !datum.HoldsLoosely(c.plainType(), value) {
			return &Misfit{Reason: c.notOurs()}
		}
		return nil
	case c.isScalar() && c.ID != 0 && g.fits:
		return nil
	case c.isScalar() && shapeOfJSON(value) == scalarShape:
		return g.scalar(c, value)
	case c.Kind == datum.Record && value[0] == '{':
		return g.members(c, value, depth)
	case c.Kind == datum.Record && value[0] == '[' && isEmpty(value): // how PHP writes an empty object
		return nil
	case c.Kind == datum.Array && value[0] == '[':
		return g.items(c, value, depth)
	case c.Kind == datum.Map && value[0] == '{':
		for cursor := jsonscan.Open(value); cursor.Next() != nil; {
			if m := g.column(c.Items, cursor.Next(), depth+1); m != nil {
				return m
			}
		}
		return nil
	}
	return &Misfit{Reason: c.otherShape(shapeOfJSON(value), "rename the member in such records with an expr interceptor, or send them to another table")}
}

func isEmpty(container []byte) bool {
	cursor := jsonscan.Open(container)
	return cursor.Next() == nil
}

func (g *grower) items(list *column, array []byte, depth int) (m *Misfit) {
	cursor := jsonscan.Open(array)
	for item := cursor.Next(); item != nil && m == nil; item = cursor.Next() {
		if list.Items == nil { // so the list is new, and is undone as a whole
			list.Items, m = g.newColumn(item, depth+1)
		} else {
			m = g.column(list.Items, item, depth+1)
		}
	}
	return m
}

func (g *grower) scalar(c *column, value []byte) *Misfit {
	before, known := g.seen[c]
	if !known {
		before.typ = c.typ()
	}
	now := seenValues{widerFor(before.typ, value), before.beyondDouble}
	if now.typ == longType && len(value) > len("999999999999999") && !holds(doubleType, value) {
		now.beyondDouble = true
	}
	if now.typ == doubleType && now.beyondDouble {
		now.typ = widen.Text
	}
	if now == before {
		return nil
	}
	if now.typ != before.typ && c.ID != 0 {
		if reason := g.set.obstacle(g.name, c, now.typ); reason != "" {
			return &Misfit{Reason: reason}
		}
	}
	if g.seen == nil {
		g.seen = map[*column]seenValues{}
	}
	if !known {
		g.order = append(g.order, c)
	}
	g.seen[c] = now
	g.undo = append(g.undo, func() { g.seen[c] = before })
	return nil
}

// newColumn returns nil if the table is full, or the value has no type yet, as null and [] have none.
func (g *grower) newColumn(value []byte, depth int) (*column, *Misfit) {
	if value[0] == 'n' || g.set.options.frozen() || g.table.Members >= datum.MaxColumnMembers || g.below >= maxBelowMember {
		return nil, nil
	}
	c := &column{Nullable: true}
	switch shape := shapeOfJSON(value); {
	case shape == scalarShape:
		c.become(suggestedBy(value))
	case depth >= datum.MaxColumnDepth, shape == listShape && hasSeveralShapes(value):
		c.Kind = datum.JSON
	case shape == objectShape:
		c.Kind = datum.Record
	default:
		c.Kind = datum.Array
	}
	mark := len(g.undo)
	g.count()
	if m := g.column(c, value, depth); m != nil {
		return nil, m
	}
	if c.Kind == datum.Record && c.Fields == nil || c.Kind == datum.Array && c.Items == nil {
		g.rollBack(mark)
		return nil, nil
	}
	return c, nil
}

// hasSeveralShapes reports whether no column could hold the items of an array, as of ["GET", {"id": 1}].
func hasSeveralShapes(array []byte) bool {
	var first string
	cursor := jsonscan.Open(array)
	for item := cursor.Next(); item != nil; item = cursor.Next() {
		switch shape := shapeOfJSON(item); {
		case item[0] == 'n':
		case first == "":
			first = shape
		case shape != first:
			return true
		}
	}
	return false
}

func (g *grower) count() {
	g.table.Members++
	g.below++
	g.undo = append(g.undo, func() {
		g.table.Members--
		g.below--
	})
}
