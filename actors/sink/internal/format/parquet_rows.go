package format

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

// maxLayouts bounds the schemas that a sink keeps ready.
const maxLayouts = 256

// LayoutNameBytes is the length of what LayoutName returns.
const LayoutNameBytes = len("-01234567")

// layout is the columns of a file: those of one schema, and those that the settings add.
type layout struct {
	table    *schema.Table
	name     string
	metadata []string         // of the row file
	body     *parquet.Encoder // nil in a file of tombstones
	row      *parquet.Encoder // nil if the body is the whole row
	err      error            // why Parquet cannot hold the table
}

// tombstoneTable is for the tombstones of a topic whose other records name their schemas.
var tombstoneTable = new(schema.Table)

func (p *Parquet) newLayout(t *schema.Table) *layout {
	l, text := &layout{table: t}, t.Avro
	encoder := func() *parquet.Encoder {
		parsed, err := parquet.ParseSchema(text)
		l.err = cmp.Or(l.err, err)
		return parquet.NewEncoder(parsed)
	}
	if t != tombstoneTable {
		l.body = encoder()
		l.body.RejectUnknown, l.body.KeepUnknown = p.unknown == "reject", p.unknown == "keep"
	}
	if len(p.columns) > 0 && l.err == nil {
		text, l.err = p.withColumns(text)
		l.row = encoder()
	}
	if len(text) > schemaBytesMax {
		l.err = errors.New("the schema of the columns is larger than 1 MiB")
	}
	l.name = fmt.Sprintf("-%08x", crc32.ChecksumIEEE([]byte(text)))
	l.metadata = rowMetadata("parquet", text, p.compression, rowGroupBytesKey, p.rowGroupBytes)
	return l
}

// withColumns returns the schema of a row whose body has a schema, or none.
func (p *Parquet) withColumns(body string) (string, error) {
	row := struct {
		Type      string            `json:"type"`
		Name      string            `json:"name"`
		Namespace string            `json:"namespace,omitempty"`
		Fields    []json.RawMessage `json:"fields"`
	}{Type: "record", Name: "SluiceRow"}
	add := func(name, typ string) {
		row.Fields = append(row.Fields, fmt.Appendf(nil, `{"name":%q,"type":["null",%s]}`, name, typ))
	}
	if p.tombstones != "row" {
		if err := json.Unmarshal([]byte(body), &row); err != nil {
			return "", err
		}
	} else if body != "" {
		add("value", body)
	}
	for _, c := range p.columns {
		add("_"+c.name, c.typ)
	}
	text, err := json.Marshal(row)
	return string(text), err
}

// Skips reports whether record i is left out on purpose. It works on nil.
func (p *Parquet) Skips(s *record.Slab, i int) bool {
	return p != nil && p.tombstones == "skip" && typed.IsTombstone(s, i)
}

// LayoutName ends the prefix of record i's file, so that records of two schemas go to two
// files even when they alternate. It works on nil.
func (p *Parquet) LayoutName(s *record.Slab, i int) (string, error) {
	if p == nil || p.fixed != nil || s == nil {
		return "", nil
	}
	r, err := p.open(s, i)
	if err != nil {
		return "", err
	}
	return r.layout.name, nil
}

// layoutVersion must rise when a schema gets another layout name than before.
const layoutVersion = 1

// LayoutRule is all that layout names depend on besides the record; "" without such names. It works on nil.
func (p *Parquet) LayoutRule() string {
	if p == nil || p.fixed != nil {
		return ""
	}
	rule := fmt.Sprint(layoutVersion, p.tombstones)
	for _, c := range p.columns {
		rule += " " + c.name
	}
	return rule
}

// parquetRecord is a record on its way to becoming a row.
type parquetRecord struct {
	layout    *layout
	tombstone bool
	schema    schema.Schema // nil with a fixed layout
	payload   []byte
}

func (p *Parquet) open(s *record.Slab, i int) (r parquetRecord, err error) {
	r = parquetRecord{layout: p.fixed, tombstone: typed.IsTombstone(s, i), payload: s.Body(i)}
	table := tombstoneTable
	switch {
	case r.tombstone && p.tombstones != "row":
		return r, errors.New("the body is empty, as that of a tombstone is; serializer.tombstones can skip those, or make rows of them")
	case r.layout != nil:
		return r, nil
	case !r.tombstone:
		if r.schema, r.payload, err = typed.Open(context.Background(), p.schemas, s, i); err == nil {
			table, err = r.schema.Table(r.payload)
		}
		if err != nil {
			return r, err
		}
	}
	if r.layout = p.layouts[table]; r.layout == nil {
		if len(p.layouts) == maxLayouts {
			clear(p.layouts)
		}
		r.layout = p.newLayout(table)
		p.layouts[table] = r.layout
	}
	return r, r.layout.err
}

func (r *parquetRecord) appendBody(dst []byte) (_ []byte, err error) {
	l, text := r.layout, r.payload
	if l.table.Direct {
		return l.body.AppendAvro(dst, r.payload)
	}
	if r.schema != nil {
		if text, err = r.schema.Decode(r.payload); err != nil {
			return dst, err
		}
	}
	if l.table.Wrapped {
		text = fmt.Appendf(nil, `{"value":%s}`, text)
	}
	return l.body.AppendJSON(dst, text)
}

// parquetRows is a row file. With a registry its first record decides on its header.
type parquetRows struct {
	rowFile
	of      *Parquet
	layout  *layout // nil until the header is written
	current parquetRecord
}

func (f *parquetRows) Begin(dst []byte) []byte { return f.begin(dst, f.of.fixed) }

func (f *parquetRows) begin(dst []byte, l *layout) []byte {
	if f.layout, f.block, f.count = l, nil, 0; l == nil {
		return dst
	}
	f.metadata = l.metadata
	return f.rowFile.Begin(dst)
}

func (f *parquetRows) Append(dst []byte, s *record.Slab, i int) (out []byte, err error) {
	before := f.layout
	switch f.current, err = f.of.open(s, i); {
	case err != nil:
	case before == nil:
		out, err = f.rowFile.Append(f.begin(dst, f.current.layout), s, i)
	case before != f.current.layout && !slices.Equal(f.metadata, f.current.layout.metadata):
		err = ErrSchemaChanged
	default:
		out, err = f.rowFile.Append(dst, s, i)
	}
	if f.current = (parquetRecord{}); err == nil {
		return out, nil
	}
	if f.layout = before; schema.Retryable(err) {
		err = fmt.Errorf("%w: %w", ErrNotNow, err)
	}
	return dst, err
}

// The branches of ["null", TYPE].
const avroNull, avroValue = 0, 2

func (f *parquetRows) appendRow(dst []byte, s *record.Slab, i int) (out []byte, err error) {
	r, l := &f.current, f.current.layout
	switch {
	case l.body == nil:
		out = dst
	case r.tombstone:
		out = append(dst, avroNull)
	case f.of.tombstones == "row":
		out, err = r.appendBody(append(dst, avroValue))
	default:
		out, err = r.appendBody(dst)
	}
	for _, c := range f.of.columns {
		if err == nil {
			out, err = c.append(out, f, s, i)
		}
	}
	if err == nil && l.row != nil {
		err = l.row.Check(out[len(dst):])
	}
	if err != nil {
		return dst, err
	}
	if !r.tombstone && l.body.Unknown > 0 && f.of.counters != nil {
		f.of.counters.UnknownFields.Add(int64(l.body.Unknown))
	}
	return out, nil
}
