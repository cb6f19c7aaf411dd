package partitionlog

import (
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// HiddenRange is a range of committed offsets that counts as a gap. Raft cannot take entries back, so
// their batches stay in the log until retention or compaction removes them.
type HiddenRange struct {
	From, To record.Offset
	// Epoch is no lower than the leader epoch of any of its batches.
	Epoch int32
	// Open has the first offset of each transaction that was open at From, by producer. They
	// count as aborted, whatever the markers in the range say.
	Open map[int64]record.Offset
}

// HiddenRanges are those of one log, ascending and disjoint.
type HiddenRanges []HiddenRange

// Next returns the range that holds an offset, or else the first one after it.
func (hidden HiddenRanges) Next(o record.Offset) (HiddenRange, bool) {
	for _, c := range hidden {
		if o < c.To {
			return c, true
		}
	}
	return HiddenRange{}, false
}

// Hide reports whether an offset is in a hidden range.
func (hidden HiddenRanges) Hide(o record.Offset) bool {
	c, ok := hidden.Next(o)
	return ok && o >= c.From
}

// Abort adds the transactions that the ranges abort in [from, to) to those of State.Aborted.
func (hidden HiddenRanges) Abort(list []Aborted, from, to record.Offset) []Aborted {
	if len(hidden) == 0 {
		return list
	}
	for _, c := range hidden {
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

// Visible returns log without the entries of the hidden ranges.
func (hidden HiddenRanges) Visible(log Reader) Reader {
	if len(hidden) == 0 {
		return log
	}
	return visibleLog{log, hidden}
}

type visibleLog struct {
	Reader
	hidden HiddenRanges
}

func (l visibleLog) Entries(from record.Offset, fn func(persistence.Entry) bool) error {
	return l.Reader.Entries(from, func(e persistence.Entry) bool { return l.hidden.Hide(e.Last) || fn(e) })
}
