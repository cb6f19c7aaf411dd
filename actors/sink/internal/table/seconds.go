package table

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// Releases up to 65756b96 put the values that a column did not hold into a second column of the
// same field, NAME_2, or into _unknown. A merge moves them into the first column.

// secondsOf returns the later columns of a record that can be merged into first.
func (c *column) secondsOf(first *column) (seconds []*column) {
	for _, f := range c.Fields[slices.Index(c.Fields, first)+1:] {
		if f.merges(first) {
			seconds = append(seconds, f)
		}
	}
	return seconds
}

// merges reports whether two columns have scalars of the same field, within the same lists and maps.
func (c *column) merges(other *column) bool {
	if c.Field != other.Field || c.Field == "" {
		return false
	}
	for c.Items != nil && c.Kind == other.Kind {
		c, other = c.Items, other.Items
	}
	return c.isScalar() && other.isScalar()
}

// firstOf returns the column of a record that f can be merged into, or else f.
func (c *column) firstOf(f *column) *column {
	return c.Fields[slices.IndexFunc(c.Fields, func(first *column) bool { return first == f || first.merges(f) })]
}

// appendSeconds appends the dotted paths of the second and the Unfilled columns below c.
func (c *column) appendSeconds(paths []string, prefix string) []string {
	for _, f := range c.Fields {
		if first := c.firstOf(f); first != f && !first.Given || f.innermost().Unfilled {
			paths = append(paths, prefix+f.Name)
		}
		paths = f.innermost().appendSeconds(paths, prefix+f.Name+".")
	}
	return paths
}

// ownTables yields the name and a copy of each table that the sink's settings lead to.
func (s *Set) ownTables(yield func(string, *table) bool) {
	for _, name := range slices.Sorted(maps.Keys(s.stored)) {
		if !strings.HasPrefix(name, tablePrefix+s.options.Lake+"/") {
			continue
		}
		t, _ := decodeTable(s.stored[name]) // NewSet or encode has checked it
		if t.Root != nil && !yield(name, t) {
			return
		}
	}
}

// SecondColumns returns the dotted paths of those that Merges can remove or fill, in all tables. The result must not be changed.
func (s *Set) SecondColumns() []string {
	if s.seconds == nil {
		s.seconds = []string{}
		for _, t := range s.ownTables {
			s.seconds = t.Root.appendSeconds(s.seconds, "")
		}
		slices.Sort(s.seconds)
		s.seconds = slices.Compact(s.seconds)
	}
	return s.seconds
}

// Merges returns the Widenings that move all values of a field into its first column, one for each
// table that may have some elsewhere. name is the dotted path of that column, or of a second one.
func (s *Set) Merges(name string) ([]*Widening, error) {
	var all []*Widening
	found := false
	for tableName, t := range s.ownTables {
		path := s.findForMerge(t, name)
		if path == nil {
			continue
		}
		found = true
		first := t.Root.parentOf(path).firstOf(path[len(path)-1])
		c := first.innermost()
		sharesField := func(f *column) bool { return f != first && f.Field == first.Field }
		isOnlyJSON := c.Kind == datum.JSON && !slices.ContainsFunc(t.Root.parentOf(path).Fields, sharesField)
		switch {
		case !c.isScalar() && !isOnlyJSON:
			return nil, fmt.Errorf("the column %s holds objects, or JSON beside another column, which cannot be merged: name a column within it", name)
		case c.Given, s.options.frozen():
			return nil, fmt.Errorf("sluice may not change the column %s, since it has not made it or addColumns is false: merge it with the table's own engine", name)
		}
		change := s.changeOf(t, need{c, c.typ()})
		change.DropSeconds = true
		if change.Seconds != nil || t.Unmapped || s.options.Iceberg != nil {
			all = append(all, &Widening{Table: tableName, Changes: []widen.Change{change}})
		}
	}
	if found {
		return all, nil
	}
	if seconds := s.SecondColumns(); len(seconds) > 0 {
		return nil, fmt.Errorf("no table has the column %s; the second columns are %s", name, plural.Some(seconds, 10))
	}
	return nil, fmt.Errorf("no table has the column %s, and none has a second column", name)
}

// findForMerge also finds NAME for a NAME_2 that is gone, so that a merge can be repeated.
func (s *Set) findForMerge(t *table, name string) []*column {
	inFile := strings.TrimPrefix(name, strings.Join(s.options.Path, ".")+".")
	for _, spelling := range []string{name, inFile, secondSuffix.ReplaceAllString(name, ""), secondSuffix.ReplaceAllString(inFile, "")} {
		if path := t.Root.find(strings.Split(spelling, ".")); path != nil {
			return path
		}
	}
	return nil
}

var secondSuffix = regexp.MustCompile(`_[0-9]+$`)
