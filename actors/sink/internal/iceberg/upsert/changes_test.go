package upsert

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
)

// putAt, deleteAt and leaveAt are changes of key A without placeholders, which need no rows.
func putAt(partition int32, place int64) change {
	ch := deleteAt(partition, place)
	ch.target = new(Target)
	return ch
}

func deleteAt(partition int32, place int64) change {
	ch := change{key: keyA, order: at(place)}
	ch.order.Partition = partition
	return ch
}

func leaveAt(partition int32, place int64) change {
	ch := deleteAt(partition, place)
	ch.move = moveAt(place, keyA, keyB)
	return ch
}

func redriven(ch change) change {
	ch.redriven = true
	return ch
}

func chosen(t *testing.T, inTable latest, truncation *rows.Order, list ...change) *Changes {
	t.Helper()
	c := NewChanges(nil)
	c.list = list
	err := c.choose(&Removed{Truncation: truncation}, func(Key) (latest, error) { return inTable, nil })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func placesOf(list []change) (places []int64) {
	for _, ch := range list {
		places = append(places, ch.order.SourcePosition)
	}
	return places
}

func TestWhichChangesCountAndWhichAreLate(t *testing.T) {
	row, deletion := latest{at(5), true, false}, latest{at(5), true, true}
	tombstone := change{key: keyA, order: rows.Order{Offset: 8, TimestampMs: 8}}
	for name, c := range map[string]struct {
		inTable      latest
		truncation   *rows.Order
		list         []change
		counts, late []int64
	}{
		"the last of a partition":        {row, nil, []change{putAt(0, 6), putAt(0, 7)}, []int64{7}, nil},
		"a repeated one":                 {row, nil, []change{putAt(0, 3)}, []int64{3}, nil},
		"a dead letter":                  {row, nil, []change{redriven(putAt(0, 3))}, nil, []int64{3}},
		"one before a deletion":          {deletion, nil, []change{putAt(1, 3)}, nil, []int64{3}},
		"a late deletion":                {row, nil, []change{deleteAt(1, 3)}, nil, nil},
		"the new partition first":        {latest{}, nil, []change{putAt(1, 7), putAt(0, 6)}, []int64{7}, []int64{6}},
		"the first of a new partition":   {row, nil, []change{putAt(1, 6), putAt(1, 7)}, []int64{7}, []int64{6}},
		"one before a truncation":        {row, new(at(7)), []change{putAt(0, 8), putAt(1, 6)}, []int64{8}, nil},
		"a tombstone, as its deletion":   {row, nil, []change{deleteAt(0, 7), tombstone}, []int64{7}, nil},
		"a tombstone without a deletion": {row, nil, []change{tombstone}, []int64{0}, nil},
		"a tombstone in the next commit": {deletion, nil, []change{tombstone}, []int64{5}, nil},
		"the first of a key that is new": {latest{}, nil, []change{putAt(1, 1)}, []int64{1}, nil},
		"a deletion after a late change": {row, nil, []change{putAt(1, 3), deleteAt(0, 6)}, []int64{6}, []int64{3}},
	} {
		got := chosen(t, c.inTable, c.truncation, c.list...)
		counts, late := placesOf(slices.DeleteFunc(got.list, func(ch change) bool { return ch.dropped })), placesOf(got.late)
		if !slices.Equal(counts, c.counts) || !slices.Equal(late, c.late) {
			t.Errorf("%s: %v count and %v are late, want %v and %v", name, counts, late, c.counts, c.late)
		}
	}
}

func TestWhichRowTheDeletionOfAMoveCopies(t *testing.T) {
	const none, fromTable = -1, 0
	for name, c := range map[string]struct {
		inTable latest
		list    []change
		copies  int64
		inOrder bool
	}{
		"the table's":                      {latest{at(1), true, false}, []change{leaveAt(0, 5)}, fromTable, true},
		"the last of the commit":           {latest{}, []change{putAt(0, 2), putAt(0, 3), leaveAt(0, 5)}, 3, true},
		"that of its first arrival":        {latest{}, []change{putAt(0, 3), leaveAt(0, 5), putAt(0, 2), leaveAt(0, 5)}, 3, true},
		"none after an earlier deletion":   {latest{}, []change{deleteAt(0, 3), leaveAt(0, 5)}, none, true},
		"none after itself, once gone":     {latest{}, []change{deleteAt(0, 5), leaveAt(0, 5)}, none, false},
		"none after the key's next row":    {latest{}, []change{putAt(1, 6), leaveAt(0, 5)}, none, false},
		"none if that is in its partition": {latest{}, []change{putAt(0, 6), leaveAt(0, 5)}, none, false},
	} {
		h := chosen(t, c.inTable, nil, c.list...).moves[*moveAt(5, keyA, keyB)]
		copies := int64(none)
		if h.old != nil {
			copies = h.old.order.SourcePosition
		}
		if !h.Deleted || copies != c.copies || h.InOrder != c.inOrder {
			t.Errorf("%s: it copies %d with %+v, want %d, and in order %t", name, copies, *h, c.copies, c.inOrder)
		}
	}
}

func TestNoMoveIsAfterTheHighestPlace(t *testing.T) {
	old, next := &rows.Order{SourceMs: 1, SourcePosition: 900}, &rows.Order{SourceMs: 2, SourcePosition: 3}
	if got, want := *highest(highest(nil, old), next), (rows.Order{SourceMs: 2, SourcePosition: 900}); got != want || highest(nil, nil) != nil {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
