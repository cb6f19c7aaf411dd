package topicreader

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

func valuesOf(text string) map[string][]byte {
	values := map[string][]byte{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = []byte(value)
	}
	return values
}

func TestAnAdoptedPositionPassesOverNothingNew(t *testing.T) {
	const key = "offset/t/0"
	for name, c := range map[string]struct {
		lake         string
		shared, want int64
	}{
		"the topic has it":            {"offset/t/0=70", 90, 70},
		"inside the gap":              {"offset/t/0=70", 1 << 24, 70},
		"offsets are used again":      {"offset/t/0=70", 50, 50},
		"never before its own":        {"offset/t/0=70", 0, 10},
		"beyond an ancestor's gap":    {"offset/t/0=17000000 branch/a/offset/t/0=70", 1 << 26, 17000000},
		"beyond other restores' gaps": {"offset/t/0=35000000 branch/x/offset/t/0=70 branch/y/offset/t/0=17000000", 1 << 26, 70},
	} {
		values := valuesOf(c.lake)
		leaveOtherBranches(values, lineage.Founded("a"))
		limitPositions(values, valuesOf(key+"=10"), map[string]int64{key: c.shared})
		if got := offsetIn(values, key); got != c.want {
			t.Errorf("%s: position %d, want %d", name, got, c.want)
		}
	}
}

func TestAJumpOfEpochsShowsABranchWhateverItsGap(t *testing.T) {
	for name, c := range map[string]struct {
		before, after int32
		next          int64
		want          gap
	}{
		"a small gap":              {3, 1003, 15, gap{10, 15}},
		"no gap":                   {3, 1003, 10, gap{10, 10}},
		"compaction and elections": {3, 5, 15, gap{}},
		"the first record read":    {-1, 1003, 10, gap{}},
	} {
		o := offsets{read: 10, epoch: c.before}
		o.enter(c.next, c.after)
		o.pass(c.next)
		if o.gap != c.want {
			t.Errorf("%s: got the gap %v, want %v", name, o.gap, c.want)
		}
	}
}

func TestAGapIsNoLag(t *testing.T) {
	const after = 2 * lineage.WideGapMin
	o := offsets{committed: 5, delivered: 10, read: 10, end: after + 3}
	o.pass(after / 2)
	o.pass(after)
	if o.lag() != 8 || o.gap.from != 10 {
		t.Errorf("lag %d with gap %v, want 8", o.lag(), o.gap)
	}
	if o.committed = 10; o.lag() != 3 {
		t.Errorf("lag %d after a commit, want 3", o.lag())
	}
}

func TestNoOffsetIsSharedWithAnOlderCopy(t *testing.T) {
	shared := map[string]int64{"offset/t/0": 50, "offset/t/1": 50}
	values := valuesOf(reusedKey("offset/t/0") + "=ours " + reusedKey("offset/t/1") + "=earlier")
	comparison{own: checkpoint.Stamp{ID: "ours"}}.distrustOlderCopy(values, shared)
	if shared["offset/t/0"] != 0 || shared["offset/t/1"] != 50 {
		t.Errorf("shared ends %v, want 0 and 50", shared)
	}
}

func TestEpochStartsAreBoundedAndFollowAPositionThatGoesBack(t *testing.T) {
	var starts []epochStart
	for _, step := range []struct {
		next epochStart
		want string
	}{
		{epochStart{0, 0, 1}, "[{0 0 1}]"},
		{epochStart{5, 0, 2}, "[{0 0 1}]"},
		{epochStart{9, 1, 3}, "[{0 0 1} {9 1 3}]"},
		{epochStart{7, 1, 4}, "[{0 0 1} {7 1 4}]"},
		{epochStart{8, 2, 5}, "[{0 -2 0} {8 2 5}]"},
	} {
		if starts = withStart(starts, step.next, 2); fmt.Sprint(starts) != step.want {
			t.Fatalf("after %v: %v, want %s", step.next, starts, step.want)
		}
	}
}
