package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/upsert"
)

// tableWriter writes the files and the snapshots of one table. It is not safe for concurrent use.
type tableWriter struct {
	writer      writer
	tables      *tables
	scratch     spool.Dir
	report      tableReport
	lister      *snapshot.Lister
	keys        *upsert.View
	maintenance *maintenance // nil if it is off
}

func (w *tableWriter) target(t *catalog.Table) datafile.Target {
	return datafile.Target{Files: t.Files, Namer: w.writer.namer(t), Scratch: func() (datafile.Scratch, error) { return w.scratch.Create() }}
}

// stage writes the files of a part, which no reader sees yet. It returns nil if no record changes the table.
func (w *tableWriter) stage(ctx context.Context, b *backlog, p *part) (_ *pending, err error) {
	t, err := w.tables.Load(ctx, p.table)
	if errors.Is(err, catalog.ErrNoTable) || err == nil && t.UUID != p.uuid {
		return nil, errors.New("it was dropped, so its uncommitted records go into a new one")
	} else if err != nil {
		return nil, err
	}
	last := w.writer.lastCommit(t)
	w.checkRollback(t)
	next := &pending{
		Version: pendingVersion, Table: p.table, UUID: p.uuid, ID: snapshot.NewID(), After: last.id,
		Records: p.records, OldestMs: p.oldestMs, backlog: b.number, fresh: true,
	}
	contents, err := w.choose(ctx, t, p, next)
	if err != nil {
		return nil, err
	}
	var files []iceberg.DataFile
	for to, extents := range contents {
		f, err := w.writeFile(ctx, t, to, b.log, extents)
		if err != nil {
			w.discard(ctx, t, locationsOf(files))
			return nil, err
		}
		files = append(files, f)
	}
	if len(files) == 0 {
		if next.Upsert.Deletions == 0 && !next.Upsert.Truncates {
			return nil, nil
		}
		return next, nil
	}
	next.Staged, err = snapshot.Stage(ctx, t, w.writer.namer(t), next.ID, files)
	return next, err
}

// choose returns the rows of each file to write.
func (w *tableWriter) choose(ctx context.Context, t *catalog.Table, p *part, next *pending) (map[*upsert.Target][]spool.Extent, error) {
	if p.changes == nil {
		contents := map[*upsert.Target][]spool.Extent{}
		for to, f := range p.files {
			contents[&to] = f.extents
		}
		return contents, nil
	}
	removed, err := w.writer.removed(t)
	if err != nil {
		return nil, err
	}
	prepared, contents, err := w.keys.Prepare(ctx, t, removed, w.writer.namer(t), p.changes)
	next.Upsert = &prepared
	return contents, err
}

func (w *tableWriter) writeFile(ctx context.Context, t *catalog.Table, to *upsert.Target, log *spool.Log, extents []spool.Extent) (iceberg.DataFile, error) {
	out, err := datafile.NewWriter(w.target(t), to.Layout.Parquet, to.Layout.Spec, to.Layout.PartitionValues([]byte(to.Partition)))
	if err != nil {
		return nil, err
	}
	defer out.Abort()
	for _, extent := range extents {
		rows, err := log.Read(extent)
		if err == nil {
			err = out.Write(rows)
		}
		if err = errors.Join(err, context.Cause(ctx)); err != nil {
			return nil, err
		}
	}
	return out.Finish(ctx)
}

func (w *tableWriter) checkRollback(t *catalog.Table) {
	if last := w.writer.lastCommit(t); last.rolledBack(t) {
		w.report.Warn(fmt.Sprintf("the table was rolled back to before snapshot %d, and the sink does not write those records again; for that, drop the table and read the topic again", last.id))
	}
}

// commit makes one attempt to add p to the head of t, together with the channel's checkpoint.
func (w *tableWriter) commit(ctx context.Context, t *catalog.Table, p *pending, checkpoint string) error {
	edit := snapshot.Edit{ID: p.ID, Operation: "append", Staged: p.Staged, MergeManifests: w.maintenance != nil}
	properties := map[string]string{w.writer.checkpointProperty(): checkpoint}
	var added []iceberg.DataFile
	var obsolete []string
	var err error
	if p.Upsert != nil || !p.fresh {
		if added, err = w.stagedFiles(ctx, t, p); err != nil {
			return err
		}
	}
	if p.Upsert != nil {
		removed, err := w.writer.removed(t)
		if err == nil {
			edit.Add, err = w.keys.Deletes(ctx, t, removed, w.target(t), *p.Upsert, added)
		}
		if err != nil {
			return err
		}
		edit.Operation = operationOf(len(added), len(edit.Add))
		properties[w.writer.removedProperty()], obsolete = p.Upsert.Removed.String(), removed.Obsolete(t, p.Upsert.Removed)
	}
	next, written, err := snapshot.Build(ctx, t, w.writer.namer(t), edit, time.Now())
	if err != nil {
		return err
	}
	properties[w.writer.commitProperty()] = lastCommit{p.ID, next.SequenceNumber}.String()
	// After any other outcome than these two, the table may need all of those files.
	switch _, err = w.tables.Commit(ctx, t, catalog.Change{Snapshot: next, Properties: properties}); {
	case err == nil:
		w.discard(ctx, t, obsolete)
	case errors.Is(err, catalog.ErrConflict):
		w.discard(ctx, t, append(written, locationsOf(edit.Add)...))
	}
	return err
}

func operationOf(dataFiles, deleteFiles int) string {
	switch {
	case deleteFiles == 0:
		return "append"
	case dataFiles == 0:
		return "delete"
	}
	return "overwrite"
}

// stagedFiles returns the data files of p. If they have waited, another engine may have removed
// them as orphans, and a snapshot with them would fail every query.
func (w *tableWriter) stagedFiles(ctx context.Context, t *catalog.Table, p *pending) ([]iceberg.DataFile, error) {
	files, err := snapshot.StagedFiles(ctx, t, p.Staged)
	for i := 0; err == nil && !p.fresh && i < len(files); i++ {
		err = readLastByte(ctx, t, files[i])
	}
	if err != nil {
		return nil, fmt.Errorf("read the files of the unfinished commit: %w", err)
	}
	return files, nil
}

func readLastByte(ctx context.Context, t *catalog.Table, f iceberg.DataFile) error {
	file, err := t.Files.Open(ctx, f.FilePath(), f.FileSizeBytes())
	if err != nil {
		return err
	}
	_, err = io.ReadFull(io.NewSectionReader(file, f.FileSizeBytes()-1, 1), make([]byte, 1))
	return errors.Join(err, file.Close())
}

// discard deletes files that no snapshot has or can get. Maintenance finds those that stay.
func (w *tableWriter) discard(ctx context.Context, t *catalog.Table, locations []string) {
	for _, location := range locations {
		if t.Files.Delete(ctx, location) != nil {
			return // each further one could wait as long
		}
	}
}

func locationsOf(files []iceberg.DataFile) (locations []string) {
	for _, f := range files {
		locations = append(locations, f.FilePath())
	}
	return locations
}
