package parquet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/bits"
	"slices"

	"github.com/parquet-go/parquet-go/encoding/rle"
	"github.com/parquet-go/parquet-go/format"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

var decodeZstd = compression.SharedZstdDecoder(compression.ZstdLimits{Bytes: maxPageBytes, Concurrency: 4, WithinCap: true})

// decodedPage is the open page of a cursor. Its buffers serve the next page too.
//
// Its methods slice by the lengths that a page states, and recover from wrong ones.
type decodedPage struct {
	entries    int
	reps, defs []uint8

	indexed    bool // ids and dictionary have the values
	ids        []int32
	dictionary valueList
	values     valueList

	raw []byte
}

func (p *decodedPage) at(i int) []byte {
	if p.indexed {
		return p.dictionary.at(int(p.ids[i]))
	}
	return p.values.at(i)
}

func (p *decodedPage) decodeDictionary(c *cursor, h *format.PageHeader, body []byte) (err error) {
	defer recoverDamage(&err)
	if body, err = p.decompress(c.codec, body, int(h.UncompressedPageSize)); err != nil {
		return err
	}
	return p.dictionary.decode(c.stored, format.Plain, body, int(h.DictionaryPageHeader.V.NumValues))
}

func (p *decodedPage) decode(c *cursor, h *format.PageHeader, body []byte) (err error) {
	defer recoverDamage(&err)
	reps, defs, values, encoding, err := p.split(c, h, slices.Clip(body))
	if err != nil {
		return err
	}
	if p.reps, err = decodeLevels(p.reps, reps, c.stored.rep, p.entries); err != nil {
		return err
	}
	if p.defs, err = decodeLevels(p.defs, defs, c.stored.def, p.entries); err != nil {
		return err
	}
	count := p.entries
	if c.stored.def > 0 {
		count = bytes.Count(p.defs, []byte{c.stored.def})
	}
	p.indexed = encoding == format.RLEDictionary || encoding == plainDictionary
	switch {
	case count == 0:
		return nil
	case p.indexed:
		return p.decodeIDs(values, count)
	}
	return p.values.decode(c.stored, encoding, values, count)
}

// split returns the parts of a data page, uncompressed.
func (p *decodedPage) split(c *cursor, h *format.PageHeader, body []byte) (reps, defs, values []byte, _ format.Encoding, err error) {
	if h.Type == format.DataPageV2 {
		v2 := &h.DataPageHeaderV2.V
		reps, body = body[:v2.RepetitionLevelsByteLength], body[v2.RepetitionLevelsByteLength:]
		defs, values = body[:v2.DefinitionLevelsByteLength], body[v2.DefinitionLevelsByteLength:]
		if v2.IsCompressed.V || !v2.IsCompressed.Valid {
			values, err = p.decompress(c.codec, values, int(h.UncompressedPageSize)-len(reps)-len(defs))
		}
		return reps, defs, values, v2.Encoding, err
	}
	v1 := &h.DataPageHeader.V
	if c.stored.rep > 0 && v1.RepetitionLevelEncoding != format.RLE || c.stored.def > 0 && v1.DefinitionLevelEncoding != format.RLE {
		return nil, nil, nil, 0, unsupported("an encoding of levels other than RLE")
	}
	if values, err = p.decompress(c.codec, body, int(h.UncompressedPageSize)); err != nil {
		return nil, nil, nil, 0, err
	}
	if c.stored.rep > 0 {
		reps, values = cutPrefixed(values)
	}
	if c.stored.def > 0 {
		defs, values = cutPrefixed(values)
	}
	return reps, defs, values, v1.Encoding, nil
}

func cutPrefixed(b []byte) (part, rest []byte) {
	end := 4 + int64(binary.LittleEndian.Uint32(b))
	return b[4:end], b[end:]
}

func (p *decodedPage) decompress(codec format.CompressionCodec, body []byte, size int) ([]byte, error) {
	if codec == format.Uncompressed || size == 0 {
		return slices.Clip(body)[:size], nil
	}
	p.raw = slices.Grow(p.raw[:0], size)[:size]
	var out []byte
	var n int
	var err error
	switch codec {
	case format.Snappy:
		out, err = compression.DecodeSnappy(p.raw, body, size)
		n = len(out)
	case format.Zstd:
		out, err = decodeZstd(p.raw[:0], body)
		n = copy(p.raw, out)
	case format.Lz4Raw:
		n, err = compression.DecodeLZ4Block(p.raw, body)
	case format.Gzip:
		n, err = gunzip(p.raw, body)
	default:
		return nil, unsupported("the compression %v", codec)
	}
	if err != nil || n != size {
		return nil, damaged("a page of %d bytes decompresses to %d: %v", size, n, err)
	}
	return slices.Clip(p.raw), nil
}

func gunzip(dst, src []byte) (int, error) {
	in, err := compression.OpenPooledGzip(bytes.NewReader(src))
	if err != nil {
		return 0, err
	}
	defer func() { _ = in.Close() }()
	return io.ReadFull(in, dst)
}

func decodeLevels(dst, src []byte, highest uint8, count int) ([]uint8, error) {
	if highest == 0 {
		return nil, nil
	}
	width := bits.Len8(highest)
	src, err := leadingRuns(src, width, count)
	if err == nil {
		dst, err = (&rle.Encoding{BitWidth: width}).DecodeLevels(dst, src)
	}
	if err != nil || slices.Max(dst[:count]) > highest {
		return nil, damaged("the levels of a page are invalid")
	}
	return dst[:count], nil
}

func (p *decodedPage) decodeIDs(src []byte, count int) error {
	runs, err := leadingRuns(src[1:], int(src[0]), count)
	if err == nil {
		p.ids, err = new(rle.DictionaryEncoding).DecodeInt32(p.ids, src[:1+len(runs)])
	}
	if err != nil || slices.Min(p.ids[:count]) < 0 || int(slices.Max(p.ids[:count])) >= p.dictionary.count {
		return damaged("the dictionary indexes of a page are invalid")
	}
	return nil
}

// leadingRuns returns the runs of the hybrid encoding that hold count values. parquet-go would
// decode all runs, and allocate gigabytes for one whose length is damaged.
func leadingRuns(src []byte, width, count int) ([]byte, error) {
	const maxPadding = 512 // values after the last; DuckDB packs 256 at a time
	end := 0
	for count > 0 {
		header, n := binary.Uvarint(src[end:])
		values, size := header>>1, uint64(width+7)/8
		if header&1 == 1 {
			values, size = values*8, values*uint64(width)
		}
		if n <= 0 || max(header>>1, values) > uint64(count+maxPadding) || size > uint64(len(src)-end-n) {
			return nil, errors.New("a run is too long")
		}
		end += n + int(size)
		count -= int(values)
	}
	return src[:end], nil
}
