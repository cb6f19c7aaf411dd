package upsert

import (
	"cmp"
	"context"
	"slices"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
)

// Prepared is what any node needs, besides the new data files, to finish a commit. It is part of the sink's state.
type Prepared struct {
	// Removed is the table's after the commit.
	Removed Removed `json:"removed"`
	// Deletions is how many of its latest are those of the commit.
	Deletions int64 `json:"deletions,omitempty"`
	Truncates bool  `json:"truncates,omitempty"`
}

const forgottenDeletions = "a record is older than the deletions that the table remembers, so it may have brought a deleted row back; " +
	"if it was redriven or the topic has grown, compare the table with its source"

// Prepare chooses the changes that count, and returns their rows. removed is the table's.
func (v *View) Prepare(ctx context.Context, t *catalog.Table, removed Removed, to datafile.Target, c *Changes, sources Sources) (Prepared, map[*Target][]spool.Extent, error) {
	if c.layout != nil { // a compaction may have rewritten the rows since the column was dropped
		err := c.layout.CheckOrigins(t.Schema())
		if err != nil {
			return Prepared{}, nil, err
		}
	}
	if err := v.follow(ctx, t, removed); err != nil {
		return Prepared{}, nil, err
	}
	hasMoves, err := v.loadMoves(ctx, t, removed.Moves, c)
	if err != nil {
		return Prepared{}, nil, err
	}
	truncated, err := v.truncate(ctx, t, &removed, c, sources)
	if err != nil {
		return Prepared{}, nil, err
	}
	reader := v.index.db.Read()
	defer reader.Close()
	err = c.choose(&removed, func(key Key) (latest, error) {
		e, found, err := v.latest(reader, key)
		return latest{e.order, found, found && e.file == 0}, cmp.Or(err, ctx.Err())
	})
	if err == nil && !hasMoves && removed.Moves.Name != "" { // a late change may precede one
		hasMoves, err = v.loadMoves(ctx, t, removed.Moves, c)
	}
	if err == nil {
		err = v.fillUnchanged(ctx, reader, t, c, removed.LastMove, truncated)
	}
	if err == nil {
		removed.Lacking, err = v.lackingAfter(reader, removed.Lacking, truncated, c)
	}
	if err != nil {
		return Prepared{}, nil, err
	}
	var deletions []deletion
	chosen := map[*Target][]spool.Extent{}
	for _, ch := range c.list {
		switch {
		case ch.dropped:
		case ch.target == nil:
			deletions = append(deletions, deletion{ch.key, ch.order})
		default:
			chosen[ch.target] = append(chosen[ch.target], ch.row)
			if ch.unchanged && ch.move != nil {
				c.waiting[ch.key] = *ch.move
			}
		}
	}
	if c.oldestMs(addsRow) <= removed.ForgottenMs {
		v.report.Warn(forgottenDeletions)
	}
	if hasMoves {
		removed.Moves, err = v.saveMoves(ctx, to, c)
	}
	if err != nil {
		return Prepared{}, nil, err
	}
	removed.LastMove = highest(removed.LastMove, c.lastMove)
	v.WarnOfPlaceholders(removed)
	if len(deletions) > 0 {
		removed, err = removed.with(ctx, t, to.Namer, deletions, c.oldestMs(anyChange))
	}
	return Prepared{removed, int64(len(deletions)), len(c.truncations) > 0}, chosen, err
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
	if p.Truncates {
		s, err := v.scanSourceTables(ctx, t, &p.Removed)
		if err != nil {
			return nil, err
		}
		replaced = s.truncated
		v.forgotten += s.count
	}
	for _, key := range keys {
		e, found, err := v.rows.get(reader, key)
		if err != nil {
			return nil, err
		}
		if f := v.fileOf(e); found && f != nil {
			replaced.Add(f.FilePath(), e.position)
		}
	}
	return replaced, nil
}
