// Package widen gives the columns of stored rows wider types. Package table decides on the types,
// and the sinks find and replace the files.
package widen

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// Change gives one column a type that holds all values of its field. It is plain data, so that a
// sink can store it, and applying it to a row twice gives the same as once.
type Change struct {
	// Path has the names of the columns from a row's root. It passes through lists and maps without a step.
	Path []string `json:"path"`
	// Field is the path of the column's field, as the keys of _unknown spell it, without the steps
	// into lists and maps. Values that lie there move into the column.
	Field []string `json:"field"`
	To    Type     `json:"to"`
	// Repeated says that the column is a list or map, whose items get the type To.
	Repeated bool `json:"repeated,omitempty"`
	// Lists counts, for each step of Field, the lists that its column nests. It is nil unless an
	// object or a list on that path may be in _unknown as a whole: see unknown.go.
	Lists []int `json:"lists,omitempty"`
	// Seconds are the columns beside it, such as NAME_2, that have values of the field too: see
	// table/upgrade.go. They fill the column where it is null.
	Seconds []string `json:"seconds,omitempty"`
	// DropSeconds removes those.
	DropSeconds bool `json:"dropSeconds,omitempty"`
}

// Type is that of a scalar column.
type Type struct {
	Kind      datum.Kind `json:"type"`
	Clock     string     `json:"time,omitempty"`
	Precision int        `json:"precision,omitempty"`
	Scale     int        `json:"scale,omitempty"`
}

// Text holds every scalar.
var Text = Type{Kind: datum.String}

// InexactError says that Change.To cannot hold a stored value, such as a 64-bit id in a double.
type InexactError struct {
	Path []string // of the Change
	To   Type     // is wider, and holds that value; another may need a wider one again, up to Text
}

func (e *InexactError) Error() string {
	return fmt.Sprintf("the column %s has a value that its new type would change", strings.Join(e.Path, "."))
}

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

const secondsNamedMax = 3

// MergeAdvice names a sink's second and unfilled columns, and the command that calls private.Merger.Merge. It is "" without any.
func MergeAdvice(agent, sink string, seconds []string) string {
	if len(seconds) == 0 {
		return ""
	}
	return fmt.Sprintf("values lie in a second column or in _unknown (%s), where a query by their field's name misses them; run sluice table merge %s %s %s",
		plural.Some(seconds, secondsNamedMax), agent, sink, seconds[0])
}
