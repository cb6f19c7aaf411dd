package iceberg

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/maintain"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
)

const (
	// rewriteMemoryBytes is about what a rewrite holds: a row group that it writes, and what it has read of a file.
	rewriteMemoryBytes = 48 << 20
	// progressLogInterval is how often the log has the progress of a rewrite.
	progressLogInterval = 30 * time.Second
	// discardTime bounds the deletion of a cancelled rewrite's outputs. Maintenance finds those that stay.
	discardTime = time.Second
	// spareIDs is the least number of field ids that a rewrite leaves to an engine which has taken its own.
	spareIDs = 16
)

// widening is one rewrite of a table for wider columns. It has no state on disk: until its one
// commit the table is as it was, so the record that has caused it causes it again after a restart.
type widening struct {
	*tableWriter
	// job has no changes if files with former field ids are only to get the current ones.
	job     table.Widening
	widener maintain.Widener
	// onProgress may be nil.
	onProgress func(done, total int64)

	table   *catalog.Table // the newest version seen
	columns string         // see table.Progress
	logged  time.Time

	// New field ids follow lastID. It stays, so that the outputs do, until another engine has passed it.
	lastID, spare int
}

// wideningOf is for a column that has widened before, so the table remembers its field.
func wideningOf(path []string, to widen.Type) *table.Widening {
	return &table.Widening{Changes: []widen.Change{{Path: path, To: to}}}
}

// errNotOwner marks a failure of tableWriter.confirm.
var errNotOwner = errors.New("confirm that this node still has the sink")

// widen rewrites a table for job, and retries until that is done, ctx ends, or the error is a
// maintain.Refusal or a catalog.ErrConflict. The latter says that job no longer fits the table.
// The table must have all that the sink has staged, unless that is converted later.
func (w *tableWriter) widen(ctx context.Context, job *table.Widening, onProgress func(done, total int64)) (private.Merged, error) {
	r := &widening{tableWriter: w, job: *job, onProgress: onProgress}
	r.job.Changes = slices.Clone(job.Changes)
	memory := w.set.rows.Schemas.Pool().Lease()
	memory.Resize(rewriteMemoryBytes)
	defer memory.Release()
	defer w.report.Progress("")

	began := time.Now()
	err := r.run(ctx)
	if err != nil && r.table != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTime)
		defer cancel()
		r.widener.Discard(ctx, r.table)
	}
	if err != nil {
		return private.Merged{}, err
	}
	files, values := r.widener.Rewritten()
	w.report.log.Info("rewrote a table for wider columns", "table", w.report.table, "columns", r.columns, "files", files, "took", time.Since(began))
	return private.Merged{Files: files, Values: values}, nil
}

func (r *widening) run(ctx context.Context) error {
	failures := 0
	defer func() {
		if failures > 0 {
			r.report.resumed(r.report.table)
		}
	}()
	for conflicts := 0; ; {
		err := r.attempt(ctx)
		inexact, isInexact := errors.AsType[*widen.InexactError](err)
		_, refused := errors.AsType[maintain.Refusal](err)
		switch {
		case err == nil, refused, ctx.Err() != nil, errors.Is(err, errNotOwner):
			return err
		case errors.Is(err, catalog.ErrNoTable), errors.Is(err, rows.ErrNoColumn):
			return fmt.Errorf("%w: %w", catalog.ErrConflict, err)
		case isInexact:
			if !r.job.Widen(inexact) { // which may be of a column that has widened earlier
				return maintain.Refuse(fmt.Errorf("%w; write the topic to a new table", inexact))
			}
			continue
		case errors.Is(err, catalog.ErrConflict):
			err = conflictRetry.Wait(ctx, conflicts)
			conflicts++
		default:
			r.report.failed(inTable(r.report.table, fmt.Errorf("rewrite it for wider columns: %w", err)))
			r.report.log.Warn("table rewrite failed", "table", r.report.table, "err", err, "retry", commitRetry.Delay(failures))
			err = commitRetry.Wait(ctx, failures)
			failures++
		}
		if err != nil {
			return err
		}
	}
}

