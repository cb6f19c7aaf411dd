package maintain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strconv"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/period"
)

const targetBytesProperty = "write.target-file-size-bytes"

// Rewriter compacts one table: it merges small files, and rewrites those with many deleted rows.
// No rewrite changes what a query returns. It is not safe for concurrent use.
type Rewriter struct {
	Catalog catalog.Catalog
	Target  datafile.Target  // whose Files are replaced by those of the table
	Lister  *snapshot.Lister // may be nil
	Log     *slog.Logger     // may be nil

	// Of the table and schema of the last step.
	uuid     string
	schemaID int
	schema   *parquet.Schema // nil if it is not supported
	skipped  map[string]bool // live files that cannot be rewritten with it
	warned   map[string]bool // by the message

	references map[string][]reference // of live position delete files
}

// Step commits at most one rewrite, and returns the newest version of the table that it has seen, also with
// an error. more says that another step may find work at once. After an error the table should be loaded again.
func (r *Rewriter) Step(ctx context.Context, t *catalog.Table, now time.Time) (_ *catalog.Table, more bool, err error) {
	r.use(t)
	if r.schema == nil {
		return t, false, nil
	}
	w, more, err := r.choose(ctx, t, now)
	if w != nil {
		t, more, err = r.run(ctx, t, w)
	}
	if err != nil {
		return t, false, fmt.Errorf("compact the table %s: %w", t.Name, err)
	}
	return t, more, nil
}

func (r *Rewriter) use(t *catalog.Table) {
	if r.references == nil {
		r.references = map[string][]reference{}
		r.Lister = cmp.Or(r.Lister, &snapshot.Lister{})
		r.Log = cmp.Or(r.Log, slog.New(slog.DiscardHandler))
	} else if r.uuid == t.UUID && r.schemaID == t.CurrentSchemaID {
		return
	}
	r.uuid, r.schemaID = t.UUID, t.CurrentSchemaID
	r.skipped, r.warned = map[string]bool{}, map[string]bool{}
	var err error
	if r.schema, err = datafile.SchemaOf(t.Schema()); err != nil {
		r.warnOnce(t, "not compacting a table with this schema; use another engine", "error", err)
	}
}

func (r *Rewriter) choose(ctx context.Context, t *catalog.Table, now time.Time) (_ *rewrite, more bool, err error) {
	data, deletes, err := r.Lister.Live(ctx, t)
	if err != nil {
		return nil, false, err
	}
	r.forget(data, deletes)
	if known, more, err := r.readReferences(ctx, t, deletes); !known {
		return nil, more, err
	}
	for _, p := range r.partitions(t, data, deletes, func(f iceberg.DataFile) bool { return r.mayRewrite(t, f) }) {
		if w := chooseRewrite(p, targetBytes(t), now); w != nil {
			return w, true, nil
		}
	}
	return nil, false, nil
}

func targetBytes(t *catalog.Table) int64 {
	if bytes, err := strconv.ParseInt(t.Properties[targetBytesProperty], 10, 64); err == nil && bytes > 0 {
		return min(bytes, maxTargetBytes)
	}
	return maxTargetBytes
}

// skip remembers files if err says that trying them again is of no use, and reports whether it does.
func (r *Rewriter) skip(t *catalog.Table, err error, files ...iceberg.DataFile) bool {
	switch {
	case errors.Is(err, datafile.ErrDamaged):
		r.warnOnce(t, "not compacting damaged files; queries may fail on them too", "error", err)
	case errors.Is(err, datafile.ErrUnsupported):
		r.warnOnce(t, "not compacting files that sluice cannot rewrite; use another engine", "error", err)
	default:
		return false
	}
	for _, f := range files {
		r.skipped[f.FilePath()] = true
	}
	return true
}

func (r *Rewriter) warnOnce(t *catalog.Table, message string, args ...any) {
	if !r.warned[message] {
		r.warned[message] = true
		r.Log.With("table", t.Name).Warn(message, args...)
	}
}

const maxRewriteAttempts = 4

// errSuperseded says that another writer has made a rewrite invalid.
var errSuperseded = errors.New("another writer has changed the rewritten files")

