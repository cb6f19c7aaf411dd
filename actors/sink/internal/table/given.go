package table

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/columnname"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// The rules for the columns that somebody else has made: see column.Given.

// nameMatches say whether a name of a field is that of a column, the best match first.
var nameMatches = []func(field, column string) bool{
	func(field, column string) bool { return field == column },
	strings.EqualFold,
	func(field, column string) bool { return strings.EqualFold(columnname.Of(field), column) },
}

func (c *column) isVacant() bool { return c.Given && c.Field == "" }

// bind gives the vacant columns of a record to those fields that have none, and returns
// them. names yields the stable name of each field with each of its names.
func (c *column) bind(names iter.Seq2[string, string]) (bound []*column) {
	vacant := slices.DeleteFunc(slices.Clone(c.Fields), func(f *column) bool { return !f.isVacant() })
	if len(vacant) == 0 {
		return nil
	}
	for _, matches := range nameMatches {
		for field, name := range names {
			at := slices.IndexFunc(vacant, func(f *column) bool { return f.isVacant() && matches(name, f.Name) })
			if at >= 0 && field != "" && c.columnFor(field) == nil {
				vacant[at].Field, bound = field, append(bound, vacant[at])
			}
		}
	}
	return bound
}

func namesOfFields(t *datum.Type) iter.Seq2[string, string] {
	return func(yield func(field, name string) bool) {
		for _, f := range t.Fields {
			for _, name := range slices.Concat([]string{f.Name}, f.Aliases) {
				if !isUnknown(f) && !yield(f.Name, name) {
					return
				}
			}
		}
	}
}

func namesOfMembers(object []byte) iter.Seq2[string, string] {
	return func(yield func(field, name string) bool) {
		cursor := jsonscan.Open(object)
		for key := cursor.Next(); key != nil; key = cursor.Next() {
			name := string(jsonscan.Unescape(nil, key[1:len(key)-1]))
			if cursor.Next(); !yield(name, name) {
				return
			}
		}
	}
}

// describe tells types apart as far as their columns would differ, without looking into them.
func (m matcher) describe(types []*datum.Type) string {
	var words []string
	for _, t := range types {
		c := &column{Kind: t.Kind}
		if t.IsScalar() {
			c = m.options.scalarColumn(t)
		}
		words = append(words, fmt.Sprintf("%s:%s:%d:%d", c.Kind, c.Clock, c.Precision+c.Size, c.Scale))
	}
	return strings.Join(words, " ")
}

// converts reports whether c keeps its type, and takes whatever it can of these.
func (m matcher) converts(c *column, types []*datum.Type) bool {
	return c.Given && (m.options.frozen() || c.First == "" || c.First == m.describe(types))
}

// adopt notes the first types of a Given column's field. Times that we would write as text make
// a string column one of ours.
func (e *evolver) adopt(c *column, types []*datum.Type) {
	if c.Kind == datum.String && len(types) == 1 && types[0].IsScalar() {
		if own := e.options.scalarColumn(types[0]); own.IsTimeText() {
			c.Kind, c.Clock, c.Millis, c.Given = own.Kind, own.Clock, own.Millis, false
			return
		}
	}
	c.First = e.describe(types)
}

// byText returns the step from t to a Given column of another shape, such as from a record to a map.
func (b resolver) byText(c *column, t *datum.Type) step {
	to := jsonResolver{b.matcher, map[*datum.Type]misfit{}}.typeOf(c, datum.Any).Branches[1] // a Given column is nullable
	return orMisfit(c, t, func(_ *rowState, dst, data []byte) ([]byte, datum.Fit) {
		return datum.ConvertByText(dst, datum.Value{Type: t, Data: data}, to)
	})
}
