package debezium

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"

	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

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
