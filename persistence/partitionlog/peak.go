package partitionlog

import "time"

// MostWithin is an upper bound on the offsets, without gaps, that were added within any window of
// that length; 0 if the index is empty. Of a line it knows only when the last batch came.
func (x *Index) MostWithin(window time.Duration) (most int64) {
	lines, gaps := x.snapshot(), x.Gaps().Gaps
	first := 0
	for i, l := range lines {
		for i > 0 && lines[i-1].added-lines[first].added > window.Milliseconds() {
			first++
		}
		most = max(most, gaps.Count(int64(lines[first].base), int64(l.next)))
	}
	return most
}
