package checker

import (
	"fmt"
)

// Judge compares what was read with what was done. It looks at every record once.
func Judge(h *History, reads Reads) *Report {
	r := &Report{}
	for _, v := range h.Live {
		r.add(v.Rule, "%s", v.What)
	}
	j := judge{h: h, r: r, all: newSeen(h), committed: newSeen(h)}
	for i := range reads {
		j.offsets(int32(i), &reads[i])
		j.records(int32(i), reads[i].All, j.all)
		j.records(int32(i), reads[i].Committed, j.committed)
		j.same(int32(i), &reads[i])
	}
	j.order(reads)
	j.transactions()
	return r
}

type judge struct {
	h              *History
	r              *Report
	all, committed seen
	short          bool // messages name a record by its number alone
}

// seen is where each record of each writer was read; -1: nowhere.
type seen []*Tally[int64]

func newSeen(h *History) seen {
	s := make(seen, len(h.Writers))
	for w, writer := range h.Writers {
		s[w] = NewTally[int64](len(writer.Sent), -1)
	}
	return s
}

// offsets checks that no offset is missing and none comes twice, up to the high
// watermark, and that nothing hangs below it.
func (j *judge) offsets(p int32, part *Partition) {
	next := part.Start
	for _, e := range part.All {
		if e.Offset != next {
			j.r.add("C5", "partition %d: offset %d follows %d", p, e.Offset, next-1)
		}
		next = e.Offset + 1
	}
	if next != part.End {
		j.r.add("C5", "partition %d: read up to %d, the high watermark is %d", p, next, part.End)
	}
	if part.Stable != part.End {
		j.r.add("C7", "partition %d: a transaction hangs: the last stable offset is %d, the high watermark %d", p, part.Stable, part.End)
	}
	last := int64(-1)
	for _, e := range part.Committed {
		if e.Offset <= last {
			j.r.add("C5", "partition %d: read_committed brings %d after %d", p, e.Offset, last)
		}
		last = e.Offset
	}
}

// sent finds the record that e says it is.
func (j *judge) sent(e *Entry) *Sent {
	if int(e.Stamp.Writer) >= len(j.h.Writers) {
		return nil
	}
	w := j.h.Writers[e.Stamp.Writer]
	if e.Stamp.Seq >= uint64(len(w.Sent)) || w.Sent[e.Stamp.Seq].Txn != e.Stamp.Txn {
		return nil
	}
	return &w.Sent[e.Stamp.Seq]
}

// records checks that what was read was sent, to this partition, and is there once.
func (j *judge) records(p int32, list []Entry, at seen) {
	for i := range list {
		e := &list[i]
		if e.Control {
			continue
		}
		s := j.genuine(p, e)
		if s == nil {
			continue
		}
		if s.Offset >= 0 && s.Offset != e.Offset {
			j.r.add("C1", "partition %d offset %d: %s was acknowledged at %d", p, e.Offset, j.name(e.Stamp), s.Offset)
		}
		j.once(p, e, at)
	}
}

// genuine checks that e was sent, to this partition. It returns nil if not.
func (j *judge) genuine(p int32, e *Entry) *Sent {
	switch s := j.sent(e); {
	case e.Bad:
		j.r.add("C2", "partition %d offset %d: bytes that nobody sent", p, e.Offset)
	case s == nil:
		j.r.add("C2", "partition %d offset %d: nobody sent %s", p, e.Offset, j.name(e.Stamp))
	case s.Partition != p:
		j.r.add("C2", "partition %d offset %d: %s was sent to partition %d", p, e.Offset, j.name(e.Stamp), s.Partition)
	default:
		return s
	}
	return nil
}

// once checks that e is the first copy of its record, and notes where it is.
func (j *judge) once(p int32, e *Entry, at seen) bool {
	if t := at[e.Stamp.Writer]; t.Add(int(e.Stamp.Seq), e.Offset) > 1 {
		j.r.add("C3", "partition %d offset %d: %s was at %d already", p, e.Offset, j.name(e.Stamp), t.First[e.Stamp.Seq])
		return false
	}
	return true
}

