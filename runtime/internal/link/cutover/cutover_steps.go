package cutover

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// The decisions of a cut-over. They do no I/O, and read no clock.

// activity is one look at a cluster's topics and groups.
type activity struct {
	ends, stable cluster.Offsets
	groups       map[string]*cluster.Group
}

// addActivity adds a problem for each sign of a client between two looks.
func addActivity(f *finding.Findings, before, after activity, where string, allowActive bool) {
	for id, end := range after.ends {
		if end != before.ends[id] {
			f.Fail(id.Topic, fmt.Errorf("producers still write %s; stop them", where))
		} else if after.stable[id] != end {
			f.Fail(id.Topic, fmt.Errorf("a transaction is open %s, until its producer ends it or it times out", where))
		}
	}
	for name, g := range after.groups {
		if was := before.groups[name]; !allowActive && (g.Active || was == nil || !maps.Equal(was.Commits, g.Commits)) {
			f.Fail("", fmt.Errorf("group %s still consumes %s; stop it, or pass --allow-active-groups to let it repeat records", name, where))
		}
	}
}

var errStillCopied = errors.New("is still being copied")

// undrained says why m is not a whole copy of a topic that rests at ends: errStillCopied if it only lags.
func undrained(m mirror.Topic, reports map[partition.ID]session.ReplicaReport, ends cluster.Offsets) error {
	if err := session.AllReported(reports, m); err != nil {
		return err
	}
	var lag error
	for _, id := range mirror.PartitionsOf(m) {
		switch r := reports[id]; {
		case r.Progress.Problem != "":
			return fmt.Errorf("partition %d: %s", id.Index, r.Progress.Problem)
		case r.End != ends[id] || r.Stable != r.End:
			lag = cmp.Or(lag, fmt.Errorf("partition %d %w: offset %d of %d", id.Index, errStillCopied, r.Stable, ends[id]))
		case !r.Progress.Checked:
			lag = cmp.Or(lag, fmt.Errorf("partition %d %w: its new leader here has yet to compare the last records with the source", id.Index, errStillCopied))
		}
	}
	return lag
}

// withGap returns m with a gap over the offsets that the source may have given out, or skipped, since
// the copy was last whole. The copy's rate says nothing of a source whose ends it has never seen, or
// that was restored since.
func withGap(m mirror.Topic, now time.Time, source linkmeta.Source, endsKnown bool, fixed *int64) mirror.Topic {
	since := source.Point
	if since.IsZero() && endsKnown {
		since = time.UnixMilli(m.Created)
	}
	m.Gap, m.Sized = lineage.WideGap(now.Sub(since)), nil
	for _, g := range source.Older {
		if !source.Lineage.Has(g.ID) {
			m.Gap += lineage.WideGap(g.Unseen())
		}
	}
	if inventory.RoleOf(m.Topic) == inventory.Records && (fixed != nil || !since.IsZero() && source.Older == nil) {
		m.Sized = &lineage.Gap{Unseen: now.Sub(since), Fixed: fixed}
	}
	return m
}

// stopping returns m with its cut-over decided. A frozen topic was written here last, and needs no gap.
func stopping(m mirror.Topic, failover bool) mirror.Topic {
	if !failover || m.State != linkapi.Mirroring {
		m.Gap, m.Sized = 0, nil
	}
	m.State = linkapi.Stopping
	m.Failover = failover
	return m
}

// Stopped returns m with the final offsets that its leaders report. firsts are its firstOffsets.
func Stopped(m mirror.Topic, reports map[partition.ID]session.ReplicaReport, sourceEnds, firsts cluster.Offsets) mirror.Topic {
	m.Generation++
	m.Starts, m.Ends, m.Stable, m.Next = nil, nil, nil, nil
	for _, id := range mirror.PartitionsOf(m) {
		r := reports[id]
		m.Ends = append(m.Ends, r.End)
		m.Stable = append(m.Stable, r.Stable)
		switch reached := max(r.End, sourceEnds[id], firsts[id]); {
		case m.Gap == 0:
		case r.End == 0 && consistent.HoldsPositions(m.Topic): // its channel would take a gap for deleted positions
			m.Next = append(m.Next, 0)
		case m.Sized != nil: // a copy that lags has not seen the source's rate
			peak := max(cmp.Or(r.Peak, lineage.PeakOf(r.End)), lineage.PeakOf(sourceEnds[id]-max(r.End, firsts[id])))
			m.Next = append(m.Next, reached+m.Sized.Offsets(peak))
		default:
			m.Next = append(m.Next, reached+m.Gap)
		}
	}
	return m
}

// fitSeals returns a scaling history without seals behind ends. The leaders find the latest ones again.
func fitSeals(history []controller.Generation, ends []int64) (fitted []controller.Generation, changed bool) {
	for n, g := range history {
		g.Seals = slices.Clone(g.Seals)
		for index, seal := range g.Seals {
			end := record.Offset(mirror.OffsetAt(ends, int32(index)))
			if seal <= end {
				continue
			}
			if n == len(history)-2 {
				end = -1
			}
			g.Seals[index] = end
			changed = true
		}
		fitted = append(fitted, g)
	}
	return fitted, changed
}

// firstOffsets tells where the source's partitions begin, which a copy that lags may not have reached.
func firstOffsets(m mirror.Topic, image *controller.Image, reports map[partition.ID]session.ReplicaReport) cluster.Offsets {
	firsts := cluster.Offsets{}
	for _, id := range mirror.PartitionsOf(m) {
		first := image.FirstOffset(m.ID, id.Index)
		if reports[id].End == 0 { // the item may lag too
			first = max(first, image.GrowthFloor(m.ID))
		}
		firsts[id] = int64(first)
	}
	return firsts
}

// widestGap is the most offsets that a failover skips in a partition of a stopped mirror.
func widestGap(m mirror.Topic) (gap int64) {
	for index, next := range m.Next {
		gap = max(gap, next-m.Ends[index])
	}
	return gap
}

// rehearsed corrects m, which a cut-over has just moved on from before, for a rehearsal that runs or
// is being replaced. Ends stay those of the copy, and Next is where the records of test clients begin.
func rehearsed(m mirror.Topic, before mirror.Topic, running bool, reports map[partition.ID]session.ReplicaReport) mirror.Topic {
	if before.Rehearsal {
		m.Ends, m.Stable = before.Ends, before.Stable
	}
	m.Rehearsal = running
	if !running {
		return m
	}
	m.Generation, m.Starts, m.Next = before.Generation, before.Starts, nil
	if m.State == linkapi.Promoted {
		for _, id := range mirror.PartitionsOf(m) {
			m.Next = append(m.Next, reports[id].End)
		}
	}
	return m
}
