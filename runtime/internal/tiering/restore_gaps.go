package tiering

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// branchesMax keeps a gap below what a partition can skip.
const branchesMax = 32

// gaps are how a partition continues beyond what the source may have given out.
type gaps struct {
	offsets record.Offset
	terms   int32
	// beyond is how far earlier restores of the source are known to have got.
	beyond record.Offset
	// whole says that they apply to the partitions which the cluster keeps, and everywhere that those have none yet.
	whole, everywhere bool
}

// readEarlierRestores returns the clusters that have continued the source. One without a catalog
// that can be read is empty: it may have taken writes all the same.
func (r *restorer) readEarlierRestores(ctx context.Context) (earlier []source) {
	for _, c := range r.source.family {
		if thisOne := c.Written.IsZero() && c.ID == r.before.state.current().ID; !thisOne && slices.Contains(c.Replaces, r.source.In) {
			s, _ := r.readSource(ctx, r.source.family, c.ID)
			earlier = append(earlier, s)
		}
	}
	return earlier
}

// provesEnd reports that all nodes have stopped cleanly, and none with records of p beyond a log end that the store has.
func (s *source) provesEnd(p *partitionPlan) bool {
	unsaved := slices.ContainsFunc(s.stops, func(stop catalog.Stop) bool { return stop.Unsaved != "" })
	return s.stops != nil && !unsaved && p.reached <= max(p.point.End, p.newest().Reached)
}

// lastEnd is the highest log end that the source is known to have had.
func (p *partitionPlan) lastEnd() record.Offset {
	return max(p.reached, p.highest, p.point.End, p.newest().Reached)
}

// peak is that of the last upload or restore point, unless more has come since.
func (p *partitionPlan) peak() lineage.Peak {
	timed := p.newest().Reached
	if p.point.Peak > 0 {
		timed = max(timed, p.point.End)
	}
	return max(p.tier.Peak, p.backup.Peak, p.point.Peak, lineage.PeakOf(int64(p.lastEnd()-timed)))
}

func (r *restorer) gaps(t *topicPlan, p *partitionPlan, earlier []source, now time.Time) gaps {
	unseen := now.Sub(r.source.branch())
	if t.deleted != nil {
		unseen = max(unseen, now.Sub(cmp.Or(p.newest().Written, time.UnixMilli(t.deleted.At))))
	}
	g := gaps{terms: int32(lineage.TermGap(unseen) + int64(len(earlier))*2*lineage.TermGap(0)), whole: r.Whole, everywhere: r.Generation != ""}
	if r.KeepOffsets {
		return g
	}
	allRead := true
	for _, s := range earlier {
		allRead = allRead && s.Cluster != ""
		theirs := partitionPlan{place: p.place}
		s.describe(t, &theirs)
		g.beyond = max(g.beyond, theirs.lastEnd())
	}
	branches := min(int64(1+len(earlier)), branchesMax) // each has made a gap of its own
	wentOn := len(earlier) > 0 || p.local.Last.End > p.lastEnd() || p.standing == diverged
	switch ofUsers := inventory.RoleOf(t.Name) == inventory.Records; {
	case ofUsers && r.OffsetGap != nil:
		g.offsets = record.Offset(*r.OffsetGap)
	case p.endKnown && !wentOn:
	case ofUsers && allRead:
		peak := max(p.peak(), lineage.PeakOf(int64(g.beyond-p.lastEnd())))
		g.offsets = record.Offset(branches * lineage.Gap{Unseen: unseen}.Offsets(peak))
	default:
		g.offsets = record.Offset(branches * lineage.WideGap(unseen))
	}
	return g
}

// next is the offset at which p continues.
func (g gaps) next(p *partitionPlan) record.Offset {
	end := max(p.lastEnd(), g.beyond)
	if g.everywhere {
		end = max(end, p.local.End)
	}
	return max(end+g.offsets, p.local.End)
}
