package rewrite

import (
	"fmt"
	"testing"
)

func TestNothingOfALostFileCountsAsLanded(t *testing.T) {
	all := []byte("[0,10]")
	state := map[string][]byte{"landed/new/t/0": all, "landed/old/t/1": all, "landed/new/t/1@5": all, "landed/new/t/10": all}
	MarkLost(state, "file", &Span{Origin: "t", Ranges: [][3]int64{{1, 4, 8}}, Letters: map[string][]int64{"t/0": {0}}})
	changes, err := ForgetLost(state, func(origin string, slot int32) string { return fmt.Sprint(origin, "/", slot) })
	want := "map[landed/new/t/0:[1,9] landed/new/t/1@5:[0,4,4,2] landed/old/t/1:[0,4,4,2]]"
	if got := fmt.Sprintf("%s", changes); got != want || err != nil {
		t.Errorf("the changes are %s (%v), want %s", got, err, want)
	}
}
