package parquet

import (
	"encoding/binary"
	"fmt"
	"io"
)

const magic = "PAR1"

// A page ends after the row with which it reaches one of these.
const (
	pageBytes   = 256 << 10
	pageEntries = 20_000
)

// Writer writes one Parquet file. It holds one row group in memory, compressed.
type Writer struct {
	out           io.Writer
	schema        *Schema
	rowGroupBytes int64
	shredder      shredder
	encoder       pageEncoder

	offset    int64
	err       error // the first of out
	rows      int64 // in the open row group
	totalRows int64
	groups    compact // metadata of the finished row groups
	starts    []int64 // their offsets
}

// NewWriter begins a file. A row group ends when it takes rowGroupBytes of memory.
func NewWriter(out io.Writer, schema *Schema, codec Codec, rowGroupBytes int64) *Writer {
	w := &Writer{out: out, schema: schema, rowGroupBytes: rowGroupBytes, encoder: pageEncoder{codec: codec}}
	for _, leaf := range schema.leaves {
		w.shredder.columns = append(w.shredder.columns, newColumn(leaf, &summary{}))
	}
	w.write([]byte(magic))
	return w
}

// WriteRows adds rows that a Checker has accepted, one after the other. After an error
// the file cannot be finished.
func (w *Writer) WriteRows(rows []byte) (err error) {
	for len(rows) > 0 && w.err == nil {
		if rows, err = w.shredder.row(w.schema, rows); err != nil {
			return fmt.Errorf("row %d: %w", w.Rows()+1, err)
		}
		w.rows++
		var memory int64
		for i := range w.shredder.columns {
			c := &w.shredder.columns[i]
			if c.pageSize() >= pageBytes || c.entries >= pageEntries {
				w.encoder.finishPage(c)
			}
			memory += c.memory()
		}
		if memory >= w.rowGroupBytes {
			w.finishRowGroup()
		}
	}
	return w.err
}

// Rows is the number of rows so far.
func (w *Writer) Rows() int64 { return w.totalRows + w.rows }

// RowGroupOffsets says where each finished row group begins.
func (w *Writer) RowGroupOffsets() []int64 { return w.starts }

// Size is the number of bytes written so far, which leaves out the open row group.
func (w *Writer) Size() int64 { return w.offset }

func (w *Writer) write(p []byte) {
	if w.err == nil {
		_, w.err = w.out.Write(p)
		w.offset += int64(len(p))
	}
}

func (w *Writer) finishRowGroup() {
	if w.rows == 0 {
		return
	}
	g, start := &w.groups, w.offset
	g.structItem(func() {
		var rawSize int64
		g.list(1, thriftStruct, len(w.shredder.columns))
		for i := range w.shredder.columns {
			c := &w.shredder.columns[i]
			g.structItem(func() { w.writeChunk(c) })
			rawSize += c.rawSize
			c.summary.addChunk(c)
			*c = newColumn(c.leaf, c.summary)
		}
		g.i64(2, rawSize)
		g.i64(3, w.rows)
		g.i64(5, start)
		g.i64(6, w.offset-start)
	})
	w.totalRows, w.rows = w.Rows(), 0
	w.starts = append(w.starts, start)
}

// writeChunk writes the pages of c, and adds the fields of its ColumnChunk to groups.
func (w *Writer) writeChunk(c *column) {
	w.encoder.finishPage(c)
	start, encodings := w.offset, []int64{encodingPlain, encodingRLE}
	if page := w.encoder.dictionaryPage(c); page != nil {
		w.write(page)
		encodings = append(encodings, encodingDictionary)
	}
	data := w.offset
	for _, page := range c.pages {
		w.write(page)
	}
	g := &w.groups
	g.i64(2, 0) // file_offset is required and deprecated
	g.nested(3, func() {
		g.i32(1, c.typ)
		g.list(2, thriftI32, len(encodings))
		for _, encoding := range encodings {
			g.intItem(encoding)
		}
		g.list(3, thriftBinary, len(c.leaf.path))
		for _, name := range c.leaf.path {
			g.stringItem(name)
		}
		g.i32(4, int(w.encoder.codec))
		g.i64(5, c.total)
		g.i64(6, c.rawSize)
		g.i64(7, c.size)
		if g.i64(9, data); data != start {
			g.i64(11, start)
		}
		g.nested(12, func() { c.statistics.encode(c, g) })
	})
}

// Close writes the last row group and the footer.
func (w *Writer) Close() error {
	w.finishRowGroup()
	var elements, footer compact
	count := w.schema.root.elements(&elements)
	footer.structItem(func() {
		footer.i32(1, 1) // version
		footer.list(2, thriftStruct, count)
		footer.buf = append(footer.buf, elements.buf...)
		footer.i64(3, w.totalRows)
		footer.list(4, thriftStruct, len(w.starts))
		footer.buf = append(footer.buf, w.groups.buf...)
		footer.string(6, "sluice version 1") // Java's reader distrusts statistics without this form
		footer.list(7, thriftStruct, len(w.schema.leaves))
		for range w.schema.leaves {
			footer.structItem(func() { footer.nested(1, nil) }) // ordered by type
		}
	})
	w.write(append(binary.LittleEndian.AppendUint32(footer.buf, uint32(len(footer.buf))), magic...))
	return w.err
}
