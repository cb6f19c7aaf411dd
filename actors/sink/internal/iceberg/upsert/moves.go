package upsert

import (
	"cmp"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
)

// move is an update that changes a key. Debezium sends it as a deletion and a creation, which have
// one place in the database's log. They can be in different partitions, and so come in any order.
type move struct {
	From           Key   `json:"from"`
	To             Key   `json:"to"`
	SourceMs       int64 `json:"sourceMs"`
	SourcePosition int64 `json:"sourcePosition"`
}

// moveOf returns the move that a row with this key is half of, or nil.
func moveOf(row *rows.Row, key Key) *move {
	if row.OtherKey == nil {
		return nil
	}
	m := &move{KeyOf(row.OtherKey), key, row.Order.SourceMs, row.Order.SourcePosition}
	if row.Op == rows.Delete {
		m.From, m.To = m.To, m.From
	}
	return m
}

// compare orders m and a change of one of its keys by the database's log. An earlier position
// counts before the time, since the rows of a snapshot have the time at which they were read.
func (m *move) compare(o rows.Order) int {
	if m.SourcePosition > o.SourcePosition {
		return 1
	}
	return cmp.Or(cmp.Compare(m.SourceMs, o.SourceMs), cmp.Compare(m.SourcePosition, o.SourcePosition))
}

// halves is what has come of a move, in this commit or an earlier one.
type halves struct {
	Created  bool `json:"created,omitempty"`
	Complete bool `json:"complete,omitempty"` // the creation has no placeholders
	Deleted  bool `json:"deleted,omitempty"`
	// InOrder says that the deletion came before all later changes of its key, so none has replaced its row.
	InOrder bool `json:"inOrder,omitempty"`
	// old is the row that the deletion has removed; nil if there was none, or nothing needs it.
	// It has no target until it is read from the table.
	old *change
}

func (c *Changes) halvesOf(m move) *halves {
	if c.moves[m] == nil {
		c.moves[m] = new(halves)
	}
	return c.moves[m]
}

// noteMove takes a change that has inherited nothing yet, and the one before it in this commit, or nil.
// The first deletion counts, since a connector that restarts repeats its events.
func (c *Changes) noteMove(ch, before *change, known latest) {
	if ch.move == nil {
		return
	}
	h := c.halvesOf(*ch.move)
	switch {
	case ch.target != nil:
		h.Created, h.Complete = true, !ch.unchanged
	case !h.Deleted:
		isNext := !known.found || known.order.SourceMs != 0 && comparePlaces(known.order, ch.order) < 0
		h.Deleted, h.InOrder = true, isNext && !ch.dropped
		c.removals = append(c.removals, *ch.move)
		if before == nil {
			before = &change{key: ch.key, unchanged: true}
		} else if before.target == nil || ch.move.compare(before.order) < 0 {
			return
		}
		if !ch.dropped {
			h.old = before
		}
	}
}

// followMove gives ch the values that its row had under earlier keys. If placeholders are left,
// ch.move is then the move whose deletion has yet to bring their values, or nil if none will.
func (c *Changes) followMove(ch *change) error {
	if !ch.unchanged || ch.move == nil || !c.halvesOf(*ch.move).Deleted {
		return nil
	}
	m, h := ch.move, c.moves[*ch.move]
	ch.move = nil // first, since moves at one place in the log can form a ring
	old := h.old
	if old == nil && h.InOrder {
		_, _, err := c.fillFrom(ch, ch, withoutOldRow(m))
		return err
	}
	if old == nil {
		return nil
	}
	err := c.followMove(old)
	if err != nil {
		return err
	}
	if old.unchanged {
		ch.move = old.move
	}
	_, _, err = c.fillFrom(ch, old, fromOldKey(m, old.order))
	return err
}
