package compression

import (
	"io"
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"
)

func zstdEncoder(level zstd.EncoderLevel, windowBytes int, overrides ...zstd.EOption) *Encoder {
	return newEncoder(func() (stream, error) {
		// The level comes first: after a window it would no longer choose the block size.
		options := []zstd.EOption{zstd.WithEncoderLevel(level), zstd.WithWindowSize(windowBytes),
			zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false)}
		return zstd.NewWriter(nil, append(options, overrides...)...)
	})
}

// ZstdLevel returns BatchZstd at a level of libzstd's scale, and about what one writer allocates.
func ZstdLevel(level int) (e *Encoder, memoryBytes int) {
	// The library's level above SpeedBestCompression takes 5 to 40 times the CPU, and 100 MB a writer.
	speed := min(zstd.EncoderLevelFromZstd(level), zstd.SpeedBestCompression)
	if speed == zstd.SpeedBestCompression {
		return zstdLevels[speed], 40 << 20
	}
	return zstdLevels[speed], 8 << 20
}

func newZstdReader(windowBytes uint64) *zstd.Decoder {
	return must(zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(windowBytes)))
}

// ZstdDecoder refuses frames that need a larger window.
func ZstdDecoder(windowBytes uint64) Decoder {
	return func(in io.Reader) (io.ReadCloser, error) {
		r := newZstdReader(windowBytes)
		return zstdReader{r}, r.Reset(in)
	}
}

// zstdReader has the decoder's Reset, which its IOReadCloser hides.
type zstdReader struct{ *zstd.Decoder }

func (r zstdReader) Close() error {
	r.Decoder.Close()
	return nil
}

// PooledZstdDecoder is ZstdDecoder for a window that is small enough to keep.
func PooledZstdDecoder(windowBytes uint64) Decoder {
	return pooled(func() resetReader { return newZstdReader(windowBytes) })
}

// ZstdLimits bound the decoding of zstd data that is in memory.
type ZstdLimits struct {
	Bytes       uint64 // of one result
	Concurrency int    // further calls wait
	WithinCap   bool   // a result must also fit into the capacity of dst
}

// SharedZstdDecoder returns a function that appends src to dst, decompressed.
func SharedZstdDecoder(l ZstdLimits) func(dst, src []byte) ([]byte, error) {
	decoder := sync.OnceValue(func() *zstd.Decoder {
		return must(zstd.NewReader(nil, zstd.WithDecoderMaxMemory(l.Bytes), zstd.WithDecodeAllCapLimit(l.WithinCap),
			zstd.WithDecoderConcurrency(min(l.Concurrency, runtime.GOMAXPROCS(0)))))
	})
	return func(dst, src []byte) ([]byte, error) { return decoder().DecodeAll(src, dst) }
}
