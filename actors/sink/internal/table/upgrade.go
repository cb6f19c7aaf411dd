package table

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// Releases up to b175a93c kept no tables, and gave each schema its own columns. A lake of theirs
// is inherited: its tables begin with the columns of its last files.

const (
	// originKey in a sink's state is strictLake, or inheritedFrom and that lake's Options.Lake.
	// Release da169a4f wrote "new", which is neither.
	originKey     = "tables"
	strictLake    = "strict"
	inheritedFrom = "inherited "
)

// Recent is the schemas of the last records in a lake. The zero value has none.
type Recent struct {
	seen    map[planKey]bool
	records []recentRecord
}

type recentRecord struct {
	Record
	schemaID int
}

// Add notes the schema of a record, and keeps nothing else of it.
func (all *Recent) Add(r Record, schemaID int) {
	v := datum.Value{Type: r.Value.Type, IsJSON: r.Value.IsJSON}
	key := planKey{topic: string(r.Topic), typ: v.Type, branch: r.Value.Branch().Type}
	if all.seen[key] {
		return
	}
	if all.seen == nil {
		all.seen = map[planKey]bool{}
	}
	v.Data = binary.AppendVarint(nil, int64(slices.Index(v.Type.Branches, key.branch))) // all that a plan looks at
	all.seen[key], all.records = true, append(all.records, recentRecord{Record{Topic: slices.Clone(r.Topic), Value: v}, schemaID})
}

// Begun reports whether Begin was ever called for this sink.
func (s *Set) Begun() bool { return s.stored[originKey] != nil }

// Begin precedes a sink's first row. Where recent schemas disagree, the latest decides.
func (s *Set) Begin(inherited bool, recent Recent) {
	origin := strictLake
	if inherited {
		origin = inheritedFrom + s.options.Lake
	}
	s.store(originKey, []byte(origin))
	s.options.strict = s.Strict()
	slices.SortStableFunc(recent.records, func(a, b recentRecord) int { return cmp.Compare(b.schemaID, a.schemaID) })
	for _, r := range recent.records {
		_, _ = s.plan(r.Record) // a record that fails here is not in the lake
	}
}

// Inherited reports whether new tables get the columns that those releases gave them.
func (s *Set) Inherited() bool {
	if s.options.Inherited != nil {
		return *s.options.Inherited
	}
	return string(s.stored[originKey]) == inheritedFrom+s.options.Lake
}

// Strict reports whether the files suit Spark and Iceberg; see parquet.ParseStrictSchema.
func (s *Set) Strict() bool {
	if s.options.Strict != nil {
		return *s.options.Strict
	}
	return string(s.stored[originKey]) == strictLake
}

// readsAllTypes is false for a table that a release up to 65756b96 has begun, or that continues the files
// of one. Those read the types of interpretMore otherwise, and their columns must keep their meaning.
func (s *Set) readsAllTypes(t *table) bool { return t.AllTypes && !s.Inherited() }

// Releases up to 65756b96 put the values that a column did not hold into a second column of the
// same field, NAME_2, or into _unknown. A merge moves them into the first column.

// amongSeconds chooses among the columns of one field the first that takes t, or else the first.
func (m matcher) amongSeconds(columns []*column, t *datum.Type) *column {
	at := slices.IndexFunc(columns, func(c *column) bool { return m.takesAny(c, t) })
	return columns[max(at, 0)]
}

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
