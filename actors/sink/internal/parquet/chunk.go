package parquet

import "github.com/parquet-go/parquet-go/format"

// chunk is what the footer says of one column in a row group.
type chunk struct {
	leaf           *node
	codec          Codec
	start, data    int64 // the offsets of its first page and its first data page; a dictionary lies between
	size, rawSize  int64
	entries, nulls int64
	min, max       []byte // both nil without bounds
}

// metadata does not share memory with c's column, which is reused.
func (c *chunk) metadata() format.ColumnMetaData {
	typ, _ := c.leaf.physical()
	m := format.ColumnMetaData{
		Type: typ, Encoding: []format.Encoding{format.Plain, format.RLE}, PathInSchema: c.leaf.path, Codec: format.CompressionCodec(c.codec),
		NumValues: c.entries, TotalUncompressedSize: c.rawSize, TotalCompressedSize: c.size, DataPageOffset: c.data,
		Statistics: format.Statistics{NullCount: c.nulls},
	}
	if c.data != c.start {
		m.Encoding = append(m.Encoding, format.PlainDictionary)
		m.DictionaryPageOffset = c.start
	}
	if c.min != nil || c.max != nil { // an empty bound is written, a nil one left out
		m.Statistics.MinValue, m.Statistics.MaxValue = append([]byte{}, c.min...), append([]byte{}, c.max...)
	}
	return m
}
