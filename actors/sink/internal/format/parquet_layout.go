package format

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/schema/columnname"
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
