package maintain

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/task"
)

// Refusal says why a table's files cannot be rewritten, and names the remedy. Trying again is of no use.
type Refusal struct{ error }

// Refuse makes a Refusal of a reason.
func Refuse(reason error) error { return Refusal{reason} }

// Goal is what a table is to have.
type Goal struct {
	Schema  *iceberg.Schema
	Widened rows.Widened
	// Sources are the ids of columns whose files are rewritten although Schema may still have them.
	Sources []int
	// Properties are set in the same commit.
	Properties map[string]string
}

// Widener rewrites the files of a table that have a widened column, and swaps files and schema in
// one commit. It is not safe for concurrent use.
//
// An attempt keeps what earlier ones have written, unless its inputs have left the table. So after
// another writer's commit there is only as much to do as that has changed.
//
// Its outputs are no orphans, however long it takes: they are younger than the sink's newest
// snapshot, provided that the sink adds none meanwhile. Another node that does has fenced this one.
type Widener struct {
	Catalog  catalog.Catalog
	Target   datafile.Target // whose Files are replaced by those of the table
	Lister   *snapshot.Lister
	MaxBytes int64
	// Confirm precedes each commit, and fails if this node no longer owns the sink.
	Confirm func(context.Context) error
	// Report is told the progress, without its Columns.
	Report func(table.Progress)

	snapshotID int64
	scanner    Rewriter
	search     Search
	progress   table.Progress

	columns string // what the groups were written for; see Goal.columns
	groups  []*group
	// offered are the outputs of the commits for the head offeredAt, which may arrive until that
	// has moved. Only a Cleaner may delete those.
	offered   map[string]bool
	offeredAt int64
}

// columns is equal for goals whose outputs are alike. Other changes of the schema leave an output as valid as its input.
func (g *Goal) columns() string {
	var types []iceberg.Type
	for _, c := range g.Widened.Columns {
		typ, _ := g.Schema.FindTypeByID(c.ID)
		types = append(types, typ)
	}
	return fmt.Sprint(rows.Widened{Columns: g.Widened.Columns}, types)
}

// Committed reports whether t has the commit of an earlier attempt.
func (w *Widener) Committed(t *catalog.Table) bool {
	widened, _ := rows.ParseWidened(t.Properties) // Attempt is not reached with a damaged one
	return w.snapshotID != 0 && (t.Snapshot(w.snapshotID) != nil || widened.Snapshot == w.snapshotID)
}

// Attempt brings t to a goal, unless it is Committed. After an error other than a Refusal, it can
// be called again with a newer version. The error may be a *widen.InexactError.
func (w *Widener) Attempt(ctx context.Context, t *catalog.Table, goal Goal) error {
	if w.snapshotID == 0 {
		w.snapshotID, w.offered = snapshot.NewID(), map[string]bool{}
		w.scanner = Rewriter{Target: w.Target, Lister: w.Lister}
	}
	if head := t.Refs[catalog.MainBranch].SnapshotID; head != w.offeredAt {
		clear(w.offered)
		w.offeredAt = head
	}
	if columns := t.UUID + goal.columns(); columns != w.columns {
		w.Discard(ctx, t)
		w.columns = columns
	}
	edit, err := w.rewrite(ctx, t, &goal)
	if err == nil {
		err = w.commit(ctx, t, goal, edit)
	}
	if isUnreadable(err) {
		return Refusal{fmt.Errorf("sluice cannot rewrite the table: %w; change that with another engine, then redrive the dead letters", err)}
	}
	return err
}

