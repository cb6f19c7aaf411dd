//go:build long

package rows

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/schematest"
)

// history draws schemas with their values.
type history struct {
	*rapid.T
	names  int
	tokens []string // the numbers in the last value, each of which occurs once
}

func (h *history) pick(n int) int { return rapid.IntRange(0, n-1).Draw(h.T, "") }

func (h *history) token() string {
	h.tokens = append(h.tokens, strconv.Itoa(7001+len(h.tokens)))
	return h.tokens[len(h.tokens)-1]
}

var (
	numberTypes = []string{`"int"`, `"long"`, `"float"`, `"double"`, decimal(6, 2), decimal(20, 2), decimal(9, 4), decimal(38, 0)}
	otherTypes  = [][2]string{
		{`"boolean"`, `true`}, {`"bytes"`, `"/w=="`}, {logical("int", "date"), `"1969-01-01"`}, {logical("int", "time-millis"), `"08:30:00"`},
		{logical("long", "timestamp-millis"), `"2026-01-31T12:00:00Z"`}, {logical("long", "local-timestamp-nanos"), `"2026-01-31T12:00:00.000000001"`},
	}
	fieldNames  = []string{"a", "b", "A", "a_2", "_key", "value"}
	columnTypes = []string{"int", "long", "float", "string", "decimal(8,2)", "uuid", "time", "timestamp"}
)

// typed returns an Avro type and a value of it, as JSON.
func (h *history) typed(depth int) (typ, value string) {
	switch h.pick(10 - 2*depth) {
	case 0, 1:
		return numberTypes[h.pick(len(numberTypes))], h.token()
	case 2:
		return `"string"`, `"` + h.token() + `"`
	case 3:
		other := otherTypes[h.pick(len(otherTypes))]
		return other[0], other[1]
	case 4:
		typ, value = h.typed(depth + 1)
		return `{"type":"array","items":` + typ + `}`, "[" + value + "]"
	case 5:
		typ, value = h.typed(depth + 1)
		return `{"type":"map","values":` + typ + `}`, `{"a":` + value + "}"
	case 6:
		return `["null",` + numberTypes[h.pick(len(numberTypes))] + `,"string"]`, h.token()
	case 7:
		return `["null","long"]`, "null"
	}
	h.names++
	return h.record("N"+strconv.Itoa(h.names), depth+1)
}

func (h *history) record(name string, depth int) (typ, value string) {
	var fields, members []string
	for _, field := range rapid.Permutation(fieldNames).Draw(h.T, "")[:1+h.pick(3)] {
		typ, value := h.typed(depth)
		fields, members = append(fields, fmt.Sprintf(`{"name":%q,"type":%s}`, field, typ)), append(members, fmt.Sprintf("%q:%s", field, value))
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ",")), "{" + strings.Join(members, ",") + "}"
}

// alteration draws what another engine does to a table.
func (h *history) alteration(s *sink) func([]iceberg.NestedField) []iceberg.NestedField {
	kind, at, id := h.pick(5), h.pick(s.schema.NumFields()), s.lastID+1
	added := newSink(h, Options{}).given(fieldNames[h.pick(2)] + " " + columnTypes[h.pick(len(columnTypes))]).schema.Field(0)
	return func(f []iceberg.NestedField) []iceberg.NestedField {
		switch {
		case kind == 0:
			f[at].Name = freeName(f, "renamed"+strconv.Itoa(at)+f[at].Name)
		case kind == 1 && len(f) > 1:
			return slices.Delete(f, at, at+1)
		case kind == 2 && freeName(f, added.Name) == added.Name:
			added.ID = id
			return append(f, added)
		case kind == 3 && f[at].Type.Equals(iceberg.Int32Type{}):
			f[at].Type = iceberg.Int64Type{}
		default:
			slices.Reverse(f)
		}
		return f
	}
}

// The sinks' catalogs refuse what Iceberg forbids.
func TestAnyHistoryIsLegalLosesNothingAndSurvivesRestarts(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		h, running, restarted := &history{T: rt}, appends(rt), appends(rt)
		if h.pick(3) == 0 {
			columns := []string{"a " + columnTypes[h.pick(len(columnTypes))], "b " + []string{mapOfInts, mapByInts, "double"}[h.pick(3)]}
			running.given(columns...)
			restarted.given(columns...)
		}
		var definitions []schema.Definition
		var values []string
		var tokens [][]string
		for range 1 + h.pick(5) {
			h.names, h.tokens = 0, nil
			typ, value := h.record("R", 0)
			definitions, values, tokens = append(definitions, schema.Definition{Text: typ}), append(values, value), append(tokens, h.tokens)
		}
		hasBytes := slices.ContainsFunc(definitions, func(d schema.Definition) bool { return strings.Contains(d.Text, `"bytes"}`) })
		d := schematest.Decoder("", definitions...)
		running.options.Schemas, restarted.options.Schemas = d, d
		for range 1 + h.pick(12) {
			version := h.pick(len(values))
			body := values[version]
			if h.pick(4) > 0 {
				body = string(schematest.Record(t, d, version+1, body))
			}
			row, err := running.row(message{body: body})
			if errors.Is(err, errNoColumn) && len(tokens[version]) == 0 && hasOnlyAMapByInts(running.schema) {
				continue // a dead letter, since a Parquet file needs a column
			}
			if isMisfit(err) {
				restarted.restart()
				if _, err := restarted.row(message{body: body}); !isMisfit(err) {
					rt.Fatalf("with restarts a misfit gives %v", err)
				}
				continue
			}
			running.must(err)
			got := show(row.Layout, row.Data)
			restarted.restart()
			if restarted.mustLandAs(message{body: body}, got); !restarted.schema.Equals(running.schema) {
				rt.Fatalf("with restarts the table is %s, and without %s", restarted.schema, running.schema)
			}
			if !hasBytes { // a string that takes their place is in base64
				mustKeep(running, tokens[version], got)
			}
			if h.pick(4) == 0 {
				change := h.alteration(running)
				running.alter(change)
				restarted.alter(change)
			}
		}
	})
}

func hasOnlyAMapByInts(s *iceberg.Schema) bool {
	first, isMap := s.Field(0).Type.(*iceberg.MapType)
	return s.NumFields() == 1 && isMap && !first.KeyType.Equals(iceberg.StringType{})
}

func mustKeep(s *sink, tokens []string, row string) {
	s.Helper()
	for _, token := range tokens {
		if !slices.ContainsFunc(spellings(token), func(text string) bool { return strings.Contains(row, text) }) {
			s.Fatalf("%s is not in the row %s of %s", token, row, s.schema)
		}
	}
}

// spellings are the ways that a row may show a number: as it is, or as the days or milliseconds that its field counts.
func spellings(token string) []string {
	count, _ := strconv.Atoi(token)
	return []string{
		token,
		time.Unix(0, 0).UTC().AddDate(0, 0, count).Format(time.DateOnly),
		time.UnixMilli(int64(count)).UTC().Format("15:04:05.999"),
	}
}
