package maintain

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/rows"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/period"
)

// rowsPerReport is how often the progress within a file is reported.
const rowsPerReport = 1 << 16

// group is files of one partition that a Widener has rewritten into one.
type group struct {
	// rewrite has the partition as it was then. output lacks the rows of its deletes.
	rewrite
	output iceberg.DataFile // nil if no row is left
	moved  int64

	// late deletes the rows of output that were deleted since, as of the delete files in seen. It may be nil.
	late iceberg.DataFile
	seen map[string]bool
}

func (g *group) outputs() []iceberg.DataFile {
	return slices.DeleteFunc([]iceberg.DataFile{g.output, g.late}, func(f iceberg.DataFile) bool { return f == nil })
}

// deleteFiles returns the locations of those of p that concern the inputs.
func (g *group) deleteFiles(p *partition) map[string]bool {
	locations := map[string]bool{}
	for _, d := range p.deletes {
		if slices.ContainsFunc(d.dataFiles, g.replaces) {
			locations[d.FilePath()] = true
		}
	}
	return locations
}

// keepGroups brings the groups of earlier attempts up to date, and discards those that must be written again.
func (w *Widener) keepGroups(ctx context.Context, t *catalog.Table, partitions []*partition) error {
	homes := map[string]*partition{}
	for _, p := range partitions {
		for _, f := range p.data {
			homes[f.FilePath()] = p
		}
	}
	for i, g := range slices.Backward(w.groups) {
		err := errSuperseded
		if !slices.ContainsFunc(g.data, func(f dataFile) bool { return homes[f.FilePath()] == nil }) {
			err = w.followDeletes(ctx, t, g, homes[g.data[0].FilePath()])
		}
		switch {
		case errors.Is(err, errSuperseded), errors.Is(err, fs.ErrNotExist):
			w.delete(ctx, t, g.outputs()...)
			w.groups = slices.Delete(w.groups, i, i+1)
		case err != nil:
			return err
		default:
			w.count(g)
		}
	}
	return nil
}

func (w *Widener) count(g *group) {
	for _, f := range g.data {
		w.progress.FilesDone++
		w.progress.BytesDone += f.FileSizeBytes()
	}
}

// followDeletes deletes from the output what has been deleted from the inputs since. To write it
// again in its place would never end beside an engine that deletes all the time.
func (w *Widener) followDeletes(ctx context.Context, t *catalog.Table, g *group, now *partition) error {
	seen := g.deleteFiles(now)
	if maps.Equal(seen, g.seen) {
		return nil
	}
	o := newOutput(w.Target, t, &g.rewrite)
	applied, err := o.readDeletes(ctx, g.partition.deletes, g.replaces)
	if err != nil {
		return err
	}
	deleted, err := o.readDeletes(ctx, now.deletes, g.replaces)
	if err != nil {
		return err
	}
	late, next := datafile.Deletes{}, int64(0)
	for _, f := range g.data {
		before, after := applied[f.FilePath()], deleted[f.FilePath()]
		for position := range f.Count() {
			switch was, is := before.Has(position), after.Has(position); {
			case was && !is: // a rollback has brought the row back
				return errSuperseded
			case was:
				continue
			case is:
				late.Add(g.output.FilePath(), next)
			}
			next++
		}
	}
	var file iceberg.DataFile
	if late.Len() > 0 {
		file, err = datafile.WriteDeletes(ctx, o.to, o.spec, o.partition, late)
	}
	if err == nil {
		w.delete(ctx, t, g.late)
		g.late, g.seen = file, seen
	}
	return err
}

// writeGroups rewrites the files that no group has.
func (w *Widener) writeGroups(ctx context.Context, t *catalog.Table, partitions []*partition, c *converter) error {
	done := map[string]bool{}
	for _, g := range w.groups {
		maps.Copy(done, locationsOf(g.inputs()))
	}
	for _, p := range partitions {
		left := slices.DeleteFunc(slices.Clone(p.data), func(f dataFile) bool { return done[f.FilePath()] })
		for len(left) > 0 {
			n := max(1, fitting(left, targetBytes(t)))
			if t.DefaultSortOrderID != 0 { // another engine may have sorted each
				n = 1
			}
			if err := w.writeGroup(ctx, t, &group{rewrite: rewrite{partition: p, data: left[:n]}}, c); err != nil {
				return err
			}
			left = left[n:]
		}
	}
	return nil
}

func (w *Widener) writeGroup(ctx context.Context, t *catalog.Table, g *group, c *converter) (err error) {
	progress, before := w.progress, c.moved()
	c.onRows = func(f iceberg.DataFile, position int64) {
		p := progress
		p.BytesDone += int64(float64(f.FileSizeBytes()) * float64(position) / float64(f.Count()))
		w.Report(p)
	}
	c.onFile = func(f iceberg.DataFile) {
		progress.FilesDone++
		progress.BytesDone += f.FileSizeBytes()
		w.Report(progress)
	}
	g.output, err = c.write(ctx, w.Target, t, &g.rewrite)
	if err != nil {
		w.delete(ctx, t, g.output)
		return err
	}
	g.moved, g.seen = c.moved()-before, g.deleteFiles(g.partition)
	w.groups = append(w.groups, g)
	w.count(g)
	return nil
}

