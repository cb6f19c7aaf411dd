package format

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strconv"

	"github.com/klauspost/compress/snappy"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
)

// WriteParquet converts the size bytes of a row file, and returns the number of rows.
// If there are none, what it wrote is no file.
//
// The first committed bytes must be intact. Beyond them a crash may have left a torn
// block, which ends the rows.
func WriteParquet(dst io.Writer, rowFile io.Reader, size, committed int64) (rows int64, err error) {
	src := &exactReader{r: rowFile, left: size}
	r := rowReader{in: bufio.NewReaderSize(src, 64<<10)}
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
		return 0, end(err)
	}
	w, err := newParquetWriter(dst, metadata)
	if err != nil {
		return 0, fmt.Errorf("header of the row file: %w", err)
	}
	for {
		intact = size - src.left - int64(r.in.Buffered())
		block, err := r.block()
		if err != nil {
			if err := end(err); err != nil {
				return 0, err
			}
			return w.Rows(), w.Close()
		}
		if err := w.WriteRows(block); err != nil {
			return 0, err
		}
	}
}

func newParquetWriter(dst io.Writer, metadata map[string]string) (*parquet.Writer, error) {
	schema, err := parquet.ParseSchema(metadata["avro.schema"])
	if err != nil {
		return nil, err
	}
	codec, known := parquet.Codecs[metadata[compressionKey]]
	rowGroupBytes, err := strconv.ParseInt(metadata[rowGroupBytesKey], 10, 64)
	if !known || err != nil {
		return nil, errors.New("unknown compression or row group size")
	}
	return parquet.NewWriter(dst, schema, codec, rowGroupBytes), nil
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

// rowBlockMax is above the largest block: rowBlockBytes and one row, incompressible.
const rowBlockMax = 24 << 20

var errBadRowFile = errors.New("wrong length, marker or checksum")

// rowReader reads what rowFile writes.
type rowReader struct {
	in          *bufio.Reader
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
	if _, err := binary.ReadVarint(r.in); err != nil { // their number
		return nil, err
	}
	piece, err := r.sized()
	if err != nil {
		return nil, err
	}
	packed := piece[:max(0, len(piece)-4)]
	if size, err := snappy.DecodedLen(packed); err != nil || size > rowBlockMax {
		return nil, errBadRowFile
	}
	r.rows, err = snappy.Decode(r.rows[:cap(r.rows)], packed)
	if err != nil || crc32.ChecksumIEEE(r.rows) != binary.BigEndian.Uint32(piece[len(packed):]) {
		return nil, errBadRowFile
	}
	if marker, err := r.read(16); err != nil || !bytes.Equal(marker, r.sync) {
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
	if size < 0 || size > rowBlockMax {
		return nil, errBadRowFile
	}
	r.piece = slices.Grow(r.piece[:0], int(size))[:size]
	_, err := io.ReadFull(r.in, r.piece)
	return r.piece, err
}
