package repair

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/record"
)

// snapshot is what a repair needs of a partition's state snapshot; see FORMAT.md. Package
// partitionlog, which writes it, is built on the store.
type snapshot struct {
	headTerm uint32        // of the tier's head; 0: there is none
	next     record.Offset // it knows the transactions below
	open     map[int64]bool
	// aborts has the offsets of each producer's abort markers, ascending.
	aborts map[int64][]record.Offset
}

// readSnapshot returns a zero snapshot if l has no intact one.
func readSnapshot(l *index.Log) (snapshot, error) {
	value, _, err := l.KV.Get(keys.Log(l.GID, keys.Snapshot))
	r := binread.New(value)
	_, generation, parts := r.Uint8(), r.Uint32(), r.Uint16()
	whole := r.Rest()
	for n := uint16(0); n < parts && err == nil; n++ {
		key := binary.BigEndian.AppendUint32(keys.Log(l.GID, keys.Snapshot), generation)
		value, _, err = l.KV.Get(binary.BigEndian.AppendUint16(key, n))
		whole = append(whole, value...)
	}
	return decodeSnapshot(whole), err
}

func decodeSnapshot(b []byte) snapshot {
	const aheadOfLog = 2 // a flag: its aborted transactions are incomplete
	s := snapshot{open: map[int64]bool{}, aborts: map[int64][]record.Offset{}}
	if size := tierHeadBytes + crc32.Size; len(b) > size && b[0] == tierHeadKind {
		s.headTerm, b = termOfHead(b), b[size:]
	}
	r := binread.New(b)
	skip := func(numbers int) {
		for range numbers {
			r.Varint()
		}
	}
	version, flags := r.Uint8(), r.Uint8()
	skip(1) // the log start
	s.next = record.Offset(r.Varint())
	for range r.Count(r.Uvarint(), 1) {
		producer := r.Varint()
		skip(2) // its epochs
		if r.Varint() >= 0 {
			s.open[producer] = true
		}
		skip(2)                  // its last marker and time
		skip(4 * int(r.Uint8())) // its batches
	}
	skip(2 * r.Count(r.Uvarint(), 1)) // the leader epochs
	for range r.Count(r.Uvarint(), 1) {
		producer, _, marker, _ := r.Varint(), r.Varint(), r.Varint(), r.Varint()
		s.aborts[producer] = append(s.aborts[producer], record.Offset(marker))
	}
	if r.Len() != crc32.Size || version != 1 || flags&aheadOfLog != 0 || !checksum.Valid(b) {
		return snapshot{headTerm: s.headTerm}
	}
	return s
}
