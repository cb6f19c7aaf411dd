package upsert

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
)

// A value that a row has from another change keeps its rows.Origin, so that a late change can tell
// whether it is the later one. Of all values that reach a cell, that with the latest origin is
// current. These are the rules for that, and they need nothing but the two rows.
//
// The origin of a placeholder says which values may fill it:
//
//	none              any
//	ends in a change  those after that change, since earlier ones are outdated or gone
//	ends in a move    those of the move's copy: without that, no value of the old key is known to be its last

var (
	// beginning ends the origin of a placeholder whose old key has had no value yet.
	beginning = rows.Origin{{}}
	// unknowable is the origin of an ambiguous value. No late change follows it.
	unknowable = rows.Origin{{Order: rows.Order{TimestampMs: math.MaxInt64, SourceMs: math.MaxInt64, SourcePosition: math.MaxInt64}}}
)

// step is m in the origins of the values that it brings to its new key.
func (m *move) step() rows.Step {
	return rows.Step{Order: rows.Order{SourceMs: m.SourceMs, SourcePosition: m.SourcePosition}, From: m.From}
}

// originOf returns nil for a placeholder that says nothing about its value.
func originOf(c rows.Cell, row rows.Order) rows.Origin {
	if c.Origin != nil || c.Placeholder {
		return c.Origin
	}
	return rows.Origin{{Order: row}}
}

// compareOrigins orders the values of one key. It is not sure if the log cannot place a move.
func compareOrigins(a, b rows.Origin) (order int, sure bool) {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i] == b[i]:
		case a[i].IsMove() || b[i].IsMove():
			order = comparePlaces(a[i].Order, b[i].Order)
			return order, order != 0
		default:
			return compare(a[i].Order, b[i].Order), true
		}
	}
	return cmp.Compare(len(a), len(b)), true
}

// after gives an origin to the placeholders that have none.
func after(s rows.Step) rows.Rule {
	return func(own, _ rows.Cell) (rows.Choice, rows.Origin) {
		if !own.Placeholder || own.Origin != nil {
			return rows.Keep, nil
		}
		return rows.Take, rows.Origin{s}
	}
}

// fromEarlierRow fills placeholders from the row that a change replaces.
func fromEarlierRow(earlier rows.Order) rows.Rule {
	return func(own, other rows.Cell) (rows.Choice, rows.Origin) {
		origin := originOf(other, earlier)
		order, sure := compareOrigins(origin, own.Origin)
		if !own.Placeholder || order < 0 || !sure {
			return rows.Keep, nil
		}
		return rows.Take, origin
	}
}

func (m *move) isAwaitedBy(c rows.Cell) bool {
	return c.Placeholder && len(c.Origin) > 0 && c.Origin[len(c.Origin)-1] == m.step()
}

// fromOldKey fills placeholders from the row that m has removed. It refuses values from after m:
// a connector that repeats its events can have filled that row from a later one of the old key.
func fromOldKey(m *move, old rows.Order) rows.Rule {
	return func(own, other rows.Cell) (rows.Choice, rows.Origin) {
		origin := originOf(other, old)
		if origin == nil {
			origin = beginning
		}
		if !m.isAwaitedBy(own) || m.compare(origin[0].Order) < 0 {
			return rows.Keep, nil
		}
		return rows.Take, slices.Concat(own.Origin, origin)
	}
}

// withoutOldRow leaves placeholders to late changes, since all changes of the old key of m are yet to come.
func withoutOldRow(m *move) rows.Rule {
	return func(own, _ rows.Cell) (rows.Choice, rows.Origin) {
		if !m.isAwaitedBy(own) {
			return rows.Keep, nil
		}
		return rows.Take, slices.Concat(own.Origin, beginning)
	}
}

// fromLateChange gives a row the values of a late change that no later one has set, under the
// row's own key or an earlier one. asOwn is the most that the change may do under the own key.
func fromLateChange(row rows.Order, asOwn rows.Choice, key Key, late rows.Order) rows.Rule {
	return func(own, other rows.Cell) (rows.Choice, rows.Origin) {
		if own.Origin == nil && !own.Placeholder && compare(late, row) <= 0 {
			return rows.Keep, nil
		}
		known, offered := originOf(own, row), originOf(other, late)
		choice, origin := offer(offered, known, asOwn)
		for i := 0; choice == rows.Keep && i < len(known)-1; i++ {
			if known[i].From == key {
				choice, origin = offer(offered, known[i+1:], passes(late, known[i].Order))
				origin = slices.Concat(known[:i+1], origin)
			}
		}
		return choice, origin
	}
}

// passes says what a change of a key may do to the values that have left that with a move.
func passes(change, move rows.Order) rows.Choice {
	switch comparePlaces(change, move) {
	case -1:
		return rows.Take
	case 0:
		return rows.Ambiguous
	}
	return rows.Keep
}

// offer chooses between two values of one key. most is the choice if the offered one is the later.
func offer(offered, known rows.Origin, most rows.Choice) (rows.Choice, rows.Origin) {
	order, sure := compareOrigins(offered, known)
	switch {
	case most == rows.Keep, sure && order <= 0:
		return rows.Keep, nil
	case most == rows.Ambiguous, !sure:
		return rows.Ambiguous, unknowable
	}
	return rows.Take, offered
}

// fillFrom is fill for the row of another change, or of ch itself.
func (c *Changes) fillFrom(ch, other *change, rule rows.Rule) (_ rows.Filled, changed bool, _ error) {
	row, err := c.log.Read(other.row)
	if err != nil {
		return rows.Filled{}, false, err
	}
	return c.fill(ch, other.target.Layout, bytes.Clone(row), rule)
}

// fill gives a change's row the values of another that rule chooses, and reports whether that has changed it.
func (c *Changes) fill(ch *change, otherLayout *rows.Layout, other []byte, rule rows.Rule) (_ rows.Filled, changed bool, _ error) {
	row, err := c.log.Read(ch.row)
	if err != nil {
		return rows.Filled{}, false, err
	}
	filled := ch.target.Layout.Fill(row, otherLayout, other, rule)
	ch.unchanged = filled.Unchanged
	if bytes.Equal(filled.Row, row) {
		return filled, false, nil
	}
	return filled, true, c.setRow(ch, ch.target.Layout, filled.Row)
}

// setRow also finds the row's partition, which may depend on a long value.
func (c *Changes) setRow(ch *change, layout *rows.Layout, row []byte) error {
	partition, err := layout.PartitionOf(row)
	ch.row, ch.target = c.log.Append(row), c.targetOf(layout, partition)
	return err
}
