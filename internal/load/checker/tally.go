package checker

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
)

// Tally counts the arrivals of records that are numbered from 0. At is what a checker keeps
// of a first arrival: an offset, a time, or just true. The zero Tally is ready.
type Tally[At comparable] struct {
	// First is by record. It grows to the highest number that has arrived.
	First []At
	none  At            // in First: not arrived
	more  map[int]int32 // copies that First does not stand for
}

// NewTally has so many records, whose First is none until they arrive.
func NewTally[At comparable](records int, none At) *Tally[At] {
	t := &Tally[At]{First: make([]At, records), none: none}
	for n := range t.First {
		t.First[n] = none
	}
	return t
}

// Add counts a copy of record n, and returns how many there are now. A copy at none, such as
// a dead letter, counts without being a first arrival.
func (t *Tally[At]) Add(n int, at At) (copies int32) {
	for len(t.First) <= n {
		t.First = append(t.First, t.none)
	}
	if t.First[n] == t.none && at != t.none {
		t.First[n] = at
	} else if t.more == nil {
		t.more = map[int]int32{n: 1}
	} else {
		t.more[n]++
	}
	return t.Copies(n)
}

// Copies is how often record n has arrived.
func (t *Tally[At]) Copies(n int) int32 {
	if n < len(t.First) && t.First[n] != t.none {
		return t.more[n] + 1
	}
	return t.more[n]
}

// Duplicates is the number of copies beyond the first of each record.
func (t *Tally[At]) Duplicates() (sum int) {
	for n := range t.more {
		sum += int(t.Copies(n)) - 1
	}
	return sum
}

// Lost lists those of the first records that were acknowledged and have not arrived. With a nil
// function all count as acknowledged.
func (t *Tally[At]) Lost(records int, acknowledged func(n int) bool) (lost []int) {
	for n := range records {
		if t.Copies(n) == 0 && (acknowledged == nil || acknowledged(n)) {
			lost = append(lost, n)
		}
	}
	return lost
}

// Order finds reordered records. K names a sequence whose order is promised, such as a writer's
// records in a partition.
type Order[K comparable] map[K]int

// Add reports whether record n comes after a later one of its sequence, and the latest before it.
func (o Order[K]) Add(sequence K, n int) (latest int, late bool) {
	latest = o[sequence]
	o[sequence] = max(latest, n)
	return latest, n < latest
}

// Stream applies Judge's rules C2, C3 and C4 to records as they are read, for logs that
// are too large to keep. It needs 8 bytes for each record of the history, whose Txns may
// be empty. Only the caller knows whether a missing record is lost (C1) or was removed by
// retention, so it asks Offset. A Stream is not safe for concurrent use.
type Stream struct {
	rules judge
	last  map[int32]Order[uint32] // by partition, for inOrder
}

// NewStream returns a Stream for h, which must not change any more.
func NewStream(h *History) *Stream {
	return &Stream{rules: judge{h: h, r: &Report{}, all: newSeen(h), short: len(h.Writers) == 1}, last: map[int32]Order[uint32]{}}
}

// Add checks the next record of its partition. A duplicate does not also count as out of order.
func (s *Stream) Add(r *kgo.Record) {
	j, e := &s.rules, EntryOf(r)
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
func (s *Stream) Offset(writer uint32, seq uint64) int64 { return s.rules.all[writer].First[seq] }

// Report has the violations so far, in Found and Examples.
func (s *Stream) Report() *Report { return s.rules.r }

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