func (r *widening) attempt(ctx context.Context) error {
	t, err := r.tables.Load(ctx, r.report.table)
	if err != nil {
		return err
	}
	if r.table == nil {
		r.lastID = t.LastColumnID
		r.widener = maintain.Widener{
			Catalog: r.tables, Target: r.target(t), Lister: r.lister, MaxBytes: r.set.maxRewriteBytes,
			Confirm: r.confirmOwner, Report: r.show,
		}
	} else if t.UUID != r.table.UUID {
		return catalog.ErrNoTable
	}
	r.table = t
	if r.widener.Committed(t) {
		return nil
	}
	if t.LastColumnID > r.lastID {
		r.spare = max(spareIDs, 4*r.spare)
		r.lastID = t.LastColumnID + r.spare
	}
	goal, err := r.goal(t)
	if err != nil {
		return err
	}
	r.show(table.Progress{})
	return r.widener.Attempt(ctx, t, goal)
}

func (r *widening) confirmOwner(ctx context.Context) error {
	if err := r.confirm(ctx); err != nil {
		return fmt.Errorf("%w: %w", errNotOwner, err)
	}
	return nil
}

func (r *widening) goal(t *catalog.Table) (maintain.Goal, error) {
	widened, err := rows.ParseWidened(t.Properties)
	if err != nil || len(r.job.Changes) == 0 {
		r.columns = "files from before a column has widened are back in it"
		return maintain.Goal{Schema: t.Schema(), Widened: widened}, err
	}
	maker, err := makerOf(t, r.set, r.lastID)
	if err != nil {
		return maintain.Goal{}, err
	}
	defer maker.Close()
	wider, err := maker.Widen(&r.job, widened)
	if err != nil && !errors.Is(err, rows.ErrNoColumn) {
		err = maintain.Refuse(err)
	}
	r.columns = wider.Columns
	return maintain.Goal{
		Schema: wider.Schema, Widened: wider.Widened, Sources: wider.Sources,
		Properties: map[string]string{rows.MappingProperty: wider.Mapping},
	}, err
}

func (r *widening) show(p table.Progress) {
	p.Columns = r.columns
	r.report.showProgress(p.String())
	if p.Files > 0 && time.Since(r.logged) >= progressLogInterval {
		r.logged = time.Now()
		r.report.log.Info("the table "+p.String(), "table", r.report.table)
	}
	if r.onProgress != nil {
		r.onProgress(p.BytesDone, p.Bytes)
	}
}

// hasFormerFiles reports whether t has files from before one of its columns has widened, in which
// that column reads null. A rollback brings them back, and another engine may commit them late.
func (w *tableWriter) hasFormerFiles(ctx context.Context, t *catalog.Table) (bool, error) {
	widened, err := rows.ParseWidened(t.Properties)
	retired := widened.Retired(t.Schema())
	if err != nil || len(retired) == 0 {
		return false, err
	}
	data, _, err := w.lister.Live(ctx, t)
	if err != nil {
		return false, err
	}
	if last := (lastCommit{id: widened.Snapshot, sequenceNumber: widened.SequenceNumber}); !last.rolledBack(t) {
		names := w.writer.namer(t)
		data = slices.DeleteFunc(data, func(f iceberg.DataFile) bool {
			created, own := names.Time(f.FilePath())
			return snapshot.SequenceNumber(f) <= widened.SequenceNumber || own && created.UnixMilli() > widened.TimestampMs
		})
	}
	w.formers.Lenient = true
	found, err := w.formers.Find(ctx, t, data, retired, nil)
	return len(found) > 0, err
}

// convertFormerFiles rewrites those of hasFormerFiles, unless running ends, and returns the table after that.
func (w *tableWriter) convertFormerFiles(ctx, running context.Context, t *catalog.Table) (*catalog.Table, error) {
	has, err := w.hasFormerFiles(ctx, t)
	if err != nil || !has {
		return t, err
	}
	if _, err := w.widen(running, new(table.Widening), nil); err != nil {
		return t, fmt.Errorf("a column reads null in files from before it has widened, which a rollback or another engine has added: %w", err)
	}
	return w.tables.get(ctx, t.Name)
}
