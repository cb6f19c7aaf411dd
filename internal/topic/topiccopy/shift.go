package topiccopy

// Shift relates the offsets of a promoted partition to those of its source, and so to those of any later copy.
type Shift struct {
	// Equal is the offset up to which both have the same records at the same offsets.
	Equal int64 `json:"equal,omitempty"`
	// The source has the records before End, in their order, before SourceEnd.
	End       int64 `json:"end,omitempty"`
	SourceEnd int64 `json:"sourceEnd,omitempty"`
	// Late of the source's offsets from LateFrom up to LateTo have records that the partition never had.
	Late     int64 `json:"late,omitempty"`
	LateFrom int64 `json:"lateFrom,omitempty"`
	LateTo   int64 `json:"lateTo,omitempty"`
	// Groups has the source's offset for some of those at which groups were.
	Groups map[int64]int64 `json:"groups,omitempty"`
	// Last is the source's last record before SourceEnd. The rest holds only in a copy that has it.
	Last Anchor `json:"last,omitzero"`
	// Reused says that the rollback has found records lost at the source, which may have reused their offsets. The rest is zero then.
	Reused bool `json:"reused,omitempty"`
}

// Unshifted is the Shift of a partition whose records from end on have not gone back.
func Unshifted(end int64) Shift { return Shift{Equal: end, End: end, SourceEnd: end} }

// Bounds returns between which of the source's offsets a position lies. The copy back leaves out
// markers and aborted records, so offsets only close up, apart from late writes.
func (s Shift) Bounds(position int64) (low, high int64) {
	translated, ofGroup := s.Groups[position]
	switch {
	case position <= s.Equal:
		return position, position
	case position >= s.End:
		return s.SourceEnd, s.SourceEnd
	case ofGroup:
		return translated, translated
	}
	return max(s.Equal, s.SourceEnd-(s.End-position)-s.Late), min(s.SourceEnd, position+s.Late)
}

// Start is where a reader continues in a new copy.
type Start struct {
	Offset int64
	// It has had the records from SkipFrom up to SkipTo.
	SkipFrom, SkipTo int64
	// Repeats says that it may have had others too.
	Repeats bool
}

// StartAt returns the Start of a reader that has had the copied records before an offset of the source.
func (s Shift) StartAt(offset int64, exact bool) Start {
	if s.Late == 0 || offset <= s.LateFrom {
		return Start{Offset: offset, Repeats: !exact}
	}
	start := Start{Offset: s.LateFrom, Repeats: !exact || s.LateTo-s.LateFrom > s.Late}
	if offset > s.LateTo {
		start.SkipFrom, start.SkipTo = s.LateTo, offset
	}
	return start
}
