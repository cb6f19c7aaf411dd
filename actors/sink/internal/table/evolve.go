package table

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/columnname"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// maxLeaves bounds the columns of Parquet in a table. Further fields are unmapped.
const maxLeaves = 2000

// evolver changes a table so that it holds the values of one more schema, as far as no file has to
// be rewritten for that. Doing so again changes nothing.
type evolver struct {
	matcher
	// inherited makes JSON of the types for which the releases without tables did.
	inherited bool

	members, leaves int           // of the table; see datum.GetsColumns
	open            []*datum.Type // the types around the current one
	rewrites        []need        // what it has left undone
}

// enter puts t around what follows, until the result is called.
func (e *evolver) enter(t *datum.Type) (leave func()) {
	outer := e.open
	if t.Form != datum.Repeated {
		e.open = append(e.open, t)
	}
	return func() { e.open = outer }
}

// newColumn returns the column of a type that the table has not seen at this place.
func (e *evolver) newColumn(t *datum.Type) *column {
	if t.Kind == datum.Union || t.Kind == datum.Null {
		c := &column{Kind: datum.JSON}
		if null := slices.IndexFunc(t.Branches, func(b *datum.Type) bool { return b.Kind == datum.Null }); null >= 0 && len(t.Branches) == 2 {
			c = e.newColumn(t.Branches[1-null])
		}
		c.Nullable = true
		return c
	}
	switch {
	case t.Kind == datum.JSON, t.Form == datum.Inline, t.Inferred && e.inherited:
		return &column{Kind: datum.JSON}
	case t.Kind == datum.Reference && !e.inherited: // it is no level and no member
		return e.newColumn(t.Items)
	case t.IsScalar():
		return e.options.scalarColumn(t)
	case t.Form != datum.Repeated && !e.admit(t):
		return &column{Kind: datum.JSON}
	}
	defer e.enter(t)()
	switch t.Kind {
	case datum.Reference:
		return e.newColumn(t.Items)
	case datum.Array, datum.Map:
		return &column{Kind: t.Kind, Items: e.newColumn(t.Items)}
	}
	c := &column{Kind: datum.Record, Source: t.Name}
	for _, f := range t.Fields {
		e.addField(c, f, f.Number > 0 && f.Type.Form != datum.Repeated)
	}
	if len(c.Fields) == 0 {
		return &column{Kind: datum.JSON}
	}
	return c
}

// admit counts the members of t, unless it is empty, recursive or too large. The releases
// without tables saw no extensions.
func (e *evolver) admit(t *datum.Type) bool {
	count := 1
	if t.Kind == datum.Record {
		count = len(slices.DeleteFunc(slices.Clone(t.Fields), func(f datum.Field) bool { return f.OmitEmpty && (e.inherited || isUnknown(f)) }))
	}
	if slices.Contains(e.open, t) || !datum.GetsColumns(len(e.open), e.members, count) {
		return false
	}
	e.members += count
	return true
}

// addField returns nil if f gets no column.
func (e *evolver) addField(record *column, f datum.Field, nullable bool) *column {
	if f.Name == "" || isUnknown(f) || e.leaves >= maxLeaves || e.options.frozen() {
		return nil
	}
	leaves := e.leaves
	c := e.newColumn(f.Type)
	if e.leaves = leaves + c.leaves(); e.leaves > maxLeaves {
		e.leaves = leaves
		return nil
	}
	c.Field, c.wantedName, c.wantedID, c.Nullable = f.Name, f.Name, f.ID, c.Nullable || nullable
	if f.OmitEmpty { // the extension [package.name]
		c.wantedName = unqualified(strings.NewReplacer("[", "", "]", "").Replace(f.Name))
	}
	if e.options.strict {
		c.wantedName = columnname.Of(c.wantedName)
	}
	record.Fields = append(record.Fields, c)
	record.declare(c)
	return c
}

// record adds the columns that t lacks in c, and evolves the others.
func (e *evolver) record(c *column, t *datum.Type) {
	defer e.enter(t)()
	c.bind(namesOfFields(t))
	filled := map[*column]bool{}
	for i, field := range e.columnsOf(c, t) {
		if field == nil {
			field = e.addField(c, t.Fields[i], true)
		}
		if filled[field] = true; field != nil {
			e.column(field, t.Fields[i].Type)
		}
	}
	for _, field := range c.Fields {
		field.Nullable = field.Nullable || !filled[field]
	}
}

