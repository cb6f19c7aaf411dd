package upsert

import (
	"bytes"
	"cmp"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
)

// A value that a row has from another change keeps that change's order as its origin, so that
// a late change can tell whether it is the later one. These are the rules for that.

// place is the origin of the values that m brings to its new key. They follow all that the key's
// former rows had, and precede those that the creation itself sets.
func (m *move) place() rows.Order {
	return rows.Order{Partition: -1, TimestampMs: -1, SourceMs: m.SourceMs, SourcePosition: m.SourcePosition}
}

// originOf returns nil for a placeholder that says nothing about its value.
func originOf(c rows.Cell, row *rows.Order) *rows.Order {
	if c.Origin != nil || c.Placeholder {
		return c.Origin
	}
	return row
}

// fromEarlierRow fills placeholders from the row that a change replaces.
func fromEarlierRow(earlier rows.Order) rows.Rule {
	return func(own, other rows.Cell) (bool, *rows.Order) {
		origin := originOf(other, &earlier)
		return own.Placeholder && (own.Origin == nil || origin != nil && compare(*origin, *own.Origin) >= 0), origin
	}
}

// fromOldKey fills placeholders from the row that a move has removed.
func fromOldKey(own, _ rows.Cell) (bool, *rows.Order) { return own.Placeholder, own.Origin }

// fromLateChange gives a row the values of a late change that no later one has set.
func fromLateChange(row, late rows.Order) rows.Rule {
	return func(own, other rows.Cell) (bool, *rows.Order) {
		known, origin := originOf(own, &row), originOf(other, &late)
		return origin != nil && (known == nil || compare(*origin, *known) > 0), origin
	}
}

// throughMove gives a row the values of its old key that no change has set since the move at place.
func throughMove(row, place rows.Order) rows.Rule {
	return func(own, _ rows.Cell) (bool, *rows.Order) {
		known := originOf(own, &row)
		return known == nil || compare(place, *known) >= 0, &place
	}
}

// comparePlaces orders changes by the database's log alone.
func comparePlaces(a, b rows.Order) int {
	return cmp.Or(cmp.Compare(a.SourceMs, b.SourceMs), cmp.Compare(a.SourcePosition, b.SourcePosition))
}

// fillFrom is fill for the row of another change. It also reports whether the row of ch has changed.
func (c *Changes) fillFrom(ch, other *change, rule rows.Rule) (_ rows.Filled, changed bool, _ error) {
	row, err := c.log.Read(other.row)
	if err != nil {
		return rows.Filled{}, false, err
	}
	return c.fill(ch, other.target.Layout, bytes.Clone(row), rule)
}

// fill gives a change's row the values of another that rule chooses.
func (c *Changes) fill(ch *change, otherLayout *rows.Layout, other []byte, rule rows.Rule) (_ rows.Filled, changed bool, _ error) {
	row, err := c.log.Read(ch.row)
	if err != nil {
		return rows.Filled{}, false, err
	}
	filled := ch.target.Layout.Fill(row, otherLayout, other, rule)
	changed = !bytes.Equal(filled.Row, row)
	if changed {
		ch.row = c.log.Append(filled.Row)
	}
	ch.unchanged, c.outdated = filled.Unchanged, c.outdated || filled.Unfit
	return filled, changed, nil
}
