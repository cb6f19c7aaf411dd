package rows

import (
	"bytes"
	"errors"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Debezium's operations. The others read or update a row.
const (
	opCreate   = 'c'
	opDelete   = 'd'
	opTruncate = 't'
	opMessage  = 'm'
	allOps     = "crudtm"
)

// change is the envelope of a change event.
type change struct {
	op     byte // 0 in a tombstone
	source datum.Value
}

var errNoChange = errors.New("it is no change event of Debezium, with op, source and the rows before and after; unwrap = none takes records as they are")

// open reads the envelope of a change event. JSON's null is a tombstone.
func (b *body) open() error {
	if b.Data == nil || b.IsNull() {
		b.Data = nil
		return nil
	}
	var op []byte
	for name, member := range b.Members {
		switch string(name) {
		case "op":
			op = textOf(member)
		case "source":
			b.source = member
		}
	}
	if len(op) != 1 || strings.IndexByte(allOps, op[0]) < 0 || b.source.Data == nil {
		return errNoChange
	}
	b.op = op[0]
	return nil
}

// hasSourceTime tells Debezium's source from other members of that name: that of each connector has ts_ms.
func (c *change) hasSourceTime() bool {
	_, found := c.source.Member("ts_ms")
	return found
}

// unwrap replaces an open change event by its row.
func (b *body) unwrap() (err error) {
	if b.input == inputJSON {
		b.Value, err = table.UnwrapPlain(b.Value)
	} else {
		b.Value, err = table.Unwrap(b.Value)
	}
	if err != nil {
		return errNoChange
	}
	return nil
}

// binlogFileShift leaves 64 GiB for a position in a file of MySQL's log, which a large transaction does not split.
const binlogFileShift = 36

// position returns when the database made a change, and where that is in its log. What it does not say is 0.
func (c *change) position() (ms, position int64) {
	var file int64
	for name, member := range c.source.Members {
		switch string(name) {
		case "ts_ms":
			ms = numberOf(member)
		case "lsn", "pos", "scn":
			position = numberOf(member)
		case "file": // such as mysql-bin.000003
			text := textOf(member)
			file, _ = escape.ParseMillis(text[bytes.LastIndexByte(text, '.')+1:])
		}
	}
	return ms, file<<binlogFileShift + position
}

// textOf returns a string, with the escapes that JSON may have, and nil for other values.
func textOf(v datum.Value) []byte {
	switch v = v.Branch(); {
	case v.IsJSON && v.Data[0] == '"':
		return v.Data[1 : len(v.Data)-1]
	case !v.IsJSON && v.Type.Kind == datum.String:
		return v.Content()
	}
	return nil
}

// numberOf returns an integer, which may be a string, and 0 for other values.
func numberOf(v datum.Value) (n int64) {
	switch v = v.Branch(); {
	case textOf(v) != nil:
		n, _ = escape.ParseMillis(textOf(v))
	case v.IsJSON:
		n, _ = escape.ParseMillis(v.Data)
	case v.Type.Kind == datum.Int, v.Type.Kind == datum.Long:
		n, _ = datum.CutLong(v.Data)
	}
	return n
}
