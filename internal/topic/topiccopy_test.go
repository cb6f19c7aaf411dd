package topic_test

import (
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

func TestBoundsAreExactWhereTheRollbackKnowsTheOffset(t *testing.T) {
	s := topiccopy.Shift{Equal: 10, End: 30, SourceEnd: 20, Groups: map[int64]int64{24: 17}}
	for position, want := range map[int64][2]int64{7: {7, 7}, 10: {10, 10}, 12: {10, 12}, 24: {17, 17}, 28: {18, 20}, 30: {20, 20}, 35: {20, 20}} {
		if low, high := s.Bounds(position); [2]int64{low, high} != want {
			t.Errorf("position %d lies from %d to %d, want %d", position, low, high, want)
		}
	}
	s.Late, s.SourceEnd = 5, 25
	if low, high := s.Bounds(12); low != 10 || high != 17 {
		t.Errorf("with late writes, position 12 lies from %d to %d, want 10 to 17", low, high)
	}
}

func TestAReaderGoesBackForLateWrites(t *testing.T) {
	s := topiccopy.Shift{Late: 5, LateFrom: 12, LateTo: 17}
	for offset, want := range map[int64]topiccopy.Start{12: {Offset: 12}, 17: {Offset: 12}, 20: {Offset: 12, SkipFrom: 17, SkipTo: 20}} {
		if got := s.StartAt(offset, true); got != want {
			t.Errorf("after offset %d it starts at %+v, want %+v", offset, got, want)
		}
	}
	s.Late = 3
	if !s.StartAt(20, true).Repeats {
		t.Error("copied records lie among the late writes, and no repeats are announced")
	}
}

func TestAReaderWaitsOnlyForOffsetsThatTheCopyWillGet(t *testing.T) {
	c := topiccopy.Copy{Mirroring: true, Origins: topiccopy.Origins{SourceEnds: []int64{8}}}
	if c.Await("t", 0, 5, 30) == nil || c.Await("t", 0, 8, 30) != nil || c.Await("t", 0, 5, 5) != nil || c.Await("t", 1, 8, 30) == nil {
		t.Error("it must wait for its offset, or else for the source's end if that is known")
	}
	c.Mirroring = false
	if c.Await("t", 0, 5, 30) != nil {
		t.Error("it waits for a copy that has stopped")
	}
}

func TestEarlierCopiesAreBoundedAndLoseTheirShiftsFirst(t *testing.T) {
	large := make([]topiccopy.Shift, 3000)
	for i := range large {
		large[i] = topiccopy.Unshifted(1e9)
	}
	var c topiccopy.Copy
	for created := range int64(10) {
		c.Earlier = topiccopy.Append(c.Earlier, topiccopy.Earlier{Created: created, Shifts: large}, topiccopy.Earlier{Created: created})
	}
	var got []string
	for _, created := range []int64{1, 2, 9} {
		s, promoted := c.ShiftOf(created, 0)
		got = append(got, fmt.Sprint(s.Equal, promoted))
	}
	if want := "[0 false 0 true 1000000000 true]"; fmt.Sprint(got) != want || c.First() != 2 {
		t.Errorf("got %v and the first copy %d, want %s and 2", got, c.First(), want)
	}
}