// column evolves c for a field or item of type t.
func (e *evolver) column(c *column, t *datum.Type) {
	all, nullable := t.Alternatives()
	if c.Given && c.First == "" {
		e.adopt(c, all)
	}
	c.Nullable = c.Nullable || nullable || e.options.ConnectTypes
	if c.Kind == datum.JSON {
		return
	}
	types := e.taken(c, all)
	// A union that only gains a branch widens nothing, until a value of that branch comes.
	widens := c.isScalar() && !slices.ContainsFunc(types, func(t *datum.Type) bool { return t.IsScalar() && e.wider(c, t) == c.typ() })
	for _, t := range types {
		switch t = e.shape(c, t); {
		case t.Kind == datum.JSON:
		case e.becomesList(c, t):
			e.column(c.Items, t)
		case e.becomesSingle(c, t):
			e.column(c, datum.Nullable(t.Items))
		case c.isScalar():
			if widens && !e.options.frozen() && !e.converts(c, all) {
				e.widen(c, e.wider(c, t))
			}
			if c.countsTime(t) && e.reads(c, t, all) {
				c.Counts = cmp.Or(c.Counts, t.Clock.Name)
			}
		case c.Kind == datum.Record:
			e.record(c, t)
		default:
			leave := e.enter(t)
			e.column(c.Items, t.Items)
			leave()
		}
	}
}

func (e *evolver) widen(c *column, to widen.Type) {
	switch {
	case to == c.typ():
	case e.options.widensInPlace(c, to):
		c.become(to)
	case !c.Given:
		e.rewrites = append(e.rewrites, need{c, to})
	}
}

// JSON may have members that its schema lacks, which go to _unknown. If a later version declares
// one, its new column would read null in the earlier rows. So a table remembers the names, and
// such a column asks for a Widening to its own type, by which the sink moves the values into it.
// For an object or a list, each column below it does.

// maxUndeclared bounds the names of one record, whose keys may be ids. One with that many is Unlisted.
const maxUndeclared = 100

// undeclared is a member of a record that has no column for it.
type undeclared struct {
	record *column
	name   string
}

// onUndeclared is the Encoder's OnUnknown. It collects the members that the table does not remember yet.
func (s *Set) onUndeclared(t *datum.Type, name, value []byte) {
	record := s.current.places[t].column
	if record == nil || record.Unlisted || len(record.Undeclared)+len(s.undeclared) >= maxUndeclared {
		return
	}
	isKnown := slices.ContainsFunc(record.Undeclared, func(known string) bool { return known == string(name) })
	if !isKnown && value[0] != 'n' {
		s.undeclared = append(s.undeclared, undeclared{record, string(name)})
	}
}

// rememberUndeclared adds those of the last row to its table, and reports whether commit must follow.
func (s *Set) rememberUndeclared(table string) bool {
	if len(s.undeclared) == 0 || s.options.frozen() || len(s.stored[table]) > maxStoredBytes/2 {
		return false
	}
	for _, u := range s.undeclared {
		if !slices.Contains(u.record.Undeclared, u.name) {
			u.record.Undeclared = append(u.record.Undeclared, u.name)
		}
		if u.record.Unlisted || len(u.record.Undeclared) >= maxUndeclared || len(u.name) > maxMemberBytes {
			u.record.Undeclared, u.record.Unlisted = nil, true
		}
	}
	return true
}

// declare is for a new field of the record c.
func (c *column) declare(field *column) {
	if at := slices.Index(c.Undeclared, field.Field); at >= 0 {
		c.Undeclared = slices.Delete(c.Undeclared, at, at+1)
	} else if !c.Unlisted {
		return
	}
	// No schema has checked the earlier values: they may lack required members, and have any others.
	expect := func(c *column, _ []string) {
		c.Nullable, c.Unlisted, c.Unfilled = true, c.Kind == datum.Record, c.isScalar() || c.Kind == datum.JSON
	}
	expect(field, nil)
	field.walk(nil, expect)
}

// listsOf returns the Change.Lists of a path. It is nil if that has only a scalar, or a map, which JSON Schema lacks.
func listsOf(path []*column) (lists []int) {
	for _, c := range path {
		count := 0
		for ; c.Kind == datum.Array; c = c.Items {
			count++
		}
		if c.Kind == datum.Map || len(path) == 1 && count == 0 {
			return nil
		}
		lists = append(lists, count)
	}
	return lists
}

// unfilled returns a need for each Unfilled column below c. It works on nil.
func (c *column) unfilled() (needs []need) {
	if c == nil {
		return nil
	}
	c.walk(nil, func(c *column, _ []string) {
		if c.Unfilled {
			needs = append(needs, need{c, c.typ()})
		}
	})
	return needs
}
