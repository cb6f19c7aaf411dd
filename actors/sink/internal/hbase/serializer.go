package hbase

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/internal/client/hbase"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// serializer turns events into rows.
type serializer interface {
	// serialize adds the row of e, if it has one. An error makes e a dead letter.
	serialize(e *event, to *rows) error
	// counter is the cell that counts the events; its column is empty if there is none.
	counter() (row, column []byte)
}

// newSerializer reports what is wrong through s.Fail.
func newSerializer(s topologies.Settings, compat bool) serializer {
	kind, ok := kinds.Lookup(kinds.HBaseSerializer, s.String("serializer"))
	switch {
	case !ok:
		s.Fail("serializer", "sluice cannot load Java classes; use simple or regex")
		return nil
	case kind.Name == "regex":
		return newRegexSerializer(s.Sub("serializer.", kind))
	}
	return newSimpleSerializer(s.Sub("serializer.", kind), compat)
}

// rows collects the puts of a batch in buffers that the next batch reuses. When a buffer
// grows, what was cut from it earlier stays valid.
type rows struct {
	puts   []hbase.Mutation
	events []*event // of each put
	cells  []hbase.Cell
	bytes  []byte
}

func (r *rows) reset() {
	r.puts, r.events, r.cells, r.bytes = r.puts[:0], r.events[:0], r.cells[:0], r.bytes[:0]
}

// keep returns a copy of b that is valid until reset.
func (r *rows) keep(b []byte) []byte {
	r.bytes = append(r.bytes, b...)
	return r.bytes[len(r.bytes)-len(b):]
}

// add begins the row of e, with a copy of key.
func (r *rows) add(e *event, key []byte) {
	r.puts, r.events = append(r.puts, hbase.Mutation{Row: r.keep(key)}), append(r.events, e)
}

// set adds a cell to the last row. It does not copy its arguments.
func (r *rows) set(qualifier, value []byte) {
	put := &r.puts[len(r.puts)-1]
	r.cells = append(r.cells, hbase.Cell{Qualifier: qualifier, Value: value})
	put.Cells = r.cells[len(r.cells)-len(put.Cells)-1:]
}

// simpleSerializer is Flume's SimpleHbaseEventSerializer: the body in one column, and a counter.
type simpleSerializer struct {
	prefix                        string
	appendSuffix                  func(key []byte, id *identity) []byte
	payloadColumn                 []byte // empty: no rows
	incrementRow, incrementColumn []byte
	key                           []byte // scratch
}

// maxKeyBytes bounds a configured part of a row key, well below HBase's 32,767.
const maxKeyBytes = 32000

func newSimpleSerializer(s topologies.Settings, compat bool) *simpleSerializer {
	z := &simpleSerializer{
		prefix: s.String("rowPrefix"), appendSuffix: appendUUID, payloadColumn: []byte(s.String("payloadColumn")),
		incrementRow: []byte(s.String("incrementRow")), incrementColumn: []byte(s.String("incrementColumn")),
	}
	switch s.String("suffix") { // Flume takes any other value for uuid
	case "random":
		z.appendSuffix = appendRandom
	case "nano":
		z.appendSuffix = appendNano
	case "timestamp":
		if z.appendSuffix = appendUniqueTimestamp; compat {
			z.appendSuffix = appendTimestamp
		}
	}
	if s.Bool("disableIncrement") {
		z.incrementColumn = nil
	}
	switch {
	case len(z.prefix) > maxKeyBytes:
		s.Fail("rowPrefix", "it must have at most 32000 bytes")
	case len(z.incrementColumn) > 0 && (len(z.incrementRow) == 0 || len(z.incrementRow) > maxKeyBytes):
		s.Fail("incrementRow", "it must have from 1 to 32000 bytes")
	case len(z.incrementColumn) == 0 && len(z.payloadColumn) == 0:
		s.Fail("payloadColumn", "with neither a payload column nor a counter, nothing would be written")
	}
	return z
}

func (z *simpleSerializer) counter() (row, column []byte) { return z.incrementRow, z.incrementColumn }

func (z *simpleSerializer) serialize(e *event, to *rows) error {
	if len(z.payloadColumn) > 0 {
		z.key = z.appendSuffix(append(z.key[:0], z.prefix...), &e.identity)
		to.add(e, z.key)
		to.set(z.payloadColumn, e.body())
	}
	return nil
}

// appendUUID appends what looks like a version 4 UUID.
func appendUUID(key []byte, id *identity) []byte {
	u := id.digest()
	u[6], u[8] = u[6]&0x0f|0x40, u[8]&0x3f|0x80
	key = hex.AppendEncode(key, u[:4])
	for _, group := range [][]byte{u[4:6], u[6:8], u[8:10], u[10:16]} {
		key = hex.AppendEncode(append(key, '-'), group)
	}
	return key
}

// appendRandom appends a signed 64-bit number.
func appendRandom(key []byte, id *identity) []byte {
	digest := id.digest()
	return strconv.AppendInt(key, int64(binary.BigEndian.Uint64(digest[:])), 10)
}

