package format

import (
	"encoding/binary"
	"hash/adler32"
	"io"
	"sync"
)

// This is a greedy encoder for the LZO1X bit stream, written from the format's
// description. The reference library is under the GPL, and none of it is used.
//
// A stream alternates literals and matches. Up to three literals are counted in the two
// low bits of the match before them. A match has one of these forms:
//
//	LLLDDD00 DDDDDDDD           length 3 to 8, distance up to 2 KiB
//	001LLLLL DDDDDD00 DDDDDDDD  any length, distance up to 16 KiB
//	0001DLLL DDDDDD00 DDDDDDDD  any length, distance from 16 to 48 KiB
const (
	lzoNear     = 2 << 10
	lzoMiddle   = 16 << 10
	lzoFar      = 48<<10 - 1
	lzoMinMatch = 4
	lzoHashBits = 14
	lzoEnd      = "\x11\x00\x00" // the third form, with a distance of exactly 16 KiB
)

// lzoTable has the last position of each hash.
type lzoTable [1 << lzoHashBits]int32

var lzoTables = sync.Pool{New: func() any { return new(lzoTable) }}

func lzoChunk(dst, src []byte) []byte {
	table := lzoTables.Get().(*lzoTable)
	defer lzoTables.Put(table)
	clear(table[:])
	done := 0 // bytes of src that are encoded
	for at := 1; at+lzoMinMatch <= len(src); {
		word := binary.LittleEndian.Uint32(src[at:])
		slot := &table[word*2654435761>>(32-lzoHashBits)]
		from := int(*slot)
		*slot = int32(at)
		if at-from > lzoFar || binary.LittleEndian.Uint32(src[from:]) != word {
			at += 1 + (at-done)>>6 // hurry through what does not compress
			continue
		}
		end := at + lzoMinMatch
		for end < len(src) && src[end] == src[end-at+from] {
			end++
		}
		for at > done && from > 0 && src[at-1] == src[from-1] {
			at, from = at-1, from-1
		}
		dst = appendLZOLiterals(dst, src[done:at], done == 0)
		dst = appendLZOMatch(dst, end-at, at-from)
		at, done = end, end
	}
	return append(appendLZOLiterals(dst, src[done:], done == 0), lzoEnd...)
}

func appendLZOLiterals(dst, literals []byte, first bool) []byte {
	switch n := len(literals); {
	case n == 0:
	case first && n <= 255-17:
		dst = append(dst, byte(17+n))
	case n <= 3:
		dst[len(dst)-2] |= byte(n)
	default:
		dst = appendLZOLength(dst, 0, 15, n-3)
	}
	return append(dst, literals...)
}

func appendLZOMatch(dst []byte, length, distance int) []byte {
	switch {
	case length <= 8 && distance <= lzoNear:
		distance--
		return append(dst, byte((length-1)<<5|distance&7<<2), byte(distance>>3))
	case distance <= lzoMiddle:
		distance--
		dst = appendLZOLength(dst, 0x20, 31, length-2)
	default:
		distance -= lzoMiddle
		dst = appendLZOLength(dst, 0x10|byte(distance>>14<<3), 7, length-2)
	}
	return binary.LittleEndian.AppendUint16(dst, uint16(distance<<2))
}

// appendLZOLength puts length into the low bits of code if it is at most inline.
// Otherwise the rest follows: a zero byte for each 255, then one that is not zero.
func appendLZOLength(dst []byte, code byte, inline, length int) []byte {
	if length <= inline {
		return append(dst, code|byte(length))
	}
	dst = append(dst, code)
	for length -= inline; length > 255; length -= 255 {
		dst = append(dst, 0)
	}
	return append(dst, byte(length))
}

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