// rewrite writes what is missing, and returns the edit for the head of t.
func (w *Widener) rewrite(ctx context.Context, t *catalog.Table, goal *Goal) (snapshot.Edit, error) {
	edit := snapshot.Edit{ID: w.snapshotID, Operation: "replace", Remove: map[string]bool{}, Lister: w.Lister}
	if err := checkColumns(t, goal.Schema); err != nil {
		return edit, err
	}
	ids, partitions, err := w.find(ctx, t, goal)
	if err != nil {
		return edit, err
	}
	if err := w.keepGroups(ctx, t, partitions); err != nil {
		return edit, err
	}
	w.Report(w.progress)
	if err := w.writeGroups(ctx, t, partitions, newConverter(goal, ids)); err != nil {
		return edit, err
	}
	for _, g := range w.groups {
		edit.Add = append(edit.Add, g.outputs()...)
		for _, f := range g.data {
			edit.Remove[f.FilePath()] = true
		}
	}
	stays := func(location string) bool { return !edit.Remove[location] }
	for _, p := range partitions {
		for _, d := range p.deletes {
			if !slices.ContainsFunc(d.dataFiles, stays) {
				edit.Remove[d.FilePath()] = true
			}
		}
	}
	return edit, nil
}

// checkColumns refuses a schema without a field id that the rest of the metadata names.
func checkColumns(t *catalog.Table, schema *iceberg.Schema) error {
	uses := map[int]string{}
	for _, id := range t.Schema().IdentifierFieldIDs {
		uses[id] = "is an identifier field; drop it from those, then redrive the dead letters"
	}
	for _, id := range t.SortColumns() {
		uses[id] = "is in the table's sort order; take it out, then redrive the dead letters"
	}
	for _, spec := range t.Specs { // engines fail on a former spec too if its column is gone
		for _, field := range spec.Fields() {
			uses[field.SourceID()] = "partitions the table, so its type cannot change; correct the record, or write the topic to a new table"
		}
	}
	for _, id := range slices.Sorted(maps.Keys(uses)) {
		name, had := t.Schema().FindColumnName(id)
		if _, has := schema.FindFieldByID(id); had && !has {
			return Refusal{fmt.Errorf("the column %s %s", name, uses[id])}
		}
	}
	return nil
}

// find returns the partitions that have files to rewrite, with only those, and the columns for which each is rewritten.
func (w *Widener) find(ctx context.Context, t *catalog.Table, goal *Goal) (ids map[string][]int, _ []*partition, _ error) {
	data, deletes, err := w.Lister.Live(ctx, t)
	if err != nil {
		return nil, nil, err
	}
	w.progress = table.Progress{}
	ids, err = w.search.Find(ctx, t, data, slices.Concat(goal.Widened.Retired(goal.Schema), goal.Sources), func(f iceberg.DataFile) error {
		w.progress.Files++
		w.progress.Bytes += f.FileSizeBytes()
		if err := w.progress.CheckSize("maxRewriteBytes", w.MaxBytes); err != nil {
			return Refusal{err}
		}
		return nil
	})
	if err != nil || len(ids) == 0 {
		return nil, nil, err
	}
	if slices.ContainsFunc(deletes, func(f iceberg.DataFile) bool { return f.ContentType() == iceberg.EntryContentEqDeletes }) {
		return nil, nil, Refusal{errors.New("sluice cannot rewrite a table with equality deletes; remove them with Spark's rewrite_data_files and its option delete-file-threshold 1, then redrive the dead letters")}
	}
	w.scanner.use(t)
	w.scanner.forget(data, deletes)
	for known, more := false, true; !known; {
		if !more {
			return nil, nil, Refusal{errors.New("the table has too many delete files to be rewritten; run rewrite_position_delete_files in Spark, then redrive the dead letters")}
		}
		known, more, err = w.scanner.readReferences(ctx, t, deletes)
		if err != nil {
			return nil, nil, err
		}
	}
	partitions := w.scanner.partitions(t, data, deletes, func(f iceberg.DataFile) bool { return ids[f.FilePath()] != nil })
	partitions = slices.DeleteFunc(partitions, func(p *partition) bool { return len(p.data) == 0 })
	if slices.ContainsFunc(partitions, func(p *partition) bool { return p.frozen }) {
		return nil, nil, fmt.Errorf("a delete file that is unreadable or spans partitions is %w", datafile.ErrUnsupported)
	}
	return ids, partitions, nil
}

