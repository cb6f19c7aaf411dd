package maintain

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
)

// maxReferences bounds what a Rewriter remembers of delete files to about 50 MB.
const maxReferences = 250_000

// reference is how many rows of a data file a delete file has.
type reference struct {
	dataFile string
	rows     int64
}

// forget drops what is remembered of files that are no longer live.
func (r *Rewriter) forget(data, deletes []iceberg.DataFile) {
	live := locationsOf(deletes)
	maps.DeleteFunc(r.references, func(location string, _ []reference) bool { return !live[location] })
	for _, f := range data {
		if r.skipped[f.FilePath()] {
			live[f.FilePath()] = true
		}
	}
	maps.DeleteFunc(r.skipped, func(location string, _ bool) bool { return !live[location] })
}

func locationsOf(files []iceberg.DataFile) map[string]bool {
	locations := make(map[string]bool, len(files))
	for _, f := range files {
		locations[f.FilePath()] = true
	}
	return locations
}

// readReferences reads new position delete files, within the limits of a step. It reports whether all are
// known now, and if not, whether another step would get further.
func (r *Rewriter) readReferences(ctx context.Context, t *catalog.Table, deletes []iceberg.DataFile) (known, more bool, err error) {
	var references, files int
	var bytes int64
	for _, of := range r.references {
		references += len(of)
	}
	for _, f := range deletes {
		_, read := r.references[f.FilePath()]
		switch {
		case read || r.skipped[f.FilePath()] || f.ContentType() != iceberg.EntryContentPosDeletes:
			continue
		case references > maxReferences:
			r.warnOnce(t, "not compacting a table with this many delete files; run rewrite_position_delete_files in Spark")
			return false, false, nil
		case files == maxRewriteFiles || bytes >= maxTargetBytes:
			return false, true, nil
		}
		files++
		bytes += f.FileSizeBytes()
		deleted, err := datafile.ReadDeletes(ctx, t.Files, []iceberg.DataFile{f})
		if err != nil {
			if r.skip(t, err, f) {
				continue
			}
			return false, false, err
		}
		of := make([]reference, 0, len(deleted))
		for location, positions := range deleted {
			of = append(of, reference{location, positions.Len()})
		}
		r.references[f.FilePath()] = of
		references += len(of)
	}
	return true, false, nil
}

// partitions groups the live files, once readReferences knows them all. It keeps the data files that are wanted.
func (r *Rewriter) partitions(t *catalog.Table, data, deletes []iceberg.DataFile, wanted func(iceberg.DataFile) bool) []*partition {
	var all []*partition
	byKey := map[string]*partition{}
	partitionOf := func(f iceberg.DataFile) *partition {
		key := datafile.PartitionKey(f)
		if byKey[key] == nil {
			byKey[key] = &partition{key: key}
			all = append(all, byKey[key])
		}
		return byKey[key]
	}
	deleted := map[string]int64{}
	for _, of := range r.references {
		for _, ref := range of {
			deleted[ref.dataFile] += ref.rows
		}
	}
	homes := map[string]*partition{} // of the live files with deleted rows
	addedAt := r.additionTimes(t)
	for _, f := range data {
		p, rows := partitionOf(f), deleted[f.FilePath()]
		if rows > 0 {
			homes[f.FilePath()] = p
		}
		if added := addedAt(f); added.After(p.changed) {
			p.changed = added
		}
		if wanted(f) {
			p.data = append(p.data, dataFile{f, rows})
		}
	}
	for _, f := range deletes {
		if f.ContentType() == iceberg.EntryContentEqDeletes {
			r.warnOnce(t, "not compacting partitions that have equality deletes; use the engine that wrote them")
			if isGlobal(t, f) {
				return nil
			}
		}
		r.addDeletes(partitionOf(f), f, homes)
	}
	return all
}

func (r *Rewriter) addDeletes(p *partition, f iceberg.DataFile, homes map[string]*partition) {
	references, known := r.references[f.FilePath()]
	if !known || r.skipped[f.FilePath()] {
		p.frozen = true
	}
	d := deleteFile{DataFile: f}
	for _, ref := range references {
		switch home := homes[ref.dataFile]; home {
		case nil:
		case p:
			d.dataFiles = append(d.dataFiles, ref.dataFile)
		default: // engines disagree on whether such a delete applies
			p.frozen, home.frozen = true, true
		}
	}
	p.deletes = append(p.deletes, d)
}

// isGlobal reports whether a delete file may apply to all partitions.
func isGlobal(t *catalog.Table, f iceberg.DataFile) bool {
	spec := t.Spec(int(f.SpecID()))
	return spec == nil || spec.IsUnpartitioned()
}

// mayRewrite spares the files that another engine may have sorted. Ours are never sorted.
func (r *Rewriter) mayRewrite(t *catalog.Table, f iceberg.DataFile) bool {
	if t.DefaultSortOrderID != 0 {
		if _, own := r.Target.Namer.Time(f.FilePath()); !own {
			return false
		}
	}
	return !r.skipped[f.FilePath()]
}

