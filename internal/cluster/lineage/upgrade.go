package lineage

import "slices"

// Traces are what a partition's log shows of recoveries.
type Traces struct {
	Gaps    []TracedGap
	Trimmed bool  // older gaps may be deleted
	End     int64 // the high watermark
	Epoch   int32 // of its leader
}

// TracedGap is an offset gap.
type TracedGap struct {
	Offsets     int64
	EpochBefore int32 // -1: nothing precedes it
}

// EarlierGaps is how many offsets a partition has skipped in the recoveries of releases that always
// left a WideGap; 0 if it shows none. Where retention may have deleted such gaps, it errs upwards.
func (l Lineage) EarlierGaps(t Traces) int64 {
	forced := slices.ContainsFunc(l, func(g Generation) bool { return g.Cause == Recovery }) // it skips no terms
	var seen, deleted int64
	for _, g := range t.Gaps {
		restored := (g.EpochBefore >= 0 || !t.Trimmed) && Branched(g.EpochBefore, t.Epoch)
		if g.Offsets >= WideGapMin && (restored || forced) {
			seen += g.Offsets
		}
	}
	for _, g := range l {
		width := WideGap(g.Unseen())
		if (g.Cause == Restore || g.Cause == Failover) && t.Trimmed && Branched(0, t.Epoch) && width <= t.End {
			deleted += width
		}
	}
	return max(seen, deleted)
}
