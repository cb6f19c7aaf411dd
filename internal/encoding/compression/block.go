package compression

import (
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/snappy"
	"github.com/pierrec/lz4/v4"
)

// AppendSnappy appends src as one Snappy block.
func AppendSnappy(dst, src []byte) []byte { return appendSnappy(dst, src, s2.EncodeSnappy) }

// AppendSnappyBetter takes longer than AppendSnappy, for a smaller block.
func AppendSnappyBetter(dst, src []byte) []byte { return appendSnappy(dst, src, s2.EncodeSnappyBetter) }

func appendSnappy(dst, src []byte, encode func(buf, src []byte) []byte) []byte {
	dst = slices.Grow(dst, s2.MaxEncodedLen(len(src)))
	return dst[:len(dst)+len(encode(dst[len(dst):cap(dst)], src))]
}

// SnappyLen is the size that a block claims to decode to.
func SnappyLen(block []byte) (int, error) { return s2.DecodedLen(block) }

// DecodeSnappy overwrites buf, if that has room. A block of more than maxBytes counts as corrupt.
func DecodeSnappy(buf, block []byte, maxBytes int) ([]byte, error) {
	if n, err := SnappyLen(block); err != nil || n > maxBytes {
		return nil, s2.ErrCorrupt
	}
	return s2.Decode(buf, block)
}

// DecodeSnappyStrict refuses S2's extensions, which DecodeSnappy accepts. Check SnappyLen first.
func DecodeSnappyStrict(buf, block []byte) ([]byte, error) { return snappy.DecodeStrict(buf, block) }

var lz4Compressors = sync.Pool{New: func() any { return new(lz4.Compressor) }}

// AppendLZ4Block appends src as one LZ4 block, without a frame.
func AppendLZ4Block(dst, src []byte) []byte {
	dst = slices.Grow(dst, lz4.CompressBlockBound(len(src)))
	c := lz4Compressors.Get().(*lz4.Compressor)
	defer lz4Compressors.Put(c)
	return dst[:len(dst)+must(c.CompressBlock(src, dst[len(dst):cap(dst)]))]
}

// DecodeLZ4Block overwrites buf, which must have room, and returns the decoded size.
func DecodeLZ4Block(buf, block []byte) (int, error) { return lz4.UncompressBlock(block, buf) }
