package raftstate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// handed is an entry on its way to the disk.
type handed struct {
	write      uint64 // its number
	index      uint64
	base, next record.Offset
	anew       bool // no entry, but where the log begins anew
	blank      bool // it stands for one that compaction has dropped
}

// Append adds entries to the appends of w: counted says how many records an
// entry has and the newest time in it. They are not seen here until Stored.
//
// Entries whose index is not above those that are there, or on their way, take
// the place of these: they were refused by the leader of a later term. Writes
// must be submitted in the order in which they were given to Append. Nothing may
// take the place of entries while some that omit others are on their way.
func (s *State) Append(w *persistence.Write, entries []*raftpb.Entry, counted func(*raftpb.Entry) (records int, maxTime int64)) error {
	w.Each = true
	if len(entries) == 0 {
		return nil
	}
	s.gone++
	for i, e := range entries {
		a := persistence.Append{Log: s.disk, Index: e.GetIndex(), Term: e.GetTerm(), Type: uint8(e.GetType()), Payload: e.GetData()}
		if e.GetType() == raftpb.EntryNormal && len(a.Payload) > 0 {
			a.Count, a.MaxTime = counted(e)
			a.Summed = true // a batch is checked, or made, before it is proposed
		}
		last, next := s.ahead()
		if a.Index > last+1 && a.Count > 0 && record.Batch(a.Payload).Blank() {
			a.Type |= persistence.TypeAfterGap
			a.Skip = int(a.Index - last - 1)
		} else if a.Index != last+1 {
			if i > 0 || a.Index > last {
				return fmt.Errorf("%s: raft entry %d does not follow entry %d", s.log.Name(), a.Index, last)
			}
			var err error
			if next, err = s.cut(a.Index); err != nil {
				return err
			}
			a.Cut, a.Base = true, next
		}
		blank := false
		if a.Count > 0 {
			var err error
			if blank, err = s.fit(&a, e, next); err != nil {
				return err
			}
		}
		s.flight = append(s.flight, handed{write: s.gone, index: a.Index, base: next, next: next + record.Offset(a.Count), blank: blank})
		w.Appends = append(w.Appends, a)
	}
	return nil
}

// ErrMisplaced says that a batch which a leader has sent does not lie where the
// log ends: one of the two logs is not what it was.
var ErrMisplaced = errors.New("the batch's base offset does not match the log end offset")

// fit sees to it that the batch of a, the data of e, lies where it says that it
// does: next is where the log ends. What stands for a dropped one has no records
// and is made to fit; it may end before that did, and then the offsets up to the
// next batch fall to that.
func (s *State) fit(a *persistence.Append, e *raftpb.Entry, next record.Offset) (blank bool, err error) {
	b := record.Batch(a.Payload)
	base := b.BaseOffset()
	if b.Blank() {
		first := next + record.Offset(a.Skip)
		end := min(max(b.LastOffset()+1, first+1), next+record.BlankMax)
		if base != first || b.LastOffset()+1 != end {
			e.Data = record.Blank(first, end, b.LeaderEpoch())
		}
		a.Payload, a.Count = e.Data, int(end-next)
		return true, nil
	}
	if base == next {
		return false, nil
	}
	ragged := false
	if base > next {
		if ragged, err = s.ragged(a.Index - 1); err != nil {
			return false, err
		}
	}
	if !ragged {
		return false, fmt.Errorf("%s: raft entry %d of term %d has offset %d, the log ends at %d: %w", s.log.Name(), a.Index, a.Term, base, next, ErrMisplaced)
	}
	a.Skip = int(base - next)
	a.Count += a.Skip
	return false, nil
}

// ragged says whether the log, if it ends with the entry index, may end before
// that did where it was written.
func (s *State) ragged(index uint64) (bool, error) {
	if n := len(s.flight); n > 0 {
		return s.flight[n-1].blank || s.flight[n-1].anew, nil
	}
	if index <= s.mark.Index {
		return true, nil
	}
	e, err := s.entry(index)
	if err != nil {
		return false, err
	}
	return record.Batch(e.GetData()).Blank(), nil
}

// Install adds to w that the log begins anew behind mark, and starts at start
// for its readers: nothing is left of what is in it. Entries may follow in w.
func (s *State) Install(w *persistence.Write, mark persistence.Mark, start record.Offset) {
	w.Each = true
	s.gone++
	s.flight = append(s.flight[:0], handed{write: s.gone, index: mark.Index, base: mark.Next, next: mark.Next, anew: true})
	w.Appends = append(w.Appends, persistence.Append{Log: s.disk, Index: mark.Index, Term: mark.Term, Base: mark.Next, Anew: true})
	w.Trims = append(w.Trims, persistence.Trim{Log: s.disk, To: max(start, mark.Next)})
}

