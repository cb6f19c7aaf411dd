package upsert

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
)

var keyA, keyB, keyC = Key{'a'}, Key{'b'}, Key{'c'}

// at is a change at a place in the log.
func at(place int64) rows.Order {
	return rows.Order{Offset: place, TimestampMs: place, SourceMs: place, SourcePosition: place}
}

func moveAt(place int64, from, to Key) *move { return &move{from, to, place, place} }

// setAt and left are the steps of origins.
func setAt(place int64) rows.Step { return rows.Step{Order: at(place)} }

func left(key Key, place int64) rows.Step { return moveAt(place, key, Key{}).step() }

func value(origin ...rows.Step) rows.Cell { return rows.Cell{Origin: origin} }

func placeholder(origin ...rows.Step) rows.Cell { return rows.Cell{Placeholder: true, Origin: origin} }

type ruleCase struct {
	rule       rows.Rule
	own, other rows.Cell
	want       rows.Choice
	wantOrigin rows.Origin
}

func checkRules(t *testing.T, cases map[string]ruleCase) {
	t.Helper()
	for name, c := range cases {
		got, origin := c.rule(c.own, c.other)
		if got != c.want || got != rows.Keep && !slices.Equal(origin, c.wantOrigin) {
			t.Errorf("%s: got choice %d with origin %v, want %d with %v", name, got, origin, c.want, c.wantOrigin)
		}
	}
}

func TestWhatAChangeTakesFromTheRowThatItReplaces(t *testing.T) {
	rule, moved := fromEarlierRow(at(5)), left(keyA, 3)
	checkRules(t, map[string]ruleCase{
		"the row's own value":            {rule, placeholder(), value(), rows.Take, rows.Origin{setAt(5)}},
		"a value that the row has taken": {rule, placeholder(), value(setAt(2)), rows.Take, rows.Origin{setAt(2)}},
		"a wait":                         {rule, placeholder(), placeholder(moved), rows.Take, rows.Origin{moved}},
		"what its move has brought":      {rule, placeholder(moved), value(moved, setAt(1)), rows.Take, rows.Origin{moved, setAt(1)}},
		"nothing over its own value":     {rule, value(), value(), rows.Keep, nil},
		"nothing from before a deletion": {rule, placeholder(setAt(6)), value(), rows.Keep, nil},
		"nothing from before its move":   {rule, placeholder(moved), value(setAt(2)), rows.Keep, nil},
		"nothing from the move's place":  {rule, placeholder(moved), value(setAt(3)), rows.Keep, nil},
	})
}

func TestWhatACreationTakesFromTheOldKey(t *testing.T) {
	m := moveAt(5, keyA, keyB)
	rule, step, next := fromOldKey(m, at(4)), m.step(), left(keyB, 7)
	checkRules(t, map[string]ruleCase{
		"the row's own value":          {rule, placeholder(step), value(), rows.Take, rows.Origin{step, setAt(4)}},
		"after it has moved on":        {rule, placeholder(next, step), value(setAt(2)), rows.Take, rows.Origin{next, step, setAt(2)}},
		"the wait for an earlier move": {rule, placeholder(step), placeholder(left(keyC, 1)), rows.Take, rows.Origin{step, left(keyC, 1)}},
		"that no value has come":       {rule, placeholder(step), placeholder(), rows.Take, rows.Origin{step, {}}},
		"that no row has come":         {withoutOldRow(m), placeholder(step), placeholder(step), rows.Take, rows.Origin{step, {}}},
		"nothing over its own value":   {rule, value(), value(), rows.Keep, nil},
		"nothing for another move":     {rule, placeholder(next), value(), rows.Keep, nil},
		"nothing of the key's next":    {rule, placeholder(step), value(setAt(6)), rows.Keep, nil},
		"nothing that is ambiguous":    {rule, placeholder(step), placeholder(unknowable...), rows.Keep, nil},
	})
}

func TestWhatALateChangeCorrects(t *testing.T) {
	// The row has key C, and its last change is at 100.
	own := func(place int64) rows.Rule { return fromLateChange(at(100), rows.Take, keyC, at(place)) }
	of := func(key Key, place int64) rows.Rule { return fromLateChange(at(100), rows.Keep, key, at(place)) }
	a, b := left(keyA, 20), left(keyB, 40)
	moved := value(b, a, setAt(10))
	checkRules(t, map[string]ruleCase{
		"an earlier value":           {own(50), value(setAt(10)), value(), rows.Take, rows.Origin{setAt(50)}},
		"a placeholder":              {own(50), placeholder(), value(), rows.Take, rows.Origin{setAt(50)}},
		"a value that has moved":     {own(50), moved, value(), rows.Take, rows.Origin{setAt(50)}},
		"a former row's, by a wait":  {own(40), value(setAt(10)), placeholder(b), rows.Take, rows.Origin{b}},
		"no later value":             {own(50), value(setAt(60)), value(), rows.Keep, nil},
		"not the row's own":          {own(50), value(), value(), rows.Keep, nil},
		"nothing that it lacks":      {own(50), value(setAt(10)), placeholder(), rows.Keep, nil},
		"nothing as a former row":    {own(30), moved, value(), rows.Keep, nil},
		"nothing after a deletion":   {own(50), placeholder(setAt(60)), value(), rows.Keep, nil},
		"nothing ambiguous":          {own(50), placeholder(unknowable...), value(), rows.Keep, nil},
		"nothing as a repeated move": {own(40), moved, placeholder(b), rows.Keep, nil},

		"under the first key":            {of(keyA, 15), moved, value(), rows.Take, rows.Origin{b, a, setAt(15)}},
		"under the second key":           {of(keyB, 30), moved, value(), rows.Take, rows.Origin{b, setAt(30)}},
		"a key that had no value yet":    {of(keyB, 30), placeholder(b, rows.Step{}), value(), rows.Take, rows.Origin{b, setAt(30)}},
		"a key that the row had twice":   {of(keyA, 15), value(left(keyA, 60), b, a, setAt(10)), value(), rows.Take, rows.Origin{left(keyA, 60), b, a, setAt(15)}},
		"nothing that was set later":     {of(keyA, 5), moved, value(), rows.Keep, nil},
		"nothing as the key's next row":  {of(keyA, 25), moved, value(), rows.Keep, nil},
		"nothing as its former row":      {of(keyB, 15), moved, value(), rows.Keep, nil},
		"nothing of another key":         {of(Key{'d'}, 15), moved, value(), rows.Keep, nil},
		"nothing whose copy was not had": {of(keyB, 30), placeholder(b), value(), rows.Keep, nil},

		"at the place of the departure": {of(keyB, 40), moved, value(), rows.Ambiguous, slices.Concat(rows.Origin{b}, unknowable)},
		"at the place of the arrival":   {own(40), moved, value(), rows.Ambiguous, unknowable},
	})
}

func TestTheLogOrdersChangesUnlessTimeAndPositionDisagree(t *testing.T) {
	for order, want := range map[rows.Order]int{
		{SourceMs: 9, SourcePosition: 9}:   -1,
		{SourceMs: 10, SourcePosition: 9}:  -1,
		{SourceMs: 10, SourcePosition: 10}: 0,
		{SourceMs: 11, SourcePosition: 10}: 1,
		{SourceMs: 11, SourcePosition: 9}:  0,
		{SourceMs: 9, SourcePosition: 11}:  0,
	} {
		if got := comparePlaces(order, at(10)); got != want {
			t.Errorf("%+v: got %d, want %d", order, got, want)
		}
	}
}
