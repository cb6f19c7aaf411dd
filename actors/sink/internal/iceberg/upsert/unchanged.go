package upsert

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/persistence"
)

// filler replaces Debezium's placeholders in one commit, after Changes.choose.
type filler struct {
	*Changes
	view   *View
	reader persistence.TempMapReader
	// truncated are the rows of the table that this commit's truncations remove.
	truncated datafile.Deletes
	// wanted has the changes that take values from the rows of the table, by position.
	wanted map[source]map[int64][]rowRequest
}

// rowRequest is a change, and the order of the table's row from which it takes values.
type rowRequest struct {
	ch    *change
	order rows.Order
}

type source struct {
	*file
	layout *rows.Layout
}

// fillUnchanged gives the rows with placeholders their earlier values. It adds a change for each
// row of the table whose values this commit brings.
func (v *View) fillUnchanged(ctx context.Context, reader persistence.TempMapReader, t *catalog.Table, c *Changes, lastMove *rows.Order, truncated datafile.Deletes) error {
	f := filler{c, v, reader, truncated, map[source]map[int64][]rowRequest{}}
	staying, err := f.wantReplacedRows()
	if err == nil {
		err = f.wantRemovedRows()
	}
	if err != nil {
		return err
	}
	waiting, err := f.wantWaitingRows()
	if err == nil {
		err = f.read(ctx, t)
	}
	if err != nil {
		return err
	}
	// The removed rows go first, so that none depends on another, which may be forgotten before it.
	var all []*change
	for _, h := range c.moves {
		if h.old != nil {
			all = append(all, h.old)
		}
	}
	for _, ch := range append(append(all, staying...), waiting...) {
		err := c.followMove(ch)
		if err != nil {
			return err
		}
	}
	for _, ch := range waiting {
		c.list = append(c.list, *ch)
	}
	return f.correct(ctx, t, lastMove)
}

// want asks for the table's row of the key of ch, unless that is another row: one from before the
// move that has brought ch to its key, or one that isOwn refuses.
//
// A row from after that move shows that the connector repeats its events.
func (f *filler) want(ch *change, isOwn func(rows.Order) bool) (found bool, _ error) {
	e, found, err := f.view.rows.get(f.reader, ch.key)
	from := source{f.view.fileOf(e), f.layout}
	if err != nil || !found || from.file == nil || ch.move != nil && ch.move.compare(e.order) > 0 || !isOwn(e.order) {
		return false, err
	}
	awaited, waits := f.waiting[ch.key]
	isOwnWait := ch.move == nil || ch.move.compare(awaited.step().Order) <= 0
	if waits && isOwnWait && awaited.compare(e.order) <= 0 { // or else the table was rolled back
		ch.move = &awaited
	}
	if ch.target == nil {
		ch.order = e.order
	} else {
		from.layout = ch.target.Layout
	}
	if f.wanted[from] == nil {
		f.wanted[from] = map[int64][]rowRequest{}
	}
	f.wanted[from][e.position] = append(f.wanted[from][e.position], rowRequest{ch, e.order})
	return true, nil
}

// wantUntruncated is want for a row that would be written again, which must not outlast its truncation.
func (f *filler) wantUntruncated(ch *change) (found bool, _ error) {
	e, _, err := f.view.rows.get(f.reader, ch.key)
	if file := f.view.fileOf(e); err != nil || file != nil && f.truncated.Has(file.FilePath(), e.position) {
		return false, err
	}
	return f.want(ch, func(rows.Order) bool { return true })
}

// wantReplacedRows returns the changes that count and have placeholders.
func (f *filler) wantReplacedRows() (staying []*change, _ error) {
	for i := range f.list {
		ch := &f.list[i]
		if ch.dropped || !ch.unchanged {
			continue
		}
		_, err := f.want(ch, func(rows.Order) bool { return true })
		if err != nil {
			return nil, err
		}
		staying = append(staying, ch)
	}
	return staying, nil
}

