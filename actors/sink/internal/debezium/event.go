// Package debezium reads Debezium's change events, and the {schema, payload} wrapper of Connect's
// JsonConverter, for lakes and Iceberg tables.
package debezium

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
)

// Op is the operation of a change event.
type Op byte

// The operations.
const (
	Create   Op = 'c'
	Read     Op = 'r' // by a snapshot
	Update   Op = 'u'
	Delete   Op = 'd'
	Truncate Op = 't'
	Message  Op = 'm' // in the database's log; it has no row
)

const allOps = "crudtm"

// Event is the envelope of a change event. It points into the value that it was opened from.
// The zero Event stands for a record that is none.
type Event struct {
	Op     Op
	Source Source

	before, after datum.Value // each has no Data if it is missing
	// rowType is that of after, or nil if the schema has no such record or there is no schema.
	rowType         *datum.Type
	isJSON, isPlain bool
}

// The errors of Open and Row.
var (
	ErrNoEvent = errors.New("it is no change event of Debezium, with op, source and the rows before and after")
	// ErrWrapped is for JSON that must go through Connect.Read first.
	ErrWrapped = errors.New("it has its schema beside its payload")
)

// Open reads the envelope of v, which has a schema or is JSON of the type datum.Any.
func Open(v datum.Value) (Event, error) {
	e := Event{rowType: rowTypeOf(v), isJSON: v.IsJSON, isPlain: v.Type == datum.Any}
	var op []byte
	hasPayload := false
	for name, member := range v.Members {
		switch string(name) {
		case "op":
			op = textOf(member)
		case "source":
			e.Source = Source{member}
		case "before":
			e.before = member
		case "after":
			e.after = member
		case "payload":
			hasPayload = true
		}
	}
	switch {
	case op == nil && hasPayload && e.isPlain:
		return Event{}, ErrWrapped
	case len(op) != 1, strings.IndexByte(allOps, op[0]) < 0:
		return Event{}, ErrNoEvent
	case e.Source.Data == nil && e.rowType == nil: // op alone is a common name
		return Event{}, ErrNoEvent
	}
	e.Op = Op(op[0])
	return e, nil
}

func rowTypeOf(envelope datum.Value) *datum.Type {
	after := envelope.Branch().Type.Target().FieldType("after")
	if after == nil {
		return nil
	}
	types, _ := after.Alternatives()
	if len(types) != 1 || types[0].Kind != datum.Record {
		return nil
	}
	return types[0]
}

// Removes reports whether e is a deletion or a truncation.
func (e *Event) Removes() bool { return e.Op == Delete || e.Op == Truncate }

var emptyObject = []byte("{}")

// Row returns the row after the change, or before a deletion. That of a truncation has no Data
// or, without a schema, is an empty object.
func (e *Event) Row() (datum.Value, error) {
	if !e.isPlain && e.rowType == nil {
		return datum.Value{}, ErrNoEvent
	}
	for _, row := range [...]datum.Value{e.after, e.before} {
		switch {
		case row.Data == nil, row.IsNull():
		case !e.isPlain:
			return row.Branch(), nil
		case row.Data[0] == '{':
			return row, nil
		}
	}
	switch {
	case !e.isPlain:
		return datum.Value{Type: e.rowType, IsJSON: e.isJSON}, nil
	case e.Removes():
		return datum.Value{Type: datum.Any, Data: emptyObject, IsJSON: true}, nil
	}
	return datum.Value{}, ErrNoEvent
}

// textOf returns a string, with the escapes that JSON may have, and nil for other values.
func textOf(v datum.Value) []byte {
	v = v.Branch()
	switch {
	case v.IsJSON && v.Data[0] == '"':
		return v.Data[1 : len(v.Data)-1]
	case !v.IsJSON && v.Type.Kind == datum.String:
		return v.Content()
	}
	return nil
}

// Number returns an integer, which may be a string, and 0 for other values.
func Number(v datum.Value) (n int64) {
	v = v.Branch()
	switch {
	case textOf(v) != nil:
		n, _ = escape.ParseMillis(textOf(v))
	case v.IsJSON:
		n, _ = escape.ParseMillis(v.Data)
	case v.Type.Kind == datum.Int, v.Type.Kind == datum.Long:
		n, _ = datum.CutLong(v.Data)
	}
	return n
}

// Connect reads what Kafka Connect's JsonConverter writes: {"schema": …, "payload": …}.
// The zero value is ready. It is not safe for concurrent use.
type Connect struct{ types formats.ConnectTypes }

// ErrNotConnect is the error for JSON without that wrapper.
var ErrNotConnect = errors.New(`it is not {"schema": …, "payload": …}: set schemas.enable=true for Connect's JsonConverter`)

// Read returns the payload of a body that must have the wrapper.
func (c *Connect) Read(body []byte) (datum.Value, error) {
	switch {
	case len(body) > datum.MaxBytes:
		return datum.Value{}, datum.ErrTooLarge
	case !utf8.Valid(body):
		return datum.Value{}, datum.ErrNotUTF8
	}
	v, err := datum.FromJSON(datum.Any, body)
	if err != nil {
		return v, err
	}
	schema, payload := split(v.Data, false)
	if schema == nil || payload == nil {
		return v, ErrNotConnect
	}
	return c.typed(schema, payload)
}

