package partitionlog

import (
	"encoding/binary"
	"fmt"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/record"
)

const lineBytesMin = 5 // every number takes one byte at least

// Append appends a snapshot of the index to b; FORMAT.md describes it. After a
// restart Load adds what came later.
func (x *Index) Append(b []byte) []byte {
	lines := x.snapshot()
	from := len(b)
	b = append(b, snapshotVersion)
	b = binary.AppendUvarint(b, uint64(len(lines)))
	at := record.Offset(0)
	for _, l := range lines {
		b = appendVarints(b, int64(l.base-at), int64(l.next-l.base), int64(l.count), l.bytes, l.maxTime, l.added)
		at = l.next
	}
	return checksum.Append(b, from)
}

// DecodeIndex reads what Append wrote. Nothing in b is trusted.
func DecodeIndex(b []byte) (*Index, error) {
	if !checksum.Valid(b) {
		return nil, fmt.Errorf("%w: time index of %d bytes is truncated or fails its checksum", ErrSnapshot, len(b))
	}
	r := &reader{binread.New(b[:len(b)-4])}
	if v := r.Uint8(); v != snapshotVersion {
		return nil, fmt.Errorf("%w: time index has version %d, want %d", ErrSnapshot, v, snapshotVersion)
	}
	x := NewIndex()
	at := record.Offset(0)
	for n := r.count(lineBytesMin); n > 0 && !r.Failed(); n-- {
		l := line{base: at + r.offset()}
		l.next = l.base + r.offset()
		l.count, l.bytes = int(r.within(0, 1<<31-1)), r.within(0, 1<<50)
		l.maxTime, l.added = r.within(-1<<63, 1<<63-1), r.within(-1<<63, 1<<63-1)
		if l.next <= l.base || l.next > 1<<62 {
			r.Fail()
		}
		x.lines = append(x.lines, l)
		x.bytes += l.bytes
		at = l.next
	}
	if r.Failed() || r.Len() > 0 {
		return nil, fmt.Errorf("%w: malformed time index", ErrSnapshot)
	}
	if len(x.lines) > 0 {
		x.start = x.lines[0].base
	}
	return x, nil
}