// wantRemovedRows is for the deletions of moves.
func (f *filler) wantRemovedRows() error {
	for _, h := range f.moves {
		if h.Complete {
			h.old = nil
		}
	}
	for _, m := range f.removals {
		h := f.moves[m]
		if h.old == nil || !h.old.unchanged {
			continue
		}
		// A repeated change also takes from a later row, whose origins then show that its values are gone.
		found, err := f.want(h.old, func(o rows.Order) bool { return h.old.target != nil || m.compare(o) >= 0 })
		if err != nil {
			return err
		}
		if !found && h.old.target == nil {
			h.old = nil
		}
	}
	return nil
}

// wantWaitingRows returns a change for each row that this commit leaves alone, and whose wait it ends.
// It leaves in f.waiting only the rows that stay as they are.
func (f *filler) wantWaitingRows() (ended []*change, _ error) {
	for i := range f.list {
		if !f.list[i].dropped {
			delete(f.waiting, f.list[i].key)
		}
	}
	for key, m := range f.waiting {
		if !f.halvesOf(m).Deleted {
			continue
		}
		ch := &change{key: key, move: &m}
		found, err := f.wantUntruncated(ch)
		if err != nil {
			return nil, err
		}
		if found {
			ended = append(ended, ch)
		}
		delete(f.waiting, key)
	}
	return ended, nil
}

func (f *filler) read(ctx context.Context, t *catalog.Table) error {
	for from, changes := range f.wanted {
		isWanted := func(position int64) bool { return changes[position] != nil }
		err := datafile.Read(ctx, t.Files, from.DataFile, from.layout.Parquet, isWanted, func(position int64, old []byte) error {
			for _, w := range changes[position] {
				var err error
				if w.ch.target == nil {
					w.ch.unchanged = from.layout.HasPlaceholder(old)
					err = f.setRow(w.ch, from.layout, old)
				} else {
					_, _, err = f.fill(w.ch, from.layout, old, fromEarlierRow(w.order))
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("read unchanged values from %s: %w", from.FilePath(), err)
		}
	}
	clear(f.wanted)
	return nil
}

// What the operator is told of rows with placeholders.
const (
	lastingPlaceholders = "rows have Debezium's placeholder for an unchanged value, since the table had no earlier row that surely has it; " + placeholderAdvice
	// untrackedPlaceholders is for those whose repair the sink would not notice.
	untrackedPlaceholders = "rows have got Debezium's placeholder for an unchanged value, since the table had no earlier row that surely has it; " + placeholderAdvice
	waitingPlaceholders   = "rows whose key has changed have Debezium's placeholder for an unchanged value until the deletion of the old key is read; if this lasts while the sink has no lag, " + placeholderAdvice
	placeholderAdvice     = "snapshot the source table again, and give it REPLICA IDENTITY FULL"
)

// maxLacking bounds Removed.Lacking, which every metadata file repeats.
const maxLacking = 100

// lackingAfter returns Removed.Lacking as of the end of a commit, and warns if that adds such rows.
func (v *View) lackingAfter(reader persistence.TempMapReader, before []Key, truncated datafile.Deletes, c *Changes) ([]Key, error) {
	var keys []Key
	for _, key := range before {
		e, found, err := v.rows.get(reader, key)
		if err != nil {
			return nil, err
		}
		if f := v.fileOf(e); found && f != nil && !truncated.Has(f.FilePath(), e.position) {
			keys = append(keys, key)
		}
	}
	var added []Key
	for _, ch := range c.list {
		if ch.dropped {
			continue
		}
		if len(keys) > 0 {
			keys = slices.DeleteFunc(keys, func(key Key) bool { return key == ch.key })
		}
		if ch.target != nil && ch.unchanged && ch.move == nil {
			added = append(added, ch.key)
		}
	}
	room := max(maxLacking-len(keys), 0)
	switch {
	case len(added) > room:
		v.report.Warn(untrackedPlaceholders)
	case len(added) > 0:
		v.report.Warn(lastingPlaceholders)
	}
	return append(keys, added[:min(len(added), room)]...), nil
}

// WarnOfPlaceholders warns as long as a table has rows with placeholders. removed is the table's.
func (v *View) WarnOfPlaceholders(removed Removed) {
	waits := removed.Moves.Waiting > 0
	if !waits {
		v.report.WarnWhile(false, waitingPlaceholders)
	}
	v.report.WarnWhile(len(removed.Lacking) > 0, lastingPlaceholders)
	if waits {
		v.report.WarnWhile(true, waitingPlaceholders)
	}
}
