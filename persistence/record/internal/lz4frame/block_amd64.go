//go:build !purego

package lz4frame

import (
	"encoding/binary"

	"github.com/pierrec/lz4/v4"
)

const (
	// The margins exceed what sequences may touch for one sequence. It has up to 269 literals
	// and a match of up to 273 bytes, each copied in pieces of 32, and 5 more bytes of input.
	srcMargin = 320
	dstMargin = 640
	// step is the output of one call of sequences. The next call hashes it from the L1 cache.
	step = 8 << 10
	// smallBlock is the input below which the margin leaves sequences too little to do.
	smallBlock = 8 * srcMargin
)

// cursor is what sequences works on.
type cursor struct {
	dst, src        []byte
	out, outEnd     int // in dst
	in, inEnd       int // in src
	hashed, hashEnd int // in dst, multiples of stripe
	lanes           [4]uint32
}

// sequences decodes while in < inEnd and out < outEnd, and stops before a sequence that is
// long or invalid. Decoding waits for loads, so meanwhile it mixes a stripe before hashEnd
// into lanes with each sequence. It checks no other bounds: the caller leaves the margins.
//
//go:noescape
func sequences(c *cursor)

// decodeBlock decodes src into dst. It writes the first hashed bytes to content, which may be nil.
func decodeBlock(dst, src []byte, content *digest) (block []byte, hashed int, err error) {
	c := cursor{dst: dst, src: src, inEnd: len(src) - srcMargin}
	hash := content != nil && content.size%stripe == 0
	if hash {
		c.lanes = content.lanes
	}
	if len(src) < smallBlock || !c.decode(hash) { // the library judges whatever is irregular
		n, err := lz4.UncompressBlock(src, dst)
		return dst[:n], 0, err
	}
	if hash {
		content.lanes = c.lanes
		content.size += uint64(c.hashed)
	}
	return dst[:c.out], c.hashed, nil
}

// decode reports whether the block is valid and ends in literals.
func (c *cursor) decode(hash bool) bool {
	for c.in < len(c.src) {
		if c.in < c.inEnd {
			c.outEnd = min(c.out+step, len(c.dst)-dstMargin)
			if hash {
				c.hashEnd = c.out &^ (stripe - 1)
			}
			sequences(c)
		}
		token := c.src[c.in]
		c.in++
		n := c.length(token >> 4)
		if n > len(c.src)-c.in || n > len(c.dst)-c.out {
			return false
		}
		c.out += copy(c.dst[c.out:], c.src[c.in:c.in+n])
		if c.in += n; len(c.src)-c.in < 2 {
			return c.in == len(c.src) && token&0xf == 0
		}
		offset := int(binary.LittleEndian.Uint16(c.src[c.in:]))
		c.in += 2
		from, end := c.out-offset, c.out+c.length(token&0xf)+4
		if offset == 0 || from < 0 || end > len(c.dst) {
			return false
		}
		for c.out < end { // a match that overlaps itself doubles with each copy
			c.out += copy(c.dst[c.out:end], c.dst[from:c.out])
		}
	}
	return false
}

// length reads what continues half a token. If that is cut short, decode finds src at its end.
func (c *cursor) length(nibble byte) int {
	n := int(nibble)
	for more := nibble == 0xf; more && c.in < len(c.src); c.in++ {
		n += int(c.src[c.in])
		more = c.src[c.in] == 0xff
	}
	return n
}
