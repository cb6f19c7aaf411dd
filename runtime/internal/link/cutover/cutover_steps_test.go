//go:build long

package cutover

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// reportsAt are those of a copy that has just been compared with its source.
func reportsAt(ends cluster.Offsets) map[partition.ID]session.ReplicaReport {
	reports := map[partition.ID]session.ReplicaReport{}
	for id, end := range ends {
		reports[id] = session.ReplicaReport{ID: id, Stable: end, End: end, Progress: session.Progress{Checked: true}}
	}
	return reports
}

func TestAPromotionWaitsForClientsAndForTheCopy(t *testing.T) {
	five := cluster.Offsets{input: 5}
	for want, after := range map[string]activity{
		"":                      {five, five, groupAt(1)},
		"producers still write": {cluster.Offsets{input: 6}, five, groupAt(1)},
		"a transaction is open": {five, cluster.Offsets{input: 4}, groupAt(1)},
		"job still consumes":    {five, five, groupAt(2)},
	} {
		var found finding.Findings
		addActivity(&found, activity{five, five, groupAt(1)}, after, "there", false)
		wantError(t, "activity", found.Err(), want)
	}
	for want, ends := range map[string]cluster.Offsets{"": five, "offset 4 of 5": {input: 4}, "no leader": nil} {
		wantError(t, "copy", undrained(mirrorNamed("orders"), reportsAt(ends), five), want)
	}
}

func TestOnlyAFailoverSkipsOffsets(t *testing.T) {
	m, reports := mirrorNamed("orders"), reportsAt(cluster.Offsets{input: 5})
	source := linkmeta.Source{Lineage: lineage.Founded("east"), Point: second(100)}
	firsts := cluster.Offsets{}
	next := func(m mirror.Topic, failover bool, fixed *int64, sourceEnd int64) []int64 {
		return Stopped(stopping(withGap(m, second(160), source, true, fixed), failover), reports, cluster.Offsets{input: sourceEnd}, firsts).Next
	}
	gap := lineage.Gap{Unseen: time.Minute}
	wantEqual(t, "with a leader of an earlier release", next(m, true, nil, 5), []int64{5 + gap.Offsets(5)})
	reports[input] = session.ReplicaReport{End: 5, Peak: 3}
	wantEqual(t, "after a failover", next(m, true, nil, 5), []int64{5 + gap.Offsets(3)})
	wantEqual(t, "of a copy that lags", next(m, true, nil, 70), []int64{70 + gap.Offsets(65)})
	wantEqual(t, "by the operator", next(m, true, new(int64(0)), 70), []int64{70})
	wantEqual(t, "after a promotion", next(m, false, nil, 5), nil)
	wantEqual(t, "without positions", next(mirrorNamed(journal.Topic), true, nil, 5), []int64{0})
	wantEqual(t, "of a log channel", next(mirrorNamed("sluice.channel.a.c"), true, new(int64(7)), 5), []int64{lineage.WideGap(time.Minute)})
	firsts[input] = 9000
	wantEqual(t, "of a copy that lacks the leading gap", next(m, true, nil, 0), []int64{9000 + gap.Offsets(3)})
	wantEqual(t, "which is no burst", next(m, true, nil, 9002), []int64{9002 + gap.Offsets(3)})
	clear(firsts)

	source.Older = source.Lineage.Begin("a", lineage.Restore, second(0), second(120), 0)
	wantEqual(t, "beside a restored source", next(m, true, nil, 5), []int64{5 + lineage.WideGap(time.Minute) + lineage.WideGap(2*time.Minute)})
	wantEqual(t, "parent", parentLineage(source, standbyLink, nil), source.Older)
}

func TestASealBehindTheEndOfTheCopyIsFoundAgain(t *testing.T) {
	fitted, _ := fitSeals([]controller.Generation{{Partitions: 2, Seals: []record.Offset{5, 9}}, {Partitions: 4}}, []int64{5, 5})
	wantEqual(t, "seals", fitted[0].Seals, []record.Offset{5, -1})
}

func TestTheIdleTimeOfARecentAttemptCounts(t *testing.T) {
	earlier := Look{activity{ends: cluster.Offsets{input: 5}, groups: groupAt(1)}, second(0), second(2)}
	for name, c := range map[string]struct {
		end, committed int64
		at, since      int64
	}{
		"unchanged": {5, 1, 3, 0},
		"written":   {6, 1, 3, 3},
		"consumed":  {5, 2, 3, 3},
		"long ago":  {5, 1, 60, 60},
	} {
		now := Look{activity{ends: cluster.Offsets{input: c.end}, groups: groupAt(c.committed)}, second(c.at), second(c.at)}
		wantEqual(t, name, now.continuing(earlier).since, second(c.since))
	}
}
