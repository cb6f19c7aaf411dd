package link

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// The decisions of a cut-over. They do no I/O, and read no clock.

// activity is one look at a cluster's topics and groups.
type activity struct {
	ends, stable offsets
	groups       map[string]*group
}

// addActivity adds a problem for each sign of a client between two looks.
func (f *findings) addActivity(before, after activity, where string, allowActive bool) {
	for id, end := range after.ends {
		if end != before.ends[id] {
			f.fail(id.Topic, fmt.Errorf("producers still write %s; stop them", where))
		} else if after.stable[id] != end {
			f.fail(id.Topic, fmt.Errorf("a transaction is open %s, until its producer ends it or it times out", where))
		}
	}
	for name, g := range after.groups {
		if was := before.groups[name]; !allowActive && (g.active || was == nil || !maps.Equal(was.commits, g.commits)) {
			f.fail("", fmt.Errorf("group %s still consumes %s; stop it, or pass --allow-active-groups to let it repeat records", name, where))
		}
	}
}

var errStillCopied = errors.New("is still being copied")

// undrained says why m is not a whole copy of a topic that rests at ends: errStillCopied if it only lags.
func (m mirror) undrained(reports map[partition.ID]replicaReport, ends offsets) error {
	if err := allReported(reports, m); err != nil {
		return err
	}
	var lag error
	for _, id := range partitionsOf(m) {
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
func (m mirror) withGap(now time.Time, source linkmeta.Source, endsKnown bool, fixed *int64) mirror {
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
func (m mirror) stopping(failover bool) mirror {
	if !failover || m.State != linkapi.Mirroring {
		m.Gap, m.Sized = 0, nil
	}
	m.State = linkapi.Stopping
	m.Failover = failover
	return m
}

// stopped returns m with the final offsets that its leaders report. firsts are its firstOffsets.
func (m mirror) stopped(reports map[partition.ID]replicaReport, sourceEnds, firsts offsets) mirror {
	m.Generation++
	m.Starts, m.Ends, m.Stable, m.Next = nil, nil, nil, nil
	for _, id := range partitionsOf(m) {
		r := reports[id]
		m.Ends = append(m.Ends, r.End)
		m.Stable = append(m.Stable, r.Stable)
		switch reached := max(r.End, sourceEnds[id], firsts[id]); {
		case m.Gap == 0:
		case r.End == 0 && holdsPositions(m.Topic): // its channel would take a gap for deleted positions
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
			end := record.Offset(offsetAt(ends, int32(index)))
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
