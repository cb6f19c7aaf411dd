package partitionlog

import (
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Cut is a range of committed offsets that counts as a gap. Raft cannot take entries back, so
// their batches stay in the log until retention or compaction removes them.
type Cut struct {
	From, To record.Offset
	// Epoch is no lower than the leader epoch of any of its batches.
	Epoch int32
	// Open has the first offset of each transaction that was open at From, by producer. They
	// count as aborted, whatever the markers in the range say.
	Open map[int64]record.Offset
}

// Cuts are those of one log, ascending and disjoint.
type Cuts []Cut

// Next returns the cut that holds an offset, or else the first one after it.
func (cuts Cuts) Next(o record.Offset) (Cut, bool) {
	for _, c := range cuts {
		if o < c.To {
			return c, true
		}
	}
	return Cut{}, false
}

// Hide reports whether an offset is in a cut.
func (cuts Cuts) Hide(o record.Offset) bool {
	c, ok := cuts.Next(o)
	return ok && o >= c.From
}

// Abort adds the transactions that the cuts abort in [from, to) to those of State.Aborted.
func (cuts Cuts) Abort(list []Aborted, from, to record.Offset) []Aborted {
	if len(cuts) == 0 {
		return list
	}
	for _, c := range cuts {
		for producer, first := range c.Open {
			listed := func(a Aborted) bool { return a.Producer == producer && a.First == first }
			if from < c.From && first < to && !slices.ContainsFunc(list, listed) {
				list = append(list, Aborted{Producer: producer, First: first, Last: c.From})
			}
		}
	}
	slices.SortFunc(list, func(a, b Aborted) int { return cmp.Compare(a.Last, b.Last) })
	return list
}

// Visible returns log without the entries of the cuts.
func (cuts Cuts) Visible(log Reader) Reader {
	if len(cuts) == 0 {
		return log
	}
	return visibleLog{log, cuts}
}

type visibleLog struct {
	Reader
	cuts Cuts
}

func (l visibleLog) Entries(from record.Offset, fn func(persistence.Entry) bool) error {
	return l.Reader.Entries(from, func(e persistence.Entry) bool { return l.cuts.Hide(e.Last) || fn(e) })
}
