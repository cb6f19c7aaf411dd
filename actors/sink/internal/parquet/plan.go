package parquet

import (
	"slices"

	"github.com/parquet-go/parquet-go/format"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// stored is a node in the schema of a file that is being read.
type stored struct {
	*format.SchemaElement
	children []*stored
	column   int   // the first at or below this node
	def, rep uint8 // the levels of a value that is present
}

func (s *stored) repeated() bool { return s.RepetitionType.V == format.Repeated }

// child returns nil if s has none of that name.
func (s *stored) child(name string) *stored {
	if i := slices.IndexFunc(s.children, func(c *stored) bool { return c.Name == name }); i >= 0 {
		return s.children[i]
	}
	return nil
}

// storedSchema makes a tree of a footer's elements, and counts its columns.
func storedSchema(elements []format.SchemaElement) (root *stored, columns int, err error) {
	var next func(def, rep uint8, depth int) (*stored, error)
	next = func(def, rep uint8, depth int) (*stored, error) {
		if depth > 2*maxDepth { // a list has two levels
			return nil, unsupported("nesting more than %d deep", maxDepth)
		}
		if len(elements) == 0 {
			return nil, damaged("its schema ends early")
		}
		s := &stored{SchemaElement: &elements[0], column: columns, def: def, rep: rep}
		elements = elements[1:]
		if depth > 0 && s.RepetitionType.V != format.Required {
			s.def++
		}
		if depth > 0 && s.repeated() {
			s.rep++
		}
		if s.NumChildren.V <= 0 {
			if !s.Type.Valid {
				return nil, unsupported("a group without fields")
			}
			columns++
		}
		for range s.NumChildren.V {
			child, err := next(s.def, s.rep, depth+1)
			if err != nil {
				return nil, err
			}
			s.children = append(s.children, child)
		}
		return s, nil
	}
	root, err = next(0, 0, 0)
	return root, columns, err
}

// step makes the values of a wanted node from a stored one.
type step struct {
	want     *node
	stored   *stored   // nil if the file lacks it
	cursors  []*cursor // all that are read at or below it: at least one if it is stored and not the root
	children []*step   // a record's fields, a list's element, or a map's key and value
	convert  converter // of a leaf
	byName   bool      // fields are matched by name, and not by id

	// levelsOnly is the only cursor of a record without any wanted field. Its levels say where the record is.
	levelsOnly *cursor
}

func plan(want *node, have *stored, byName bool) (*step, error) {
	s := &step{want: want, stored: have, byName: byName}
	var err error
	switch {
	case have == nil && !want.nullable:
		err = unsupported("a file without this required column")
	case have == nil:
	case (want.kind >= datum.Record) != (len(have.children) > 0), have.repeated() && len(want.path) > 0:
		err = errShape(want)
	case want.kind == datum.Record:
		err = s.planRecord()
	case want.kind == datum.Array:
		err = s.planItems(want.items)
	case want.kind == datum.Map:
		err = s.planItems(want.key, want.items)
	default:
		s.cursors = []*cursor{{stored: have}}
		s.convert, err = converterFor(want, have.SchemaElement)
	}
	return s, err
}

func errShape(want *node) error {
	return unsupported("reading a %s from a column that is nested otherwise", want.kind)
}

func (s *step) addChild(want *node, have *stored) error {
	child, err := plan(want, have, s.byName)
	s.children = append(s.children, child)
	s.cursors = append(s.cursors, child.cursors...)
	return err
}

func (s *step) planRecord() error {
	byID := make(map[int]*stored, len(s.stored.children))
	for _, child := range s.stored.children {
		id := int(child.FieldID)
		if !s.byName && (id == 0 || byID[id] != nil) {
			return unsupported("a file whose field %q has no id of its own", child.Name)
		}
		byID[id] = child
	}
	for _, f := range s.want.fields {
		have := byID[f.typ.id]
		if s.byName {
			have = s.stored.child(f.name)
		}
		if err := s.addChild(f.typ, have); err != nil {
			return datum.InField(f.name, err)
		}
	}
	if len(s.cursors) == 0 && len(s.want.path) > 0 {
		leaf := s.stored
		for len(leaf.children) > 0 {
			leaf = leaf.children[0]
		}
		s.levelsOnly = &cursor{stored: leaf}
		s.cursors = []*cursor{s.levelsOnly}
	}
	return nil
}

// planItems takes only the standard form of lists and maps, in which a repeated group has the items.
func (s *step) planItems(wants ...*node) error {
	group := s.stored.children[0]
	sameID := func(want *node, have *stored) bool { return have.FieldID == 0 || int(have.FieldID) == want.id }
	if len(s.stored.children) != 1 || !group.repeated() || !slices.EqualFunc(wants, group.children, sameID) {
		return errShape(s.want)
	}
	for i, want := range wants {
		if err := s.addChild(want, group.children[i]); err != nil {
			return err
		}
	}
	return nil
}
