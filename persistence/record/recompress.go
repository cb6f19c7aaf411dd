package record

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// Recompress appends b to dst with its records compressed by codec at a level
// of Kafka's scale for that codec (0: the default). The rest of the header is
// kept: offsets, timestamps, producer, sequence and transactional flag. A result
// of more than limit bytes is ErrTooLarge. It may wait for memory in
// DecompressionPool.
func (b Batch) Recompress(dst []byte, codec Codec, level, limit int) ([]byte, error) {
	start := len(dst)
	out := &boundedWriter{b: append(dst, b[:HeaderSize]...), max: start + limit}
	encoder, memoryBytes := codec.encoderAt(level)
	err := b.Codec().stream(b[HeaderSize:], streamChunk+memoryBytes, func(r io.Reader) error {
		return codec.encode(encoder, out, r)
	})
	if out.full {
		err = fmt.Errorf("%w: more than %d bytes with compression %s", ErrTooLarge, limit, codec)
	}
	if err != nil {
		return dst, err
	}
	made, be := out.b[start:], binary.BigEndian
	be.PutUint32(made[atLength:], uint32(len(made)-lengthFrom))
	be.PutUint16(made[atAttributes:], b.u16(atAttributes)&^attributeCodec|uint16(codec))
	SetCRC(made)
	return out.b, nil
}

// boundedWriter appends to b up to max bytes.
type boundedWriter struct {
	b    []byte
	max  int
	full bool
}

func (w *boundedWriter) Write(p []byte) (int, error) {
	if w.full = w.full || len(w.b)+len(p) > w.max; w.full {
		return 0, ErrTooLarge
	}
	w.b = append(w.b, p...)
	return len(p), nil
}

// kafkaLZ4Default is the level at which Kafka uses the fast compressor; any other
// selects the high-compression one.
const kafkaLZ4Default = 9

// encoderAt returns the encoder for a level of Kafka's scale, if c needs one, and about what
// encoding allocates.
func (c Codec) encoderAt(level int) (encoder *compression.Encoder, memoryBytes int) {
	switch {
	case c == None:
		return nil, 0
	case c == Zstd:
		return compression.ZstdLevel(cmp.Or(level, 3))
	case c == Gzip && (level < 1 || level > 9):
		encoder = compression.GzipLevels[6]
	case c == Gzip:
		encoder = compression.GzipLevels[level]
	case c == LZ4 && level > 0 && level != kafkaLZ4Default:
		encoder = compression.LZ4Levels[min(level, 9)]
	case c == LZ4:
		encoder = compression.LZ4
	}
	return encoder, 1 << 20
}

func (c Codec) encode(encoder *compression.Encoder, out io.Writer, r io.Reader) error {
	switch c {
	case None:
		return copyChunks(out, r)
	case Snappy:
		w := &xerialWriter{out: out, buf: GetBuffer(2 * streamChunk)}
		defer PutBuffer(w.buf)
		return copyChunks(w, r)
	case Gzip, LZ4, Zstd:
		w := encoder.NewWriter(out)
		if err := copyChunks(w, r); err != nil {
			return err
		}
		return w.Close()
	}
	return fmt.Errorf("unknown compression %d", c)
}

// copyChunks copies in writes of at most streamChunk bytes, which io.Copy does
// not promise.
func copyChunks(w io.Writer, r io.Reader) error {
	buf := GetBuffer(streamChunk)[:streamChunk]
	defer PutBuffer(buf)
	for {
		n, end := fill(r, buf)
		if end != nil && end != io.EOF {
			return end
		}
		if _, err := w.Write(buf[:n]); err != nil || end != nil {
			return err
		}
	}
}

// xerialWriter writes snappy in xerial's framing.
type xerialWriter struct {
	out     io.Writer
	buf     []byte
	started bool // the header is written
}

func (w *xerialWriter) Write(p []byte) (int, error) {
	blocks := xerialEncode(w.buf[:0], p)
	if w.started {
		blocks = blocks[len(xerialHeader):]
	}
	w.started = true
	_, err := w.out.Write(blocks)
	return len(p), err
}