// Payload returns the payload of v, which is any JSON, if Connect has written that with a schema
// or with null. Otherwise it returns v.
func (c *Connect) Payload(v datum.Value) (_ datum.Value, isConnect bool, err error) {
	schema, text := split(v.Data, true)
	if schema == nil || text == nil || schema[0] != '{' && schema[0] != 'n' {
		return v, false, nil
	}
	payload, err := c.typed(schema, text)
	if payload.Type == datum.Any && schema[0] == '{' {
		if _, hasType := (datum.Value{Type: datum.Any, Data: schema, IsJSON: true}).Member("type"); !hasType {
			return v, false, nil
		}
	}
	return payload, true, err
}

func (c *Connect) typed(schema, payload []byte) (datum.Value, error) {
	t, err := c.types.Of(schema)
	return datum.Value{Type: t, Data: payload, IsJSON: true}, err
}

// split returns those of the two members that a JSON value has. With exact, it returns neither if there is another.
func split(value []byte, exact bool) (schema, payload []byte) {
	if value[0] != '{' {
		return nil, nil
	}
	members := jsonscan.Open(value)
	for name := members.Next(); name != nil; name = members.Next() {
		switch {
		case string(name) == `"schema"`:
			schema = members.Next()
		case string(name) == `"payload"`:
			payload = members.Next()
		case exact:
			return nil, nil
		default:
			members.Next()
		}
	}
	return schema, payload
}

// Source is the member "source" of an Event: where and when the database made the change.
// It has no Data if the event lacks it.
type Source struct{ datum.Value }

func (s Source) members(yield func(name []byte, member datum.Value) bool) {
	if s.Data != nil {
		s.Members(yield)
	}
}

// HasTime tells Debezium's source from other members of that name: that of each connector has ts_ms.
func (s Source) HasTime() bool {
	for name := range s.members {
		if string(name) == "ts_ms" {
			return true
		}
	}
	return false
}

// binlogFileShift leaves 64 GiB for a position in a file of MySQL's log, which a large transaction does not split.
const binlogFileShift = 36

// Position returns when the database made a change, and where that is in its log. What it does not say is 0.
// The positions of one row's changes ascend, and both events of a change of the key have the same.
func (s Source) Position() (ms, position int64) {
	var file, commit int64
	for name, member := range s.members {
		switch string(name) {
		case "ts_ms":
			ms = Number(member)
		case "lsn", "pos", "scn":
			position = Number(member)
		case "file": // such as mysql-bin.000003
			text := textOf(member)
			file, _ = escape.ParseMillis(text[bytes.LastIndexByte(text, '.')+1:])
		case "change_lsn":
			position = packLSN(textOf(member))
		case "commit_lsn":
			commit = packLSN(textOf(member))
		}
	}
	if position == 0 { // a snapshot of SQL Server has no change_lsn
		position = commit
	}
	return ms, file<<binlogFileShift + position
}

// The bits that a position has for the parts of SQL Server's LSN: 16 million virtual log files,
// 64 GiB of 512-byte sectors in each, and more records than fit a log block.
const (
	lsnFileBits  = 24
	lsnBlockBits = 27
	lsnSlotBits  = 12
)

// packLSN returns 63 bits for the 80 of an LSN such as 00000027:00000758:0005, or 0.
// A later LSN never gives less, unless it gives 0.
func packLSN(text []byte) int64 {
	var lsn [10]byte
	digits := 0
	for part := range bytes.SplitSeq(text, []byte(":")) {
		if digits+len(part) > hex.EncodedLen(len(lsn)) {
			return 0
		}
		if _, err := hex.Decode(lsn[digits/2:], part); err != nil {
			return 0
		}
		digits += len(part)
	}
	file := int64(binary.BigEndian.Uint32(lsn[:]))
	if digits != hex.EncodedLen(len(lsn)) || file >= 1<<lsnFileBits {
		return 0
	}
	block := int64(binary.BigEndian.Uint32(lsn[4:]))
	slot := min(int64(binary.BigEndian.Uint16(lsn[8:])), 1<<lsnSlotBits-1)
	inFile := min(block<<lsnSlotBits+slot, 1<<(lsnBlockBits+lsnSlotBits)-1)
	return file<<(lsnBlockBits+lsnSlotBits) + inFile
}

// AppendTable appends what tells apart the tables, partitions and shards that share a topic: the
// connector's name, the database, schema and table, and Vitess's shard, with dots between those
// that s has. A dot or backslash within one gets a backslash. Every converter gives the same text.
// It appends nothing if s names no table.
func (s Source) AppendTable(dst []byte) []byte {
	var server, database, keyspace, schema, table, shard []byte
	for name, member := range s.members {
		switch string(name) {
		case "name":
			server = textOf(member)
		case "db":
			database = textOf(member)
		case "keyspace":
			keyspace = textOf(member)
		case "schema":
			schema = textOf(member)
		case "table":
			table = textOf(member)
		case "shard":
			shard = textOf(member)
		}
	}
	if len(table) == 0 {
		return dst
	}
	start := len(dst)
	for _, part := range [...][]byte{server, database, keyspace, schema, table, shard} {
		if len(part) > 0 && len(dst) > start {
			dst = append(dst, '.')
		}
		if s.IsJSON && bytes.IndexByte(part, '\\') >= 0 {
			part = jsonscan.Unescape(nil, part)
		}
		for _, c := range part {
			if c == '.' || c == '\\' {
				dst = append(dst, '\\')
			}
			dst = append(dst, c)
		}
	}
	return dst
}
