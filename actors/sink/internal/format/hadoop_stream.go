package format

import (
	"encoding/binary"
	"hash/adler32"
	"io"
)

// lzoBlock fits, also if it does not compress, into the 64 KiB that are Hadoop's default
// for io.compression.codec.lzo.buffersize.
const lzoBlock = 59 << 10

// lzoStream is the format of LzoCodec: bare blocks.
func lzoStream(out io.Writer) io.WriteCloser {
	return &blockWriter{out: out, size: lzoBlock, encode: hadoopBlocks(lzoChunk, lzoBlock)}
}

// lzopStream is the format of the lzop program. Its readers need the end marker, and
// Hadoop's stop at the first one, so it cannot be written commit by commit.
func lzopStream(out io.Writer) io.WriteCloser {
	const magic = "\x89LZO\x00\r\n\x1a\n"
	header := []byte{
		0x10, 0x10, 0x20, 0x60, 0x09, 0x40, // versions: of the format, of the library, needed to extract
		1, 5, // method LZO1X-1, and its level
		0, 0, 0, 1, // flags: each block has the Adler-32 of its content
		0, 0, 0x81, 0xa4, // mode: a regular file, 0644
		0, 0, 0, 0, 0, 0, 0, 0, // no time
		0, // no name
	}
	header = binary.BigEndian.AppendUint32(header, adler32.Checksum(header))
	return &blockWriter{out: out, size: lzoBlock, encode: lzopBlock, packed: append([]byte(magic), header...), trailer: make([]byte, 4)}
}

func lzopBlock(dst, src []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(src)))
	sizeAt := len(dst)
	dst = binary.BigEndian.AppendUint32(append(dst, 0, 0, 0, 0), adler32.Checksum(src))
	start := len(dst)
	if dst = lzoChunk(dst, src); len(dst)-start >= len(src) { // equal sizes mean a stored block
		dst = append(dst[:start], src...)
	}
	binary.BigEndian.PutUint32(dst[sizeAt:], uint32(len(dst)-start))
	return dst
}

// blockWriter encodes its input in blocks of size bytes.
type blockWriter struct {
	out           io.Writer
	size          int
	encode        func(dst, block []byte) []byte
	plain, packed []byte // not encoded yet; not written yet
	trailer       []byte
}

func (b *blockWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		n := min(len(p)-written, b.size-len(b.plain))
		b.plain = append(b.plain, p[written:written+n]...)
		if written += n; len(b.plain) == b.size {
			err = b.flush(nil)
		}
	}
	return written, err
}

func (b *blockWriter) Close() error { return b.flush(b.trailer) }

func (b *blockWriter) flush(trailer []byte) error {
	if len(b.plain) > 0 {
		b.packed = b.encode(b.packed, b.plain)
	}
	_, err := b.out.Write(append(b.packed, trailer...))
	b.plain, b.packed = b.plain[:0], b.packed[:0]
	return err
}
