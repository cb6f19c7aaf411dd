package format

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// HadoopCodec is a way of Hadoop to compress files. What encode appends is
// whole in itself, and several in a row are one file to Hadoop's readers.
type HadoopCodec struct {
	class     string // simple name, in org.apache.hadoop.io.compress
	Extension string
	encode    func(dst, src []byte) []byte
	// stream writes a whole CompressedStream, for a codec that is Deferred.
	stream func(io.Writer) io.WriteCloser
	alias  string
	named  string // the class that a SequenceFile names, if that is not Hadoop's own
}

// Deferred says that the serializers with this codec write row files: see Convert.
func (c *HadoopCodec) Deferred() bool { return c != nil && c.stream != nil }

// lzoClass is hadoop-lzo's. It also stands for lzop in a SequenceFile, where LzopCodec
// cannot read: it expects one header for the whole file.
const lzoClass = "com.hadoop.compression.lzo.LzoCodec"

const hadoopCodecs = "org.apache.hadoop.io.compress."

var codecTable = []HadoopCodec{
	{class: "GzipCodec", Extension: ".gz", encode: throughPool(&gzipPool)},
	{class: "DefaultCodec", Extension: ".deflate", encode: throughPool(&zlibPool)},
	{class: "DeflateCodec", Extension: ".deflate", encode: throughPool(&zlibPool)},
	{class: "SnappyCodec", Extension: ".snappy", encode: hadoopBlocks(snappyChunk, hadoopBlock)},
	{class: "Lz4Codec", Extension: ".lz4", encode: hadoopBlocks(lz4Chunk, hadoopBlock)},
	{class: "ZStandardCodec", Extension: ".zst", encode: zstdEncode, alias: "zstd"},
	{class: "BZip2Codec", Extension: ".bz2", encode: throughPool(&bzip2Pool), stream: bzip2Stream},
	{class: "LzoCodec", Extension: ".lzo_deflate", encode: hadoopBlocks(lzoChunk, lzoBlock), stream: lzoStream, named: lzoClass},
	{class: "LzopCodec", Extension: ".lzo", encode: hadoopBlocks(lzoChunk, lzoBlock), stream: lzopStream, named: lzoClass},
}

// fullClass is the codec's name in the header of a SequenceFile.
func (c *HadoopCodec) fullClass() string { return cmp.Or(c.named, hadoopCodecs+c.class) }

// LookupCodec finds the codec that name means, as Flume does: a class, its
// simple name, or that without "Codec".
func LookupCodec(name string) (*HadoopCodec, error) {
	simple := name[strings.LastIndexByte(name, '.')+1:]
	for i := range codecTable {
		c := &codecTable[i]
		if !strings.EqualFold(simple, c.class) && !strings.EqualFold(simple, strings.TrimSuffix(c.class, "Codec")) && !strings.EqualFold(simple, c.alias) {
			continue
		}
		return c, nil
	}
	return nil, fmt.Errorf("unknown codec %q: use gzip, snappy, deflate, lz4, zstd, bzip2, lzo or lzop", name)
}

type resetWriter interface {
	io.WriteCloser
	Reset(io.Writer)
}

var (
	gzipPool = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}
	zlibPool = sync.Pool{New: func() any { return zlib.NewWriter(nil) }}
	lz4Pool  = sync.Pool{New: func() any { return new(lz4.Compressor) }}
	zstdPool = sync.Pool{New: func() any {
		w, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
		if err != nil {
			panic(err) // the options are constant
		}
		return w
	}}
)

// throughPool compresses with a writer of pool. Writers into memory do not
// fail.
func throughPool(pool *sync.Pool) func(dst, src []byte) []byte {
	return func(dst, src []byte) []byte {
		w := pool.Get().(resetWriter)
		defer pool.Put(w)
		out := bytes.NewBuffer(dst)
		w.Reset(out)
		_, _ = w.Write(src)
		_ = w.Close()
		w.Reset(nil)
		return out.Bytes()
	}
}

func zstdEncode(dst, src []byte) []byte {
	w := zstdPool.Get().(*zstd.Encoder)
	defer zstdPool.Put(w)
	return w.EncodeAll(src, dst)
}

// hadoopBlock is how many bytes go into one block. Hadoop's readers have
// buffers of 256 KiB.
const hadoopBlock = 128 << 10

// hadoopBlocks frames compressed chunks as Hadoop's BlockCompressorStream does:
// blocks of the plain length, then chunks with their own lengths, here one.
func hadoopBlocks(chunk func(dst, src []byte) []byte, size int) func(dst, src []byte) []byte {
	return func(dst, src []byte) []byte {
		for len(src) > 0 {
			block := src[:min(len(src), size)]
			src = src[len(block):]
			dst = binary.BigEndian.AppendUint32(dst, uint32(len(block)))
			at := len(dst)
			dst = append(dst, 0, 0, 0, 0)
			dst = chunk(dst, block)
			binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
		}
		return dst
	}
}

func snappyChunk(dst, src []byte) []byte {
	dst = growBy(dst, s2.MaxEncodedLen(len(src)))
	return dst[:len(dst)+len(s2.EncodeSnappy(dst[len(dst):cap(dst)], src))]
}

func lz4Chunk(dst, src []byte) []byte {
	dst = growBy(dst, lz4.CompressBlockBound(len(src)))
	c := lz4Pool.Get().(*lz4.Compressor)
	defer lz4Pool.Put(c)
	n, err := c.CompressBlock(src, dst[len(dst):cap(dst)])
	if err != nil {
		panic(err) // the room is bound to be enough
	}
	return dst[:len(dst)+n]
}

// growBy gives dst room for n more bytes.
func growBy(dst []byte, n int) []byte {
	if cap(dst)-len(dst) >= n {
		return dst
	}
	return append(dst, make([]byte, n)...)[:len(dst)]
}
