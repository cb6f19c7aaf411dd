package format

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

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

// converter writes the file that a row file stands for.
type converter interface {
	WriteRows(block []byte) error
	Close() error
}

var converters = map[string]func(dst io.Writer, metadata map[string]string) (converter, error){
	"parquet": newParquetConverter, "stream": newStreamConverter, "sequence": newSequenceConverter,
}

// Convert writes the file that the size bytes of a row file stand for. Without any rows it
// reports that it is empty, and what it wrote is no file.
//
// The first committed bytes must be intact. Beyond them a crash may have left a torn
// block, which ends the rows.
func Convert(dst io.Writer, rowFile io.Reader, size, committed int64) (empty bool, err error) {
	src := &exactReader{r: rowFile, left: size}
	r := rowReader{in: bufio.NewReaderSize(src, 64<<10), limit: min(size, rowBlockMax)}
	var intact int64
	// end is the result of a failure to read what follows the intact bytes.
	end := func(err error) error {
		switch {
		case src.err != nil:
			return fmt.Errorf("read the row file: %w", src.err)
		case intact < committed:
			return fmt.Errorf("the row file is damaged after byte %d: %w", intact, err)
		}
		return nil
	}
	metadata, err := r.header()
	if err != nil {
		return true, end(err)
	}
	open := converters[metadata[formatKey]]
	if open == nil {
		return true, fmt.Errorf("the row file is for the unknown format %.20q", metadata[formatKey])
	}
	w, err := open(dst, metadata)
	if err != nil {
		return true, fmt.Errorf("header of the row file: %w", err)
	}
	for empty = true; ; empty = false {
		intact = size - src.left - int64(r.in.Buffered())
		block, err := r.block()
		if err != nil {
			if err := end(err); err != nil {
				return empty, err
			}
			return empty, w.Close()
		}
		if err := w.WriteRows(block); err != nil {
			return empty, err
		}
	}
}

// exactReader tells a failing store, or a connection that ends early, from the end of
// the file: only the latter may end the rows.
type exactReader struct {
	r    io.Reader
	left int64
	err  error
}

func (e *exactReader) Read(p []byte) (int, error) {
	if e.left == 0 {
		return 0, io.EOF
	}
	n, err := e.r.Read(p[:min(int64(len(p)), e.left)])
	if e.left -= int64(n); err == nil || e.left == 0 {
		return n, nil
	}
	if e.err = err; errors.Is(err, io.EOF) {
		e.err = io.ErrUnexpectedEOF
	}
	return n, e.err
}

// Limits that keep a damaged length from allocating much.
const (
	rowBlockMax     = 1 << 30 // far above the largest batch
	snappyExpansion = 32      // above the format's best ratio
)

var errBadRowFile = errors.New("wrong length, marker or checksum")

// rowReader reads what rowFile and avroBlocks write.
type rowReader struct {
	in          *bufio.Reader
	limit       int64 // of a length
	sync        []byte
	piece, rows []byte
}

func (r *rowReader) header() (map[string]string, error) {
	if magic, err := r.read(int64(len(avroMagic))); err != nil || string(magic) != avroMagic {
		return nil, errors.New("not an Avro container")
	}
	entries, err := binary.ReadVarint(r.in)
	metadata := map[string]string{}
	for ; entries > 0 && err == nil; entries-- {
		var key, value []byte
		if key, err = r.sized(); err == nil {
			name := string(key)
			value, err = r.sized()
			metadata[name] = string(value)
		}
	}
	if err != nil {
		return nil, err
	}
	tail, err := r.read(1 + 16) // the end of the map, and the marker
	if err != nil {
		return nil, err
	}
	r.sync = slices.Clone(tail[1:])
	return metadata, nil
}

// block returns the next rows, valid until the next call.
func (r *rowReader) block() ([]byte, error) {
	_, piece, err := r.packedBlock()
	if err != nil {
		return nil, err
	}
	return r.unsnappy(piece)
}

// packedBlock returns the next block as it is stored, and the number of its rows.
func (r *rowReader) packedBlock() (count int64, piece []byte, err error) {
	if count, err = binary.ReadVarint(r.in); err != nil {
		return 0, nil, err
	}
	if piece, err = r.sized(); err != nil {
		return 0, nil, err
	}
	if marker, err := r.in.Peek(len(r.sync)); err != nil || !bytes.Equal(marker, r.sync) {
		return 0, nil, errBadRowFile
	}
	_, err = r.in.Discard(len(r.sync))
	return count, piece, err
}

func (r *rowReader) unsnappy(piece []byte) (_ []byte, err error) {
	packed := piece[:max(0, len(piece)-4)]
	r.rows, err = compression.DecodeSnappy(r.rows, packed, snappyExpansion*len(packed))
	if err != nil || crc32.ChecksumIEEE(r.rows) != binary.BigEndian.Uint32(piece[len(packed):]) {
		return nil, errBadRowFile
	}
	return r.rows, nil
}

func (r *rowReader) sized() ([]byte, error) {
	size, err := binary.ReadVarint(r.in)
	if err != nil {
		return nil, err
	}
	return r.read(size)
}

func (r *rowReader) read(size int64) ([]byte, error) {
	if size < 0 || size > r.limit {
		return nil, errBadRowFile
	}
	r.piece = slices.Grow(r.piece[:0], int(size))[:size]
	_, err := io.ReadFull(r.in, r.piece)
	return r.piece, err
}
