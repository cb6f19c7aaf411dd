package parquet

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"slices"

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

// Encodings and page types.
const (
	encodingPlain      = 0
	encodingDictionary = 2
	encodingRLE        = 3

	dataPage       = 0
	dictionaryPage = 2
)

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
	encoding := encodingPlain
	var indexed bool
	switch e.ids, indexed = c.dictionary.encode(e.ids[:0], c); {
	case indexed:
		encoding = encodingDictionary
		width := max(1, bits.Len(uint(c.dictionary.entries-1)))
		e.raw = appendHybrid(append(e.raw, byte(width)), e.ids, width)
	case c.typ == typeBoolean:
		e.raw = appendPacked(e.raw, c.plain, (len(c.plain)+7)&^7, 1)
	default:
		e.raw = append(e.raw, c.plain...)
	}
	c.pages = append(c.pages, e.page(c, dataPage, e.raw, func(h *compact) {
		h.nested(5, func() {
			h.i32(1, c.entries)
			h.i32(2, encoding)
			h.i32(3, encodingRLE)
			h.i32(4, encodingRLE)
		})
	}))
	c.total += int64(c.entries)
	c.entries, c.reps, c.defs, c.plain = 0, c.reps[:0], c.defs[:0], c.plain[:0]
}

// dictionaryPage returns the page that precedes the others of c, or nil.
func (e *pageEncoder) dictionaryPage(c *column) []byte {
	if !c.dictionary.used {
		return nil
	}
	return e.page(c, dictionaryPage, c.dictionary.plain, func(h *compact) {
		h.nested(7, func() {
			h.i32(1, c.dictionary.entries)
			h.i32(2, encodingDictionary)
		})
	})
}

// page compresses raw, puts its header before it, and counts it in c's sizes.
func (e *pageEncoder) page(c *column, typ int, raw []byte, details func(*compact)) []byte {
	e.packed = e.codec.compress(e.packed, raw)
	var h compact
	h.structItem(func() {
		h.i32(1, typ)
		h.i32(2, len(raw))
		h.i32(3, len(e.packed))
		h.i32(4, int(crc32.ChecksumIEEE(e.packed)))
		details(&h)
	})
	c.size += int64(len(h.buf) + len(e.packed))
	c.rawSize += int64(len(h.buf) + len(raw))
	return slices.Concat(h.buf, e.packed)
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
