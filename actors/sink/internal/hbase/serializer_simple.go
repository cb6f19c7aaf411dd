package hbase

import (
	"encoding/binary"
	"encoding/hex"
	"strconv"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/topologies"
)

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
