package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Recompress appends b to dst with its records compressed by codec at a level
// of Kafka's scale for that codec (0: the default). The rest of the header is
// kept: offsets, timestamps, producer, sequence and transactional flag. A result
// of more than limit bytes is ErrTooLarge. It may wait for memory in
// DecompressionPool.
func (b Batch) Recompress(dst []byte, codec Codec, level, limit int) ([]byte, error) {
	start := len(dst)
	out := &boundedWriter{b: append(dst, b[:HeaderSize]...), max: start + limit}
	kind := encoderFor(codec, level)
	err := b.Codec().stream(b[HeaderSize:], streamChunk+kind.memory(), func(r io.Reader) error {
		return kind.encode(out, r)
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
	be.PutUint32(made[atCRC:], crc32.Checksum(made[atAttributes:], castagnoli))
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

// encoderKind is a codec with a level on the scale of its Go library.
type encoderKind struct {
	codec Codec
	level int
}

// kafkaLZ4Default is the level at which Kafka uses the fast compressor; any other
// selects the high-compression one.
const kafkaLZ4Default = 9

func encoderFor(codec Codec, level int) encoderKind {
	switch {
	case codec == Gzip && (level < gzip.BestSpeed || level > gzip.BestCompression):
		return encoderKind{Gzip, 6}
	case codec == Gzip:
		return encoderKind{Gzip, level}
	case codec == LZ4 && level > 0 && level != kafkaLZ4Default:
		return encoderKind{LZ4, int(lz4.Level1) << (min(level, 9) - 1)}
	case codec == Zstd && level == 0:
		return encoderKind{Zstd, int(zstd.SpeedDefault)}
	case codec == Zstd:
		return encoderKind{Zstd, int(zstd.EncoderLevelFromZstd(level))}
	}
	return encoderKind{codec: codec}
}

// memory is about what an encoder of this kind allocates.
func (k encoderKind) memory() int {
	switch {
	case k.codec == None:
		return 0
	case k.codec != Zstd:
		return 1 << 20
	case k.level == int(zstd.SpeedBestCompression):
		return 40 << 20
	}
	return 8 << 20
}

type encoder interface {
	io.WriteCloser
	Reset(io.Writer)
}

// encoders has a *sync.Pool of encoders for each encoderKind in use.
var encoders sync.Map

func (k encoderKind) newEncoder() (encoder, error) {
	switch k.codec {
	case Gzip:
		return gzip.NewWriterLevel(nil, k.level)
	case LZ4:
		w := lz4.NewWriter(nil)
		return w, w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false), lz4.ConcurrencyOption(1),
			lz4.CompressionLevelOption(lz4.CompressionLevel(k.level)))
	case Zstd:
		return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.EncoderLevel(k.level)), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(1<<20), zstd.WithEncoderCRC(false))
	}
	return nil, fmt.Errorf("unknown compression %d", k.codec)
}

func (k encoderKind) encode(out io.Writer, r io.Reader) error {
	switch k.codec {
	case None:
		return copyChunks(out, r)
	case Snappy:
		w := &xerialWriter{out: out, buf: GetBuffer(2 * streamChunk)}
		defer PutBuffer(w.buf)
		return copyChunks(w, r)
	}
	kept, ok := encoders.Load(k)
	if !ok {
		kept, _ = encoders.LoadOrStore(k, new(sync.Pool))
	}
	pool := kept.(*sync.Pool)
	w, ok := pool.Get().(encoder)
	if !ok {
		var err error
		if w, err = k.newEncoder(); err != nil {
			return err
		}
	}
	w.Reset(out)
	if err := copyChunks(w, r); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	w.Reset(nil)
	pool.Put(w)
	return nil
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
