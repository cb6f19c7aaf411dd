package format

import (
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
)

// What an hdfs sink needs to widen the columns of its lake. All of it is for p.Evolves, after OpenLake.

// Tables returns the sink's tables. SaveTables stores their changes.
func (p *Parquet) Tables() *table.Set { return p.tables.Set }

// MaxRewriteBytes is the setting maxRewriteBytes.
func (p *Parquet) MaxRewriteBytes() int64 { return p.maxRewriteBytes }

// Values returns where to look for the fields of the last record, also if Load has failed with a table.Widening.
func (p *Parquet) Values() typed.Values {
	return typed.Values{p.row.Named, p.row.written, p.row.event}
}

// Columns returns those of the loaded row.
func (p *Parquet) Columns() *table.Columns { return p.row.Columns }

// Scope says which values the escapes have in the names of a table's files. Each element is one
// possibility, and an escape that it lacks may have any value.
type Scope struct {
	Values []map[string]string
	// Exact says that no other table has such files.
	Exact bool
	// ByTopic says that no table of another table.Record.Topic has such files.
	ByTopic bool
}

// splitsMax bounds Scope.Values, of which a table has several if a value contains a slash.
const splitsMax = 64

// ScopeOf takes the name of a table. It may be called beside any other method.
func (p *Parquet) ScopeOf(name string) Scope {
	t := p.tables
	topic, known := t.TopicOf(name)
	anywhere := Scope{Values: []map[string]string{nil}}
	var values []map[string]string
	switch {
	case t.plain != nil && len(t.plain.escapes) == 0, t.plain == nil && !t.hasTopic:
		anywhere.Exact = !t.mixes
	case !known:
	case t.plain == nil:
		values = []map[string]string{{"topic": topic}}
	default:
		values = splits(t.plain.escapes, topic)
	}
	if len(values) == 0 || len(values) > splitsMax {
		return anywhere
	}
	return Scope{Values: values, Exact: !t.mixes, ByTopic: true}
}

// splits returns the values of the escapes that plainJSON.read joins to that text, or more than splitsMax of them.
func splits(escapes []string, joined string) (all []map[string]string) {
	if len(escapes) == 1 {
		return []map[string]string{{escapes[0]: joined}}
	}
	for end := 0; len(all) <= splitsMax; end++ {
		next := strings.IndexByte(joined[end:], '/')
		if next < 0 {
			break
		}
		end += next
		for _, values := range splits(escapes[1:], joined[end+1:]) {
			if other, repeated := values[escapes[0]]; !repeated || other == joined[:end] {
				values[escapes[0]] = joined[:end]
				all = append(all, values)
			}
		}
	}
	return all
}
