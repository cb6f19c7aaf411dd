package lineage

import (
	"strconv"
	"testing"
	"time"
)

var noon = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

func TestCompare(t *testing.T) {
	first := Founded("a")
	second, sibling := first.Begin("b", Restore, noon, noon, 0), first.Begin("c", Failover, noon, noon, 0)
	aged := second
	for i := range 3 * generationsMax {
		aged = aged.Begin(strconv.Itoa(i), Promotion, noon, noon, 0)
	}
	for i, c := range []struct {
		l, other Lineage
		want     Relation
	}{
		{first, first, Same}, {first, second, Ancestor}, {second, first, Descendant}, {second, sibling, Diverged},
		{first, Founded("z"), Unrelated}, {first, nil, Unrelated}, {aged, first, Descendant},
	} {
		if got := c.l.Compare(c.other); got != c.want {
			t.Errorf("case %d: got %d, want %d", i, got, c.want)
		}
	}
	if len(aged) != generationsMax || aged.Current().Number != 3*generationsMax+2 {
		t.Errorf("%d generations are kept, the last is %s", len(aged), aged.Current())
	}
}

func TestTwoRestoresOfOneBackupShareNoNumbers(t *testing.T) {
	early := Founded("a").Begin("b", Restore, noon, noon.Add(time.Minute), 7).Current()
	late := Founded("a").Begin("c", Restore, noon, noon.Add(time.Hour), 7).Current()
	if early.FirstVersion != 167 || late.FirstVersion != 3707 || WideGap(late.Unseen())-WideGap(early.Unseen()) != 3540e6 {
		t.Errorf("got %+v and %+v", early, late)
	}
}

func TestAGenerationBeginsAfterItsParentWhateverTheClockSays(t *testing.T) {
	parent := Founded("a").Begin("b", Restore, time.Time{}, noon, 0)
	if child := parent.Begin("c", Restore, time.Time{}, noon.Add(-time.Hour), 0); child.Current().Micros() <= parent.Current().Micros() {
		t.Errorf("%s follows %s", child.Current(), parent.Current())
	}
}
