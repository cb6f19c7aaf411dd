package raftstate

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence/record"
)

// Compaction leaves batches out, and with them their entries. A member that
// lacks what came before gets blank batches for them, so that every entry has its
// index. Nobody knows any more which offsets each of them had, and what one
// leader knows another may not: they have compacted at other times. So a blank
// one says up to where its entry reached at least, and exactly where the next
// entry is kept; whoever gets it puts it where his log ends. All that has records
// lies where it always did, since it says so itself. A member's own compaction
// leaves the blank ones out again.
//
// A blank batch may also stand for the entries before it: see SparseEntries. It is stored
// with persistence.TypeAfterGap, and skips one offset for each of them. The log then reads
// as if its own compaction had dropped them.

// gap is a run of entries that compaction has left out: those between the indexes before and
// behind, which had the offsets from base up to end.
type gap struct {
	before, behind uint64
	base, end      record.Offset
	// blankTo is where the entry behind ends if it is a blank batch, and else 0.
	blankTo record.Offset
}

// omittedMax bounds the entries that one blank batch stands for: their offsets must fit into it.
const omittedMax = record.BlankMax / 2

func blankEnd(b record.Batch) record.Offset {
	if !b.Blank() {
		return 0
	}
	return b.LastOffset() + 1
}

// firstNeeded is the first index in [next, hi) that a sparse reading cannot omit.
func (g gap) firstNeeded(next, hi uint64) uint64 {
	needed := g.behind - 1
	switch offsets := g.end - g.base; {
	case offsets >= omittedMax: // the last entries carry the offsets, record.BlankMax each
		needed -= min(needed, uint64(offsets/record.BlankMax)+1)
	case g.blankTo > 0 && g.blankTo-g.base < omittedMax:
		needed = g.behind
	}
	return max(next, min(needed, hi-1, next+omittedMax))
}

// gapAround finds the gap that has the entry with index: at says where that would be
// looked for. What is missing otherwise the log itself calls damage.
func (s *State) gapAround(index uint64, at record.Offset) (gap, error) {
	before, base := s.mark.Index, s.mark.Next
	if e, ok := s.otherBefore(index); ok && e.Index > before {
		before, base = e.Index, e.Base
	}
	if e, ok, err := s.log.Before(at); err != nil {
		return gap{}, err
	} else if ok && e.Index > before && e.Index < index { // else all of them lie below the log start, and count as gone
		before, base = e.Index, e.Last+1
	}
	var behind uint64
	var end, blankTo record.Offset
	if i, _ := slices.BinarySearchFunc(s.others, index, byIndex); i < len(s.others) {
		behind, end = s.others[i].Index, s.others[i].Base
	}
	if e, ok, err := s.log.Find(at); err != nil {
		return gap{}, err
	} else if ok && e.Index > index && (behind == 0 || e.Index < behind) {
		// The entry counts the offsets that went before it as its own.
		b, err := s.log.Read(e, nil)
		if err != nil {
			return gap{}, err
		}
		behind, end = e.Index, record.Batch(b).BaseOffset()
		blankTo = blankEnd(b)
		record.PutBuffer(b)
	}
	return gap{before, behind, base, end, blankTo}, nil
}

// fill adds blank batches to r, from its next entry to the end of the gap.
func (s *State) fill(r *reading, g gap) error {
	if g.behind <= r.next || g.before >= r.next || g.end-g.base < record.Offset(g.behind-g.before-1) {
		return fmt.Errorf("%s: entry %d: %w", s.log.Name(), r.next, errNoEntry)
	}
	term, err := s.Term(r.next) // of them all: a term begins with an entry that is never left out
	if err != nil {
		return err
	}
	for !r.done() && r.next < min(g.behind, s.recentFirst()) {
		if r.sparse {
			r.next = g.firstNeeded(r.next, min(r.hi, s.recentFirst()))
		}
		if r.next == g.behind {
			break // that blank batch stands for the gap too
		}
		index := r.next
		// Those behind it had one offset each at least, and record.BlankMax at most.
		left := record.Offset(g.behind - index - 1)
		base := g.base + record.Offset(index-g.before-1)
		end := max(base+1, g.end-left*record.BlankMax)
		base = max(base, end-record.BlankMax)
		r.add(&raftpb.Entry{Index: &index, Term: new(term), Type: new(raftpb.EntryNormal), Data: record.Blank(base, end, int32(term)-1)})
	}
	return nil
}