// name is a record in a message.
func (j *judge) name(s Stamp) string {
	if j.short {
		return fmt.Sprintf("record %d", s.Seq)
	}
	return fmt.Sprintf("%+v", s)
}

// same checks that an offset has the same bytes for every reader.
func (j *judge) same(p int32, part *Partition) {
	i := 0
	for _, c := range part.Committed {
		for i < len(part.All) && part.All[i].Offset < c.Offset {
			i++
		}
		if i == len(part.All) || part.All[i].Offset != c.Offset {
			j.r.add("C5", "partition %d offset %d: only read_committed sees it", p, c.Offset)
			continue
		}
		if part.All[i].Sum != c.Sum || part.All[i].Control {
			j.r.add("C5", "partition %d offset %d: read_committed sees other bytes", p, c.Offset)
		}
	}
}

// order checks that each writer's records stand in the order in which it sent them.
func (j *judge) order(reads Reads) {
	for p := range reads {
		last := Order[uint32]{}
		for i := range reads[p].All {
			e := &reads[p].All[i]
			if e.Control || e.Bad || j.sent(e) == nil {
				continue
			}
			j.inOrder(int32(p), e, last)
		}
	}
}

// inOrder checks e against last, the highest number of each writer in the partition so far.
func (j *judge) inOrder(p int32, e *Entry, last Order[uint32]) {
	if before, late := last.Add(e.Stamp.Writer, int(e.Stamp.Seq)); late {
		what := fmt.Sprintf("writer %d's record %d stands behind its %d", e.Stamp.Writer, e.Stamp.Seq, before)
		if j.short {
			what = fmt.Sprintf("record %d comes after the later record %d", e.Stamp.Seq, before)
		}
		j.r.add("C4", "partition %d offset %d: %s", p, e.Offset, what)
	}
}

// transactions checks that of each transaction all is visible or nothing, as it
// was answered, and that acknowledged records are in the log.
func (j *judge) transactions() {
	for w, writer := range j.h.Writers {
		moved := map[int32]int64{} // one more than where the writer's group is; 0: nowhere
		for t, x := range writer.Txns {
			j.r.Transactions++
			j.r.Records += x.Records
			visible, missing := 0, uint64(0)
			for seq := x.First; seq < x.First+uint64(x.Records); seq++ {
				switch {
				case j.committed[w].First[seq] >= 0:
					visible++
				default:
					missing = seq
				}
				if s := writer.Sent[seq]; s.Offset >= 0 && j.all[w].First[seq] < 0 {
					j.r.add("C1", "writer %d record %d: acknowledged at %d of partition %d, and not there", w, seq, s.Offset, s.Partition)
				}
			}
			j.r.Visible += visible
			switch {
			case x.Outcome == Aborted && visible > 0:
				j.r.add("C7", "writer %d transaction %d: aborted, and %d of %d records are visible", w, t, visible, x.Records)
			case x.Outcome == Committed && visible < x.Records:
				j.r.add("C7", "writer %d transaction %d: committed, and %d of %d records are visible; %d is not", w, t, visible, x.Records, missing)
			case x.Outcome == Unknown && visible > 0 && visible < x.Records:
				j.r.add("C7", "writer %d transaction %d: torn, %d of %d records are visible; %d is not", w, t, visible, x.Records, missing)
			}
			if m := x.Moved; m != nil {
				if x.Outcome != Aborted && visible > 0 {
					moved[m.Partition] = m.Offset + 1
				}
				if want := moved[m.Partition] - 1; m.Looked && m.Seen != want {
					j.r.add("C7", "writer %d transaction %d: %s, and its group is at %d of partition %d, not at %d", w, t, x.Outcome, m.Seen, m.Partition, want)
				}
			}
			switch x.Outcome {
			case Committed:
				j.r.Committed++
			case Aborted:
				j.r.Aborted++
			default:
				j.r.Unknown++
			}
		}
	}
}
