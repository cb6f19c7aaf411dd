package topiccopy

import (
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Anchor identifies the last committed record before some offset. A source that goes back to a disk
// snapshot reuses offsets and leader epochs, so only a log that has this record is known to have the
// same earlier ones. The zero Anchor is in no log.
type Anchor struct {
	// End is the offset after the record.
	End int64  `json:"end,omitempty"`
	Sum uint32 `json:"sum,omitempty"`
}

// AnchorOf returns the zero Anchor for nil.
func AnchorOf(r *kgo.Record) Anchor {
	if r == nil {
		return Anchor{}
	}
	sum := crc32.ChecksumIEEE(fmt.Appendln(nil, r.Timestamp.UnixMilli(), r.ProducerID, len(r.Key)))
	return Anchor{End: r.Offset + 1, Sum: crc32.Update(crc32.Update(sum, crc32.IEEETable, r.Key), crc32.IEEETable, r.Value)}
}

// Is reports whether r, which may be nil, is the record.
func (a Anchor) Is(r *kgo.Record) bool { return r != nil && AnchorOf(r) == a }
