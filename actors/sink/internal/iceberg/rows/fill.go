package rows

import (
	"encoding/json"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Cell describes the value of a top-level column in a row.
type Cell struct {
	Placeholder bool
	// Origin is the change that has set it, if that is not the row's own.
	Origin *Order
}

// Rule says whether a cell takes the value of the other row's, and what its origin is then.
type Rule func(own, other Cell) (take bool, origin *Order)

// Filled is the result of Layout.Fill.
type Filled struct {
	Row []byte
	// Unchanged says that Row has placeholders, and TookPlaceholder that one is from the other row.
	Unchanged, TookPlaceholder bool
	// Unfit says that a value stays because its column cannot hold the other row's.
	Unfit bool
}

// Fill gives a row those values of another that rule chooses, matched by field id.
// A placeholder stays if the other has no value there: a long value was not null.
func (l *Layout) Fill(row []byte, otherLayout *Layout, other []byte, rule Rule) (result Filled) {
	from := datum.Value{Type: otherLayout.row, Data: other}
	origins, otherOrigins := l.Origins(row), parseOrigins(fieldByID(from, l.filledID))
	dst := make([]byte, 0, len(row))
	for _, f := range l.bodyFields() {
		own, given := datum.Value{Type: f.Type}, fieldByID(from, f.ID)
		own.Data, row = datum.Cut(f.Type, row)
		lacks, givenLacks := isPlaceholder(own), isPlaceholder(given)
		take, origin := rule(Cell{lacks, origins[f.ID]}, Cell{givenLacks, otherOrigins[f.ID]})
		out, fits := dst, false
		if take {
			origins[f.ID] = origin
			out, fits = appendAs(dst, given, f.Type)
			result.Unfit = result.Unfit || !fits && !lacks
			result.TookPlaceholder = result.TookPlaceholder || givenLacks
		}
		if fits && (!lacks || !given.IsNull() && !givenLacks) {
			dst, lacks = out, givenLacks
		} else {
			dst = append(dst, own.Data...)
		}
		result.Unchanged = result.Unchanged || lacks
	}
	for _, f := range l.row.Fields[len(l.bodyFields()):] {
		var data []byte
		data, row = datum.Cut(f.Type, row)
		if f.ID == l.filledID {
			data = appendOrigins(nil, origins)
		}
		dst = append(dst, data...)
	}
	result.Row = dst
	return result
}

// Convert returns a row of another layout as one of l, and reports whether l holds all its values.
func (l *Layout) Convert(from *Layout, row []byte) (_ []byte, ok bool) {
	return appendAs(nil, datum.Value{Type: from.row, Data: row}, l.row)
}

// HasOrigins reports whether rows keep the origins that Fill gives their cells.
func (l *Layout) HasOrigins() bool { return l.filledID != 0 }

// Origins returns those of a row's cells, by field id.
func (l *Layout) Origins(row []byte) map[int]*Order {
	return parseOrigins(fieldByID(datum.Value{Type: l.row, Data: row}, l.filledID))
}

// parseOrigins reads a value of FilledColumn. What another engine has made of it counts as none.
func parseOrigins(v datum.Value) map[int]*Order {
	origins := map[int]*Order{}
	var stored map[int][5]int64
	if v.IsNull() || json.Unmarshal(v.Content(), &stored) != nil {
		return origins
	}
	for id, n := range stored {
		origins[id] = &Order{int32(n[0]), n[1], n[2], n[3], n[4]}
	}
	return origins
}

func appendOrigins(dst []byte, origins map[int]*Order) []byte {
	stored := map[int][5]int64{}
	for id, o := range origins {
		if o != nil {
			stored[id] = [5]int64{int64(o.Partition), o.Offset, o.TimestampMs, o.SourceMs, o.SourcePosition}
		}
	}
	text, _ := json.Marshal(stored) // it always encodes
	return datum.AppendNullable(dst, text, len(stored) > 0)
}
