package backup_test

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/sluicehq/sluice/runtime/internal/consistent"
)

type (
	cut      = consistent.Cut[string]
	consumed = consistent.Consumed[string]
	offsets  = consistent.Offsets[string]
	log      = consistent.Log
)

func want[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func TestTopicsAreClassifiedByName(t *testing.T) {
	for topic, c := range map[string]struct{ positions, purged bool }{
		"orders":               {},
		"_schemas":             {},
		"app-join-repartition": {purged: true},
		"sluice.channel.a.c":   {purged: true},
		"sluice.state.a.c":     {positions: true, purged: true},
	} {
		want(t, topic+" holds positions", consistent.HoldsPositions(topic), c.positions)
		want(t, topic+" is purged", consistent.PurgedByOwner(topic), c.purged)
	}
}

func TestTrimsAndPositionsMarkInput(t *testing.T) {
	want(t, "new topics", consumed{Starts: offsets{"a": 0}, Positions: offsets{"b": 0}}.Any(), false)
	want(t, "a trim", consumed{Starts: offsets{"a": 1}}.Any(), true)
	want(t, "a position", consumed{Positions: offsets{"b": 1}}.Any(), true)
}

func TestACopyNeedsTheRecordsAndTheMarkersOfCommits(t *testing.T) {
	c := cut{Ends: offsets{"a": 5}}
	want(t, "behind", fmt.Sprint(c.Missing("a", log{Stable: 4, End: 4})), "a is copied up to offset 4 of 5")
	want(t, "ongoing", c.Missing("a", log{Stable: 2, End: 5}), nil)
	c.Committing = true
	want(t, "committing", fmt.Sprint(c.Missing("a", log{Stable: 2, End: 5})), "the transaction at offset 2 of a is open")
	want(t, "a later transaction", c.Missing("a", log{Stable: 5, End: 9}), nil)
}

func TestAnEndMovesPastItsMarkersOnce(t *testing.T) {
	c := cut{Committing: true, Ends: offsets{"a": 5}}
	want(t, "open", c.Settle("a", log{Stable: 4, End: 7}), false)
	want(t, "ended", c.Settle("a", log{Stable: 6, End: 8}), true)
	want(t, "under load", c.Settle("a", log{Stable: 6, End: 99}), true)
	want(t, "the end", c.Ends["a"], 8)
	want(t, "copied", c.Missing("a", log{End: 8}), nil)
}

func TestACutForgetsDeletedPartitions(t *testing.T) {
	c := cut{Consumed: consumed{Starts: offsets{"a": 1, "b": 1}, Positions: offsets{"p": 2, "q": 2}}, Ends: offsets{"a": 3, "b": 3}}
	c.KeepThoseOf(&cut{Consumed: consumed{Positions: offsets{"p": 9}}, Ends: offsets{"a": 9, "new": 9}})
	want(t, "left", c, cut{Consumed: consumed{Starts: offsets{"a": 1}, Positions: offsets{"p": 2}}, Ends: offsets{"a": 3}})
}
