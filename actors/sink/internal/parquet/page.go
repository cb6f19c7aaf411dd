package parquet

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"slices"

	"github.com/parquet-go/parquet-go/format"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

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
		encoding = format.PlainDictionary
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
	dictionary := &format.DictionaryPageHeader{NumValues: int32(c.dictionary.entries), Encoding: format.PlainDictionary}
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
