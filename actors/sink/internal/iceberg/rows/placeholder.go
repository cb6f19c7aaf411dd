package rows

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// placeholder is what Debezium sends by default for a long value that an update has not changed.
const placeholder = "__debezium_unavailable_value"

// placeholderTexts are its spellings in strings and bytes, each of which may also be the only item of a list.
var placeholderTexts = map[string]bool{
	placeholder:             true,
	`"` + placeholder + `"`: true, // in a column of JSON
	`{"` + placeholder + `":"` + placeholder + `"}`:        true, // hstore
	base64.StdEncoding.EncodeToString([]byte(placeholder)): true, // bytes as text
	hex.EncodeToString([]byte(placeholder)):                true,
	placeholderUUID:                                        true,
}

// placeholderUUID is the UUID of version 3 that Java makes of the placeholder, for arrays of UUIDs.
const placeholderUUID = "b68a35a7-17ad-35b3-af2a-ae46edb4545a"

// maxPlaceholderBytes is above the size of its datum in any type.
const maxPlaceholderBytes = 512

// isPlaceholder reports whether the value of a top-level column stands for its earlier value.
func isPlaceholder(v datum.Value) bool {
	v = v.Branch()
	if len(v.Data) > maxPlaceholderBytes && v.Type.Kind != datum.Record {
		return false
	}
	switch v.Type.Kind {
	case datum.String, datum.Bytes:
		return len(v.Data) > len(placeholder) && placeholderTexts[string(v.Content())]
	case datum.Fixed:
		return v.Type.UUID && bytes.Equal(v.Data, placeholderUUIDBytes)
	case datum.Record: // a geometry, or hstore without a schema
		for _, field := range v.Members {
			if isPlaceholder(field) {
				return true
			}
		}
	case datum.Array, datum.Map:
		return isPlaceholderList(v)
	}
	return false
}

var placeholderUUIDBytes, _ = hex.DecodeString(strings.ReplaceAll(placeholderUUID, "-", ""))

// isPlaceholderList reports whether v has the placeholder as its only item, or its characters as numbers.
func isPlaceholderList(v datum.Value) bool {
	count, spelled, isItem := 0, 0, false
	for items := datum.ItemsOf(v.Type, v.Data); items.Next(); count++ {
		item := datum.Value{Type: v.Type.Items, Data: items.Data}
		if count == spelled && count < len(placeholder) && isCharacter(item, placeholder[count]) {
			spelled++
		}
		isItem = count == 0 && isPlaceholder(item)
	}
	return isItem || count == spelled && count == len(placeholder)
}

// isCharacter reports whether an item has the code of a character, also after its list has widened to fractions or text.
func isCharacter(item datum.Value, char byte) bool {
	item = item.Branch()
	if item.IsNull() || !item.Type.IsScalar() {
		return false
	}
	var room [64]byte
	text, _ := item.AppendJSON(room[:0]) // scalars always print
	return string(trimFraction(bytes.Trim(text, `"`))) == strconv.Itoa(int(char))
}

// appendPlaceholder appends a datum for which isPlaceholder holds, and reports whether the column has one.
func appendPlaceholder(dst []byte, column *datum.Type) (_ []byte, ok bool) {
	types, nullable := column.Alternatives()
	if nullable {
		dst = append(dst, datum.ValueBranch)
	}
	switch t := types[0]; t.Kind {
	case datum.String, datum.Bytes:
		return datum.AppendBytes(dst, placeholder), t.Precision == 0
	case datum.Fixed:
		return append(dst, placeholderUUIDBytes...), t.UUID
	case datum.Record:
		return appendPlaceholderRecord(dst, t)
	case datum.Array, datum.Map:
		return appendPlaceholderList(dst, t)
	}
	return dst, false
}

// appendPlaceholderRecord leaves the fields null that cannot have it.
func appendPlaceholderRecord(dst []byte, t *datum.Type) (_ []byte, ok bool) {
	for _, f := range t.Fields {
		_, nullable := f.Type.Alternatives()
		out, fits := appendPlaceholder(dst, f.Type)
		switch {
		case fits:
			dst, ok = out, true
		case nullable:
			dst = append(dst, datum.NullBranch)
		default:
			return dst, false
		}
	}
	return dst, ok
}

