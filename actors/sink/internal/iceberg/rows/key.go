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
	r.values.reset()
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
		r.values.read(v)
		return r.values.appendTo(dst), true, nil
	case isConnect:
		return append(dst, typed.Text(nil, v)...), true, nil
	}
	return append(dst, text...), true, nil
}

// otherKey returns Row.OtherKey. Connect's header converters write a key as JSON. One that they
// spell otherwise than the key converter matches no key. keys may be nil.
func (r *reader) otherKey(e *event, keys *Keys) []byte {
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
	r.values.read(v)
	if keys != nil {
		keys.arrangeOther(e, &r.values)
	}
	return r.values.appendTo(nil)
}

// keyValues are the fields of one of Debezium's keys. They are valid until the next read.
type keyValues struct {
	fields []keyValue
	text   []byte // which they point into
}

// keyValue has its value as JSON.
type keyValue struct{ name, value []byte }

func (k *keyValues) reset() { k.fields, k.text = k.fields[:0], reuse(k.text) }

func (k *keyValues) read(object datum.Value) {
	k.reset()
	for name, member := range object.Members {
		start := len(k.text)
		k.text = appendCanonical(append(k.text, name...), member)
		k.fields = append(k.fields, keyValue{k.text[start : start+len(name)], k.text[start+len(name):]})
	}
}

// index returns -1 if there is no such field.
func (k *keyValues) index(name string) int {
	for i := range k.fields {
		if string(k.fields[i].name) == name {
			return i
		}
	}
	return -1
}

// appendTo appends the only value as JSON, or else an array of them.
func (k *keyValues) appendTo(dst []byte) []byte {
	if len(k.fields) == 1 && k.fields[0].value[0] != '[' { // an array keeps its brackets, or it could pass for several values
		return append(dst, k.fields[0].value...)
	}
	dst = append(dst, '[')
	for i, f := range k.fields {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, f.value...)
	}
	return append(dst, ']')
}

// appendCanonical spells equal strings and equal decimals alike.
func appendCanonical(dst []byte, v datum.Value) []byte {
	start := len(dst)
	dst, _ = v.Interpreted().AppendJSON(dst) // JSON and scalars always print
	text := dst[start:]
	if text[0] == '"' && bytes.IndexByte(text, '\\') >= 0 {
		return datum.AppendString(dst[:start], jsonscan.Unescape(nil, text[1:len(text)-1]))
	}
	return dst[:start+len(trimFraction(text))]
}

// trimFraction removes the zeros at the end of a decimal, and leaves other JSON as it is.
func trimFraction(text []byte) []byte {
	if bytes.IndexByte(text, '.') < 0 || bytes.ContainsAny(text, `"[eE`) {
		return text
	}
	return bytes.TrimSuffix(bytes.TrimRight(text, "0"), []byte("."))
}

// physicalTableField is what Debezium's router adds to a key to tell the rows of merged tables apart.
const physicalTableField = "__dbz__physicalTableIdentifier"

// Probe reads change events without making rows of them. It is not safe for concurrent use.
type Probe struct{ reader reader }

// NewProbe reads as a Maker with these options does.
func NewProbe(o Options) *Probe { return &Probe{reader{input: o.Input, schemas: o.Schemas}} }

// read reports false for a record that is no change event.
func (p *Probe) read(s *record.Slab, i int) (e event, ok bool) {
	e.slab, e.index = s, i
	var err error
	e.body, err = p.reader.read(nil, s, i)
	if err != nil || e.open() != nil || e.Data == nil {
		return e, false
	}
	e.table = e.change.Source.AppendTable(nil)
	e.sourceMs, e.sourcePosition = e.change.Source.Position()
	_, e.hasKey, _ = p.reader.key(nil, Format{Debezium: true}, s, i) // then it has none
	return e, true
}

// IsOfOtherTable reports whether a record shows that its topic has more than this source table.
func (p *Probe) IsOfOtherTable(table string, s *record.Slab, i int) bool {
	e, ok := p.read(s, i)
	if !ok {
		return false
	}
	return len(e.table) > 0 && string(e.table) != table || p.reader.values.index(physicalTableField) >= 0
}

// Learn gives keys the fields of a record's key, unless it knows those of that source table.
func (p *Probe) Learn(keys *Keys, s *record.Slab, i int) {
	e, ok := p.read(s, i)
	if !ok || len(p.reader.values.fields) == 0 {
		return
	}
	if _, known := keys.Tables[string(e.table)]; !known {
		keys.learn(&e, &p.reader.values)
	}
}
