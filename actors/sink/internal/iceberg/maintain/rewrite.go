package maintain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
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