// run writes and commits a rewrite. Losing to another writer is no error.
func (r *Rewriter) run(ctx context.Context, t *catalog.Table, w *rewrite) (_ *catalog.Table, more bool, err error) {
	c := replacement{Rewriter: r, table: t, rewrite: w, started: time.Now().Round(0)} // the wall clock also counts a suspended machine
	out := newOutput(r.Target, t, w)
	file, err := out.write(ctx, w, r.schema)
	if file != nil {
		c.outputs = []iceberg.DataFile{file}
	}
	if err == nil {
		err = c.commit(ctx)
	}
	if err == nil {
		return c.table, true, nil
	}
	if !c.unknown && file != nil {
		_ = t.Files.Delete(ctx, file.FilePath()) // or else the Cleaner does
	}
	causes := w.inputs()
	if out.reading != nil {
		causes = []iceberg.DataFile{out.reading}
	}
	switch {
	case errors.Is(err, catalog.ErrConflict), errors.Is(err, errSuperseded):
		r.Log.Debug("compaction lost to another writer", "table", t.Name)
		return c.table, false, nil
	case r.skip(t, err, causes...):
		return c.table, true, nil
	}
	return c.table, false, err
}

// replacement commits the outputs of a rewrite.
type replacement struct {
	*Rewriter
	rewrite *rewrite
	outputs []iceberg.DataFile
	started time.Time // before the outputs were named

	table   *catalog.Table // the newest version seen
	unknown bool           // the outcome is unknown, so the table may have the outputs, now or later
}

func (c *replacement) commit(ctx context.Context) error {
	edit := snapshot.Edit{
		ID: snapshot.NewID(), Operation: "replace", Add: c.outputs, Remove: locationsOf(c.rewrite.inputs()),
		MergeManifests: true, Lister: c.Lister,
	}
	applied, err := c.deletesInEffect(ctx)
	if err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		err := c.attempt(ctx, edit)
		if !errors.Is(err, catalog.ErrConflict) {
			return err
		}
		// A proxy that repeats a request gets a conflict with its own commit.
		t, loadErr := c.Catalog.Load(ctx, c.table.Name)
		if loadErr != nil {
			return loadErr
		}
		before := c.table
		c.table = t
		if t.Snapshot(edit.ID) != nil {
			return nil
		}
		c.unknown = false
		if attempt == maxRewriteAttempts {
			return err
		}
		if err := c.revalidate(ctx, before, applied); err != nil {
			return err
		}
	}
}

func (c *replacement) attempt(ctx context.Context, edit snapshot.Edit) error {
	s, err := snapshot.Build(ctx, c.table, c.Target.Namer, edit, time.Now())
	switch age := time.Since(c.started); {
	case errors.Is(err, snapshot.ErrNotLive):
		err = fmt.Errorf("%w: %w", errSuperseded, err)
	case err != nil:
	case age > period.TableGrace.Duration()/2: // well before a Cleaner on another node takes the outputs
		err = fmt.Errorf("the rewrite took %v, and its files may be taken for orphans: check the speed of the storage", age.Round(time.Second))
	default:
		var committed *catalog.Table
		if committed, err = c.Catalog.Commit(ctx, c.table, catalog.Change{Snapshot: s}); err == nil {
			c.table = committed
			return nil
		}
		c.unknown = true
	}
	return err
}

// revalidate fails with errSuperseded unless the outputs still have the rows that the inputs have. Build checks
// that the inputs are live.
func (c *replacement) revalidate(ctx context.Context, before *catalog.Table, applied map[string]bool) error {
	if t := c.table; t.UUID != before.UUID || t.Location != before.Location || t.CurrentSchemaID != before.CurrentSchemaID {
		return errSuperseded
	}
	deletes, err := c.deletesInEffect(ctx)
	if err == nil && !maps.Equal(deletes, applied) {
		return errSuperseded
	}
	return err
}

// deletesInEffect returns the delete files that may apply to the partition.
func (c *replacement) deletesInEffect(ctx context.Context) (map[string]bool, error) {
	_, deletes, err := c.Lister.Live(ctx, c.table)
	locations := map[string]bool{}
	for _, f := range deletes {
		if datafile.PartitionKey(f) == c.rewrite.partition.key || isGlobal(c.table, f) {
			locations[f.FilePath()] = true
		}
	}
	return locations, err
}
