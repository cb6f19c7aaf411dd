package iceberg

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/maintain"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/upsert"
)

// tableWriter writes the files and the snapshots of one table. It is not safe for concurrent use.
type tableWriter struct {
	set         *settings
	writer      writer
	place       string // see settings.place
	tables      *tables
	scratch     spool.Dir
	report      tableReport
	lister      *snapshot.Lister
	keys        *upsert.View
	sources     upsert.Sources
	maintenance *maintenance                // nil if it is off
	confirm     func(context.Context) error // see committer.confirmOwner
	formers     maintain.Search             // see hasFormerFiles
	// unconverted says that the status has an error of convertFormerFiles from between the commits.
	unconverted bool

	stagedIn *catalog.Table
	staged   []string // the locations of files that nothing names yet
}

func (w *tableWriter) target(t *catalog.Table) datafile.Target {
	return datafile.Target{Files: t.Files, Namer: w.writer.namer(t), Scratch: func() (datafile.Scratch, error) { return w.scratch.Create() }}
}

// stage writes the files of a tableBacklog, which no reader sees yet. It returns nil if no record changes the table.
// After an error, and until the channel has committed, the files can go with unstage.
func (w *tableWriter) stage(ctx, running context.Context, b *backlog, p *tableBacklog) (*pending, error) {
	t, err := w.tables.Load(ctx, p.table)
	if errors.Is(err, catalog.ErrNoTable) || err == nil && t.UUID != p.uuid {
		return nil, errors.New("it was dropped, so its uncommitted records go into a new one")
	} else if err != nil {
		return nil, err
	}
	w.checkRollback(t)
	t, err = w.convertFormerFiles(ctx, running, t)
	if err == nil {
		err = checkNotWidened(p.properties, t.Properties)
	}
	if err != nil {
		return nil, err
	}
	w.stagedIn, w.staged = t, nil
	next := &pending{
		Version: pendingVersion, Table: p.table, UUID: p.uuid, Place: w.place, ID: snapshot.NewID(), After: w.writer.lastCommit(t).id,
		Records: p.records, OldestMs: p.oldestMs, backlog: b.number, fresh: true, widened: t.Properties[rows.WidenedProperty],
	}
	contents, err := w.choose(ctx, t, p, next)
	if err != nil {
		return nil, err
	}
	if next.Upsert != nil && next.Upsert.Truncates {
		next.Version = truncatingVersion
	}
	var files []iceberg.DataFile
	for to, extents := range contents {
		f, err := w.writeFile(ctx, t, to, b.log, extents)
		if err != nil {
			return nil, err
		}
		files, w.staged = append(files, f), append(w.staged, f.FilePath())
	}
	if len(w.staged) == 0 && !next.Upsert.Truncates && !w.forgetsMoves(t, next) { // a list of deletions or of moves is a change too
		return nil, nil
	}
	next.Staged, err = snapshot.Stage(ctx, t, w.writer.namer(t), next.ID, files)
	for _, manifest := range next.Staged {
		w.staged = append(w.staged, manifest.Location(t))
	}
	return next, err
}

// checkNotWidened fails if rows that were made for a table's earlier properties may have former field ids.
func checkNotWidened(earlier, current map[string]string) error {
	if earlier[rows.WidenedProperty] == current[rows.WidenedProperty] {
		return nil
	}
	before, _ := rows.ParseWidened(earlier) // one that is damaged differs
	now, err := rows.ParseWidened(current)
	if err == nil && !now.SameColumns(before) {
		err = errors.New("another writer has widened a column, so the uncommitted records are read again")
	}
	return err
}

// forgetsMoves reports whether a commit of upserts removes a file of t. Its copies may be outdated by now.
func (w *tableWriter) forgetsMoves(t *catalog.Table, p *pending) bool {
	removed, _ := w.writer.removed(t) // choose has read it
	return removed.Moves != p.Upsert.Removed.Moves
}

// unstage deletes what the last stage has written. Each retry of a failing commit would leave as much again.
func (w *tableWriter) unstage(ctx context.Context) {
	discard(ctx, w.stagedIn, w.staged)
	w.keepStaged()
}

