package copyback

import (
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

func TestANewCopyKnowsWhatThePromotedOnesShareWithTheSource(t *testing.T) {
	m := mirror.Topic{Mirror: linkmeta.Mirror{Topic: "orders", Created: 1}, Partitions: 2}
	want := func(when, text string) {
		t.Helper()
		if got := string(linkmeta.JSON(mirror.EarlierCopies(m.Mirror))); got != text {
			t.Errorf("%s: got %s, want %s", when, got, text)
		}
	}
	want("as a mirror", "null")
	m.Ends, m.Stable = []int64{10, 10}, []int64{10, 8}
	const aborted = `{"equal":8,"end":8,"sourceEnd":8}`
	want("after a failover", `[{"created":1,"shifts":[{"equal":10,"end":10,"sourceEnd":10},`+aborted+`]}]`)

	first := partition.ID{Topic: "orders"}
	m.Shifts = shifts(m, func(partition.ID) Progress { return Progress{Equal: 10, Local: 30, Source: 20} }, map[At]int64{{ID: first, Offset: 5}: 5, {ID: first, Offset: 24}: 17})
	const rolledBack = `[{"created":1,"shifts":[{"equal":10,"end":30,"sourceEnd":20,"groups":{"24":17}},` + aborted + `]}]`
	want("after a rollback", rolledBack)

	next := linkmeta.Mirror{Created: 2}
	next.Earlier = mirror.EarlierCopies(m.Mirror)
	m.Mirror = next
	want("a copy later", rolledBack)
}

func TestAnotherLastRecordBeforeThePromotionShowsReusedOffsets(t *testing.T) {
	ours, earlier := topiccopy.Anchor{End: 9, Sum: 1}, topiccopy.Anchor{End: 7, Sum: 2}
	if !replaced(ours, topiccopy.Anchor{End: 9, Sum: 2}, true) || !replaced(ours, earlier, false) {
		t.Error("another record passes for ours")
	}
	if replaced(ours, ours, false) || replaced(ours, earlier, true) || replaced(ours, topiccopy.Anchor{}, false) || replaced(topiccopy.Anchor{}, ours, false) {
		t.Error("compaction, retention or an unknown record passes for a loss")
	}
}
