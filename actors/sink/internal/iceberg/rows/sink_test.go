//go:build long

package rows

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

// tester is a *testing.T or a *rapid.T.
type tester interface {
	Helper()
	Errorf(string, ...any)
	Fatalf(string, ...any)
	Cleanup(func())
}

// sink is a Maker with a catalog in memory, which refuses what Iceberg forbids.
type sink struct {
	tester
	options Options
	upsert  bool

	maker   *Maker
	schema  *iceberg.Schema
	lastID  int
	spec    iceberg.PartitionSpec
	mapping string
	widened Widened
}

func newSink(t tester, o Options) *sink {
	s := &sink{tester: t, options: o, spec: iceberg.NewPartitionSpec()}
	t.Cleanup(s.restart)
	return s
}

func appends(t tester) *sink { return newSink(t, Options{AddColumns: true}) }

func upserts(t tester) *sink {
	s := appends(t)
	s.upsert = true
	return s
}

// message is a record. An empty key is null.
type message struct{ key, body string }

func slabOf(messages ...message) *record.Slab {
	slab := record.NewSlab(1 << 10)
	for i, m := range messages {
		slab.Append([]byte(m.body))
		for name, value := range map[string]string{"topic": "t", "partition": "3", "offset": strconv.Itoa(i), "timestamp": "1800000000000", "key": m.key} {
			if value != "" {
				slab.SetHeader(i, name, []byte(value))
			}
		}
	}
	return slab
}

func (s *sink) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatalf("%v", err)
	}
}

// given makes the table as somebody else would. A column is "NAME TYPE", with ! after the name if it is required.
func (s *sink) given(columns ...string) *sink {
	s.Helper()
	var fields []string
	for _, c := range columns {
		name, typ, _ := strings.Cut(c, " ")
		if typ[0] != '{' {
			typ = strconv.Quote(typ)
		}
		fields = append(fields, fmt.Sprintf(`{"id":%d,"name":%q,"required":%t,"type":%s,"doc":"mine"}`, len(fields)+1, strings.TrimSuffix(name, "!"), strings.HasSuffix(name, "!"), typ))
	}
	var err error
	s.schema, err = iceberg.NewSchemaFromJsonFields(0, "["+strings.Join(fields, ",")+"]")
	s.must(err)
	s.lastID = s.schema.HighestFieldID()
	return s
}

// alter changes the top level of the table as another engine would.
func (s *sink) alter(change func(fields []iceberg.NestedField) []iceberg.NestedField) {
	s.Helper()
	s.schema = iceberg.NewSchema(s.schema.ID+1, change(s.schema.Fields())...)
	s.lastID = max(s.lastID, s.schema.HighestFieldID())
	if s.maker != nil {
		s.must(s.use())
	}
}

func (s *sink) restart() {
	if s.maker != nil {
		s.maker.Close()
	}
	s.maker = nil
}

func (s *sink) use() error { return s.maker.Use(s.schema, s.lastID, &s.spec, s.mapping) }

func (s *sink) open(slab *record.Slab) error {
	f, err := Detect(s.options, slab, 0)
	if err != nil {
		return err
	}
	s.maker = NewMaker(s.options, f, s.upsert)
	if s.schema == nil {
		if err := s.create(slab); err != nil {
			s.restart()
			return err
		}
	}
	return s.use()
}

// create renumbers the fields, as a catalog does.
func (s *sink) create(slab *record.Slab) error {
	asked, spec, err := s.maker.Initial([]record.View{slab.View()}, slab, 0)
	if err != nil {
		return err
	}
	s.schema, err = iceberg.AssignFreshSchemaIDs(asked, nil)
	s.must(err)
	s.lastID = s.schema.HighestFieldID()
	for _, f := range spec.Fields() {
		path, _ := asked.FindColumnName(f.SourceID())
		source, _ := s.schema.FindFieldByName(path)
		f.SourceIDs = []int{source.ID}
		s.spec = iceberg.NewPartitionSpec(f)
	}
	return nil
}

// row delivers a batch, and returns the row of its first record.
func (s *sink) row(batch ...message) (Row, error) {
	s.Helper()
	slab := slabOf(batch...)
	if s.maker == nil {
		if err := s.open(slab); err != nil {
			return Row{}, err
		}
	}
	row, err := s.maker.Row([]byte("before"), []record.View{slab.View()}, slab, 0)
	for w, widens := errors.AsType[*table.Widening](err); widens; w, widens = errors.AsType[*table.Widening](err) {
		s.widen(w)
		row, err = s.maker.Row([]byte("before"), []record.View{slab.View()}, slab, 0)
	}
	if row.Layout != nil && (row.Layout.Schema != s.schema || row.Layout.Mapping != s.mapping) {
		s.commit(row.Layout)
	}
	return row, err
}

// widen commits what a rewrite would. Only the columns with new ids, and merged ones, may break Iceberg's rules.
func (s *sink) widen(w *table.Widening) {
	s.Helper()
	wider, err := s.maker.Widen(w, s.widened)
	s.must(err)
	if wider.Schema.Equals(s.schema) && wider.Mapping == s.mapping {
		s.Fatalf("%v changes nothing in %s", w, s.schema)
	}
	s.widened = wider.Widened
	retired := s.widened.Retired(wider.Schema)
	s.must(checkEvolution(s.schema, wider.Schema, s.lastID, retired))
	_, err = s.widened.Conversion(wider.Schema.Fields(), scalarIDs(s.schema.Fields()))
	if !errors.Is(err, datafile.ErrUnsupported) { // a map by ints
		s.must(err)
	}
	s.store(wider.Schema, wider.Mapping)
}

