package connectors

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A history of drift is the JSON records of one table, in phases. This file draws them, and says
// what a query must return. It shares no code with the sinks.

const driftPhases = 5

// driftValue is a scalar of a record.
type driftValue struct {
	json   string
	number bool // a column of numbers holds it, unless it is large and the others have fractions
	large  bool // a double would round it
}

// driftKinds draw values, the numbers first.
var driftKinds = []func(r *rand.Rand) driftValue{
	func(r *rand.Rand) driftValue { return driftValue{json: fmt.Sprint(r.IntN(2000) - 500), number: true} },
	func(r *rand.Rand) driftValue {
		return driftValue{json: fmt.Sprintf("%d.%02d", r.IntN(200)-50, 1+2*r.IntN(50)), number: true}
	},
	func(r *rand.Rand) driftValue { return driftValue{json: fmt.Sprintf("%d.0", r.IntN(100)), number: true} },
	func(r *rand.Rand) driftValue {
		return driftValue{json: fmt.Sprint((1<<53 + r.Int64N(1<<62)) | 1), number: true, large: true}
	},
	func(r *rand.Rand) driftValue { return driftValue{json: fmt.Sprintf("9%d", 1<<63|r.Uint64())} },
	func(r *rand.Rand) driftValue { return driftValue{json: fmt.Sprint(r.IntN(2) == 0)} },
	func(r *rand.Rand) driftValue { return driftText(fmt.Sprint(r.IntN(100_000))) },
	func(r *rand.Rand) driftValue {
		return driftText([]string{"01067", "1.10", "1e5", "-0", "+1", "true", "NaN", " 7"}[r.IntN(8)])
	},
	func(r *rand.Rand) driftValue {
		return driftText([]string{"", "n/a", "A-1", "Åse 😀", `say "hi"`, "null"}[r.IntN(6)])
	},
	func(r *rand.Rand) driftValue {
		return driftText(time.Unix(r.Int64N(2e9), 0).UTC().Format(time.RFC3339))
	},
}

// numericKinds is how many of driftKinds a column of doubles holds.
const numericKinds = 3

func driftText(text string) driftValue { return driftValue{json: jsonOf(text)} }

// driftField is a member of the records. Each phase may add a kind to those of its values.
type driftField struct {
	name  string
	place string // around a value, with %s for it
	path  string // of its column
	kinds []int

	hasOther, hasLarge, hasFraction bool // among its values so far
}

// driftPlaces are at the top, in a struct, in a list, and in a list of structs.
var driftPlaces = []struct{ place, path string }{
	{"%s", ""}, {"%s", ""}, {"%s", ""}, {`{"fixed":1,"value":%s}`, ".value"}, {"[%s]", ""}, {`[{"value":%s}]`, ""},
}

func (f *driftField) draw(r *rand.Rand) string {
	v := driftKinds[f.kinds[r.IntN(len(f.kinds))]](r)
	f.hasOther = f.hasOther || !v.number
	f.hasLarge = f.hasLarge || v.large
	f.hasFraction = f.hasFraction || v.number && strings.Contains(v.json, ".")
	return fmt.Sprintf(f.place, v.json)
}

// isNumeric reports whether sum must work on the field's column.
func (f *driftField) isNumeric() bool { return !f.hasOther && (!f.hasLarge || !f.hasFraction) }

func (f *driftField) isList() bool { return f.place[0] == '[' }

// driftRecord has the members n, which numbers it, and table, beside those of the fields.
type driftRecord struct {
	number, key int
	json        string
	misfit      bool // it has an object where the table has a scalar
}

type driftHistory struct {
	table   string
	rnd     *rand.Rand
	fields  []*driftField
	records []driftRecord
}

func newDriftHistory(seed uint64) *driftHistory {
	return &driftHistory{table: fmt.Sprint("t", seed), rnd: rand.New(rand.NewPCG(seed, 111))}
}

// nextPhase lets the fields drift, and returns the new records.
func (h *driftHistory) nextPhase() []driftRecord {
	first := len(h.records)
	for range 1 + h.rnd.IntN(2) {
		name, at := fmt.Sprint("f", len(h.fields)), driftPlaces[h.rnd.IntN(len(driftPlaces))]
		h.fields = append(h.fields, &driftField{name: name, place: at.place, path: name + at.path})
	}
	for _, f := range h.fields {
		if f.kinds == nil || h.rnd.IntN(3) == 0 {
			among := []int{1, numericKinds, numericKinds + 1, len(driftKinds)}[h.rnd.IntN(4)]
			f.kinds = append(f.kinds, h.rnd.IntN(among))
		}
	}
	for range []int{1, 5, 50, 1500}[h.rnd.IntN(4)] {
		h.add(false)
	}
	if first > 0 && h.rnd.IntN(3) == 0 {
		h.add(true)
		h.add(false)
	}
	return h.records[first:]
}

func (h *driftHistory) add(misfit bool) {
	r := driftRecord{number: len(h.records), key: h.rnd.IntN(1 + len(h.records)), misfit: misfit}
	members := []string{fmt.Sprintf(`"n":%d,"table":%q`, r.number, h.table)}
	if misfit {
		members = append(members, `"kind":{"name":"order"}`)
	} else {
		members = append(members, `"kind":"order"`)
	}
	for _, f := range h.fields {
		switch h.rnd.IntN(8) {
		case 0:
		case 1:
			members = append(members, fmt.Sprintf("%q:null", f.name))
		default:
			members = append(members, fmt.Sprintf("%q:%s", f.name, f.draw(h.rnd)))
		}
	}
	r.json = "{" + strings.Join(members, ",") + "}"
	h.records = append(h.records, r)
}

// rows returns the records that a table has: all but the misfits, or the last of those for each key.
func (h *driftHistory) rows(upserts bool) []driftRecord {
	rows := map[int]driftRecord{}
	for _, r := range h.records {
		switch {
		case r.misfit:
		case upserts:
			rows[r.key] = r
		default:
			rows[r.number] = r
		}
	}
	return slices.Collect(maps.Values(rows))
}

func decodeObject(text string) (object map[string]any) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	_ = d.Decode(&object) // the model or engine.canonical has written it
	return object
}

// scalarIn returns the value at the place of a field, or nil.
func scalarIn(member any) any {
	switch v := member.(type) {
	case map[string]any:
		return scalarIn(v["value"])
	case []any:
		if len(v) == 1 {
			return scalarIn(v[0])
		}
	}
	return member
}

// keepsMeaning reports whether a column's value is that of the input, whichever type the column has now.
func keepsMeaning(input, column any) bool {
	if input == nil || column == nil {
		return input == column
	}
	written, read := fmt.Sprint(input), fmt.Sprint(column)
	_, wasNumber := input.(json.Number)
	if _, isNumber := column.(json.Number); isNumber && strings.ContainsAny(read, ".E") {
		double, _ := strconv.ParseFloat(read, 64)
		read = strconv.FormatFloat(double, 'f', -1, 64)
	}
	if instant, isTime := strings.CutPrefix(read, "timestamp "); isTime {
		read = strings.Replace(instant, ".000000Z", "Z", 1)
	}
	return read == written || wasNumber && read+".0" == written // a double forgets that it was written 20.0
}
