package upsert

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
	"github.com/sluicehq/sluice/persistence"
)

// Prepared is what any node needs, besides the new data files, to finish a commit. It is part of the sink's state.
type Prepared struct {
	// Removed is the table's after the commit.
	Removed Removed `json:"removed"`
	// Deletions is how many of its latest are those of the commit.
	Deletions int64 `json:"deletions,omitempty"`
	Truncates bool  `json:"truncates,omitempty"`
}

// Prepare chooses the changes that count, and returns their rows. removed is the table's.
func (v *View) Prepare(ctx context.Context, t *catalog.Table, removed Removed, names datafile.Namer, c *Changes) (Prepared, map[*Target][]spool.Extent, error) {
	if err := v.follow(ctx, t, removed); err != nil {
		return Prepared{}, nil, err
	}
	reader := v.index.db.Read()
	defer reader.Close()
	removed.Truncation = later(removed.Truncation, c.truncation)
	err := c.choose(removed.Truncation, func(key Key) (rows.Order, bool, error) {
		e, found, err := v.latest(reader, key)
		return e.order, found, cmp.Or(err, ctx.Err())
	})
	if err == nil {
		err = v.fillUnchanged(ctx, reader, t, c)
	}
	if err != nil {
		return Prepared{}, nil, err
	}
	var deletions []deletion
	chosen, placeholders := map[*Target][]spool.Extent{}, 0
	for _, ch := range c.list {
		switch {
		case ch.dropped:
		case ch.target == nil:
			deletions = append(deletions, deletion{ch.key, ch.order})
		default:
			chosen[ch.target] = append(chosen[ch.target], ch.row)
			if ch.unchanged {
				placeholders++
			}
		}
	}
	if placeholders > 0 {
		v.report.Warn("rows have Debezium's placeholder for an unchanged value, since the table had no earlier row, or a change of the key was split between two commits; snapshot the source table again, and give it REPLICA IDENTITY FULL")
	}
	if len(deletions) > 0 {
		removed, err = removed.with(ctx, t, names, deletions)
	}
	return Prepared{removed, int64(len(deletions)), c.truncation != nil}, chosen, err
}

// fillUnchanged gives the rows with placeholders the values of the rows that they replace.
func (v *View) fillUnchanged(ctx context.Context, reader persistence.TempMapReader, t *catalog.Table, c *Changes) error {
	type source struct {
		*file
		layout *rows.Layout
	}
	wanted := map[source]map[int64][]*change{}
	for i := range c.list {
		ch := &c.list[i]
		if ch.dropped || !ch.unchanged {
			continue
		}
		first, err := c.followMoves(ch)
		if err != nil {
			return err
		}
		e, found, err := v.earlierRow(reader, ch, first)
		if err != nil {
			return err
		}
		if from := (source{v.fileOf(e), ch.target.Layout}); found && ch.unchanged {
			if wanted[from] == nil {
				wanted[from] = map[int64][]*change{}
			}
			wanted[from][e.position] = append(wanted[from][e.position], ch)
		}
	}
	for from, changes := range wanted {
		isWanted := func(position int64) bool { return changes[position] != nil }
		err := datafile.Read(ctx, t.Files, from.DataFile, from.layout.Parquet, isWanted, func(position int64, old []byte) error {
			for _, ch := range changes[position] {
				err := c.fill(ch, from.layout, old)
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
	return nil
}

// earlierRow finds the live row that has the unchanged values of ch. first is what followMoves has returned.
func (v *View) earlierRow(reader persistence.TempMapReader, ch *change, first *move) (e entry, found bool, err error) {
	if first != nil {
		e, found, err = v.rows.get(reader, first.from)
		if err != nil || found && v.fileOf(e) != nil && first.compare(e.order) >= 0 {
			return e, found, err
		}
	}
	// After a move, the key's own row counts only if the event is repeated. One from before is another row.
	e, found, err = v.rows.get(reader, ch.key)
	return e, found && v.fileOf(e) != nil && (ch.move == nil || ch.move.compare(e.order) <= 0), err
}

// Deletes writes the position deletes with which a prepared commit can follow the head of t.
// added are its data files, and removed is the table's.
func (v *View) Deletes(ctx context.Context, t *catalog.Table, removed Removed, to datafile.Target, p Prepared, added []iceberg.DataFile) ([]iceberg.DataFile, error) {
	if err := v.follow(ctx, t, removed); err != nil {
		return nil, err
	}
	replaced, err := v.replacedRows(ctx, t, p, added)
	if err != nil {
		return nil, err
	}
	byPartition := map[string]datafile.Deletes{}
	example := map[string]*file{}
	for location, positions := range replaced {
		f := v.byLocation[location]
		partition := datafile.PartitionKey(f)
		if byPartition[partition] == nil {
			byPartition[partition], example[partition] = datafile.Deletes{}, f
		}
		byPartition[partition][location] = positions
	}
	var written []iceberg.DataFile
	for partition, deletes := range byPartition {
		f := example[partition]
		deleteFile, err := datafile.WriteDeletes(ctx, to, t.Spec(int(f.SpecID())), f.Partition(), deletes)
		if err != nil {
			return nil, err
		}
		written = append(written, deleteFile)
	}
	return written, nil
}

// changedKeys returns those of a prepared commit, in the order of the index.
func changedKeys(ctx context.Context, t *catalog.Table, p Prepared, added []iceberg.DataFile) (keys []Key, _ error) {
	add := func(key Key) error {
		keys = append(keys, key)
		return nil
	}
	for _, f := range added {
		if _, err := scanKeys(ctx, t, f, nil, func(key Key, _ int64, _ rows.Order) error { return add(key) }); err != nil {
			return nil, err
		}
	}
	if lists := p.Removed.Lists; p.Deletions > 0 && len(lists) > 0 {
		if err := lists[len(lists)-1].read(ctx, t, p.Removed.total()-p.Deletions, func(d deletion) error { return add(d.key) }); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(keys, compareKeys)
	return keys, nil
}

func (v *View) replacedRows(ctx context.Context, t *catalog.Table, p Prepared, added []iceberg.DataFile) (datafile.Deletes, error) {
	keys, err := changedKeys(ctx, t, p, added)
	if err != nil {
		return nil, err
	}
	reader := v.index.db.Read()
	defer reader.Close()
	replaced := datafile.Deletes{}
	for _, key := range keys {
		e, found, err := v.rows.get(reader, key)
		if err != nil {
			return nil, err
		}
		if f := v.fileOf(e); found && f != nil {
			replaced.Add(f.FilePath(), e.position)
		}
	}
	if !p.Truncates {
		return replaced, nil
	}
	return replaced, v.rows.each(reader, func(e entry) {
		if f := v.fileOf(e); f != nil && precedes(e.order, p.Removed.Truncation) {
			replaced.Add(f.FilePath(), e.position)
			v.forgotten++
		}
	})
}
