// Package upsert keeps one row for each key in an Iceberg table, with position deletes.
//
// The table is the only truth: a Badger index from key to row (index.go) follows its files (view.go),
// whoever wrote them. A commit takes two steps. Prepare chooses the changes that count and writes
// their rows. Deletes then finds the rows that they replace, again for each attempt to commit.
package upsert

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
)

// Key stands for the text of a key. It is the same on every node, since tables store it.
type Key [16]byte

// KeyOf hashes the text of a key.
func KeyOf(text []byte) Key {
	sum := sha256.Sum256(text)
	return Key(sum[:len(Key{})])
}

// MarshalText implements encoding.TextMarshaler.
func (k Key) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, k[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *Key) UnmarshalText(text []byte) error {
	if len(text) != hex.EncodedLen(len(k)) {
		return hex.ErrLength
	}
	_, err := hex.Decode(k[:], text)
	return err
}

func compareKeys(a, b Key) int { return bytes.Compare(a[:], b[:]) }

// orderOfKeys returns the numbers below count by their keys, and those of one key in ascending order.
func orderOfKeys(count int, keyOf func(int32) Key) []int32 {
	order := make([]int32, count)
	for i := range order {
		order[i] = int32(i)
	}
	slices.SortFunc(order, func(a, b int32) int { return cmp.Or(compareKeys(keyOf(a), keyOf(b)), cmp.Compare(a, b)) })
	return order
}

// replaces reports whether a change takes the place of the latest that is known of its key.
//
// Within a partition, records arrive in order. Their offsets are not compared, since those begin
// again when a topic is recreated. Only a redriven dead letter comes late. A key that has moved to
// another partition, as after the topic has grown, can arrive in any order.
func replaces(change, known rows.Order, redriven bool) bool {
	if change.Partition == known.Partition && !redriven {
		return true
	}
	if change.Partition == known.Partition && !isPlaced(change, known) {
		return change.Offset >= known.Offset
	}
	return compare(change, known) >= 0
}

// isPlaced reports whether the database's log orders two changes. Their offsets need not, if topics share the table.
func isPlaced(a, b rows.Order) bool {
	return a.SourceMs != 0 && b.SourceMs != 0 && comparePlaces(a, b) != 0
}

// comparePlaces orders changes by the database's log. It returns 0 if time and position disagree:
// a snapshot's row has the time at which it was read, and positions begin again in a new log.
func comparePlaces(a, b rows.Order) int {
	byTime, byPosition := cmp.Compare(a.SourceMs, b.SourceMs), cmp.Compare(a.SourcePosition, b.SourcePosition)
	return cmp.Compare(byTime+byPosition, 0)
}

// compare orders changes by the database's log, if that tells, and else by their timestamps.
func compare(a, b rows.Order) int {
	order := 0
	if a.SourceMs != 0 && b.SourceMs != 0 {
		order = comparePlaces(a, b)
	}
	order = cmp.Or(order, cmp.Compare(a.TimestampMs, b.TimestampMs))
	if a.Partition == b.Partition {
		order = cmp.Or(order, cmp.Compare(a.Offset, b.Offset))
	}
	return order
}

// precedes reports whether a truncation, which may be nil, removes the row of a change.
func precedes(change rows.Order, truncation *rows.Order) bool {
	return truncation != nil && compare(change, *truncation) < 0
}

func appendOrder(dst []byte, o rows.Order) []byte {
	for _, n := range [...]int64{int64(o.Partition), o.Offset, o.TimestampMs, o.SourceMs, o.SourcePosition} {
		dst = binary.AppendVarint(dst, n)
	}
	return dst
}

// cutOrder undoes appendOrder. ok is false if data ends early.
func cutOrder(data []byte) (o rows.Order, rest []byte, ok bool) {
	var numbers [5]int64
	for i := range numbers {
		var size int
		if numbers[i], size = binary.Varint(data); size <= 0 {
			return o, nil, false
		}
		data = data[size:]
	}
	return rows.Order{Partition: int32(numbers[0]), Offset: numbers[1], TimestampMs: numbers[2], SourceMs: numbers[3], SourcePosition: numbers[4]}, data, true
}
