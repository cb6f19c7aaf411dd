package kafkaclient

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// decideWith decides in a log of the offsets [start, end) that answers every fetch with first, which may be nil.
func decideWith(r relocation, start, end int64, first *kgo.Record) relocated {
	log := newProbedLog(start, end)
	for {
		to, _, err := r.decide(log)
		if err == nil {
			return to
		}
		log.found[log.asked] = first
	}
}

func TestAPositionOfAnEarlierCopyNeverPassesOverRecords(t *testing.T) {
	now := topiccopy.Copy{Created: 3}
	now.Earlier = []topiccopy.Earlier{{Created: 1, Shifts: []topiccopy.Shift{{Equal: 10, End: 30, SourceEnd: 20}}}}
	record := &kgo.Record{Offset: 18} // a marker follows it
	last := topiccopy.AnchorOf(record)
	now.Earlier = append(now.Earlier, topiccopy.Earlier{Created: 4, Shifts: []topiccopy.Shift{{Equal: 20, End: 20, SourceEnd: 20, Last: last}}})
	for _, c := range []struct {
		name         string
		copy, offset int64
		live         bool
		start        int64     // of a log that bears the position out
		want         relocated // zero: it stays
		anchored     bool      // it holds only in a log that has the anchor
	}{
		{name: "the present copy", copy: 3, offset: 30},
		{name: "no link had made the topic", offset: 30, live: true},
		{name: "an earlier release", offset: 30, want: relocated{at: Position{Offset: 20, Epoch: none, Copy: 3}}, start: 20, anchored: true},
		{name: "the end", copy: 1, offset: 30, want: relocated{at: Position{Offset: 20, Epoch: none, Copy: 3}}, start: 20, anchored: true},
		{name: "the middle", copy: 1, offset: 28, want: relocated{at: Position{Offset: 18, Epoch: none, Copy: 3}, repeats: true}, start: 18, anchored: true},
		{name: "after the last record", copy: 4, offset: 20, want: relocated{at: Position{Offset: 19, Epoch: none, Copy: 3}}, anchored: true},
		{name: "never promoted", copy: 2, offset: 28, want: relocated{at: Position{Offset: 28, Epoch: 7, Copy: 3}}},
	} {
		r, needed := relocate(Position{Offset: c.offset, Epoch: 7, Copy: c.copy}, 0, now, c.live)
		var got relocated
		if needed {
			got = decideWith(r, c.start, 40, record)
		}
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
		if needed && (decideWith(r, 0, 40, nil).at.Offset == 0) != c.anchored {
			t.Errorf("%s: without the anchor it goes back to the start: want %t", c.name, c.anchored)
		}
	}
}

func TestAnotherRecordInTheSameLeaderEpochShowsAnotherLog(t *testing.T) {
	read := kgo.Record{Offset: 9, LeaderEpoch: 2, Value: []byte("a")}
	now := topiccopy.Copy{Created: 2}
	holds := func(first *kgo.Record) bool {
		r, _ := relocate(Position{Copy: 1}.After(&read), 0, now, false)
		return decideWith(r, 0, 20, first).at.Offset == 10
	}
	other, compacted := read, read
	other.Value, compacted.Offset = []byte("b"), 12
	if !holds(&read) || !holds(&compacted) || !holds(nil) || holds(&other) {
		t.Error("only another record at the same offset may move the position")
	}
	now.SourceEnds = []int64{20}
	other.LeaderEpoch++
	if !holds(&read) || holds(&other) || holds(&compacted) || holds(nil) {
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
	now := topiccopy.Copy{Created: 2}
	now.Earlier = []topiccopy.Earlier{{Created: 1, Shifts: []topiccopy.Shift{{End: 10, SourceEnd: 10, Last: topiccopy.Anchor{End: 10, Sum: 1}}}}}
	r, _ := relocate(Position{Offset: 10, Copy: 1}, 0, now, false)
	contradicted := func(first *kgo.Record, end int64) bool { return decideWith(r, 0, end, first).reused }
	if !contradicted(&kgo.Record{Offset: 9}, 20) || !contradicted(nil, 9) || contradicted(&kgo.Record{Offset: 12}, 20) {
		t.Error("another record or a shorter log shows a loss, and a record that is compacted away does not")
	}
	if lost := (relocated{reused: true}); followsGroup(lost, 15, offsetMoved, false) || !followsGroup(lost, 15, otherGroup, false) {
		t.Error("after a loss, only another group's offset may count")
	}
}