func (w *Widener) commit(ctx context.Context, t *catalog.Table, goal Goal, edit snapshot.Edit) error {
	if err := w.checkOutputs(ctx, t); err != nil {
		return err
	}
	// There is a snapshot even without files, so that a commit which was made for the old columns conflicts.
	s, err := snapshot.Build(ctx, t.WithSchema(goal.Schema), w.Target.Namer, edit, time.Now())
	if err != nil {
		return err
	}
	if err := w.Confirm(ctx); err != nil {
		return err
	}
	goal.Widened.Snapshot, goal.Widened.SequenceNumber, goal.Widened.TimestampMs = s.ID, s.SequenceNumber, s.TimestampMs
	properties := map[string]string{rows.WidenedProperty: goal.Widened.String()}
	maps.Copy(properties, goal.Properties)
	// A conflict counts as unknown too: a proxy that repeats a request gets one with its own commit.
	maps.Copy(w.offered, locationsOf(edit.Add))
	_, err = w.Catalog.Commit(ctx, t, catalog.Change{Snapshot: s, Schema: goal.Schema, Properties: properties})
	return err
}

// Rewritten returns the number of files that the outputs replace, and of values that have moved into their column.
func (w *Widener) Rewritten() (files, values int64) {
	for _, g := range w.groups {
		files += int64(len(g.data))
		values += g.moved
	}
	return files, values
}

// Discard deletes the outputs that no commit can have.
func (w *Widener) Discard(ctx context.Context, t *catalog.Table) {
	for _, g := range w.groups {
		w.delete(ctx, t, g.outputs()...)
	}
	w.groups = nil
}

func (w *Widener) delete(ctx context.Context, t *catalog.Table, files ...iceberg.DataFile) {
	for _, f := range files {
		if f != nil && !w.offered[f.FilePath()] && ctx.Err() == nil {
			_ = t.Files.Delete(ctx, f.FilePath()) // or else the Cleaner does
		}
	}
}

// searchWorkers read footers at once, since each is a request.
const searchWorkers = 8

// Search finds the files that have certain columns. It remembers those of its last call, so that
// it reads a footer once. The zero value works. It is not safe for concurrent use.
type Search struct {
	// Lenient takes a file that cannot be read for one without the columns.
	Lenient bool

	ids   []int
	known map[string][]int
}

// Find returns which of the ids each file has, by its location. It leaves out files with none.
// It ends with the error of onFound, which may be nil and is called for one file at a time.
func (s *Search) Find(ctx context.Context, t *catalog.Table, files []iceberg.DataFile, ids []int, onFound func(iceberg.DataFile) error) (map[string][]int, error) {
	if !slices.Equal(ids, s.ids) {
		s.ids, s.known = ids, nil
	}
	before := s.known
	s.known = make(map[string][]int, len(files))
	found := map[string][]int{}
	var mu sync.Mutex
	err := task.Each(files, searchWorkers, func(_ int, f iceberg.DataFile) (err error) {
		has, known := before[f.FilePath()]
		if !known {
			has, err = s.read(ctx, t, f)
		}
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		s.known[f.FilePath()] = has
		if len(has) == 0 {
			return nil
		}
		found[f.FilePath()] = has
		if onFound == nil {
			return nil
		}
		return onFound(f)
	})
	return found, err
}

func (s *Search) read(ctx context.Context, t *catalog.Table, f iceberg.DataFile) (has []int, _ error) {
	all, err := datafile.StoredIDs(ctx, t.Files, f)
	if err != nil && (!s.Lenient || !isUnreadable(err)) {
		return nil, err
	}
	for _, id := range s.ids {
		if slices.Contains(all, id) {
			has = append(has, id)
		}
	}
	return has, nil
}

func isUnreadable(err error) bool {
	return errors.Is(err, datafile.ErrUnsupported) || errors.Is(err, datafile.ErrDamaged)
}
