package upsert

import (
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
)

func TestWhichChangeReplacesARow(t *testing.T) {
	known := rows.Order{Partition: 1, Offset: 50, TimestampMs: 2000, SourceMs: 1000, SourcePosition: 7}
	for name, c := range map[string]struct {
		change   rows.Order
		redriven bool
		want     bool
	}{
		"the next of its partition":       {rows.Order{Partition: 1, Offset: 51, TimestampMs: 1}, false, true},
		"one of a recreated topic":        {rows.Order{Partition: 1}, false, true},
		"an earlier dead letter":          {rows.Order{Partition: 1, Offset: 49, TimestampMs: 9000}, true, false},
		"a later dead letter":             {rows.Order{Partition: 1, Offset: 51}, true, true},
		"earlier in the log, sent later":  {rows.Order{TimestampMs: 9000, SourceMs: 1000, SourcePosition: 6}, false, false},
		"later in the log":                {rows.Order{SourceMs: 1000, SourcePosition: 8}, false, true},
		"a tombstone that was sent first": {rows.Order{TimestampMs: 1999}, false, false},
		"a tombstone that was sent later": {rows.Order{TimestampMs: 2001}, false, true},
	} {
		if got := replaces(c.change, known, c.redriven); got != c.want {
			t.Errorf("%s: replaces is %v", name, got)
		}
	}
}

func TestAnOrderSurvivesItsEncoding(t *testing.T) {
	want := rows.Order{Partition: 3, Offset: 1 << 50, TimestampMs: -1, SourceMs: 5, SourcePosition: 1 << 62}
	data := appendOrder(nil, want)
	if got, rest, ok := cutOrder(data); got != want || len(rest) > 0 || !ok {
		t.Fatalf("got %+v, %d bytes left, ok %v", got, len(rest), ok)
	}
	for n := range data {
		if _, _, ok := cutOrder(data[:n]); ok {
			t.Fatalf("%d of %d bytes pass for an order", n, len(data))
		}
	}
}
