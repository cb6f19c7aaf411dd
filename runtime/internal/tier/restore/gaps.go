package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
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
	// replacesOwn says that they take the place of the gap which the cluster's log ends in.
	replacesOwn bool
}

// earlierRestores are what has continued the source's logs before this restore.
type earlierRestores struct {
	// clusters has an empty source for one without a catalog that can be read. It may have taken writes all the same.
	clusters []source
	// deleted are the topics that those, or this cluster, have deleted.
	deleted []controller.DeletedTopic
}

// lastEnd is the highest log end that any of them has told of.
func (e earlierRestores) lastEnd(t *topicPlan, at peer.Place) (end record.Offset) {
	for _, s := range e.clusters {
		theirs := partitionPlan{Place: at}
		s.describe(t, &theirs)
		end = max(end, theirs.lastEnd())
	}
	for _, d := range e.deleted {
		if d.ID == t.ID && int(at.Index) < len(d.Logs) {
			end = max(end, d.Logs[at.Index].Next)
		}
	}
	return end
}

// lastEnd is the highest log end that the source is known to have had.
func (p *partitionPlan) lastEnd() record.Offset {
	return max(p.first, p.reached, p.highest, p.point.End, p.newest().Reached)
}

// findFirstOffsets sets partitionPlan.first.
func (pl *plan) findFirstOffsets(context.Context) error {
	for _, t := range pl.topics {
		var ends []record.Offset
		if t.deleted != nil {
			ends = t.deleted.RemovedEnds
		} else if at, found := slices.BinarySearchFunc(pl.source.Items, inventory.Item{Kind: inventory.RemovedEnds, Name: t.Name}, inventory.Compare); found {
			_ = json.Unmarshal(pl.source.Items[at].Value, &ends) // restoreItems reports a malformed one
		}
		for _, p := range t.partitions {
			if int(p.Index) < len(ends) {
				p.first = ends[p.Index]
			}
		}
	}
	return nil
}

// peak is that of the last upload or restore point, unless more has come since.
func (p *partitionPlan) peak() lineage.Peak {
	timed := max(p.first, p.newest().Reached)
	if p.point.Peak > 0 {
		timed = max(timed, p.point.End)
	}
	return max(p.tier.Peak, p.backup.Peak, p.point.Peak, lineage.PeakOf(int64(p.lastEnd()-timed)))
}

func (pl *plan) gaps(t *topicPlan, p *partitionPlan, earlier earlierRestores, now time.Time) gaps {
	unseen := now.Sub(cmp.Or(p.offlineSince, pl.source.branch()))
	if t.deleted != nil {
		unseen = max(unseen, now.Sub(cmp.Or(p.newest().Written, time.UnixMilli(t.deleted.At))))
	}
	if t.unlisted && p.local.StoredAt > 0 {
		unseen = max(unseen, now.Sub(time.UnixMilli(p.local.StoredAt)))
	}
	g := gaps{terms: int32(lineage.TermGap(unseen) + int64(len(earlier.clusters))*2*lineage.TermGap(0)), whole: pl.Whole, everywhere: pl.Generation != ""}
	if pl.KeepOffsets {
		return g
	}
	g.replacesOwn = t.action == replace && inventory.RoleOf(t.Name) == inventory.Records && pl.mayDropOwnGaps()
	g.beyond = earlier.lastEnd(t, p.Place)
	allRead := !slices.ContainsFunc(earlier.clusters, func(s source) bool { return s.Cluster == "" })
	branches := min(int64(1+len(earlier.clusters)), branchesMax) // each has made a gap of its own
	wentOn := len(earlier.clusters) > 0 || max(g.beyond, p.local.Last.End) > p.lastEnd() || p.standing == diverged
	switch {
	case inventory.RoleOf(t.Name) == inventory.Records && pl.OffsetGap != nil:
		g.offsets = record.Offset(*pl.OffsetGap)
	case p.endKnown && !wentOn:
	default:
		peak := max(p.peak(), lineage.PeakOf(int64(g.beyond-p.lastEnd())))
		g.offsets = record.Offset(branches) * OffsetGap(t.Name, unseen, peak, allRead)
	}
	return g
}

// mayDropOwnGaps reports that the logs end in the gaps of backup files, which allow for the files' whole
// age, and that no client has seen those: Admit has fenced the cluster.
func (pl *plan) mayDropOwnGaps() bool {
	v := pl.before
	return v.Branched() && v.Lineage.Current().Cause == lineage.Restore && v.State.Published && !pl.hasChosenGap()
}

// OffsetGap is how many offsets a partition skips. timed says that its peak can be trusted.
func OffsetGap(topic string, unseen time.Duration, peak lineage.Peak, timed bool) record.Offset {
	if timed && inventory.RoleOf(topic) == inventory.Records {
		return record.Offset(lineage.Gap{Unseen: unseen}.Offsets(peak))
	}
	return record.Offset(lineage.WideGap(unseen))
}

// next is the offset at which p continues.
func (g gaps) next(p *partitionPlan) record.Offset {
	end := max(p.lastEnd(), g.beyond)
	switch {
	case g.replacesOwn:
		return max(end, p.local.Last.End) + g.offsets
	case g.everywhere:
		return max(end, p.local.End) + g.offsets
	}
	return max(end+g.offsets, p.local.End)
}

func (pl *plan) planUnlisted(t *topicPlan, earlier earlierRestores, now time.Time) {
	for _, p := range t.partitions {
		if p.standing == leaderless {
			addf(&pl.report.Notes, "%s-%d has no leader, so it gets no offset gap, and may give out offsets again", t.Name, p.Index)
		} else if !p.local.Refilling { // that ends with a gap
			p.point.Peak = p.local.Peak
			t.plan(p, pl.gaps(t, p, earlier, now), false, false)
		}
	}
}
