// Package table turns typed records into the rows of tables whose schemas evolve with theirs.
//
// For each schema, once: its types get their stable names (names.go), the table gains what it
// lacks (evolve.go), and a plan is made (resolve.go). A record then only runs that plan.
// Plain JSON has no schema, so its values make the table grow (plain.go, grow.go).
//
// A column holds every value of its field. For a value that does not fit, the column widens
// (lattice.go, widening.go), or else the record is refused (misfit.go).
package table

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// storedVersion rises if a release must not read the tables of a later one.
const storedVersion = 1

// maxStoredBytes bounds a table in the sink's state, and its Avro schema.
const maxStoredBytes = 900 << 10

var errTooLarge = fmt.Errorf("with this schema, that of the table would be larger than %d KiB", maxStoredBytes>>10)

// table is stored as JSON, which persistence/FORMAT.md describes. It only ever grows.
type table struct {
	Version int     `json:"v"`
	Root    *column `json:"root"` // a record; nil until the first schema
	// Wrapped says that the first schema was no record with columns, and so is the column "value".
	Wrapped bool `json:"wrapped,omitempty"`
	// Sorted says that Avro's maps are sorted by key, since DuckDB compares them entry by entry.
	Sorted bool `json:"sorted,omitempty"`
	// Numbered says that a schema has chosen field ids, which files then have in a strict lake too.
	Numbered bool `json:"numbered,omitempty"`
	// AllTypes says that Connect's types of interpretMore have columns of their own meaning. It is set
	// when the table begins, and never later: see Set.readsAllTypes.
	AllTypes bool `json:"allTypes,omitempty"`
	// Unmapped says that a row has had values without a column.
	Unmapped  bool                  `json:"unmapped,omitempty"`
	Members   int                   `json:"members"` // see datum.GetsColumns
	Types     namedTypes            `json:"types,omitempty"`
	Spellings map[string][]spelling `json:"spellings"`

	columns *Columns
	// unused are the columns of an Iceberg table that no row has had. The catalog lacks them, so no rewrite could widen them.
	unused []*column
}

// Columns is one version of a table. It does not change.
type Columns struct {
	// Table is the same for all versions.
	Table string
	// Avro is the schema of the rows. It is empty while plain JSON has given no column.
	Avro string
	// Unmapped says that files need a column for Row.Unmapped.
	Unmapped bool
	// Stored is the table as Set.Restore takes it. Only Options.Iceberg sets it, in place of Avro and Unmapped.
	Stored string
}

func decodeTable(text []byte) (*table, error) {
	t := &table{Version: storedVersion, Spellings: map[string][]spelling{}}
	if len(text) == 0 {
		t.AllTypes = true
		return t, nil
	}
	if err := json.Unmarshal(text, t); err != nil {
		return nil, err
	}
	if t.Version != storedVersion {
		return nil, fmt.Errorf("it has version %d; run the release of sluice that wrote it", t.Version)
	}
	return t, nil
}

// encode returns t as it is stored, and brings t.columns up to date. It fails if no file could have them.
func (t *table) encode(name string, strict bool) ([]byte, error) {
	stored, _ := json.Marshal(t) // these always encode
	avro, _ := json.Marshal(t.Root.avro(!strict || t.Numbered))
	if max(len(stored), len(avro)) > maxStoredBytes {
		return nil, errTooLarge
	}
	if len(t.Root.Fields) == 0 {
		avro = nil
	}
	if now := (Columns{Table: name, Avro: string(avro), Unmapped: t.Unmapped}); t.columns == nil || *t.columns != now {
		if _, err := parquet.ParseSchema(now.Avro); err != nil && avro != nil {
			return nil, err
		}
		t.columns = &now
	}
	return stored, nil
}

// valueField holds a record's value if that is not spread over the columns.
const valueField = "value"

// planFor evolves t for v, whose types have their stable names. known are the names from before.
func (t *table) planFor(v datum.Value, known namedTypes, e *evolver) *plan {
	own := v.Branch().Type.Target()
	e.matcher, e.members = matcher{types: t.Types, protobuf: isProtobuf(own), options: e.options}, t.Members
	if t.Root == nil {
		t.begin(v.Type, e)
	}
	p := &plan{table: t, named: v.Type, wrapped: !t.spreads(v, known)}
	if p.wrapped {
		if own = v.Type; v.IsJSON && (!t.Wrapped || t.Root.Fields[0].Kind != datum.JSON) {
			own = datum.Nullable(own)
		}
		own = datum.RecordOf(datum.Field{Name: valueField, Type: own})
	}
	e.leaves = t.Root.leaves()
	e.record(t.Root, own)
	t.unused = append(t.unused, e.options.Iceberg.number(t.Root)...)
	if t.Members = e.members; e.inherited {
		t.Root.nameFields(nil, func(name string) string { return name })
	} else {
		t.Root.nameFields(e.options.Reserved, strings.ToLower) // DuckDB, Hive and Spark ignore case
	}
	t.Numbered = t.Root.assignIDs(e.options.Path) || t.Numbered
	p.matcher, p.rewrites = e.matcher, e.rewrites
	if v.IsJSON {
		p.places = map[*datum.Type]misfit{}
		p.json = jsonResolver{e.matcher, p.places}.typeOf(t.Root, own)
	} else {
		p.step = resolver{e.matcher, speller{t.Spellings, map[*datum.Type]*datum.Type{}}, t.Sorted}.record(t.Root, own)
	}
	return p
}

