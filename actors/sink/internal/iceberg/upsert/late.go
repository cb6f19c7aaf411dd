package upsert

import (
	"context"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
)

// corrections are the late changes of a commit, by their keys.
type corrections map[Key][]*change

// correct gives the values of the late changes to the rows that have left those unchanged: the copies
// of moves, the rows of this commit, and those of the table. It adds a change for each of the last.
func (f *filler) correct(ctx context.Context, t *catalog.Table, lastMove *rows.Order) error {
	if len(f.late) == 0 {
		return nil
	}
	by := corrections{}
	for i := range f.late {
		late := &f.late[i]
		err := f.followMove(late)
		if err != nil {
			return err
		}
		by[late.key] = append(by[late.key], late)
	}
	for m, h := range f.moves {
		err := f.correctCopy(m, h, by)
		if err != nil {
			return err
		}
	}
	keys, err := f.keysToCorrect(ctx, t, lastMove)
	if err != nil {
		return err
	}
	for i := range f.list {
		ch := &f.list[i]
		if ch.dropped {
			continue
		}
		delete(keys, ch.key)
		_, err := f.correctRow(ch, by)
		if err != nil {
			return err
		}
	}
	return f.correctTable(ctx, t, keys, by)
}

// correctCopy corrects the row that a move has removed. If its deletion came before any row, a late change is that row.
func (c *Changes) correctCopy(m move, h *halves, by corrections) error {
	asOwn := func(late *change) rows.Choice { return passes(late.order, m.step().Order) }
	for _, late := range by[m.From] {
		if h.old != nil || !h.InOrder || h.Complete {
			break
		}
		switch asOwn(late) {
		case rows.Take:
			h.old = new(*late)
		case rows.Ambiguous:
			h.InOrder = false
		}
	}
	if h.old == nil {
		return nil
	}
	h.old.key = m.From
	_, err := c.applyAll(h.old, by, asOwn)
	return err
}

// correctRow leaves out the changes of its key that are later than ch: a connector has yet to repeat them.
func (c *Changes) correctRow(ch *change, by corrections) (changed bool, _ error) {
	if ch.target == nil {
		return false, nil
	}
	return c.applyAll(ch, by, func(late *change) rows.Choice {
		if !late.dropped || compare(late.order, ch.order) > 0 {
			return rows.Keep
		}
		return rows.Take
	})
}

// applyAll applies the late changes of each key that the values of ch have had. asOwn is for those of its own key.
func (c *Changes) applyAll(ch *change, by corrections, asOwn func(late *change) rows.Choice) (changed bool, _ error) {
	for range c.late { // each can bring values of further keys
		row, err := c.log.Read(ch.row)
		if err != nil {
			return false, err
		}
		again := false
		for _, key := range append(formerKeys(ch.target.Layout.Origins(row)), ch.key) {
			for _, late := range by[key] {
				most := rows.Keep
				if key == ch.key {
					most = asOwn(late)
				}
				applied, err := c.apply(ch, late, most)
				if err != nil {
					return false, err
				}
				again = again || applied
			}
		}
		if !again {
			break
		}
		changed = true
	}
	return changed, nil
}

func (c *Changes) apply(ch, late *change, asOwn rows.Choice) (changed bool, _ error) {
	err := c.widen(ch)
	if err != nil {
		return false, err
	}
	filled, changed, err := c.fillFrom(ch, late, fromLateChange(ch.order, asOwn, late.key, late.order))
	if filled.TookPlaceholder {
		ch.move = late.move
	}
	return changed, err
}

// widen gives a row the latest layout, which has the columns of all late changes, if that holds it.
func (c *Changes) widen(ch *change) error {
	if ch.target.Layout == c.layout {
		return nil
	}
	row, err := c.log.Read(ch.row)
	if err != nil {
		return err
	}
	row, fits := c.layout.Convert(ch.target.Layout, row)
	if !fits {
		return nil
	}
	return c.setRow(ch, c.layout, row)
}

// formerKeys returns the keys that the values of a row have left.
func formerKeys(origins map[int]rows.Origin) (keys []Key) {
	for _, origin := range origins {
		for _, s := range origin {
			if s.IsMove() {
				keys = append(keys, s.From)
			}
		}
	}
	slices.SortFunc(keys, compareKeys)
	return slices.Compact(keys)
}

// keysToCorrect returns those whose rows in the table the late changes may concern.
// Only a change that may precede a move makes it read the origins of the whole table.
func (f *filler) keysToCorrect(ctx context.Context, t *catalog.Table, lastMove *rows.Order) (map[Key]bool, error) {
	keys, moved := map[Key]bool{}, map[Key]bool{}
	for _, late := range f.late {
		if late.dropped {
			keys[late.key] = true
		}
		if lastMove != nil && passes(late.order, *lastMove) != rows.Keep {
			moved[late.key] = true
		}
	}
	if len(moved) == 0 {
		return keys, nil
	}
	return keys, f.view.scanOrigins(ctx, t, func(key Key, origins map[int]rows.Origin) {
		if slices.ContainsFunc(formerKeys(origins), func(former Key) bool { return moved[former] }) {
			keys[key] = true
		}
	})
}

// correctTable is for keys of which this commit has no row and no deletion.
func (f *filler) correctTable(ctx context.Context, t *catalog.Table, keys map[Key]bool, by corrections) error {
	var all []*change
	for key := range keys {
		ch := &change{key: key}
		_, err := f.wantUntruncated(ch)
		if err != nil {
			return err
		}
		all = append(all, ch)
	}
	err := f.read(ctx, t)
	if err != nil {
		return err
	}
	for _, ch := range all {
		changed, err := f.correctRow(ch, by)
		if err != nil {
			return err
		}
		if changed {
			f.list = append(f.list, *ch)
			delete(f.waiting, ch.key)
		}
	}
	return nil
}