// additionTimes returns when a file was added. That is zero for another writer's if its snapshot has expired.
func (r *Rewriter) additionTimes(t *catalog.Table) func(iceberg.DataFile) time.Time {
	times := make(map[int64]time.Time, len(t.Snapshots))
	for _, s := range t.Snapshots {
		times[s.ID] = time.UnixMilli(s.TimestampMs)
	}
	return func(f iceberg.DataFile) time.Time {
		added, known := times[snapshot.AddedBy(f)]
		if !known {
			added, _ = r.Target.Namer.Time(f.FilePath())
		}
		return added
	}
}

// inputs are the files that the rewrite removes from the table: at least one.
func (w *rewrite) inputs() []iceberg.DataFile {
	var files []iceberg.DataFile
	for _, f := range w.data {
		files = append(files, f.DataFile)
	}
	for _, d := range slices.Concat(w.merge, w.drop) {
		files = append(files, d.DataFile)
	}
	return files
}

// output writes the new file of a rewrite.
type output struct {
	to        datafile.Target
	spec      *iceberg.PartitionSpec
	partition map[int]any
	// read, unless nil, stands in for datafile.Read.
	read func(f iceberg.DataFile, wanted func(int64) bool, visit func(int64, []byte) error) error

	reading iceberg.DataFile // after an error, the input that caused it, if one did
}

func newOutput(to datafile.Target, t *catalog.Table, w *rewrite) *output {
	to.Files = t.Files
	first := w.inputs()[0]
	return &output{to: to, spec: t.Spec(int(first.SpecID())), partition: first.Partition()}
}

// write returns nil if the rewrite only removes files.
func (o *output) write(ctx context.Context, w *rewrite, schema *parquet.Schema) (iceberg.DataFile, error) {
	switch {
	case o.spec == nil:
		return nil, fmt.Errorf("a file whose partition spec the table lacks is %w", datafile.ErrUnsupported)
	case w.data != nil:
		return o.writeData(ctx, w, schema)
	case w.merge != nil:
		return o.writeDeletes(ctx, w.merge)
	}
	return nil, nil
}

func (o *output) writeDeletes(ctx context.Context, merge []deleteFile) (iceberg.DataFile, error) {
	deleted, err := o.readDeletes(ctx, merge, func(string) bool { return true })
	if err != nil {
		return nil, err
	}
	return datafile.WriteDeletes(ctx, o.to, o.spec, o.partition, deleted)
}

// readDeletes returns the deleted rows of the live data files that are wanted.
func (o *output) readDeletes(ctx context.Context, deletes []deleteFile, wanted func(location string) bool) (datafile.Deletes, error) {
	var files []iceberg.DataFile
	var locations []string
	for _, d := range deletes {
		if slices.ContainsFunc(d.dataFiles, wanted) {
			files = append(files, d.DataFile)
			locations = append(locations, d.dataFiles...)
		}
	}
	all, err := datafile.ReadDeletes(ctx, o.to.Files, files)
	if err != nil {
		return nil, err
	}
	deleted := datafile.Deletes{}
	for _, location := range locations {
		if wanted(location) {
			deleted[location] = all[location]
		}
	}
	return deleted, nil
}

func (o *output) writeData(ctx context.Context, w *rewrite, schema *parquet.Schema) (iceberg.DataFile, error) {
	deleted, err := o.readDeletes(ctx, w.partition.deletes, w.replaces)
	if err != nil {
		return nil, err
	}
	out, err := datafile.NewWriter(o.to, schema, o.spec, o.partition)
	if err != nil {
		return nil, err
	}
	defer out.Abort()
	var checker parquet.Checker
	copyRow := func(_ int64, row []byte) error {
		if err := checker.Check(schema, row); err != nil {
			return fmt.Errorf("a row is %w: %w", datafile.ErrUnsupported, err)
		}
		return out.Write(row)
	}
	read := o.read
	if read == nil {
		read = func(f iceberg.DataFile, wanted func(int64) bool, visit func(int64, []byte) error) error {
			return datafile.Read(ctx, o.to.Files, f, schema, wanted, visit)
		}
	}
	for _, f := range w.data {
		gone := deleted[f.FilePath()]
		if coversAll(gone, f.Count()) {
			continue
		}
		if err := read(f, func(position int64) bool { return !gone.Has(position) }, copyRow); err != nil {
			o.reading = f
			return nil, err
		}
	}
	if out.Rows() == 0 {
		return nil, nil
	}
	file, err := out.Finish(ctx)
	if err == nil {
		err = o.checkIdentity(file)
	}
	return file, err
}

func coversAll(deleted *datafile.Positions, rows int64) bool {
	for position := range rows {
		if !deleted.Has(position) {
			return false
		}
	}
	return true
}

// checkIdentity notices inputs that leave out a column since their partition has its value, as Hive's files do.
func (o *output) checkIdentity(file iceberg.DataFile) error {
	nulls := file.NullValueCounts()
	for _, field := range o.spec.Fields() {
		if _, identity := field.Transform.(iceberg.IdentityTransform); identity && o.partition[field.FieldID] != nil && nulls[field.SourceID()] > 0 {
			return fmt.Errorf("a file without its partition column %s is %w", field.Name, datafile.ErrUnsupported)
		}
	}
	return nil
}
