package clusterstate

import (
	"context"
	"time"

	timerate "golang.org/x/time/rate"

	"github.com/sluicehq/sluice/actors/partition"
)

// A lookup reads a leader's disk, so their number is limited.
const (
	lookupsPerSecond = 100
	lookupsMax       = 1000 // for one snapshot
	lookupTimeout    = 500 * time.Millisecond
)

// lagTimer turns lag into seconds by looking up when the first unread record was written.
// The answer holds until the group commits again.
type lagTimer struct {
	lookups *timerate.Limiter
	next    int // the group that is served first, so that each gets its turn
}

func newLagTimer() lagTimer {
	return lagTimer{lookups: timerate.NewLimiter(lookupsPerSecond, lookupsMax)}
}

func (l *lagTimer) fill(j *join) {
	wanted := l.choose(j, int(l.lookups.TokensAt(j.s.At)))
	l.lookups.ReserveN(j.s.At, len(wanted))
	lookUp(j, wanted)
	for i := range j.s.Groups {
		g := &j.s.Groups[i]
		g.LagSeconds = 0
		for k := range g.Offsets {
			o := &g.Offsets[k]
			o.LagSeconds = o.lagSeconds(j.s.At)
			g.LagSeconds = max(g.LagSeconds, o.LagSeconds)
		}
	}
}

func (o *GroupOffset) lagSeconds(now time.Time) float64 {
	switch {
	case o.Lag == 0:
		return 0
	case o.written > 0:
		return max(0, float64(now.UnixMilli()-o.written)/1000)
	case o.partition.Rate > 0:
		return float64(o.Lag) / o.partition.Rate
	}
	return 0
}

// choose picks each group's greatest lag first, since that mostly decides its time.
func (l *lagTimer) choose(j *join, budget int) []*GroupOffset {
	timely := map[int32]bool{} // a hung leader would delay every snapshot
	for _, a := range j.answers {
		timely[a.ID] = a.timely
	}
	var first, rest []*GroupOffset
	groups := j.s.Groups
	for n := 0; n < len(groups) && len(first) < budget; n++ {
		l.next = (l.next + 1) % len(groups)
		var greatest *GroupOffset
		for k := range groups[l.next].Offsets {
			o := &groups[l.next].Offsets[k]
			if o.Lag == 0 || o.written != 0 || !timely[o.partition.Leader] {
				continue
			}
			if greatest == nil || o.Lag > greatest.Lag {
				greatest, o = o, greatest
			}
			if o != nil && len(rest) < budget {
				rest = append(rest, o)
			}
		}
		if greatest != nil {
			first = append(first, greatest)
		}
	}
	return append(first, rest[:min(len(rest), budget-len(first))]...)
}

func lookUp(j *join, wanted []*GroupOffset) {
	if len(wanted) == 0 {
		return
	}
	ids, offsets := make([]partition.ID, len(wanted)), make([]int64, len(wanted))
	for i, o := range wanted {
		ids[i], offsets[i] = partition.ID{Topic: o.Topic, Index: o.Partition}, max(o.Committed, o.partition.Start)
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	for i, ms := range j.lagReader.TimesAt(ctx, ids, offsets) {
		wanted[i].written = max(ms, 0)
	}
}