func appendPlaceholderList(dst []byte, t *datum.Type) (_ []byte, ok bool) {
	start := len(dst)
	types, nullable := t.Items.Alternatives()
	if t.Kind == datum.Array && (types[0].Kind == datum.Int || types[0].Kind == datum.Long) {
		for _, char := range placeholder {
			if nullable {
				dst = append(dst, datum.ValueBranch)
			}
			dst = binary.AppendVarint(dst, int64(char))
		}
		return datum.EndItems(dst, start, len(placeholder)), true
	}
	if t.Kind == datum.Map {
		dst = datum.AppendBytes(dst, placeholder)
	}
	dst, ok = appendPlaceholder(dst, t.Items)
	return datum.EndItems(dst, start, 1), ok
}

// bodyFields are those of a row that the body fills.
func (l *Layout) bodyFields() []datum.Field { return l.row.Fields[:len(l.row.Fields)-len(l.columns)] }

// HasPlaceholder reports whether a row lacks an unchanged value.
func (l *Layout) HasPlaceholder(row []byte) bool {
	for _, f := range l.bodyFields() {
		v := datum.Value{Type: f.Type}
		v.Data, row = datum.Cut(f.Type, row)
		if isPlaceholder(v) {
			return true
		}
	}
	return false
}

// Columns describes the rows of l as an Iceberg schema in JSON.
func (l *Layout) Columns() []byte {
	text, _ := json.Marshal(iceberg.NewSchema(0, l.written...)) // it always encodes
	return text
}

// ParseColumns undoes Layout.Columns. The result serves only for Columns, Origins, Fill and Convert.
func ParseColumns(text []byte) (*Layout, error) {
	schema := new(iceberg.Schema)
	err := json.Unmarshal(text, schema)
	if err == nil {
		_, err = datafile.SchemaOf(schema) // refuses the types that have no datum
	}
	if err != nil {
		return nil, err
	}
	l := &Layout{written: schema.Fields(), row: rowType(schema.Fields())}
	for _, f := range l.written {
		if f.Name == KeyColumn || l.columns != nil { // the first after the body
			l.columns = append(l.columns, placedColumn{field: f})
		}
		if f.Name == FilledColumn {
			l.filledID = f.ID
		}
	}
	return l, nil
}

// fieldByID returns a field of a record, or null.
func fieldByID(record datum.Value, id int) datum.Value {
	at := slices.IndexFunc(record.Type.Fields, func(f datum.Field) bool { return f.ID == id })
	if at < 0 {
		return datum.Value{Type: &datum.Type{Kind: datum.Null}}
	}
	return follow(record, []int{at})
}

// appendAs appends v as a datum of another version of its column, and reports whether that holds it.
func appendAs(dst []byte, v datum.Value, column *datum.Type) (_ []byte, ok bool) {
	types, nullable := column.Alternatives()
	if v = v.Branch(); v.IsNull() {
		return append(dst, datum.NullBranch), nullable
	}
	if nullable {
		dst = append(dst, datum.ValueBranch)
	}
	to := types[0]
	ok = true
	switch {
	case to.IsScalar() && v.Type.IsScalar():
		out, fit := datum.ConversionOf(v.Type, to)(dst, v, to) // there is one, since to is Lenient
		return out, fit == datum.Exact
	case to.Kind != v.Type.Kind:
		return dst, false
	case to.Kind == datum.Record:
		for i := 0; i < len(to.Fields) && ok; i++ {
			dst, ok = appendAs(dst, fieldByID(v, to.Fields[i].ID), to.Fields[i].Type)
		}
		return dst, ok
	}
	start, count := len(dst), 0
	for items := datum.ItemsOf(v.Type, v.Data); ok && items.Next(); count++ {
		if to.Kind == datum.Map {
			dst = datum.AppendBytes(dst, items.Key)
		}
		dst, ok = appendAs(dst, datum.Value{Type: v.Type.Items, Data: items.Data}, to.Items)
	}
	return datum.EndItems(dst, start, count), ok
}
