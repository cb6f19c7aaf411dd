package table

import (
	"slices"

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

// grower adds columns for the members of plain JSON. A member's first value gives its type, and
// no type changes once the column has an id: Spark reads no table whose files disagree.
type grower struct {
	table   *table
	frozen  bool // see Iceberg.Frozen
	changed bool
	split   []string // the members that have got a second column
	below   int      // the fields and items of the current top-level member
}

func (g *grower) add(value []byte) {
	if value[0] == '{' {
		g.members(g.table.Root, value, 0)
	}
}

func (g *grower) members(record *column, object []byte, depth int) {
	if record.bind(namesOfMembers(object)) {
		g.changed = true
	}
	cursor := jsonscan.Open(object)
	for key := cursor.Next(); key != nil; key = cursor.Next() {
		name, value := string(jsonscan.Unescape(nil, key[1:len(key)-1])), cursor.Next()
		if name == "" || len(name) > maxMemberBytes {
			continue
		}
		c := record.columnFor(name, value)
		if depth == 0 {
			g.below = c.size()
		}
		if c != nil {
			g.column(c, value, depth+1)
			continue
		}
		if depth > 0 && len(record.Fields) >= maxNestedFields {
			continue
		}
		isSecond := record.hasField(name)
		if c = g.newColumn(value, depth+1, isSecond); c == nil {
			continue
		}
		c.Field, c.wantedName = name, columnname.Of(name)
		record.Fields = append(record.Fields, c)
		if isSecond {
			g.split = append(g.split, name)
		}
	}
}

// columnFor returns the column of a member. That of a fraction follows an older one of whole numbers.
func (c *column) columnFor(member string, value []byte) *column {
	for _, f := range c.Fields {
		if f.Field == member && (f.ID == 0 || !f.isLong() || !datum.IsFraction(value)) {
			return f
		}
	}
	return nil
}

func (c *column) hasField(name string) bool {
	return slices.ContainsFunc(c.Fields, func(f *column) bool { return f.Field == name })
}

func (c *column) isLong() bool { return c.Kind == datum.Long && c.Clock == "" }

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

func (g *grower) column(c *column, value []byte, depth int) {
	switch {
	case c.Kind == datum.Record && value[0] == '{':
		g.members(c, value, depth)
	case c.Kind == datum.Array && value[0] == '[':
		cursor := jsonscan.Open(value)
		for item := cursor.Next(); item != nil; item = cursor.Next() {
			if c.Items == nil {
				c.Items = g.newColumn(item, depth+1, false)
			} else {
				g.column(c.Items, item, depth+1)
			}
		}
	case c.Kind == datum.Map && value[0] == '{':
		for cursor := jsonscan.Open(value); cursor.Next() != nil; {
			g.column(c.Items, cursor.Next(), depth+1)
		}
	case c.ID == 0 && c.isLong() && datum.IsFraction(value):
		c.Kind = datum.Double
	}
}

// newColumn returns nil if the table is full, or the value has no type yet, as null and [] have none.
func (g *grower) newColumn(value []byte, depth int, fractions bool) *column {
	if value[0] == 'n' || g.frozen || g.table.Members >= datum.MaxColumnMembers || g.below >= maxBelowMember {
		return nil
	}
	c := &column{Nullable: true}
	switch nested := value[0] == '{' || value[0] == '['; {
	case fractions:
		c.Kind = datum.Double
	case !nested:
		t := datum.ScalarOf(value)
		c.Kind = t.Kind
		if t.Clock != nil {
			c.Clock = t.Clock.Name
		}
	case depth >= datum.MaxColumnDepth:
		c.Kind = datum.JSON
	case value[0] == '{':
		c.Kind = datum.Record
	default:
		c.Kind = datum.Array
	}
	g.count(1)
	g.column(c, value, depth)
	if c.Kind == datum.Record && c.Fields == nil || c.Kind == datum.Array && c.Items == nil {
		g.count(-1)
		return nil
	}
	g.changed = true
	return c
}

func (g *grower) count(members int) {
	g.table.Members += members
	g.below += members
}
