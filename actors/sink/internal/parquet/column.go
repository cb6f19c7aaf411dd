package parquet

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"math/bits"
	"slices"

	"github.com/parquet-go/parquet-go/format"

	"github.com/sluicehq/sluice/internal/encoding/compression"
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
		m.Encoding = append(m.Encoding, plainDictionary)
		m.DictionaryPageOffset = c.start
	}
	if c.min != nil || c.max != nil { // an empty bound is written, a nil one left out
		m.Statistics.MinValue, m.Statistics.MaxValue = append([]byte{}, c.min...), append([]byte{}, c.max...)
	}
	return m
}

// Codec is the compression of pages, by its number in parquet.thrift.
type Codec int

// The codecs.
const (
	Snappy Codec = 1
	Zstd   Codec = 6
)

// Codecs are the codecs by name.
var Codecs = map[string]Codec{"snappy": Snappy, "zstd": Zstd}

// compress overwrites buf.
func (c Codec) compress(buf, src []byte) []byte {
	if c == Snappy {
		return compression.AppendSnappy(buf[:0], src)
	}
	return compression.ParquetZstd.Append(buf[:0], src)
}

// pageHeader stands in for format.PageHeader, which would state for every data page that it has no nulls.
type pageHeader struct {
	Type       format.PageType              `thrift:"1,required"`
	RawSize    int32                        `thrift:"2,required"`
	Size       int32                        `thrift:"3,required"`
	CRC        int32                        `thrift:"4,required"`
	Data       *dataPageHeader              `thrift:"5,optional"`
	Dictionary *format.DictionaryPageHeader `thrift:"7,optional"`
}

type dataPageHeader struct {
	Entries int32           `thrift:"1,required"`
	Values  format.Encoding `thrift:"2,required"`
	Defs    format.Encoding `thrift:"3,required"`
	Reps    format.Encoding `thrift:"4,required"`
}

// pageEncoder has the buffers that all columns of a Writer share.
type pageEncoder struct {
	codec       Codec
	raw, packed []byte
	ids         []uint16
}

// finishPage moves the open page of c to its chunk.
func (e *pageEncoder) finishPage(c *column) {
	if c.entries == 0 {
		return
	}
	for value := range c.values() {
		c.statistics.observe(c, value)
		if c.statistics.unusable {
			c.summary.observe(c, value)
		}
	}
	e.raw = appendLevels(e.raw[:0], c.reps, c.leaf.maxRep)
	e.raw = appendLevels(e.raw, c.defs, c.leaf.maxDef)
	encoding := format.Plain
	var indexed bool
	switch e.ids, indexed = c.dictionary.encode(e.ids[:0], c); {
	case indexed:
		encoding = plainDictionary
		width := max(1, bits.Len(uint(c.dictionary.entries-1)))
		e.raw = appendHybrid(append(e.raw, byte(width)), e.ids, width)
	case c.typ == format.Boolean:
		e.raw = appendPacked(e.raw, c.plain, (len(c.plain)+7)&^7, 1)
	default:
		e.raw = append(e.raw, c.plain...)
	}
	data := &dataPageHeader{Entries: int32(c.entries), Values: encoding, Defs: format.RLE, Reps: format.RLE}
	c.pages = append(c.pages, e.page(c, pageHeader{Type: format.DataPage, Data: data}, e.raw))
	c.total += int64(c.entries)
	c.entries, c.reps, c.defs, c.plain = 0, c.reps[:0], c.defs[:0], c.plain[:0]
}

// dictionaryPage returns the page that precedes the others of c, or nil.
func (e *pageEncoder) dictionaryPage(c *column) []byte {
	if !c.dictionary.used {
		return nil
	}
	dictionary := &format.DictionaryPageHeader{NumValues: int32(c.dictionary.entries), Encoding: plainDictionary}
	return e.page(c, pageHeader{Type: format.DictionaryPage, Dictionary: dictionary}, c.dictionary.plain)
}

// page compresses raw, puts its header before it, and counts it in c's sizes.
func (e *pageEncoder) page(c *column, h pageHeader, raw []byte) []byte {
	e.packed = e.codec.compress(e.packed, raw)
	h.RawSize, h.Size, h.CRC = int32(len(raw)), int32(len(e.packed)), int32(crc32.ChecksumIEEE(e.packed))
	header := marshal(&h)
	c.size += int64(len(header) + len(e.packed))
	c.rawSize += int64(len(header) + len(raw))
	return slices.Concat(header, e.packed)
}

func appendLevels(dst []byte, levels []uint8, highest uint8) []byte {
	if highest == 0 {
		return dst
	}
	at := len(dst)
	dst = appendHybrid(append(dst, 0, 0, 0, 0), levels, bits.Len8(highest))
	binary.LittleEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	return dst
}

// appendHybrid encodes values of width bits in Parquet's mix of run-length encoding and
// bit packing. Only the last packed group may be padded.
func appendHybrid[T uint8 | uint16](dst []byte, values []T, width int) []byte {
	for len(values) > 0 {
		if run := runLength(values, len(values)); run >= 8 {
			dst = binary.AppendUvarint(dst, uint64(run)<<1)
			for shift := 0; shift < width; shift += 8 {
				dst = append(dst, byte(uint(values[0])>>shift))
			}
			values = values[run:]
			continue
		}
		end := 8
		for end < len(values) && end < 63*8 && runLength(values[end:], 8) < 8 {
			end += 8
		}
		dst = binary.AppendUvarint(dst, uint64(end/8)<<1|1)
		group := values[:min(end, len(values))]
		dst = appendPacked(dst, group, end, width)
		values = values[len(group):]
	}
	return dst
}

// runLength counts the leading equal values, up to limit.
func runLength[T comparable](values []T, limit int) int {
	n := 1
	for n < min(limit, len(values)) && values[n] == values[0] {
		n++
	}
	return n
}

// appendPacked packs values, padded with zeros to count, a multiple of 8.
func appendPacked[T uint8 | uint16](dst []byte, values []T, count, width int) []byte {
	var pending uint
	bits := 0
	for i := range count {
		if i < len(values) {
			pending |= uint(values[i]) << bits
		}
		for bits += width; bits >= 8; bits -= 8 {
			dst = append(dst, byte(pending))
			pending >>= 8
		}
	}
	return dst
}

// plainDictionary is the dictionary encoding of Parquet 1.0, which every reader knows.
const plainDictionary = format.PlainDictionary //nolint:staticcheck // deprecated only for Parquet 2.0 files
