package table

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// SQL ignores case, so a query for price reads the column Price. A field whose name comes in
// another spelling therefore keeps its column, unless one object or schema has both spellings.
// That holds for plain JSON and for Connect's schemas, which cannot declare a rename: see columnsOf.

// maxAliases bounds column.Aliases. A further spelling is a new member.
const maxAliases = 16

// isRespelling reports whether two names differ at most in case, and in spaces for underscores.
// Single letters do not: compact formats use p and P for different things.
func isRespelling(a, b string) bool {
	return utf8.RuneCountInString(a) > 1 && strings.EqualFold(strings.ReplaceAll(a, " ", "_"), strings.ReplaceAll(b, " ", "_"))
}

// respell gives each member without a column that of another spelling, if the object leaves that empty.
func (g *grower) respell(record *column, object []byte) {
	var members map[string]string
	isMember := func(name string) bool {
		if members == nil {
			members = maps.Collect(namesOfMembers(object))
		}
		return members[name] != ""
	}
	cursor := jsonscan.Open(object)
	for key := cursor.Next(); key != nil; key = cursor.Next() {
		name, value := string(jsonscan.Unescape(nil, key[1:len(key)-1])), cursor.Next()
		if value[0] == 'n' || len(name) > maxMemberBytes || record.columnFor(name) != nil {
			continue
		}
		at := slices.IndexFunc(record.Fields, func(c *column) bool { return isRespelling(name, c.Field) })
		if at < 0 {
			continue
		}
		c := record.Fields[at]
		if len(c.Aliases) == maxAliases || !c.hasShapeOf(value) || isMember(c.Field) || slices.ContainsFunc(c.Aliases, isMember) {
			continue
		}
		c.Aliases = append(c.Aliases, name)
		g.undo = append(g.undo, func() { c.Aliases = c.Aliases[:len(c.Aliases)-1] })
		g.respelled = true
		g.fits = false // the encoder has not tried this value in c
	}
}

func (c *column) hasShapeOf(value []byte) bool {
	return c.Kind == datum.JSON || c.Kind == datum.Map && value[0] == '{' || shapeOfKind(c.Kind) == shapeOfJSON(value)
}
