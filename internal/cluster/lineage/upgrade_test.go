package lineage

import (
	"testing"
	"time"
)

func TestTheGapsOfEarlierRecoveriesAreFound(t *testing.T) {
	const wide, end = WideGapMin, 1 << 30
	after := func(cause Cause) Lineage {
		return Founded("c").Begin("g", cause, time.Unix(10, 0), time.Unix(12, 0), 0)
	}
	gap := func(offsets int64, before int32) []TracedGap {
		return []TracedGap{{Offsets: offsets, EpochBefore: before}}
	}
	for name, c := range map[string]struct {
		lineage Lineage
		traces  Traces
		want    int64
	}{
		"a restore without generations": {nil, Traces{Gaps: gap(wide+5, 2), End: end, Epoch: 1003}, wide + 5},
		"that of an empty partition":    {nil, Traces{Gaps: gap(wide, -1), End: end, Epoch: 1003}, wide},
		"a power cut":                   {nil, Traces{Gaps: gap(wide, 2), End: end, Epoch: 3}, 0},
		"a forced recovery":             {after(Recovery), Traces{Gaps: gap(wide, 2), End: end, Epoch: 3}, wide},
		"a gap that the operator chose": {after(Restore), Traces{Gaps: gap(500, 2), End: end, Epoch: 1003}, 0},
		"a deleted gap":                 {after(Failover), Traces{Trimmed: true, End: end, Epoch: 1003}, wide + 2_000_000},
		"a later topic":                 {after(Restore), Traces{Trimmed: true, End: end, Epoch: 3}, 0},
		"too few offsets":               {after(Restore), Traces{Trimmed: true, End: wide, Epoch: 1003}, 0},
		"a promotion":                   {after(Promotion), Traces{Trimmed: true, End: end, Epoch: 1003}, 0},
	} {
		if got := c.lineage.EarlierGaps(c.traces); got != c.want {
			t.Errorf("%s: %d offsets, want %d", name, got, c.want)
		}
	}
}
