package parquet

import (
	"fmt"
	"hash/crc32"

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
