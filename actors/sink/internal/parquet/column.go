package parquet

import (
	"encoding/binary"
	"iter"

	"github.com/parquet-go/parquet-go/format"
)

// column collects one column of a row group.
type column struct {
	leaf  *node
	typ   format.Type // see node.physical
	width int

	// The open page. A boolean takes a byte until the page is encoded.
	entries    int // values and nulls
	reps, defs []uint8
	plain      []byte

	// The chunk.
	pages      [][]byte // compressed, with their headers
	size       int64    // of pages
	rawSize    int64    // the same, uncompressed
	total      int64    // entries in pages
	dictionary dictionary
	statistics statistics

	summary *summary // of the whole file
}

func newColumn(leaf *node, s *summary) column {
	c := column{leaf: leaf, summary: s}
	c.typ, c.width = leaf.physical()
	c.dictionary.closed = c.typ == format.Boolean || c.typ == format.FixedLenByteArray // not all readers have dictionaries for these
	return c
}

func (c *column) add(rep uint8, value []byte) {
	c.addLevels(rep, c.leaf.maxDef)
	if c.width == 0 {
		c.plain = binary.LittleEndian.AppendUint32(c.plain, uint32(len(value)))
	}
	c.plain = append(c.plain, value...)
}

func (c *column) addNull(rep, def uint8) {
	c.addLevels(rep, def)
	c.statistics.nulls++
}

func (c *column) addLevels(rep, def uint8) {
	c.entries++
	if c.leaf.maxRep > 0 {
		c.reps = append(c.reps, rep)
	}
	if c.leaf.maxDef > 0 {
		c.defs = append(c.defs, def)
	}
}

func (c *column) pageSize() int { return len(c.plain) + len(c.reps) + len(c.defs) }

// memory estimates what the column holds.
func (c *column) memory() int64 {
	return c.size + int64(cap(c.plain)+cap(c.reps)+cap(c.defs)+c.dictionary.memory())
}

// values yields each value of the open page, and the same with its length prefix.
func (c *column) values() iter.Seq2[[]byte, []byte] {
	return func(yield func(value, plain []byte) bool) {
		for rest := c.plain; len(rest) > 0; {
			start, end := 0, c.width
			if end == 0 {
				start, end = 4, 4+int(binary.LittleEndian.Uint32(rest))
			}
			if !yield(rest[start:end], rest[:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}

// Limits of a dictionary. Once it is full, the rest of the chunk is plain.
const (
	maxDictionaryEntries = 1 << 15
	maxDictionaryBytes   = 1 << 20
)

// dictionary numbers the distinct values of a chunk.
type dictionary struct {
	ids     map[string]uint16
	plain   []byte
	entries int
	used    bool // by a page
	closed  bool // to further pages
}

func (d *dictionary) memory() int { return cap(d.plain) + len(d.plain) + 48*len(d.ids) }

// encode appends the ids of the values in c's open page. It reports false if the page
// should be plain.
func (d *dictionary) encode(ids []uint16, c *column) ([]uint16, bool) {
	if d.closed || len(c.plain) == 0 {
		return ids, false
	}
	if d.ids == nil {
		d.ids = map[string]uint16{}
	}
	limit := maxDictionaryBytes
	if !d.used { // the first page shows whether values repeat
		limit = min(limit, len(c.plain)*2/3)
	}
	for _, plain := range c.values() {
		id, known := d.ids[string(plain)]
		if !known {
			if d.entries == maxDictionaryEntries || len(d.plain)+len(plain) > limit {
				d.close()
				return ids, false
			}
			id = uint16(d.entries)
			d.ids[string(plain)] = id
			d.plain = append(d.plain, plain...)
			d.entries++
		}
		ids = append(ids, id)
	}
	d.used = true
	return ids, true
}

func (d *dictionary) close() {
	if d.ids, d.closed = nil, true; !d.used {
		d.plain = nil
	}
}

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
