package tiering

import (
	"context"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/repaired"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/record"
)

// A log may have gaps in the middle, so its last batch does not show that it has all of its backup.

// electionWait is how long a take-over waits for partitions without a leader.
const electionWait = 10 * time.Second

// localGaps returns the value of compared.Gaps.
func localGaps(ref partition.Ref) []repaired.Range {
	if ref.Tier().Lost() {
		return nil
	}
	gaps := []repaired.Range{}
	for _, g := range ref.Gaps(ref.LocalStart(), time.Time{}) {
		gaps = append(gaps, repaired.Range{First: record.Offset(g.From), End: record.Offset(g.To)})
	}
	return gaps
}

// describeLogs returns the answers of the leaders that know their gaps.
func (e *env) describeLogs(ctx context.Context, v *view) map[place]compared {
	var q PeerRequest
	for _, t := range v.Topics() {
		for index := range int32(len(t.Partitions)) {
			q.Comparisons = append(q.Comparisons, comparison{place: place{t.ID, index}})
		}
	}
	logs := map[place]compared{}
	_ = persist(ctx, electionWait, func() error { // appendDropped names the others
		reports, _ := e.askAll(ctx, workTimeout, q)
		for _, node := range reports {
			for _, c := range node.Compared {
				if c.Gaps != nil {
					logs[c.place] = c
				}
			}
		}
		q.Comparisons = slices.DeleteFunc(q.Comparisons, func(c comparison) bool { return logs[c.place].Gaps != nil })
		if len(q.Comparisons) > 0 {
			return partition.ErrNotLeader
		}
		return nil
	})
	return logs
}

// appendDropped adds to unused the topics whose backup in an earlier incarnation has records in a gap
// of the log, and the partitions that cannot be compared. A fork notes only the topics that found
// theirs before it. With restored, a restore has accounted for all gaps but those of repairs.
func (e *env) appendDropped(ctx context.Context, unused []string, v *view, logs map[place]compared, in tiered.IncarnationID, restored bool) ([]string, error) {
	dirs := []tiered.IncarnationID{in}
	for _, t := range v.Topics() {
		for index := range int32(len(t.Partitions)) {
			at := place{t.ID, index}
			log, answered := logs[at]
			gaps := log.Dropped
			if !restored {
				gaps = slices.Concat(gaps, log.Gaps)
			}
			if answered && len(gaps) == 0 || slices.Contains(unused, recordsOf(t.Name, in)) {
				continue
			}
			stored, err := e.tier.Find(ctx, at.in(t.Name, true), dirs)
			if err == nil && !answered && !stored.Found() {
				stored, err = e.tier.Find(ctx, at.in(t.Name, false), dirs)
			}
			if err != nil {
				return nil, err
			}
			switch has, err := stored.HasAny(ctx, gaps, log.LocalStart); {
			case err != nil:
				return nil, err
			case has:
				unused = append(unused, recordsOf(t.Name, in))
			case !answered && stored.Found():
				addf(&unused, "any records of %s-%d that only %s has: no leader could compare them, so first start or upgrade its nodes", t.Name, index, in)
			}
		}
	}
	return unused, nil
}
