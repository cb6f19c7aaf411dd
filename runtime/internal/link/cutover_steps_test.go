//go:build long

package link

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/offsetgap"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

func TestAPromotionWaitsForClientsAndForTheCopy(t *testing.T) {
	five := offsets{input: 5}
	for want, after := range map[string]activity{
		"":                      {five, five, groupAt(1)},
		"producers still write": {offsets{input: 6}, five, groupAt(1)},
		"a transaction is open": {five, offsets{input: 4}, groupAt(1)},
		"job still consumes":    {five, five, groupAt(2)},
	} {
		var found findings
		found.addActivity(activity{five, five, groupAt(1)}, after, "there", false)
		wantError(t, "activity", found.err(), want)
	}
	for want, ends := range map[string]offsets{"": five, "offset 4 of 5": {input: 4}, "no leader": nil} {
		wantError(t, "copy", mirrorNamed("orders").undrained(copiedTo(0, ends).reports, five), want)
	}
}

func TestOnlyAFailoverSkipsOffsets(t *testing.T) {
	m, reports := mirrorNamed("orders"), copiedTo(0, offsets{input: 5}).reports
	source := linkmeta.Source{Lineage: lineage.Founded("east"), Point: second(100)}
	firsts := offsets{}
	next := func(m mirror, failover bool, fixed *int64, sourceEnd int64) []int64 {
		return m.withGap(second(160), source, true, fixed).stopping(failover).stopped(reports, offsets{input: sourceEnd}, firsts).Next
	}
	gap := lineage.Gap{Unseen: time.Minute}
	wantEqual(t, "with a leader of an earlier release", next(m, true, nil, 5), []int64{5 + gap.Offsets(5)})
	reports[input] = replicaReport{End: 5, Peak: 3}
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

func TestAFailoverNamesWhatIsLostAndWhatMayRepeat(t *testing.T) {
	for name, c := range map[string]struct {
		end, sourceEnd, sourceOffset int64
		lost, repeats                []string
	}{
		"zero lag":             {5, 5, 3, nil, nil},
		"a later commit":       {5, 5, 4, nil, []string{"group job: orders-0 from offset 3 on"}},
		"later records":        {6, 9, 3, []string{"orders-0: offsets 6 to 8"}, []string{"group job: orders-0 from offset 3 on"}},
		"only the leading gap": {0, 4, 3, nil, nil},
		"records after it":     {0, 7, 3, []string{"orders-0: offsets 4 to 6"}, nil},
	} {
		m := mirrorNamed("orders").stopped(copiedTo(0, offsets{input: c.end}).reports, nil, nil)
		m.State = linkapi.Promoted
		q := checkpoints{applied: &checkpoint{groups: groupAt(3), Cut: cutAt(offsets{input: 5})}, pending: []*checkpoint{{groups: groupAt(c.sourceOffset)}}}
		r := linkapi.LinkResult{Point: second(0)}
		gaps := func(linkapi.LinkPartition) offsetgap.List { return offsetgap.List{{To: 4}} }
		outcome{map[string]mirror{"orders": m}, &q, anyTopic, gaps}.report(&r, []linkapi.LinkPartition{{Topic: "orders", SourceEnd: c.sourceEnd}})
		wantEqual(t, name, [][]string{r.Lost, r.MayRepeat}, [][]string{c.lost, c.repeats})
	}
}