// Begin is where the log starts for its readers, and the offset behind what was
// given back: a batch that reaches over the start is kept whole.
func (s *State) Begin() (start, end record.Offset) { return s.log.Start(), s.mark.Next }

// ahead is the last entry, on disk or on its way, and the offset behind it.
func (s *State) ahead() (last uint64, next record.Offset) {
	if n := len(s.flight); n > 0 {
		return s.flight[n-1].index, s.flight[n-1].next
	}
	return s.last, s.end
}

// cut lets what is on its way end before index, and says where that began.
func (s *State) cut(index uint64) (base record.Offset, err error) {
	if index <= s.mark.Index || len(s.flight) > 0 && s.flight[0].anew && index <= s.flight[0].index {
		return 0, fmt.Errorf("%s: raft entry %d is before the log start: entries up to %d were trimmed", s.log.Name(), index, s.mark.Index)
	}
	if len(s.flight) > 0 && index >= s.flight[0].index {
		n := int(index - s.flight[0].index)
		base, s.flight = s.flight[n].base, s.flight[:n]
		return base, nil
	}
	e, err := s.find(index)
	if errors.Is(err, errNoEntry) { // it was committed, and the leader has lost it
		return 0, fmt.Errorf("%w: %w", err, ErrMisplaced)
	}
	if err != nil {
		return 0, err
	}
	s.flight = s.flight[:0]
	return e.Base, nil
}

// Stored notes that entries, which were added to w by Append, are on disk.
// Writes come back in the order in which they were given to Append.
func (s *State) Stored(w *persistence.Write, entries []*raftpb.Entry) {
	if len(w.Appends) == 0 {
		return
	}
	s.landed++
	for i := range w.Appends {
		a := &w.Appends[i]
		if a.Anew {
			s.begin(persistence.Mark{EntryID: persistence.EntryID{Index: a.Index, Term: a.Term}, Next: a.Base})
			continue
		}
		if a.Index <= s.last {
			s.truncate(a.Index, a.Base)
		}
		if a.Type&persistence.TypeAfterGap != 0 {
			s.recent = nil
			entries = entries[len(entries)-(len(w.Appends)-i):]
		} else if a.Index != s.last+1 {
			panic(fmt.Sprintf("raftstate: %s: entry %d was stored after entry %d", s.log.Name(), a.Index, s.last))
		}
		s.last, s.end = a.Index, a.Base+record.Offset(a.Count)
		if a.Count == 0 {
			s.others = append(s.others, persistence.Entry{Base: a.Base, Last: a.Base - 1, Bytes: len(a.Payload), Index: a.Index, Term: a.Term, Type: a.Type})
			if len(a.Payload) > 0 {
				s.data[a.Index] = slices.Clone(a.Payload) // its buffer is reused once it is applied
			}
		}
	}
	n := 0
	for n < len(s.flight) && s.flight[n].write <= s.landed {
		n++
	}
	s.flight = s.flight[:copy(s.flight, s.flight[n:])]
	s.recent = append(s.recent, entries...)
}

// truncate forgets the entries from index on, the first of which began at base.
func (s *State) truncate(index uint64, base record.Offset) {
	n, _ := slices.BinarySearchFunc(s.others, index, byIndex)
	for _, e := range s.others[n:] {
		delete(s.data, e.Index)
	}
	s.others = s.others[:n]
	if first := s.recentFirst(); index <= first {
		s.recent = nil
	} else {
		s.recent = slices.Clone(s.recent[:index-first]) // raft may hold what lay behind
	}
	s.last, s.end, s.bookmarks = index-1, base, nil
	if s.cursor.Index >= index {
		s.cursor = persistence.Entry{}
	}
}

// begin forgets everything: the log begins anew behind mark.
func (s *State) begin(mark persistence.Mark) {
	s.mark, s.last, s.end = mark, mark.Index, mark.Next
	s.others, s.recent, s.bookmarks, s.cursor = nil, nil, nil, persistence.Entry{}
	clear(s.data)
}

func byIndex(e persistence.Entry, index uint64) int { return cmp.Compare(e.Index, index) }

// Applied lets go of entries up to index: they are read from the log from now
// on, and their bytes are not referred to here any more.
func (s *State) Applied(index uint64) {
	first := s.recentFirst()
	if index < first {
		return
	}
	n := int(min(index+1-first, uint64(len(s.recent))))
	if !s.Alone() {
		// Raft may hold a part of the slice, in a message that was not sent yet.
		s.recent = append([]*raftpb.Entry(nil), s.recent[n:]...)
		return
	}
	rest := copy(s.recent, s.recent[n:])
	clear(s.recent[rest:])
	s.recent = s.recent[:rest]
}
