package maintain

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
)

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
