package raftstate

import (
	"errors"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// reading collects consecutive entries. It takes the first whatever its size.
type reading struct {
	entries       []*raftpb.Entry
	next, hi      uint64 // the indexes that are still wanted
	size, maxSize uint64
	sparse        bool // see SparseEntries
}

func (r *reading) done() bool { return r.next >= r.hi }

// add takes the entry with the index next, or ends the reading if it does not fit.
func (r *reading) add(e *raftpb.Entry) {
	r.size += uint64(proto.Size(e))
	if len(r.entries) > 0 && r.size > r.maxSize {
		r.hi = r.next
		return
	}
	r.entries = append(r.entries, e)
	r.next++
}

// readEntries is Entries for those of which the first is not in memory. The leader does nothing
// else meanwhile, so the log is searched once for a run of entries, never for each.
func (s *State) readEntries(r *reading) ([]*raftpb.Entry, error) {
	for !r.done() {
		err := s.readRun(r)
		if err != nil && len(r.entries) > 0 {
			break // the next call begins with this entry, and fails
		}
		if err != nil {
			return nil, err
		}
	}
	return r.entries, nil
}

func typeOf(e persistence.Entry) *raftpb.EntryType {
	return new(raftpb.EntryType(e.Type &^ persistence.TypeAfterGap))
}

// entry reads the entry with index.
func (s *State) entry(index uint64) (*raftpb.Entry, error) {
	entries, err := s.readEntries(&reading{next: index, hi: index + 1})
	if err != nil {
		return nil, err
	}
	return entries[0], nil
}

// readRun looks the next entry up, and adds it with those that need no further search.
func (s *State) readRun(r *reading) error {
	index := r.next
	if first := s.recentFirst(); index >= first {
		r.add(s.recent[index-first])
		return nil
	}
	e, err := s.find(index)
	if left, ok := errors.AsType[*leftOut](err); ok {
		g, err := s.gapAround(index, left.at)
		if err != nil {
			return err
		}
		return s.fill(r, g)
	}
	if err != nil {
		return err
	}
	data := s.data[index]
	if data == nil && e.Bytes > 0 {
		if data, err = s.log.Read(e, nil); err != nil {
			return err
		}
	}
	s.cursor = e
	r.add(&raftpb.Entry{Index: &index, Term: &e.Term, Type: typeOf(e), Data: data})
	s.readFollowing(r)
	return nil
}

// readFollowing adds the batches behind the cursor, and the blanks between them, up to the next
// entry without records. It leaves errors to whoever looks that entry up.
func (s *State) readFollowing(r *reading) {
	if r.done() || r.next >= s.recentFirst() || r.size >= r.maxSize {
		return
	}
	to := s.end
	if len(s.flight) > 0 {
		to = min(to, s.flight[0].base) // as in find
	}
	// An aged log may have such an entry after every few batches, and what follows it would be dropped.
	if i, _ := slices.BinarySearchFunc(s.others, r.next, byIndex); i < len(s.others) {
		to = min(to, s.others[i].Base)
	}
	batches, data, _ := s.log.ReadEntries(s.cursor.Last+1, to, int(min(r.maxSize-r.size, math.MaxInt32)))
	for _, e := range batches {
		batch := record.Batch(data[:e.Bytes:e.Bytes])
		if other, _ := s.otherBefore(e.Index); other.Index >= r.next || e.Index >= s.recentFirst() {
			return
		}
		if e.Index != r.next && s.fill(r, gap{before: s.cursor.Index, behind: e.Index, base: s.cursor.Last + 1, end: batch.BaseOffset(), blankTo: blankEnd(batch)}) != nil {
			return
		}
		if r.done() {
			return
		}
		r.add(&raftpb.Entry{Index: &e.Index, Term: &e.Term, Type: typeOf(e), Data: batch})
		data, s.cursor = data[e.Bytes:], e
	}
}

// RecordlessEntries are the stored entries without records, by index. The slice is read-only.
func (s *State) RecordlessEntries() []persistence.Entry { return s.others }

// Recordless says whether the stored entry at index holds no records. It does not
// read from the disk.
func (s *State) Recordless(index uint64) bool {
	_, found := slices.BinarySearchFunc(s.others, index, byIndex)
	return found
}
