package format

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/compression"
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
	{class: "GzipCodec", Extension: ".gz", encode: compression.Gzip.Append},
	{class: "DefaultCodec", Extension: ".deflate", encode: compression.Zlib.Append},
	{class: "DeflateCodec", Extension: ".deflate", encode: compression.Zlib.Append},
	{class: "SnappyCodec", Extension: ".snappy", encode: hadoopBlocks(compression.AppendSnappy, hadoopBlock)},
	{class: "Lz4Codec", Extension: ".lz4", encode: hadoopBlocks(compression.AppendLZ4Block, hadoopBlock)},
	{class: "ZStandardCodec", Extension: ".zst", encode: compression.FileZstd.Append, alias: "zstd"},
	// One stream for a file: Hadoop before 3.1 stops at the end of the first.
	{class: "BZip2Codec", Extension: ".bz2", encode: compression.Bzip2.Append, stream: compression.Bzip2.NewWriter},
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
