package parquet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/parquet-go/parquet-go/encoding/bytestreamsplit"
	"github.com/parquet-go/parquet-go/encoding/delta"
	"github.com/parquet-go/parquet-go/encoding/plain"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// Limits of a page that is being read.
const (
	maxHeaderBytes = 64 << 10
	maxPageBytes   = 128 << 20 // DuckDB's reach 100 MB
	maxPageEntries = 16 << 20
)

// cursor moves over the entries of one column in a row group. After load it stands on an entry of the open
// page, whose levels are within the column's, and whose value, if it has one, exists.
type cursor struct {
	stored *stored
	window window
	codec  format.CompressionCodec
	left   int64 // entries from here to the end of the chunk

	page         decodedPage
	entry, value int // the positions in page
}

func (c *cursor) open(chunk *format.ColumnMetaData) {
	c.codec = chunk.Codec
	c.left = chunk.NumValues
	c.entry = c.page.entries
	c.page.dictionary = valueList{}
}

func (c *cursor) load() error {
	if c.entry < c.page.entries {
		return nil
	}
	_, err := c.nextPage(0)
	return err
}

func (c *cursor) def() uint8 {
	if c.stored.def == 0 {
		return 0
	}
	return c.page.defs[c.entry]
}

// take consumes an entry that has a value. That is valid until the next load.
func (c *cursor) take() []byte {
	v := c.page.at(c.value)
	c.value++
	c.entry++
	c.left--
	return v
}

func (c *cursor) skip() {
	if c.def() == c.stored.def {
		c.value++
	}
	c.entry++
	c.left--
}

// continues reports whether the next entry still belongs to a value with the repetition level rep.
func (c *cursor) continues(rep uint8) (bool, error) {
	if c.left <= 0 || c.stored.rep <= rep {
		return false, nil
	}
	if err := c.load(); err != nil {
		return false, err
	}
	return c.page.reps[c.entry] > rep, nil
}

// skipValue passes all entries of a value with the repetition level rep, after load.
func (c *cursor) skipValue(rep uint8) error {
	for {
		c.skip()
		if more, err := c.continues(rep); !more {
			return err
		}
	}
}

func (c *cursor) skipRows(rows int64) error {
	for ; rows > 0; rows-- {
		if c.entry == c.page.entries {
			skipped, err := c.nextPage(rows - 1)
			if err != nil {
				return err
			}
			rows -= skipped
		}
		if err := c.skipValue(0); err != nil {
			return err
		}
	}
	return nil
}

// nextPage opens a page that has entries. On the way it may pass up to skippable rows without decoding them.
func (c *cursor) nextPage(skippable int64) (skipped int64, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("column %s: %w", c.stored.Name, err)
		}
	}()
	for c.left > 0 {
		header, body, err := c.readPage()
		if err != nil {
			return 0, err
		}
		entries := int64(max(header.DataPageHeader.V.NumValues, header.DataPageHeaderV2.V.NumValues))
		switch {
		case header.Type == format.DictionaryPage:
			if err := c.page.decodeDictionary(c, header, body); err != nil {
				return 0, err
			}
		case entries < 0 || entries > c.left:
			return 0, damaged("a page has %d values, and its chunk %d more", entries, c.left)
		case entries > maxPageEntries:
			return 0, unsupported("a page of more than %d values", maxPageEntries)
		case entries == 0:
		case c.stored.rep == 0 && skipped+entries <= skippable:
			skipped += entries
			c.left -= entries
		default:
			c.entry, c.value, c.page.entries = 0, 0, int(entries)
			return skipped, c.page.decode(c, header, body)
		}
	}
	return 0, damaged("it has fewer rows than its row group")
}

func (c *cursor) readPage() (*format.PageHeader, []byte, error) {
	encoded, err := c.window.peek(maxHeaderBytes)
	if err != nil {
		return nil, nil, err
	}
	header, size, err := decodeHeader(encoded)
	if err != nil {
		return nil, nil, err
	}
	page, err := c.window.take(size + int(header.CompressedPageSize))
	if err != nil {
		return nil, nil, err
	}
	if header.CRC != 0 && uint32(header.CRC) != crc32.ChecksumIEEE(page[size:]) {
		return nil, nil, damaged("a page has a wrong checksum")
	}
	return header, page[size:], nil
}

