package checker

import (
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Stream applies Judge's rules C2, C3 and C4 to records as they are read, for logs that
// are too large to keep. It needs 8 bytes for each record of the history, whose Txns may
// be empty. Only the caller knows whether a missing record is lost (C1) or was removed by
// retention, so it asks Offset. A Stream is not safe for concurrent use.
type Stream struct {
	judge judge
	last  map[int32]Order[uint32] // by partition, for inOrder
}

// NewStream returns a Stream for h, which must not change any more.
func NewStream(h *History) *Stream {
	return &Stream{judge: judge{h: h, r: &Report{}, all: newSeen(h), short: len(h.Writers) == 1}, last: map[int32]Order[uint32]{}}
}

// Add checks the next record of its partition. A duplicate does not also count as out of order.
func (s *Stream) Add(r *kgo.Record) {
	j, e := &s.judge, EntryOf(r)
	if e.Control {
		return
	}
	sent := j.genuine(r.Partition, &e)
	if sent == nil {
		return
	}
	if j.once(r.Partition, &e, j.all) {
		if s.last[r.Partition] == nil {
			s.last[r.Partition] = Order[uint32]{}
		}
		j.inOrder(r.Partition, &e, s.last[r.Partition])
	}
	if e.Offset == sent.Offset {
		j.all[e.Stamp.Writer].First[e.Stamp.Seq] = e.Offset
	}
}

// Offset is where a record was read, or -1. Of several copies it prefers the acknowledged one.
func (s *Stream) Offset(writer uint32, seq uint64) int64 { return s.judge.all[writer].First[seq] }

// Report has the violations so far, in Found and Examples.
func (s *Stream) Report() *Report { return s.judge.r }

// EntryOf is what Judge needs of a record.
func EntryOf(r *kgo.Record) Entry {
	e := Entry{Offset: r.Offset, Control: r.Attrs.IsControl(), Sum: checksum.Of(r.Value)}
	if !e.Control {
		var err error
		e.Stamp, err = ParseStamp(r.Value)
		e.Bad = err != nil
	}
	return e
}
