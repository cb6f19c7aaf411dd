package raftstate

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence/record"
)

// bookmark is where a member that catches up will go on. Without it each of its messages begins
// with a search of the log, and each step of that waits for the transaction that the store is at.
type bookmark struct {
	index uint64
	base  record.Offset // the entry does not begin before
}

// bookmarksMax is for how many members at a time there is one.
const bookmarksMax = 8

// moveBookmark notes that entries were given out.
func (s *State) moveBookmark(entries []*raftpb.Entry) {
	if i := s.bookmarkOf(entries[0].GetIndex()); i >= 0 {
		s.bookmarks = slices.Delete(s.bookmarks, i, i+1)
	}
	last := entries[len(entries)-1]
	batch := record.Batch(last.GetData())
	if other, _ := s.otherBefore(last.GetIndex()); other.Index == last.GetIndex() || batch.Blank() {
		return
	}
	if len(s.bookmarks) == bookmarksMax {
		s.bookmarks = slices.Delete(s.bookmarks, 0, 1)
	}
	s.bookmarks = append(s.bookmarks, bookmark{last.GetIndex() + 1, batch.LastOffset() + 1})
}

// bookmarkOf is the number of a bookmark at index; -1: there is none.
func (s *State) bookmarkOf(index uint64) int {
	return slices.IndexFunc(s.bookmarks, func(b bookmark) bool { return b.index == index })
}