func decodeHeader(encoded []byte) (h *format.PageHeader, size int, err error) {
	defer recoverDamage(&err)
	h = &format.PageHeader{}
	in := new(thrift.CompactProtocol).NewReaderFromBytes(encoded)
	switch err := thrift.NewDecoder(in).Decode(h); {
	case err != nil:
		return nil, 0, damaged("the header of a page: %v", err)
	case min(h.CompressedPageSize, h.UncompressedPageSize) < 0:
		return nil, 0, damaged("a page has a negative size")
	case max(h.CompressedPageSize, h.UncompressedPageSize) > maxPageBytes:
		return nil, 0, unsupported("a page above %d MiB", maxPageBytes>>20)
	}
	return h, in.BytesRead(), nil
}

// valueList holds values as the plain encoding has them, but a boolean in a byte and a byte array without its length.
type valueList struct {
	count   int
	data    []byte
	width   int      // 0 for byte arrays
	offsets []uint32 // of byte arrays
	ints    []int32
	longs   []int64
}

func (l *valueList) at(i int) []byte {
	if l.width == 0 {
		return l.data[l.offsets[i]:l.offsets[i+1]]
	}
	return l.data[i*l.width : (i+1)*l.width]
}

var widths = map[format.Type]int{format.Boolean: 1, format.Int32: 4, format.Int64: 8, format.Int96: 12, format.Float: 4, format.Double: 8}

func (l *valueList) decode(column *stored, encoding format.Encoding, src []byte, count int) error {
	typ := column.Type.V
	l.count, l.width = count, widths[typ]
	if typ == format.FixedLenByteArray {
		l.width = int(column.TypeLength.V)
	}
	if l.width < 0 || l.width == 0 && typ != format.ByteArray {
		return damaged("its values have %d bytes", l.width)
	}
	err := l.decodeData(typ, encoding, src)
	switch {
	case errors.Is(err, ErrUnsupported):
		return err
	case err != nil:
		return damaged("the values of a page: %v", err)
	case l.width == 0 && len(l.offsets) <= count, len(l.data) < count*l.width:
		return damaged("a page has fewer than its %d values", count)
	}
	return nil
}

func (l *valueList) decodeData(typ format.Type, encoding format.Encoding, src []byte) (err error) {
	isDelta := encoding >= format.DeltaBinaryPacked && encoding <= format.DeltaByteArray
	switch {
	case isDelta && deltaCount(src) != uint64(l.count):
		err = errors.New("their count differs from the header's")
	case typ == format.Boolean && (encoding == format.Plain || encoding == format.RLE):
		err = l.decodeBooleans(encoding, src)
	case encoding == format.Plain && l.width > 0:
		l.data = append(l.data[:0], src...)
	case encoding == format.Plain:
		l.data, l.offsets, err = new(plain.Encoding).DecodeByteArray(l.data, src, l.offsets)
	case encoding == format.DeltaLengthByteArray && l.width == 0:
		l.data, l.offsets, err = new(delta.LengthByteArrayEncoding).DecodeByteArray(l.data, src, l.offsets)
	case encoding == format.DeltaByteArray && l.width == 0:
		l.data, l.offsets, err = new(delta.ByteArrayEncoding).DecodeByteArray(l.data, src, l.offsets)
	case encoding == format.DeltaByteArray && typ == format.FixedLenByteArray:
		l.data, err = new(delta.ByteArrayEncoding).DecodeFixedLenByteArray(l.data, src, l.width)
	case encoding == format.DeltaBinaryPacked && typ == format.Int32:
		if l.ints, err = new(delta.BinaryPackedEncoding).DecodeInt32(l.ints, src); err == nil {
			l.data, err = binary.Append(l.data[:0], binary.LittleEndian, l.ints)
		}
	case encoding == format.DeltaBinaryPacked && typ == format.Int64:
		if l.longs, err = new(delta.BinaryPackedEncoding).DecodeInt64(l.longs, src); err == nil {
			l.data, err = binary.Append(l.data[:0], binary.LittleEndian, l.longs)
		}
	case encoding == format.ByteStreamSplit && l.width > 0:
		l.data, err = new(bytestreamsplit.Encoding).DecodeFixedLenByteArray(l.data, src, l.width)
	default:
		err = unsupported("the encoding %v of %v", encoding, typ)
	}
	return err
}

// deltaCount reads the third number in the header of the delta encodings, by which parquet-go allocates.
func deltaCount(src []byte) (count uint64) {
	for range 3 {
		var n int
		count, n = binary.Uvarint(src)
		src = src[max(n, 0):]
	}
	return count
}

func (l *valueList) decodeBooleans(encoding format.Encoding, src []byte) (err error) {
	if encoding == format.RLE {
		runs, _ := cutPrefixed(src)
		l.data, err = decodeLevels(l.data, runs, 1, l.count)
		return err
	}
	l.data = l.data[:0]
	for i := range l.count {
		l.data = append(l.data, src[i/8]>>(i%8)&1)
	}
	return nil
}
