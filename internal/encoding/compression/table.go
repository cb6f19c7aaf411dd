// Package compression is the table of codecs, and the only importer of compression libraries.
// It has their options and reuses their state. A format's own framing, and the limit on what
// its data may expand to, belong to the caller.
package compression

import (
	"archive/zip"
	stdbzip2 "compress/bzip2"
	stdflate "compress/flate"
	stdzlib "compress/zlib"
	"fmt"
	"io"

	"github.com/dsnet/compress/bzip2"
	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"
	"github.com/mikelolasagasti/xz"
	"github.com/pierrec/lz4/v4"
)

// The encoders. Snappy and LZ4 blocks are in block.go.
var (
	Gzip    = gzipEncoder(gzip.DefaultCompression)
	Zlib    = newEncoder(func() (stream, error) { return zlib.NewWriter(nil), nil })
	Deflate = newEncoder(func() (stream, error) { return stdflate.NewWriter(nil, stdflate.DefaultCompression) })
	Bzip2   = newEncoder(newBzip2Writer)
	LZ4     = LZ4Levels[0]

	// Only FileZstd writes a checksum.
	FileZstd    = zstdEncoder(zstd.SpeedDefault, 1<<20, zstd.WithEncoderCRC(true))
	BatchZstd   = zstdEncoder(zstd.SpeedDefault, 1<<20)
	ParquetZstd = zstdEncoder(zstd.SpeedDefault, 256<<10, zstd.WithZeroFrames(true)) // the window is a page

	// One writer of each serves the whole process, which bounds their memory.
	TierZstd  = zstdEncoder(zstd.SpeedFastest, 1<<20, zstd.WithEncoderConcurrency(4)).Dedicated()
	FleetZstd = zstdEncoder(zstd.SpeedDefault, 256<<10, zstd.WithLowerEncoderMem(true)).Dedicated()

	// By level, up to 9. LZ4's level 0 is the fast compressor.
	GzipLevels = byLevel(gzip.BestCompression, gzipEncoder)
	LZ4Levels  = byLevel(9, lz4Encoder)
	zstdLevels = byLevel(zstd.SpeedBestCompression, func(l zstd.EncoderLevel) *Encoder { return zstdEncoder(l, 1<<20) })
)

// The decoders. For zstd, see zstd.go.
var (
	OpenGzip       Decoder = func(r io.Reader) (io.ReadCloser, error) { return gzip.NewReader(r) }
	OpenZlib       Decoder = zlib.NewReader
	OpenDeflate    Decoder = infallible(flate.NewReader)
	OpenBzip2      Decoder = infallible(stdbzip2.NewReader)
	OpenLZ4        Decoder = infallible(lz4.NewReader)
	OpenPooledGzip Decoder = pooled(func() resetReader { return new(gzip.Reader) })
	OpenPooledLZ4  Decoder = pooled(func() resetReader { return lz4Reader{lz4.NewReader(nil)} })

	// For the many small blocks of an Avro container.
	OpenPooledDeflate Decoder = pooled(func() resetReader { return deflateReader{flate.NewReader(nil)} })
	OpenPooledBzip2   Decoder = pooled(func() resetReader { return must(bzip2.NewReader(nil, nil)) })
)

// The standard library's, for Avro RPC connections and for what Deflate writes.
var (
	NewStdZlibWriter    = stdzlib.NewWriterLevel
	NewStdZlibReader    = stdzlib.NewReader
	NewStdDeflateReader = stdflate.NewReader
)

// The library types that callers hold.
type (
	StdZlibWriter = stdzlib.Writer
	ZlibResetter  = zlib.Resetter // a reader from OpenZlib
	ZstdHeader    = zstd.Header
)

func gzipEncoder(level int) *Encoder {
	return newEncoder(func() (stream, error) { return gzip.NewWriterLevel(nil, level) })
}

// lz4Encoder writes frames as Kafka's clients do: one block size and no content checksum.
func lz4Encoder(level int) *Encoder {
	effort := lz4.Fast
	if level > 0 {
		effort = lz4.Level1 << (level - 1)
	}
	return newEncoder(func() (stream, error) {
		w := lz4.NewWriter(nil)
		return w, w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false), lz4.ConcurrencyOption(1),
			lz4.CompressionLevelOption(effort))
	})
}

type lz4Reader struct{ *lz4.Reader }

func (r lz4Reader) Reset(in io.Reader) error {
	r.Reader.Reset(in)
	return nil
}

type deflateReader struct{ io.Reader }

func (r deflateReader) Reset(in io.Reader) error { return r.Reader.(flate.Resetter).Reset(in, nil) }

type bzip2Writer struct{ *bzip2.Writer }

func newBzip2Writer() (stream, error) {
	w, err := bzip2.NewWriter(nil, &bzip2.WriterConfig{Level: bzip2.BestCompression})
	return bzip2Writer{w}, err
}

func (w bzip2Writer) Reset(out io.Writer) { _ = w.Writer.Reset(out) } // never fails

// OpenXZ refuses a dictionary of over 64 MiB, which is that of xz -9.
func OpenXZ(in io.Reader) (io.ReadCloser, error) {
	r, err := xz.NewReader(in, xz.DefaultDictMax)
	return io.NopCloser(r), err
}

// OpenZip reads the only file of a zip archive of that size.
func OpenZip(in io.ReaderAt, size int64) (io.ReadCloser, error) {
	archive, err := zip.NewReader(in, size)
	if err != nil {
		return nil, err
	}
	if len(archive.File) != 1 {
		return nil, fmt.Errorf("the archive has %d files, not one", len(archive.File))
	}
	return archive.File[0].Open()
}
