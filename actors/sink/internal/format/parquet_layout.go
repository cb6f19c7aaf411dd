package format

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/schema/columnname"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// LayoutNameBytes is the length of what LayoutName returns.
const LayoutNameBytes = len("-01234567")

// layout is the columns of a file: those of the body, and those that the settings add.
type layout struct {
	name     string
	metadata []string // of the row file
	schema   *parquet.Schema
	added    []recordColumn
	err      error // why Parquet cannot hold it
}

// tombstoneColumns are for the tombstones of a topic whose other records name their schemas.
var tombstoneColumns = new(table.Columns)

func (p *Parquet) layoutOf(body *table.Columns) *layout {
	l := p.layouts[body]
	if l == nil {
		l = p.newLayout(body)
		p.layouts[body] = l
	}
	return l
}

func (p *Parquet) newLayout(body *table.Columns) *layout {
	l, text := &layout{added: p.columns}, body.Avro
	if p.unknown == "keep" || body.Unmapped {
		l.added = append(slices.Clip(l.added), unknownColumn)
	}
	if len(l.added) > 0 {
		text, l.err = p.withColumns(text, l.added)
	}
	if len(text) > schemaBytesMax {
		l.err = errors.New("the schema of the columns is larger than 1 MiB")
	}
	parse := parquet.ParseSchema
	if p.isStrict() {
		parse = parquet.ParseStrictSchema
	}
	if l.err == nil {
		l.schema, l.err = parse(text)
	}
	l.name = fmt.Sprintf("-%08x", crc32.ChecksumIEEE([]byte(text)))
	l.metadata = rowMetadata("parquet", text, p.compression, rowGroupBytesKey, p.rowGroupBytes)
	if p.isStrict() {
		l.metadata = append(l.metadata, strictKey, "true")
	}
	return l
}

// avroRecord is the top level of a row's schema.
type avroRecord struct {
	Type      string                       `json:"type"`
	Name      string                       `json:"name"`
	Namespace string                       `json:"namespace,omitempty"`
	Fields    []map[string]json.RawMessage `json:"fields"`
}

func (r *avroRecord) has(name string) bool {
	quoted := fmt.Sprintf("%q", name)
	return slices.ContainsFunc(r.Fields, func(f map[string]json.RawMessage) bool { return string(f["name"]) == quoted })
}

// withColumns returns the schema of a row whose body has a schema, or none.
func (p *Parquet) withColumns(body string, added []recordColumn) (string, error) {
	row := avroRecord{Type: "record", Name: "SluiceRow"}
	add := func(name, typ string) {
		row.Fields = append(row.Fields, map[string]json.RawMessage{"name": fmt.Appendf(nil, "%q", name), "type": fmt.Appendf(nil, `["null",%s]`, typ)})
	}
	switch {
	case body == "":
	case p.tombstones == "row":
		add("value", body)
	default:
		if err := json.Unmarshal([]byte(body), &row); err != nil {
			return "", err
		}
	}
	for _, c := range added {
		name := "_" + c.name
		if p.Evolves() || c.name == unknownColumn.name { // the body may have had the name before a setting asked for it
			name = columnname.Free(name, row.has)
		}
		add(name, c.typ)
	}
	text, err := json.Marshal(row)
	return string(text), err
}

// recordColumn is a nullable column beside those of the body. Its name gets a leading underscore.
type recordColumn struct {
	name, typ string
	append    func(dst []byte, p *Parquet, s *record.Slab, i int) ([]byte, error)
}

// recordColumns come from the headers that a topic channel or Kafka source sets.
var recordColumns = []recordColumn{
	{"key", `"string"`, appendKeyColumn},
	bytesColumn("keyBytes", "key", `"bytes"`),
	bytesColumn("topic", "topic", `"string"`),
	numberColumn("partition", `"int"`, escape.ParseMillis),
	numberColumn("offset", `"long"`, escape.ParseMillis),
	numberColumn("timestamp", `{"type":"long","logicalType":"timestamp-millis"}`, func(text []byte) (int64, bool) { return eventtime.Header(text, time.UTC) }),
	{"headers", `{"type":"map","values":"bytes"}`, appendHeadersColumn},
}