// keepStaged precedes the channel's commit, from which on the files may count.
func (w *tableWriter) keepStaged() { w.stagedIn, w.staged = nil, nil }

// choose returns the rows of each file to write.
func (w *tableWriter) choose(ctx context.Context, t *catalog.Table, p *tableBacklog, next *pending) (map[*upsert.Target][]spool.Extent, error) {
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
	prepared, contents, err := w.keys.Prepare(ctx, t, removed, w.target(t), p.changes, w.sources)
	next.Upsert = &prepared
	if err == nil {
		w.staged = prepared.Removed.Without(t, removed)
	}
	return contents, err
}

func (w *tableWriter) writeFile(ctx context.Context, t *catalog.Table, to *upsert.Target, log *spool.Log, extents []spool.Extent) (iceberg.DataFile, error) {
	out, err := datafile.NewWriter(w.target(t), to.Layout.Parquet, to.Layout.Spec, to.Layout.PartitionValues([]byte(to.Partition)))
	if err != nil {
		return nil, err
	}
	defer out.Abort()
	for _, extent := range extents {
		data, err := log.Read(extent)
		if err == nil {
			err = out.Write(data)
		}
		if err = errors.Join(err, context.Cause(ctx)); err != nil {
			return nil, err
		}
	}
	return out.Finish(ctx)
}

func (w *tableWriter) checkRollback(t *catalog.Table) {
	if last := w.writer.lastCommit(t); last.rolledBack(t) {
		w.report.Warn(fmt.Sprintf("the table was rolled back to before snapshot %d, and the sink does not write those records again", last.id))
	}
}

// commit makes one attempt to add p to the head of t, together with the channel's checkpoint.
func (w *tableWriter) commit(ctx context.Context, t *catalog.Table, p *pending, own stored) error {
	edit := snapshot.Edit{ID: p.ID, Operation: "append", Staged: p.Staged, MergeManifests: w.maintenance != nil}
	properties := map[string]string{w.writer.checkpointProperty(): own.value}
	var added []iceberg.DataFile
	var obsolete []string
	var err error
	hasWidened := p.widened != t.Properties[rows.WidenedProperty]
	if p.Upsert != nil || !p.fresh || hasWidened {
		if added, err = w.stagedFiles(ctx, t, p); err != nil {
			return err
		}
	}
	if hasWidened {
		converted, changed, err := maintain.Convert(ctx, t, w.target(t), added)
		if err != nil {
			return fmt.Errorf("give the unfinished commit the table's wider columns: %w", err)
		}
		if changed {
			edit.Staged, edit.Add = nil, converted
		}
	}
	if p.Upsert != nil {
		var deletes []iceberg.DataFile
		removed, err := w.writer.removed(t)
		if err == nil {
			deletes, err = w.keys.Deletes(ctx, t, removed, w.target(t), *p.Upsert, added)
		}
		if err != nil {
			return err
		}
		edit.Add, edit.Operation = append(edit.Add, deletes...), operationOf(len(added), len(deletes))
		properties[w.writer.removedProperty()], obsolete = p.Upsert.Removed.String(), removed.Without(t, p.Upsert.Removed)
	}
	next, err := snapshot.Build(ctx, t, w.writer.namer(t), edit, time.Now())
	if err != nil {
		return err
	}
	properties[w.writer.commitProperty()] = lastCommit{p.ID, next.SequenceNumber, own.generationMs()}.String()
	if _, err = w.tables.Commit(ctx, t, catalog.Change{Snapshot: next, Properties: properties}); err != nil {
		return err // the table may have this attempt's files all the same, so they are left to maintenance
	}
	discard(ctx, t, obsolete)
	return nil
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
		err = datafile.CheckExists(ctx, t.Files, files[i])
	}
	if err != nil {
		return nil, fmt.Errorf("read the files of the unfinished commit: %w", err)
	}
	return files, nil
}

// discard deletes files that no snapshot has or can get. Maintenance finds those that stay.
func discard(ctx context.Context, t *catalog.Table, locations []string) {
	for _, location := range locations {
		if t.Files.Delete(ctx, location) != nil {
			return // each further one could wait as long
		}
	}
}
