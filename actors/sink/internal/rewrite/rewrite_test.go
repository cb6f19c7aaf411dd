package rewrite

import (
	"maps"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestASecondLossKeepsWhatIsLeftOfTheFirst(t *testing.T) {
	state := map[string][]byte{}
	rewind := func(at int64, lost ...record.Offset) topicreader.Position {
		t.Helper()
		if span := (&Span{Origin: "o"}); len(lost) > 0 {
			for _, place := range lost {
				span.Add(place)
			}
			MarkLost(state, "id", span)
		}
		changes, to, err := Rewind(state, "o", topicreader.Position{0: at})
		if err != nil {
			t.Fatal(err)
		}
		maps.Copy(state, changes)
		maps.DeleteFunc(state, func(_ string, value []byte) bool { return value == nil })
		return to
	}
	expect := func(origin string, want ...record.Offset) {
		t.Helper()
		plan, err := Load(state)
		var got []record.Offset
		for place := range record.Offset(9) {
			if plan.Wants(origin, place, func(*Span) bool { return true }) {
				got = append(got, place)
			}
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("the plan wants %d, %v; want %d", got, err, want)
		}
	}
	if to := rewind(8, 2, 6); to[0] != 2 {
		t.Errorf("the position moves to %v, want 2", to)
	}
	expect("o", 2, 3, 4, 5, 6, 8)
	expect("a recreated topic", 0, 1, 2, 3, 4, 5, 6, 7, 8)
	rewind(5, 2, 3) // 2 to 4 were written again, and one of their files is lost
	expect("o", 2, 3, 5, 6, 8)
	if to := rewind(8); len(to)+len(state) > 0 {
		t.Errorf("after the plan is carried out, the position moves to %v and the state is %q", to, state)
	}
}

func TestALostFileOfAnEarlierCopyIsReadAgainFromTheSharedOffsets(t *testing.T) {
	state, at := map[string][]byte{planKey: []byte("{}")}, topicreader.Position{0: 20}
	floor := func(_ int32, offset int64) int64 { return min(offset, 10) }
	MarkLost(state, "id", &Span{Origin: "o", Ranges: [][3]int64{{0, 26, 29}}})
	for _, origin := range []string{"o", "a recreated topic"} {
		if changes, _ := RewindCopied(state, origin, at, floor); changes != nil {
			t.Errorf("in the origin %q it changes %q", origin, changes)
		}
	}
	if changes, to := RewindCopied(state, "o@1", at, floor); to[0] != 10 || len(changes) != 2 || changes[planKey] != nil {
		t.Errorf("it moves to %v and changes %q; want offset 10, and neither a span nor a plan", to, changes)
	}
}

func TestOnlyAnUnfinishedPlanOfAnEarlierCopyIsOutdated(t *testing.T) {
	state := map[string][]byte{planKey: encode(Plan{Origin: "o", Until: topicreader.Position{0: 8}})}
	for _, c := range []struct {
		origin string
		at     int64
		want   bool
	}{{"o@1", 5, true}, {"o@1", 8, false}, {"o", 5, false}, {"a recreated topic", 5, false}} {
		if got := Outdated(state, c.origin, topicreader.Position{0: c.at}); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
