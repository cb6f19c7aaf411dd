package format

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

const (
	// avroBlockMax is the largest block that is read: a full one, or one with the largest event.
	avroBlockMax = 256 << 20
	// mergedBlockMax bounds the memory that a large syncIntervalBytes takes.
	mergedBlockMax = 4 << 20
)

// avroDecoders has the codecs whose blocks are streams.
var avroDecoders = map[string]compression.Decoder{
	"deflate":   compression.OpenPooledDeflate,
	"bzip2":     compression.OpenPooledBzip2,
	"zstandard": compression.PooledZstdDecoder(1 << 20), // the window of FileZstd
}

// avroMerger copies a container that avroBlocks wrote, and joins its blocks without decoding a datum.
type avroMerger struct {
	dst    io.Writer
	reader rowReader
	blocks avroBlocks
	plain  bytes.Buffer
	out    []byte
}

func newAvroMerger(dst io.Writer, blockBytes int) *avroMerger {
	return &avroMerger{
		dst:    dst,
		reader: rowReader{in: bufio.NewReader(nil), limit: avroBlockMax},
		blocks: avroBlocks{interval: min(blockBytes, mergedBlockMax)},
	}
}

// add takes the next part of the container, which must end with its header or a block.
func (m *avroMerger) add(part io.Reader) error {
	m.reader.in.Reset(part)
	for {
		_, err := m.reader.in.Peek(1)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
		case m.reader.sync == nil:
			err = m.addHeader()
		default:
			err = m.addBlock()
		}
		if err == nil {
			_, err = m.dst.Write(m.out)
		}
		if err != nil {
			return err
		}
		m.out = m.out[:0]
	}
}

func (m *avroMerger) addHeader() error {
	metadata, err := m.reader.header()
	if err != nil {
		return err
	}
	if err := m.blocks.useCodec(metadata["avro.codec"]); err != nil {
		return err
	}
	m.out = m.blocks.begin(m.out, metadata["avro.schema"])
	return nil
}

func (m *avroMerger) addBlock() error {
	count, packed, err := m.reader.packedBlock()
	if err != nil {
		return err
	}
	datums, err := m.unpack(packed)
	if err != nil {
		return err
	}
	m.blocks.block = append(m.blocks.block, datums...)
	m.blocks.count += count
	if len(m.blocks.block) >= m.blocks.interval {
		m.out = m.blocks.flush(m.out)
	}
	return nil
}

// unpack returns a block's datums, valid until the next call.
func (m *avroMerger) unpack(packed []byte) ([]byte, error) {
	switch m.blocks.codec {
	case "null":
		return packed, nil
	case "snappy":
		return m.reader.unsnappy(packed)
	}
	plain, err := avroDecoders[m.blocks.codec](bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	defer func() { _ = plain.Close() }()
	m.plain.Reset()
	n, err := m.plain.ReadFrom(io.LimitReader(plain, m.reader.limit+1))
	if n > m.reader.limit {
		err = errBadRowFile
	}
	return m.plain.Bytes(), err
}

func (m *avroMerger) end() error {
	_, err := m.dst.Write(m.blocks.flush(m.out))
	return err
}

// avroStream puts an avroMerger before a compressor. Each Write is a part of the container.
type avroStream struct {
	merger     *avroMerger
	compressor io.Closer
}

func (a avroStream) Write(part []byte) (int, error) {
	return len(part), a.merger.add(bytes.NewReader(part))
}

func (a avroStream) Close() error { return errors.Join(a.merger.end(), a.compressor.Close()) }
