package upsert

import (
	"context"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
)

// correction has values for a later row of its key: those of a late change, or of a corrected row that has moved there.
type correction struct {
	change
	moved bool // its order is the place of that move
}

// correct gives the values of the late changes to the rows that have left those unchanged.
// It follows fillUnchanged, and adds a change for each row of the table that it corrects.
func (f *filler) correct(ctx context.Context, t *catalog.Table, truncation *rows.Order) error {
	if len(f.late) == 0 {
		return nil
	}
	departures := f.departures()
	byKey := map[Key][]correction{}
	hadPlaceholders := f.layout.HasOrigins() || f.untracked != nil
	for _, late := range f.late {
		f.outdated = f.outdated || late.dropped && precedes(late.order, f.untracked)
		err := f.followMove(&late)
		if err != nil {
			return err
		}
		last, err := f.passMoves(correction{change: late}, departures)
		if err != nil {
			return err
		}
		if last != nil && hadPlaceholders && (last.moved || late.dropped) {
			byKey[last.key] = append(byKey[last.key], *last)
		}
	}
	for i := range f.list {
		ch := &f.list[i]
		if ch.dropped {
			continue
		}
		_, err := f.correctRow(ch, byKey[ch.key])
		if err != nil {
			return err
		}
		delete(byKey, ch.key)
	}
	return f.correctTable(ctx, t, byKey, truncation)
}

// departures returns the moves whose deletion has come, by their old key and the earliest first.
func (c *Changes) departures() map[Key][]move {
	byKey := map[Key][]move{}
	for m, h := range c.moves {
		if h.Deleted {
			byKey[m.From] = append(byKey[m.From], m)
		}
	}
	for _, moves := range byKey {
		slices.SortFunc(moves, func(a, b move) int { return comparePlaces(a.place(), b.place()) })
	}
	return byKey
}

// passMoves corrects the copies of a row that its later moves have kept.
// It returns the correction for the row's last key, or nil if there is nothing left to correct.
func (c *Changes) passMoves(next correction, departures map[Key][]move) (*correction, error) {
	for {
		at := slices.IndexFunc(departures[next.key], func(m move) bool { return comparePlaces(m.place(), next.order) >= 0 })
		if at < 0 {
			return &next, nil
		}
		m := departures[next.key][at]
		h := c.moves[m]
		if h.Complete || h.old == nil && !h.InOrder { // nothing needs the row, or it is lost and the placeholders say so
			return nil, nil
		}
		if comparePlaces(m.place(), next.order) == 0 { // nothing says which came first
			c.outdated = true
			return nil, nil
		}
		changed, err := c.correctCopy(h, next)
		if err != nil || !changed {
			return nil, err
		}
		next = correction{*h.old, true}
		next.key, next.order = m.To, m.place()
	}
}

// correctCopy corrects the row that a move has removed. If the deletion found none, by is that row.
func (c *Changes) correctCopy(h *halves, by correction) (changed bool, _ error) {
	old := by.change
	if h.old != nil {
		old = *h.old
	}
	row, err := c.log.Read(old.row)
	if err != nil {
		return false, err
	}
	row, fits := c.layout.Convert(old.target.Layout, row) // which has the columns of by, and can keep origins
	if !fits {
		c.outdated = true
		return false, nil
	}
	old.row, old.target = c.log.Append(row), c.targetOf(c.layout, nil)
	if h.old == nil && by.moved { // its origins are from the key before
		_, _, err = c.fillFrom(&old, &old, func(_, _ rows.Cell) (bool, *rows.Order) { return true, &by.order })
	} else {
		changed, err = c.apply(&old, by)
	}
	if !c.layout.HasOrigins() { // then one order stands for all values, which is exact only without placeholders
		old.order, c.outdated = *later(&old.order, &by.order), c.outdated || c.untracked != nil
	}
	changed, h.old = changed || h.old == nil, &old
	return changed, err
}

func (c *Changes) apply(ch *change, by correction) (changed bool, _ error) {
	rule := fromLateChange(ch.order, by.order)
	if by.moved {
		rule = throughMove(ch.order, by.order)
	}
	filled, changed, err := c.fillFrom(ch, &by.change, rule)
	if filled.TookPlaceholder && ch.move != by.move {
		ch.move, changed = by.move, true
	}
	return changed, err
}

// correctRow leaves out the corrections that are later than ch: its key has yet to get their row.
func (c *Changes) correctRow(ch *change, corrections []correction) (changed bool, _ error) {
	for _, by := range corrections {
		if ch.target == nil || compare(by.order, ch.order) > 0 {
			continue
		}
		applied, err := c.apply(ch, by)
		if err != nil {
			return false, err
		}
		changed = changed || applied
	}
	return changed, nil
}

// correctTable is for the keys of which this commit has no row and no deletion.
func (f *filler) correctTable(ctx context.Context, t *catalog.Table, byKey map[Key][]correction, truncation *rows.Order) error {
	var all, corrected []*change
	for key := range byKey {
		ch := &change{key: key}
		_, err := f.want(ch, func(o rows.Order) bool { return !precedes(o, truncation) })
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
		changed, err := f.correctRow(ch, byKey[ch.key])
		if err != nil {
			return err
		}
		if changed {
			corrected = append(corrected, ch)
			delete(f.waiting, ch.key)
		}
	}
	return f.addRepaired(corrected)
}