var unknownColumn = recordColumn{"unknown", `"string"`, func(dst []byte, p *Parquet, _ *record.Slab, _ int) ([]byte, error) {
	if p.row.Unmapped.Len() == 0 {
		return append(dst, datum.NullBranch), nil
	}
	text, err := p.row.Unmapped.AppendJSON(nil)
	return datum.AppendNullable(dst, text, true), err
}}

// changeColumns come from Debezium's envelope.
var changeColumns = []recordColumn{
	{"op", `"string"`, func(dst []byte, p *Parquet, _ *record.Slab, _ int) ([]byte, error) {
		op := p.row.change.Op
		return datum.AppendNullable(dst, []byte{byte(op)}, op != 0), nil
	}},
	{"source", `"string"`, func(dst []byte, p *Parquet, _ *record.Slab, _ int) ([]byte, error) {
		text := typed.Text(nil, p.row.change.Source.Value)
		return datum.AppendNullable(dst, text, text != nil), nil
	}},
}

// readRecordColumns returns those of recordColumns, and then those of headerColumns.
func readRecordColumns(s topologies.Settings) (columns []recordColumn) {
	left := slices.Clone(recordColumns)
	for _, name := range namesIn(s, "recordColumns") {
		at := slices.IndexFunc(left, func(c recordColumn) bool { return c.name == name })
		if at < 0 {
			s.Fail("recordColumns", fmt.Sprintf("%q is unknown or repeated: use key, keyBytes, topic, partition, offset, timestamp and headers", name))
			break
		}
		columns = append(columns, left[at])
		left = slices.Delete(left, at, at+1)
	}
	for _, header := range namesIn(s, "headerColumns") {
		c := headerColumn(header)
		if slices.ContainsFunc(slices.Concat(columns, changeColumns, []recordColumn{unknownColumn}), func(other recordColumn) bool { return strings.EqualFold(other.name, c.name) }) {
			s.Fail("headerColumns", fmt.Sprintf("%q would repeat the column _%s: remove it, or rename the header", header, c.name))
			break
		}
		columns = append(columns, c)
	}
	return columns
}

// namesIn splits a property at spaces and commas.
func namesIn(s topologies.Settings, property string) []string {
	return strings.Fields(strings.ReplaceAll(s.String(property), ",", " "))
}

func headerColumn(header string) recordColumn {
	return recordColumn{columnname.Of(header), `"string"`, func(dst []byte, _ *Parquet, s *record.Slab, i int) ([]byte, error) {
		value, ok := s.Header(i, header)
		return datum.AppendNullable(dst, value, ok), nil
	}}
}

func bytesColumn(name, header, typ string) recordColumn {
	return recordColumn{name, typ, func(dst []byte, _ *Parquet, s *record.Slab, i int) ([]byte, error) {
		value, ok := recordfield.Get(s, i, header)
		return datum.AppendNullable(dst, value, ok), nil
	}}
}

func numberColumn(name, typ string, parse func([]byte) (int64, bool)) recordColumn {
	return recordColumn{name, typ, func(dst []byte, _ *Parquet, s *record.Slab, i int) ([]byte, error) {
		text, _ := recordfield.Get(s, i, name)
		if n, ok := parse(text); ok {
			return binary.AppendVarint(append(dst, datum.ValueBranch), n), nil
		}
		return append(dst, datum.NullBranch), nil
	}}
}

func appendKeyColumn(dst []byte, p *Parquet, s *record.Slab, i int) ([]byte, error) {
	key, ok, err := typed.Key(context.Background(), p.schemas, s, i)
	if err != nil {
		return dst, fmt.Errorf("%w (keyBytes in serializer.recordColumns takes any key)", err)
	}
	return datum.AppendNullable(dst, key, ok), nil
}

func appendHeadersColumn(dst []byte, _ *Parquet, s *record.Slab, i int) ([]byte, error) {
	dst = append(dst, datum.ValueBranch)
	for name, value := range recordfield.Headers(s, i) {
		dst = datum.AppendBytes(datum.AppendBytes(binary.AppendVarint(dst, 1), name), value) // a block of one entry
	}
	return append(dst, 0), nil
}
