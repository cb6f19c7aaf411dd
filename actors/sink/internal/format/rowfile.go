package format

import (
	"crypto/rand"
	"encoding/binary"
	"hash/crc32"

	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/persistence/record"
)

// Some formats cannot be written commit by commit. Parquet and lzop are valid only with
// their end, and Parquet, bzip2 and LZO compress well only in blocks far larger than a
// commit. Their serializers write a row file, which can be truncated to any Flush, and
// Convert makes the real file of it once it is closed.
//
// A row file is a snappy Avro container. Its header says what it is to become, so it can be
// converted without the sink's settings.
const (
	formatKey      = "sluice.format" // a key of converters
	compressionKey = "sluice.compression"

	rowBlockBytes = 1 << 20 // a block ends with the row that reaches this
)

func rowMetadata(format, schema, compression string, more ...string) []string {
	return append([]string{"avro.codec", "snappy", "avro.schema", schema, formatKey, format, compressionKey, compression}, more...)
}

// rowFile holds no buffer between batches: a sink may have thousands.
type rowFile struct {
	metadata []string // of the header: keys and values
	// encode appends a row. After an error dst is unchanged.
	encode func(dst []byte, s *record.Slab, i int) ([]byte, error)

	sync  [16]byte
	block []byte
	count int64
}

func (r *rowFile) Begin(dst []byte) []byte {
	r.block, r.count = nil, 0
	_, _ = rand.Read(r.sync[:]) // never fails
	return appendAvroHeader(dst, r.sync, r.metadata...)
}

func (r *rowFile) Append(dst []byte, s *record.Slab, i int) (_ []byte, err error) {
	r.grow(len(s.Body(i)))
	if r.block, err = r.encode(r.block, s, i); err != nil {
		return dst, err
	}
	if r.count++; len(r.block) >= rowBlockBytes {
		dst = r.Flush(dst)
	}
	return dst, nil
}

// grow makes room for about size more bytes, from the buffer pool.
func (r *rowFile) grow(size int) {
	if need := len(r.block) + size + 2*binary.MaxVarintLen64; cap(r.block) < need {
		grown := append(record.GetBuffer(need), r.block...)
		record.PutBuffer(r.block)
		r.block = grown
	}
}

func (r *rowFile) Flush(dst []byte) []byte {
	if r.count > 0 {
		packed := compression.AppendSnappy(record.GetBuffer(len(r.block)+len(r.block)/6+32), r.block)
		packed = binary.BigEndian.AppendUint32(packed, crc32.ChecksumIEEE(r.block))
		dst = appendAvroBlock(dst, r.sync, r.count, packed)
		record.PutBuffer(packed)
	}
	record.PutBuffer(r.block)
	r.block, r.count = nil, 0
	return dst
}

func (r *rowFile) End(dst []byte) []byte { return r.Flush(dst) }