func (s *sink) commit(l *Layout) {
	s.Helper()
	s.must(checkEvolution(s.schema, l.Schema, s.lastID, nil))
	s.store(l.Schema, l.Mapping)
}

func (s *sink) store(schema *iceberg.Schema, mapping string) {
	s.Helper()
	text, err := json.Marshal(schema)
	s.must(err)
	s.schema = new(iceberg.Schema)
	s.must(json.Unmarshal(text, s.schema))
	s.lastID, s.mapping = max(s.lastID, s.schema.HighestFieldID()), mapping
	s.must(s.use())

	// Another node must find nothing to change.
	other := NewMaker(s.options, s.maker.format, s.upsert)
	defer other.Close()
	s.must(other.Use(s.schema, s.lastID, &s.spec, s.mapping))
	if other.layout.Schema != s.schema || other.layout.Mapping != s.mapping {
		s.Fatalf("after a restart the table %s\n%s\nbecomes %s\n%s", s.schema, s.mapping, other.layout.Schema, other.layout.Mapping)
	}
}

func checkEvolution(old, next *iceberg.Schema, lastID int, retired []int) error {
	before, _ := iceberg.IndexByID(old)
	after, _ := iceberg.IndexByID(next)
	if _, err := iceberg.IndexByName(next); err != nil || !slices.Equal(old.IdentifierFieldIDs, next.IdentifierFieldIDs) {
		return fmt.Errorf("%s has lost its identifiers, or: %w", next, err)
	}
	for id, was := range before {
		if slices.Contains(retired, id) {
			continue
		}
		is := after[id]
		wasPath, _ := old.FindColumnName(id)
		if path, _ := next.FindColumnName(id); path != wasPath || is.Required != was.Required || is.Doc != was.Doc || !isPromotion(was.Type, is.Type) {
			return fmt.Errorf("%s has become %s", was, is)
		}
	}
	for id, is := range after {
		if _, known := before[id]; !known && (id <= lastID || is.Required && is.Name != "key") {
			return fmt.Errorf("the new field %s is required, or its id is not above %d", is, lastID)
		}
	}
	return nil
}

func isPromotion(from, to iceberg.Type) bool {
	if a, ok := from.(iceberg.DecimalType); ok {
		b, ok := to.(iceberg.DecimalType)
		return ok && a.Scale() == b.Scale() && a.Precision() <= b.Precision()
	}
	change := from.Type() + " " + to.Type()
	return from.Type() == to.Type() && (from.Type() != "fixed" || from.Equals(to)) || change == "int long" || change == "float double"
}

// show prints the values of a row that are not null, without the record's position, and with ' for " within strings.
func show(l *Layout, data []byte) string {
	var values []string
	for name, v := range (datum.Value{Type: l.row, Data: data}).Members {
		if text, _ := v.AppendJSON(nil); !v.IsNull() && !slices.Contains([]string{KeyColumn, PartitionColumn, OffsetColumn, TimestampColumn}, string(name)) {
			values = append(values, string(name)+"="+strings.ReplaceAll(string(text), `\"`, `'`))
		}
	}
	return strings.Join(values, " ")
}

func (s *sink) mustLand(body, want string) Row {
	s.Helper()
	return s.mustLandAs(message{"k", body}, want)
}

func (s *sink) mustLandAs(m message, want string) Row {
	s.Helper()
	row, err := s.row(m)
	if err != nil {
		s.Fatalf("%q is refused: %v", m.body, err)
	}
	if got := show(row.Layout, row.Data); got != want {
		s.Errorf("%q gives the row\n%s, want\n%s", m.body, got, want)
	}
	return row
}

func (s *sink) mustRefuse(body string, words ...string) {
	s.Helper()
	_, err := s.row(message{"k", body})
	mustSay(s, err, words...)
}

func mustSay(t tester, err error, words ...string) {
	t.Helper()
	for _, word := range words {
		if err == nil || !strings.Contains(err.Error(), word) || schema.Retryable(err) {
			t.Errorf("the error is %v, want a final one with %q", err, word)
		}
	}
}

func (s *sink) mustHave(want string) {
	s.Helper()
	var columns []string
	for _, f := range s.schema.Fields() {
		columns = append(columns, f.Name+" "+f.Type.String())
	}
	if got := strings.Replace(strings.Join(columns, ", "), "_key string, _topic_partition int, _offset long, _timestamp timestamptz", "…", 1); got != want {
		s.Errorf("the columns are\n%s, want\n%s", got, want)
	}
}

func avro(fields ...string) schema.Definition {
	for i, f := range fields {
		name, typ, _ := strings.Cut(f, " ")
		if !strings.ContainsAny(typ, "{[") {
			typ = strconv.Quote(typ)
		}
		fields[i] = fmt.Sprintf(`{"name":%q,"type":%s}`, name, typ)
	}
	return schema.Definition{Text: `{"type":"record","name":"R","fields":[` + strings.Join(fields, ",") + `]}`}
}

func logical(kind, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name)
}

func decimal(precision, scale int) string {
	return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
}

func fixed(size int) string { return fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, size) }