func (t *table) begin(first *datum.Type, e *evolver) {
	t.Root = e.newColumn(first)
	if t.Wrapped = t.Root.Kind != datum.Record || t.Root.Nullable; t.Wrapped {
		t.Root.Field, t.Root.wantedName = valueField, valueField
		t.Root = &column{Kind: datum.Record, Fields: []*column{t.Root}}
	}
	t.Sorted = !e.inherited // the releases without tables sorted only beside a JSON column
	t.Root.walk(nil, func(c *column, _ []string) { t.Sorted = t.Sorted || c.Kind == datum.JSON })
}

// spreads reports whether the fields of v are the columns of t. A type stays where it first went.
func (t *table) spreads(v datum.Value, known namedTypes) bool {
	own := v.Branch().Type.Target()
	switch {
	case v.IsJSON && t.Wrapped:
		return own.Kind == datum.Record && t.Root.Fields[0].isScalar()
	case v.IsJSON:
		return own.Kind == datum.Record || own.Kind == datum.JSON
	case own.Kind != datum.Record || own.IsScalar() || own.Form == datum.Inline:
		return false
	}
	n := t.Types.find(own.Name)
	if !slices.Contains(known, n) {
		n.Spread = v.Type.Kind != datum.Union && (!t.Wrapped || len(known) > 0)
	}
	return n.Spread || !t.Wrapped && v.Type.Kind != datum.Union
}

// plan makes rows of the values of one type, or of one branch of it.
type plan struct {
	table   *table
	columns *Columns    // for which it was made
	named   *datum.Type // the values' type with its stable names
	wrapped bool
	step    step        // for a datum
	json    *datum.Type // for JSON
	err     error       // why there is no plan

	matcher matcher
	places  map[*datum.Type]misfit // of the types in json, unless it is plain
	// rewrites are the wider columns that the type asks for, and that nobody has refused.
	rewrites []need
	// afterFirstRow become the rewrites once a row has been made.
	afterFirstRow []need
}

// Row is a record as its table holds it. It is valid until the next one.
type Row struct {
	Columns *Columns
	Data    []byte // a datum of Columns.Avro
	// Unmapped is what has no column, or is only rounded in it.
	Unmapped datum.Unmapped
	// Missing counts those of its values whose fields have no column.
	Missing int
	// Ignored counts what Options.IgnoreUnknown has left out of that.
	Ignored int
	// Mismatched says that some JSON has another type than its column, and so perhaps than its schema.
	// It is also set beside a Widening, which an invalid record must not bring about.
	Mismatched bool
	// Named is the record with the table's names for its fields.
	Named datum.Value
}

func (p *plan) datumRow(r *rowState, dst []byte, v datum.Value) (row Row, _ error) {
	if !p.wrapped {
		v = v.Branch()
	}
	r.unmapped, r.ignored, r.missing, r.err = datum.Unmapped{}, 0, 0, nil
	row.Data, _ = p.step.run(r, dst, v.Data)
	row.Unmapped, row.Ignored, row.Missing = r.unmapped, r.ignored, r.missing
	return row, r.err
}

func (p *plan) jsonRow(e *datum.Encoder, dst []byte, v datum.Value) (row Row, err error) {
	text, err := v.AppendJSON(nil) // without spaces, so that equal values are equal in a JSON column too
	if err != nil {
		return row, err
	}
	if p.wrapped {
		text = fmt.Appendf(nil, `{%q:%s}`, valueField, text)
	}
	return p.objectRow(e, dst, text)
}

// strayKey is the path of a body that is no object. No column has that name.
const strayKey = "@body"

// objectRow keeps JSON that is no object as unmapped.
func (p *plan) objectRow(e *datum.Encoder, dst, text []byte) (row Row, err error) {
	object, stray := text, text[0] != '{'
	if stray {
		object = []byte("{}")
	}
	row.Data, err = e.Append(dst, datum.Value{Type: p.json, Data: object, IsJSON: true})
	if e.Keep&datum.UnknownMember == 0 {
		row.Ignored = e.Unknown
	} else {
		row.Missing = e.Unknown
	}
	if row.Unmapped, row.Mismatched = e.Unmapped, e.Mismatched || stray; stray {
		row.Unmapped.Add(text)
		row.Unmapped.InField(0, strayKey)
	}
	return row, err
}

// nullRow appends a row of p's table that has only nulls. With ConnectTypes, all columns are nullable.
func (p *plan) nullRow(dst []byte) Row {
	return Row{Data: append(dst, make([]byte, len(p.table.Root.Fields))...)}
}
