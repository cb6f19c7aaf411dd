// Package hadoopfile reads what the hdfs sink and Hadoop write: compressed streams and
// SequenceFiles.
package hadoopfile

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// maxBlock bounds what is held in memory at once: a compressed block, a zstd window,
// a column of a SequenceFile, or one of its values.
const maxBlock = 256 << 20

// Codec decompresses a stream of one or more concatenated members.
type Codec = compression.Decoder

var codecs = []struct {
	extension string
	classes   []string
	open      Codec
}{
	{".gz", []string{"GzipCodec"}, compression.OpenGzip},
	{".deflate", []string{"DefaultCodec", "DeflateCodec"}, openZlib},
	{".bz2", []string{"BZip2Codec"}, compression.OpenBzip2},
	{".zst", []string{"ZStandardCodec"}, compression.ZstdDecoder(maxBlock)},
	{".snappy", []string{"SnappyCodec"}, blocks(snappyChunk)},
	{".lz4", []string{"Lz4Codec"}, blocks(compression.DecodeLZ4Block)},
	{".lzo", []string{"LzopCodec"}, refuseLZO},
	{".lzo_deflate", []string{"LzoCodec"}, refuseLZO},
}

// CodecOfFile picks a codec by the extension of a name, as Hadoop does, or returns nil.
func CodecOfFile(name string) Codec {
	for _, c := range codecs {
		if path.Ext(name) == c.extension {
			return c.open
		}
	}
	return nil
}

func codecOfClass(class string) (Codec, error) {
	for _, c := range codecs {
		if slices.Contains(c.classes, class[strings.LastIndexByte(class, '.')+1:]) {
			return c.open, nil
		}
	}
	return nil, fmt.Errorf("codec %.100q is not supported", class)
}

func refuseLZO(io.Reader) (io.ReadCloser, error) {
	return nil, errors.New("LZO cannot be read; decompress the file first")
}

// zlibMembers continues after the end of a zlib stream, where the library stops.
type zlibMembers struct {
	io.ReadCloser
	source *bufio.Reader
}

func openZlib(in io.Reader) (io.ReadCloser, error) {
	r := bufio.NewReader(in) // in itself, if that is buffered
	member, err := compression.OpenZlib(r)
	return zlibMembers{member, r}, err
}

func (z zlibMembers) Reset(in io.Reader) error {
	z.source.Reset(in)
	return z.ReadCloser.(compression.ZlibResetter).Reset(z.source, nil)
}

func (z zlibMembers) Read(p []byte) (int, error) {
	for {
		n, err := z.ReadCloser.Read(p)
		if err != io.EOF {
			return n, err
		}
		if _, err = z.source.Peek(1); err == nil {
			err = z.ReadCloser.(compression.ZlibResetter).Reset(z.source, nil)
		}
		if n > 0 || err != nil {
			return n, err
		}
	}
}

// blockStream reads the framing of Hadoop's BlockCompressorStream: a block is its
// uncompressed length, then compressed chunks, each with its own length.
type blockStream struct {
	source        io.Reader
	decode        func(dst, chunk []byte) (int, error)
	left          int // uncompressed bytes of the block that are still to be decoded
	packed, plain []byte
	unread        []byte
}

func blocks(decode func(dst, chunk []byte) (int, error)) Codec {
	return func(r io.Reader) (io.ReadCloser, error) {
		return io.NopCloser(&blockStream{source: r, decode: decode}), nil
	}
}

func (b *blockStream) Read(p []byte) (int, error) {
	for len(b.unread) == 0 {
		if err := b.nextChunk(); err != nil {
			return 0, err
		}
	}
	n := copy(p, b.unread)
	b.unread = b.unread[n:]
	return n, nil
}

func (b *blockStream) nextChunk() (err error) {
	if b.left == 0 {
		if b.left, err = readLength(b.source); err != nil || b.left == 0 {
			return err
		}
	}
	size, err := readLength(b.source)
	if err != nil {
		return truncated(err)
	}
	if b.packed, err = readBytes(b.packed, b.source, size); err != nil {
		return err
	}
	b.plain = slices.Grow(b.plain[:0], b.left)[:b.left]
	n, err := b.decode(b.plain, b.packed)
	if err != nil {
		return err
	}
	b.unread, b.left = b.plain[:n], b.left-n
	return nil
}

func snappyChunk(dst, chunk []byte) (int, error) {
	plain, err := compression.DecodeSnappy(dst, chunk, len(dst))
	return len(plain), err
}

// readLength reads a 32-bit length. It returns io.EOF only before its first byte.
func readLength(r io.Reader) (int, error) {
	var n int32
	if err := binary.Read(r, binary.BigEndian, &n); err != nil {
		return 0, err
	}
	return checkLength(int64(n))
}

func checkLength(n int64) (int, error) {
	if n < 0 || n > maxBlock {
		return 0, fmt.Errorf("a length of %d is not between 0 and %d MiB: the file is damaged or of another format", n, maxBlock>>20)
	}
	return int(n), nil
}

// readBytes reads n bytes into the memory of buf.
func readBytes(buf []byte, r io.Reader, n int) ([]byte, error) {
	buf = slices.Grow(buf[:0], n)[:n]
	_, err := io.ReadFull(r, buf)
	return buf, truncated(err)
}

// truncated is the error of a read that had to succeed.
func truncated(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
