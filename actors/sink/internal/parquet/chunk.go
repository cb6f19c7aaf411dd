package parquet

// chunk is what the footer says of one column in a row group.
type chunk struct {
	leaf           *node
	codec          Codec
	start, data    int64 // the offsets of its first page and its first data page; a dictionary lies between
	size, rawSize  int64
	entries, nulls int64
	min, max       []byte // both nil without bounds
}

// encode adds the fields of a ColumnChunk.
func (c *chunk) encode(out *compact) {
	encodings := []int64{encodingPlain, encodingRLE}
	if c.data != c.start {
		encodings = append(encodings, encodingDictionary)
	}
	typ, _ := c.leaf.physical()
	out.i64(2, 0) // file_offset is required and deprecated
	out.nested(3, func() {
		out.i32(1, typ)
		out.list(2, thriftI32, len(encodings))
		for _, encoding := range encodings {
			out.intItem(encoding)
		}
		out.list(3, thriftBinary, len(c.leaf.path))
		for _, name := range c.leaf.path {
			out.stringItem(name)
		}
		out.i32(4, int(c.codec))
		out.i64(5, c.entries)
		out.i64(6, c.rawSize)
		out.i64(7, c.size)
		out.i64(9, c.data)
		if c.data != c.start {
			out.i64(11, c.start)
		}
		out.nested(12, func() {
			out.i64(3, c.nulls)
			if c.min != nil || c.max != nil {
				out.string(5, string(c.max))
				out.string(6, string(c.min))
			}
		})
	})
}
