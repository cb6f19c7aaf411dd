// Package lz4frame decodes an LZ4 frame that lies in memory. Unlike lz4.Reader it copies
// neither input nor output, and computes the content checksum while it decodes.
package lz4frame

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Flags of a frame descriptor.
const (
	dictionary      = 1 << 0
	reserved        = 1 << 1
	contentChecksum = 1 << 2
	contentSize     = 1 << 3
	blockChecksum   = 1 << 4
	independent     = 1 << 5
)

// stored marks the size of a block that is not compressed.
const stored = 1 << 31

// Frame yields the blocks of one frame.
type Frame struct {
	flags         byte
	blockSize     int
	rest          []byte // from the next block on; Open has checked its sizes
	size, decoded uint64
	content       digest
}

// Open takes exactly one complete frame of independent blocks, as Kafka does.
func Open(src []byte) (*Frame, error) {
	if len(src) < 7 || string(src[:4]) != "\x04\x22\x4d\x18" {
		return nil, errors.New("no frame header")
	}
	flags, sizeCode := src[4], int(src[5]>>4)
	if flags>>6 != 1 || flags&(independent|dictionary|reserved) != independent || sizeCode < 4 || sizeCode > 7 || src[5]&0xf != 0 {
		return nil, fmt.Errorf("unsupported frame descriptor %x: want version 1 with independent blocks", src[4:6])
	}
	f := &Frame{flags: flags, blockSize: 1 << (8 + 2*sizeCode), content: newDigest()}
	first := 7 + f.optional(contentSize, 8)
	if err := f.checkSizes(src, first); err != nil {
		return nil, err
	}
	if byte(checksum(src[4:first-1])>>8) != src[first-1] {
		return nil, errors.New("invalid header checksum")
	}
	if flags&contentSize != 0 {
		f.size = binary.LittleEndian.Uint64(src[6:])
	}
	f.rest = src[first:]
	return f, nil
}

// optional is the size n of a field that is there with flag.
func (f *Frame) optional(flag byte, n int64) int64 {
	if f.flags&flag == 0 {
		return 0
	}
	return n
}

func (f *Frame) checkSizes(src []byte, at int64) error {
	for end := int64(len(src)); at+4 <= end; {
		head := binary.LittleEndian.Uint32(src[at:])
		at += 4
		switch size := int64(head &^ stored); {
		case size > int64(f.blockSize):
			return fmt.Errorf("a block of %d bytes, the frame allows %d", size, f.blockSize)
		case head != 0:
			at += size + f.optional(blockChecksum, 4)
		case at+f.optional(contentChecksum, 4) != end:
			return errors.New("the frame does not end with the batch")
		default:
			return nil
		}
	}
	return io.ErrUnexpectedEOF
}

// BlockSize is the capacity that Next needs of its buffer.
func (f *Frame) BlockSize() int { return f.blockSize }

// Next returns the next block, which lies in buf or in the frame and may be empty.
// Only io.EOF says that the frame's size and checksum are right.
func (f *Frame) Next(buf []byte) ([]byte, error) {
	head := binary.LittleEndian.Uint32(f.rest)
	if head == 0 {
		return nil, f.end()
	}
	block := f.rest[4:][:head&^stored]
	rest := f.rest[4+len(block):]
	if f.flags&blockChecksum != 0 && checksum(block) != binary.LittleEndian.Uint32(rest) {
		return nil, errors.New("invalid block checksum")
	}
	var content *digest
	if f.flags&contentChecksum != 0 {
		content = &f.content
	}
	hashed := 0
	if head&stored == 0 {
		var err error
		if block, hashed, err = decodeBlock(buf[:f.blockSize], block, content); err != nil {
			return nil, err
		}
	}
	if content != nil {
		content.write(block[hashed:])
	}
	f.rest = rest[f.optional(blockChecksum, 4):]
	f.decoded += uint64(len(block))
	return block, nil
}

func (f *Frame) end() error {
	switch {
	case f.flags&contentChecksum != 0 && f.content.sum() != binary.LittleEndian.Uint32(f.rest[4:]):
		return errors.New("invalid frame checksum")
	case f.flags&contentSize != 0 && f.decoded != f.size:
		return fmt.Errorf("the frame announces %d bytes and holds %d", f.size, f.decoded)
	}
	return io.EOF
}
