package rows

import (
	"bytes"
	"context"

	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

// key appends the text of a record's key. That is typed.Key's, but without Connect's schema, and
// for Debezium only the values: a row keeps it when a column is renamed or gets a wider type.
//
// __dbz__physicalTableIdentifier is one of those values. It tells the rows of merged tables apart.
func (r *reader) key(dst []byte, f Format, s *record.Slab, i int) (_ []byte, ok bool, err error) {
	text, ok, err := typed.Key(context.Background(), r.schemas, s, i)
	if !ok || err != nil {
		return dst, false, err
	}
	if !f.Debezium && f.Input != inputConnect || !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) || !jsonscan.Valid(text) {
		return append(dst, text...), true, nil
	}
	v, isConnect, err := r.connect.Payload(datum.Value{Type: datum.Any, Data: bytes.TrimSpace(text), IsJSON: true})
	switch {
	case err != nil, v.IsNull():
		return dst, false, err
	case f.Debezium && v.Data[0] == '{':
		return appendValues(dst, v), true, nil
	case isConnect:
		return append(dst, typed.Text(nil, v)...), true, nil
	}
	return append(dst, text...), true, nil
}

// otherKey returns Row.OtherKey. Connect's header converters write a key as JSON. One that they
// spell otherwise than the key converter matches no key.
func (r *reader) otherKey(e *event) []byte {
	var text []byte
	switch e.change.Op {
	case debezium.Delete:
		text, _ = e.slab.Header(e.index, "__debezium.newkey")
	case debezium.Create:
		text, _ = e.slab.Header(e.index, "__debezium.oldkey")
	}
	if !bytes.HasPrefix(text, []byte("{")) || !jsonscan.Valid(text) {
		return nil
	}
	v, _, err := r.connect.Payload(datum.Value{Type: datum.Any, Data: text, IsJSON: true})
	if err != nil || v.Data[0] != '{' {
		return nil
	}
	return appendValues(nil, v)
}

// appendValues appends the only value of an object as JSON, or else an array of them.
func appendValues(dst []byte, object datum.Value) []byte {
	start, count := len(dst), 0
	dst = append(dst, '[')
	for _, member := range object.Members {
		dst = appendCanonical(datum.AppendComma(dst), member)
		count++
	}
	if count == 1 && dst[start+1] != '[' { // an array keeps its brackets, or it could pass for several values
		return append(dst[:start], dst[start+1:]...)
	}
	return append(dst, ']')
}

// appendCanonical spells equal strings and equal decimals alike.
func appendCanonical(dst []byte, v datum.Value) []byte {
	start := len(dst)
	dst, _ = v.Interpreted().AppendJSON(dst) // JSON and scalars always print
	switch text := dst[start:]; {
	case text[0] == '"' && bytes.IndexByte(text, '\\') >= 0:
		return datum.AppendString(dst[:start], jsonscan.Unescape(nil, text[1:len(text)-1]))
	case bytes.IndexByte(text, '.') >= 0 && !bytes.ContainsAny(text, `"[eE`):
		return bytes.TrimSuffix(bytes.TrimRight(dst, "0"), []byte("."))
	}
	return dst
}
