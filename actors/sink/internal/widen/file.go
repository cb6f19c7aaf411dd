package widen

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// File is a Parquet file of a lake, with the changes that it is to get.
type File struct {
	file    *parquet.File
	changes []Change
	mark    string     // tells a file that has had these changes
	whole   *Converter // only plans
	moved   int64
}

// Open reads the footer of a file that sluice has written. For another it fails with parquet.ErrForeign.
func Open(file io.ReaderAt, size int64, changes []Change) (*File, error) {
	opened, err := parquet.Open(file, size)
	if err != nil {
		return nil, err
	}
	return (&File{file: opened}).With(changes)
}

// With returns the same file with other changes. It reads nothing, and fails if they do not suit its columns.
func (f *File) With(changes []Change) (_ *File, err error) {
	text, _ := json.Marshal(changes) // they always encode
	hash := sha256.Sum256(text)
	other := &File{file: f.file, changes: changes, mark: hex.EncodeToString(hash[:16])}
	if other.whole, err = other.newConverter(f.file.Type()); err != nil {
		return nil, err
	}
	return other, nil
}

func (f *File) newConverter(from *datum.Type) (*Converter, error) {
	c := &Converter{
		mayHaveUnknown: unknownAt(from) >= 0 && !f.file.IsNull(unknownColumn),
		strict:         f.file.Type().Fields[0].ID == 0, // the other layouts always have ids
		copiesColumns:  true,
	}
	return c, c.plan(from, f.changes)
}

// Changes reports whether the file needs a Rewrite. What that has written needs none.
func (f *File) Changes() bool { return f.whole.Changes() && f.file.Mark() != f.mark }

// Type is that of the rows which Rewrite writes. See parquet.File.Type.
func (f *File) Type() *datum.Type { return f.whole.To() }

// Moved is Converter.Moved for the last Rewrite.
func (f *File) Moved() int64 { return f.moved }

// Memory estimates the most that Rewrite holds. It follows the size that the changed columns have in a row group.
func (f *File) Memory() int64 { return f.file.RewriteMemory(f.read()) }

// read is the part of the rows that is converted.
func (f *File) read() *datum.Type {
	if read := f.whole.root.read; read != nil {
		return read
	}
	return datum.RecordOf(f.file.Type().Fields[0])
}

// Rewrite writes the same rows in the same order, with the same row groups, compression and field ids.
// It decodes only the changed columns and _unknown. progress, which may be nil, gets the number of
// rows so far after each row group.
func (f *File) Rewrite(ctx context.Context, dst io.Writer, progress func(rows int64)) error {
	read := f.read()
	c, err := f.newConverter(read)
	if err != nil {
		return err
	}
	err = f.file.Rewrite(ctx, dst, parquet.Edit{Read: read, Written: c.To(), Row: c.Append, Whole: f.Type(), Mark: f.mark}, progress)
	f.moved = c.Moved()
	return err
}