// checkOutputs fails, and forgets their groups, if another engine has taken old outputs for orphans.
func (w *Widener) checkOutputs(ctx context.Context, t *catalog.Table) (gone error) {
	for i, g := range slices.Backward(w.groups) {
		var err error
		for _, f := range g.outputs() {
			created, _ := w.Target.Namer.Time(f.FilePath())
			if err == nil && time.Since(created) > period.TableGrace.Duration()/2 {
				err = datafile.CheckExists(ctx, t.Files, f)
			}
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
			w.delete(ctx, t, g.outputs()...)
			w.groups = slices.Delete(w.groups, i, i+1)
			gone = fmt.Errorf("another program has deleted a rewritten file, which is written again: %w", err)
		case err != nil:
			return err
		}
	}
	return gone
}

// converter reads files as rows of a goal's schema.
type converter struct {
	goal *Goal
	ids  map[string][]int            // see Search.Find
	from map[string]*rows.Conversion // by the text of those
	row  []byte

	onRows func(f iceberg.DataFile, position int64)
	onFile func(iceberg.DataFile)
}

func newConverter(goal *Goal, ids map[string][]int) *converter {
	return &converter{goal: goal, ids: ids, from: map[string]*rows.Conversion{}, onRows: func(iceberg.DataFile, int64) {}, onFile: func(iceberg.DataFile) {}}
}

func (c *converter) moved() (values int64) {
	for _, r := range c.from {
		values += r.Moved()
	}
	return values
}

// write may return a file with an error.
func (c *converter) write(ctx context.Context, to datafile.Target, t *catalog.Table, w *rewrite) (iceberg.DataFile, error) {
	schema, err := datafile.SchemaOf(c.goal.Schema)
	if err != nil {
		return nil, err
	}
	o := newOutput(to, t, w)
	o.read = func(f iceberg.DataFile, wanted func(int64) bool, visit func(int64, []byte) error) error {
		return c.read(ctx, t, f, wanted, visit)
	}
	return o.write(ctx, w, schema)
}

func (c *converter) read(ctx context.Context, t *catalog.Table, f iceberg.DataFile, wanted func(int64) bool, visit func(int64, []byte) error) error {
	r, err := c.conversionOf(c.ids[f.FilePath()])
	if err != nil {
		return err
	}
	err = datafile.Read(ctx, t.Files, f, r.Parquet, wanted, func(position int64, row []byte) (err error) {
		if position%rowsPerReport == 0 {
			c.onRows(f, position)
		}
		c.row, err = r.Append(c.row[:0], row)
		if err != nil {
			return conversionError(err)
		}
		return visit(position, c.row)
	})
	if err == nil {
		c.onFile(f)
	}
	return err
}

// conversionError marks an error as one that would only repeat.
func conversionError(err error) error {
	if _, inexact := errors.AsType[*widen.InexactError](err); inexact || isUnreadable(err) {
		return err
	}
	return fmt.Errorf("%w, which is %w", err, datafile.ErrUnsupported)
}

func (c *converter) conversionOf(ids []int) (*rows.Conversion, error) {
	key := fmt.Sprint(ids)
	if r := c.from[key]; r != nil {
		return r, nil
	}
	r, err := c.goal.Widened.Conversion(c.goal.Schema.Fields(), ids)
	if err != nil {
		return nil, conversionError(err)
	}
	c.from[key] = r
	return r, nil
}

// Convert is for data files that t does not have yet. It writes those again that were made before
// one of its columns has widened, and reports whether there are any. The error may be a *widen.InexactError.
func Convert(ctx context.Context, t *catalog.Table, to datafile.Target, files []iceberg.DataFile) (_ []iceberg.DataFile, changed bool, _ error) {
	widened, err := rows.ParseWidened(t.Properties)
	if err != nil {
		return nil, false, err
	}
	ids, err := new(Search).Find(ctx, t, files, widened.Retired(t.Schema()), nil)
	if err != nil {
		return nil, false, err
	}
	files = slices.Clone(files)
	c := newConverter(&Goal{Schema: t.Schema(), Widened: widened}, ids)
	for i, f := range files {
		if ids[f.FilePath()] == nil {
			continue
		}
		files[i], err = c.write(ctx, to, t, &rewrite{partition: new(partition), data: []dataFile{{DataFile: f}}})
		if err != nil {
			return nil, false, err
		}
	}
	return files, len(ids) > 0, nil
}
