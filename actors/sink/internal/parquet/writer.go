package parquet

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

const (
	magic     = "PAR1"
	createdBy = "sluice version 1" // Java's reader distrusts statistics without this form
)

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
	groups    []format.RowGroup // the finished ones
	starts    []int64           // their offsets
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
	w.addRowGroup(len(w.shredder.columns), func(i int) chunk { return w.writeChunk(&w.shredder.columns[i]) })
}

// addRowGroup ends the open row group. write writes the pages of each column in turn.
func (w *Writer) addRowGroup(columns int, write func(column int) chunk) {
	g := format.RowGroup{NumRows: w.rows, FileOffset: w.offset, Ordinal: int16(min(len(w.groups), math.MaxInt16))}
	for i := range columns {
		c := write(i)
		g.Columns = append(g.Columns, format.ColumnChunk{MetaData: c.metadata()})
		g.TotalByteSize += c.rawSize
	}
	g.TotalCompressedSize = w.offset - g.FileOffset
	w.totalRows, w.rows = w.Rows(), 0
	w.groups = append(w.groups, g)
	w.starts = append(w.starts, g.FileOffset)
}

// writeChunk writes the pages of c, and empties it.
func (w *Writer) writeChunk(c *column) chunk {
	w.encoder.finishPage(c)
	written := chunk{leaf: c.leaf, codec: w.encoder.codec, start: w.offset, entries: c.total, nulls: c.statistics.nulls}
	if page := w.encoder.dictionaryPage(c); page != nil {
		w.write(page)
	}
	written.data, written.size, written.rawSize = w.offset, c.size, c.rawSize
	for _, page := range c.pages {
		w.write(page)
	}
	written.min, written.max = c.statistics.bounds(c)
	c.summary.addChunk(c)
	*c = newColumn(c.leaf, c.summary)
	return written
}

// Close writes the last row group and the footer.
func (w *Writer) Close() error {
	w.finishRowGroup()
	return w.writeFooter(w.schema, "")
}

// writeFooter leaves out an empty mark.
func (w *Writer) writeFooter(schema *Schema, mark string) error {
	footer := format.FileMetaData{
		Version: 1, Schema: schema.root.appendElements(nil), NumRows: w.totalRows, RowGroups: w.groups, CreatedBy: createdBy,
		ColumnOrders: slices.Repeat([]format.ColumnOrder{{Value: &format.TypeDefinedOrder{}}}, len(schema.leaves)),
	}
	if mark != "" {
		footer.KeyValueMetadata = []format.KeyValue{{Key: markKey, Value: mark}}
	}
	encoded := marshal(&footer)
	w.write(append(binary.LittleEndian.AppendUint32(encoded, uint32(len(encoded))), magic...))
	return w.err
}

// marshal encodes metadata in Thrift's compact protocol.
func marshal(v any) []byte {
	encoded, err := thrift.Marshal(new(thrift.CompactProtocol), v)
	if err != nil {
		panic(err) // it writes to memory, so only a wrong type fails
	}
	return encoded
}
