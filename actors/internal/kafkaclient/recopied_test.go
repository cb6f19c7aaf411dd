package kafkaclient

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

func TestAPositionOfAnEarlierCopyNeverPassesOverRecords(t *testing.T) {
	now := topiccopy.Copy{Created: 3}
	now.Earlier = []topiccopy.Earlier{{Created: 1, Shifts: []topiccopy.Shift{{Equal: 10, End: 30, SourceEnd: 20}}}}
	last := topiccopy.Anchor{End: 19, Sum: 1} // a marker follows it
	now.Earlier = append(now.Earlier, topiccopy.Earlier{Created: 4, Shifts: []topiccopy.Shift{{Equal: 20, End: 20, SourceEnd: 20, Last: last}}})
	for _, c := range []struct {
		name         string
		copy, offset int64
		live         bool
		want         relocated // zero: it stays
	}{
		{name: "the present copy", copy: 3, offset: 30},
		{name: "no link had made the topic", offset: 30, live: true},
		{name: "an earlier release", offset: 30, want: relocated{at: Position{Offset: 20, Epoch: none, Copy: 3}, check: sameAnchor}},
		{name: "the end", copy: 1, offset: 30, want: relocated{at: Position{Offset: 20, Epoch: none, Copy: 3}, check: sameAnchor}},
		{name: "the middle", copy: 1, offset: 28, want: relocated{at: Position{Offset: 18, Epoch: none, Copy: 3}, check: sameAnchor, repeats: true}},
		{name: "after the last record", copy: 4, offset: 20, want: relocated{at: Position{Offset: 19, Epoch: none, Copy: 3}, check: sameAnchor, anchor: last}},
		{name: "never promoted", copy: 2, offset: 28, want: relocated{at: Position{Offset: 28, Epoch: 7, Copy: 3}}},
	} {
		if got, _ := relocate(Position{Offset: c.offset, Epoch: 7, Copy: c.copy}, 0, now, c.live); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestAnotherRecordInTheSameLeaderEpochShowsAnotherLog(t *testing.T) {
	read := kgo.Record{Offset: 9, LeaderEpoch: 2, Value: []byte("a")}
	to := relocated{at: Position{Copy: 1}.After(&read)}
	other, compacted := read, read
	other.Value, compacted.Offset = []byte("b"), 12
	if !to.holds(&read) || !to.holds(&compacted) || !to.holds(nil) || to.holds(&other) {
		t.Error("only another record at the same offset may move the position")
	}
	to.check = sameRecord
	other.LeaderEpoch++
	if !to.holds(&read) || to.holds(&other) || to.holds(&compacted) || to.holds(nil) {
		t.Error("in a second copy, only the same record may keep the position")
	}
}

func TestTheGroupCountsInANewCopyOnlyIfOthersHaveCommitted(t *testing.T) {
	to := relocated{at: Position{Offset: 20}}
	for _, c := range []struct {
		group      int64
		change     groupChange
		live, want bool
	}{
		{none, offsetDeleted, false, false}, // with the topic
		{30, unchanged, false, false},       // an offset of the earlier copy
		{15, offsetMoved, false, true},
		{15, offsetMoved, true, false},
		{25, offsetMoved, true, true},
		{none, otherGroup, false, true},
	} {
		if got := followsGroup(to, c.group, c.change, c.live); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestAGroupsOffsetDoesNotCountWhereTheSourceHasLostRecords(t *testing.T) {
	to := relocated{check: sameAnchor, anchor: topiccopy.Anchor{End: 10, Sum: 1}}
	if !to.contradicted(&kgo.Record{Offset: 9}, 20) || !to.contradicted(nil, 9) || to.contradicted(&kgo.Record{Offset: 12}, 20) {
		t.Error("another record or a shorter log shows a loss, and a record that is compacted away does not")
	}
	if lost := (relocated{reused: true}); followsGroup(lost, 15, offsetMoved, false) || !followsGroup(lost, 15, otherGroup, false) {
		t.Error("after a loss, only another group's offset may count")
	}
}
