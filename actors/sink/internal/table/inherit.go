package table

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/sluicehq/sluice/internal/schema/datum"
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