// appendNano appends nanoseconds since the epoch. Those within the millisecond count
// positions, from a different start for each writer.
func appendNano(key []byte, id *identity) []byte {
	const perMs = 1_000_000
	start := int64(checksum.Of(id.writer[:]))
	return strconv.AppendInt(key, id.readMs*perMs+(start+id.position)%perMs, 10)
}

// appendTimestamp appends milliseconds since the epoch. Events of one millisecond
// overwrite each other, as in Flume.
func appendTimestamp(key []byte, id *identity) []byte { return strconv.AppendInt(key, id.readMs, 10) }

// appendUniqueTimestamp appends MILLISECONDS-WRITER-POSITION, the form of the keys of
// Flume's regex serializer.
func appendUniqueTimestamp(key []byte, id *identity) []byte {
	key = append(append(appendTimestamp(key, id), '-'), id.writer[:]...)
	return strconv.AppendInt(append(key, '-'), id.position, 10)
}

// regexSerializer is Flume's RegexHbaseEventSerializer: a column for each group of a
// pattern that matches the whole body. As in Flume, groups are stored as UTF-8, while
// column names, headers and generated keys are in the body's character set.
type regexSerializer struct {
	pattern        interceptor.Matcher
	charset        *charsets.Charset
	columns        [][]byte // of each group
	keyColumn      int      // the group that is the row key, from 0; negative: none
	depositHeaders bool

	groups        []int // scratch, as are the others
	text, encoded []byte
}

var errNoMatch = errors.New("the body does not match serializer.regex")

func newRegexSerializer(s topologies.Settings) *regexSerializer {
	z := &regexSerializer{keyColumn: s.Int("rowKeyIndex"), depositHeaders: s.Bool("depositHeaders")}
	var err error
	if z.charset, err = charsets.Lookup(s.String("charset")); err != nil {
		s.Fail("charset", err.Error())
		return nil
	}
	if z.pattern, err = compileWhole(s.String("regex"), s.Bool("regexIgnoreCase")); err != nil {
		s.Fail("regex", err.Error())
		return nil
	}
	// Java's split: blanks stay, and empty names at the end do not count.
	names := strings.Split(strings.TrimRight(s.String("colNames"), ","), ",")
	for _, name := range names {
		z.columns = append(z.columns, z.charset.Encode(nil, []byte(name)))
	}
	switch {
	case len(names) != z.pattern.Groups():
		s.Fail("colNames", fmt.Sprintf("it must have one name for each group of regex (names: %d, groups: %d); Flume would drop every event", len(names), z.pattern.Groups()))
	case z.keyColumn >= len(names):
		s.Fail("rowKeyIndex", fmt.Sprintf("it counts from 0 and must be less than %d, the number of colNames", len(names)))
	case z.keyColumn >= 0 && !strings.EqualFold(names[z.keyColumn], "ROW_KEY"):
		s.Fail("rowKeyIndex", fmt.Sprintf("the column at this index of colNames must be called ROW_KEY, not %q", names[z.keyColumn]))
	case z.keyColumn >= 0 && len(names) == 1 && !z.depositHeaders:
		s.Fail("colNames", "a row needs a column besides ROW_KEY")
	}
	return z
}

// compileWhole compiles a pattern that must match a whole text, and whose dot matches
// line ends too.
func compileWhole(pattern string, ignoreCase bool) (interceptor.Matcher, error) {
	if _, err := interceptor.CompileJava(pattern); err != nil {
		return nil, err // in the user's own terms
	}
	flags := "(?s)"
	if ignoreCase {
		flags = "(?si)"
	}
	return interceptor.CompileJava(flags + `\A(?:` + pattern + `)\z`)
}

func (z *regexSerializer) counter() (row, column []byte) { return nil, nil }

func (z *regexSerializer) serialize(e *event, to *rows) (err error) {
	z.text = z.charset.Decode(z.text[:0], e.body())
	switch z.groups, err = z.pattern.Find(z.text, 0, z.groups); {
	case err != nil:
		return errors.New("serializer.regex took too long to match") // err quotes the body
	case len(z.groups) == 0:
		return errNoMatch
	}
	text := to.keep(z.text)
	if z.keyColumn >= 0 {
		key, _ := z.group(text, z.keyColumn)
		to.add(e, key)
	} else {
		z.text = appendUniqueTimestamp(z.text[:0], &e.identity)
		to.add(e, z.encode(z.text))
	}
	for i, column := range z.columns {
		if value, matched := z.group(text, i); matched && i != z.keyColumn {
			to.set(column, value)
		}
	}
	if z.depositHeaders {
		for name, value := range e.slab.Headers(e.index) {
			z.text = append(z.text[:0], name...)
			qualifier := to.keep(z.encode(z.text))
			to.set(qualifier, to.keep(z.encode(value)))
		}
	}
	return nil
}

// group returns group i of the last match, from 0, and whether it took part.
func (z *regexSerializer) group(text []byte, i int) ([]byte, bool) {
	start, end := z.groups[2*i+2], z.groups[2*i+3]
	if start < 0 {
		return nil, false
	}
	return text[start:end], true
}

// encode returns text in the character set, valid until the next call.
func (z *regexSerializer) encode(text []byte) []byte {
	z.encoded = z.charset.Encode(z.encoded[:0], text)
	return z.encoded
}
