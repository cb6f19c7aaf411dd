package table

import (
	"slices"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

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
