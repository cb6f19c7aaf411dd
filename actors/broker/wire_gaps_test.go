package broker

import (
	"math"
	"reflect"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
)

// They refuse trailing bytes, and look up a timestamp for each From below the end.
func TestEarlierReleasesUnderstandAQueryForGaps(t *testing.T) {
	query, _ := Ends{IDs: []partition.ID{{Topic: "orders"}}, GapsFrom: []int64{5}}.AppendBinary(nil)
	earlier := newReader(query)
	if ids, from := earlier.ids(), earlier.numbers(); earlier.end("ends") != nil || len(ids) != 1 || from[0] != math.MaxInt64 {
		t.Errorf("an earlier release reads %v from %v (%v)", ids, from, earlier.end("ends"))
	}
	for _, gaps := range [][]offsetgap.List{nil, {nil, {{From: 5, To: 9}}}} {
		want := EndsAt{[]int64{1, 9}, []int64{-1, -1}, gaps}
		answer, _ := want.AppendBinary(nil)
		var got EndsAt
		if err := got.UnmarshalBinary(answer); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v (%v), want %v", got, err, want)
		}
	}
}
