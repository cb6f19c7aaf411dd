package parquet

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/parquet-go/parquet-go/format"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Edit makes some columns of a File again. The others are copied as they are, compressed.
type Edit struct {
	// Read is File.Type without the fields that Row does not need, and Written is what Row makes of it.
	Read, Written *datum.Type
	// Row must keep the nulls of records and the items of lists and maps, since the copied columns do.
	Row func(dst, row []byte) ([]byte, error)
	// Whole is the type of the new file. Each of its columns is in Written, or else the same in the File.
	Whole *datum.Type
	// Mark goes into the footer.
	Mark string
}

// copyBytes is the size of the reads that copy chunks. On an object store each is a request.
const copyBytes = 4 << 20

// Rewrite writes a file with the same rows, row groups, compression and field ids. progress, which
// may be nil, gets the number of rows so far after each row group.
func (f *File) Rewrite(ctx context.Context, dst io.Writer, edit Edit, progress func(rows int64)) error {
	r, err := f.newRewriter(dst, edit)
	if err != nil {
		return err
	}
	for i := range f.reader.footer.RowGroups {
		if err := r.rowGroup(ctx, &f.reader.footer.RowGroups[i]); err != nil {
			return err
		}
		if progress != nil {
			progress(r.writer.Rows())
		}
	}
	if err := r.writer.writeFooter(r.whole, edit.Mark); err != nil {
		return err
	}
	return r.out.Flush()
}

// RewriteMemory estimates what Rewrite holds at most, for an Edit.Read.
func (f *File) RewriteMemory(read *datum.Type) int64 {
	// A cursor has a page, its values and a dictionary. A column has a page and a dictionary, with its index.
	const columnBytes = 3*pageBytes + 3*maxDictionaryBytes + 48*maxDictionaryEntries
	// As text, a number takes up to three times its bytes before compression, and less after it.
	const growth = 3
	schema, err := f.schemaOf(read)
	if err != nil {
		return 0 // Rewrite fails before it reads
	}
	var most int64
	for _, group := range f.reader.footer.RowGroups {
		var size, open int64
		for _, leaf := range schema.leaves {
			chunk := &group.Columns[f.reader.stored.at(leaf.path).column].MetaData
			size += chunk.TotalCompressedSize
			open += min(columnBytes, 32*(chunk.TotalUncompressedSize+chunk.NumValues))
		}
		most = max(most, min(size, readBytes)+growth*size+open)
	}
	return most + tailBytes + outBytes + min(copyBytes, f.reader.source.size)
}

// outBytes gathers pages and small chunks into one write.
const outBytes = 256 << 10

// rewriter is one run of File.Rewrite.
type rewriter struct {
	reader *Reader
	edit   func(dst, row []byte) ([]byte, error)
	row    []byte
	writer *Writer // has only the columns that are written again
	whole  *Schema
	from   []origin // for each column of whole
	out    *bufio.Writer
	copied readAhead
}

// origin is where a column of the new file comes from: one of the two is nil.
type origin struct {
	written *column
	stored  *stored
}

func (f *File) newRewriter(dst io.Writer, edit Edit) (*rewriter, error) {
	r := &rewriter{reader: new(*f.reader), edit: edit.Row, out: bufio.NewWriterSize(dst, outBytes)}
	r.copied.source = &r.reader.source
	read, err := f.schemaOf(edit.Read)
	if err != nil {
		return nil, err
	}
	if err := r.reader.readAs(read, true); err != nil {
		return nil, err
	}
	written, err := f.schemaOf(edit.Written)
	if err != nil {
		return nil, err
	}
	if r.whole, err = f.schemaOf(edit.Whole); err != nil {
		return nil, err
	}
	r.writer = NewWriter(r.out, written, f.codec(), math.MaxInt64)
	for _, leaf := range r.whole.leaves {
		if i := slices.IndexFunc(written.leaves, func(n *node) bool { return slices.Equal(n.path, leaf.path) }); i >= 0 {
			r.from = append(r.from, origin{written: &r.writer.shredder.columns[i]})
		} else {
			r.from = append(r.from, origin{stored: r.reader.stored.at(leaf.path)})
		}
	}
	return r, nil
}

func (f *File) codec() Codec {
	if groups := f.reader.footer.RowGroups; len(groups) > 0 && groups[0].Columns[0].MetaData.Codec == format.Snappy {
		return Snappy
	}
	return Zstd
}

func (r *rewriter) rowGroup(ctx context.Context, group *format.RowGroup) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	w, all := r.writer, func(int64) bool { return true }
	if err := r.reader.readGroup(ctx, group, w.Rows(), all, r.writeRow); err != nil {
		return err
	}
	w.addRowGroup(len(r.from), func(i int) chunk {
		if from := r.from[i]; from.written == nil {
			return r.copyChunk(ctx, r.whole.leaves[i], &group.Columns[from.stored.column])
		}
		return w.writeChunk(r.from[i].written)
	})
	return w.err
}

func (r *rewriter) writeRow(position int64, row []byte) (err error) {
	if r.row, err = r.edit(r.row[:0], row); err != nil {
		return fmt.Errorf("row %d: %w", position, err)
	}
	return r.writer.WriteRows(r.row)
}

// copyChunk leaves its error in the writer.
func (r *rewriter) copyChunk(ctx context.Context, leaf *node, from *format.ColumnChunk) chunk {
	w, stored := r.writer, &from.MetaData
	start, size, err := r.reader.source.locate(from, leaf.path[len(leaf.path)-1])
	copied := chunk{
		leaf: leaf, codec: Codec(stored.Codec), start: w.offset, data: w.offset + stored.DataPageOffset - start,
		size: size, rawSize: stored.TotalUncompressedSize, entries: stored.NumValues,
		nulls: stored.Statistics.NullCount, min: stored.Statistics.MinValue, max: stored.Statistics.MaxValue,
	}
	for end := start + size; start < end && err == nil && w.err == nil; {
		var part []byte
		if part, err = r.copied.read(start, end); err == nil {
			w.write(part)
			start, err = start+int64(len(part)), ctx.Err()
		}
	}
	if w.err == nil {
		w.err = err
	}
	return copied
}

// readAhead serves the chunks of neighbouring columns from one read.
type readAhead struct {
	source *source
	start  int64
	held   []byte
}

// read returns the bytes from start on, at least one and at most to end. They are valid until the next call.
func (a *readAhead) read(start, end int64) ([]byte, error) {
	if start < a.start || start >= a.start+int64(len(a.held)) {
		size := int(min(copyBytes, a.source.size-start))
		a.start, a.held = start, slices.Grow(a.held[:0], size)[:size]
		if err := readAt(a.source, a.held, start); err != nil {
			return nil, err
		}
	}
	return a.held[start-a.start : min(end-a.start, int64(len(a.held)))], nil
}
