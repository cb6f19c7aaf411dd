package table

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// spelling is how the values of one type are written as JSON at one place, as it is stored. A
// union's branch is tagged only if another looks the same, so a new branch would change that.
type spelling struct {
	Type string `json:"type"`          // a stable name, or a kind
	Like string `json:"like"`          // the kind that it looks like
	Tag  string `json:"tag,omitempty"` // "" is none
}

// speller copies types so that they print as they first did. It adds new places to known, each
// a record's stable name with the path of a field or item in it.
type speller struct {
	known  map[string][]spelling
	copies map[*datum.Type]*datum.Type
}

func fieldPlace(record *datum.Type, field string) string { return record.Name + "/" + field }
func itemPlace(place string) string                      { return place + "[]" }

func (s speller) at(place string, t *datum.Type) *datum.Type {
	if t.Kind != datum.Union {
		return s.branch(place, t, []*datum.Type{t})
	}
	union := &datum.Type{Kind: datum.Union, Tagged: make([]bool, len(t.Branches))}
	for _, b := range t.Branches {
		union.Branches = append(union.Branches, s.branch(place, b, t.Branches))
	}
	return union
}

func (s speller) branch(place string, t *datum.Type, siblings []*datum.Type) *datum.Type {
	if t.Kind == datum.Null {
		return t
	}
	first := s.spell(place, t, siblings)
	switch t = s.copy(place, t); {
	case first.Type == "string" && t.Kind == datum.Bytes && !t.IsDecimal():
		t = &datum.Type{Kind: datum.Bytes, Form: datum.Text}
	case first.Type == "bytes" && t.Kind == datum.String:
		t = &datum.Type{Kind: datum.Bytes}
	case (first.Type == "long" || first.Tag == "long") && t.Kind == datum.Double:
		t = datum.RecordOf(datum.Field{Type: t})
		t.Form = datum.Inline // which prints no exponent for a long
	}
	if first.Tag != "" {
		return datum.RecordOf(datum.Field{Name: first.Tag, Type: t}) // which has the same datum
	}
	return t
}

// spell returns the spelling of t, or of the type that was promoted to t.
func (s speller) spell(place string, t *datum.Type, siblings []*datum.Type) spelling {
	own := spelling{Type: t.Tag(), Like: t.JSONKind().String()}
	same := func(k spelling) bool { return k.Type == own.Type && (k.Like == own.Like || t.Kind != datum.Bytes) } // a decimal is bytes too
	if i := slices.IndexFunc(s.known[place], same); i >= 0 {
		k := &s.known[place][i]
		if k.isBorrowed() && s.isTaken(place, k.Tag, t, siblings) {
			k.Tag = k.Type
		}
		return *k
	}
	alike := slices.ContainsFunc(siblings, func(b *datum.Type) bool { return b != t && b.JSONKind() == t.JSONKind() })
	for _, k := range s.known[place] {
		if k.Like != own.Like {
			continue
		}
		replaced := !slices.ContainsFunc(siblings, func(b *datum.Type) bool { return b.Tag() == k.Type })
		tagsNumber := k.Tag != "" && t.JSONKind() == datum.Double
		replaced = replaced && (!tagsNumber || !s.isTaken(place, k.Tag, t, siblings))
		unnamed := t.Name == "" && new(datum.Kind).UnmarshalText([]byte(k.Type)) == nil
		promoted := unnamed && (t.JSONKind() != datum.Double || k.Type != "bytes") // no other number becomes a decimal
		if t.IsScalar() && replaced && (promoted || k.Tag == "") || t.JSONKind() == datum.Double && k.Tag == "" {
			if tagsNumber { // or a number that joins the union later would get the tag too
				own.Tag = k.Tag
				s.known[place] = append(s.known[place], own)
			}
			return k
		}
		alike = true
	}
	if alike {
		own.Tag = own.Type
	}
	s.known[place] = append(s.known[place], own)
	return own
}

// isBorrowed reports whether k has the tag of the type that was promoted to it.
func (k spelling) isBorrowed() bool { return k.Tag != "" && k.Tag != k.Type }

// isTaken reports whether a sibling of t is written with a tag.
func (s speller) isTaken(place, tag string, t *datum.Type, siblings []*datum.Type) bool {
	return slices.ContainsFunc(siblings, func(b *datum.Type) bool {
		return b != t && slices.ContainsFunc(s.known[place], func(k spelling) bool { return k.Type == b.Tag() && k.Tag == tag })
	})
}

// itemsOf returns the place of the items of t. An array and a map in one union have nothing in common.
func (s speller) itemsOf(place string, t *datum.Type) string {
	first := slices.IndexFunc(s.known[place], func(k spelling) bool { return k.Type == "array" || k.Type == "map" })
	if first >= 0 && t.Kind != datum.Reference && s.known[place][first].Type != t.Tag() {
		return place + "[2]"
	}
	return itemPlace(place)
}

func (s speller) copy(place string, from *datum.Type) *datum.Type {
	if from.IsScalar() || from.Form == datum.Inline {
		return from
	}
	if t := s.copies[from]; t != nil {
		return t
	}
	t := new(*from)
	if s.copies[from] = t; t.Items != nil {
		t.Items = s.at(s.itemsOf(place, t), t.Items)
	}
	t.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		t.Fields[i].Type = s.at(fieldPlace(t, f.Name), f.Type)
	}
	return t
}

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
