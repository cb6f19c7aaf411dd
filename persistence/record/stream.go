package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/membudget"
)

// decompression is process-wide, like the buffer pools: batches are opened by
// brokers, agents and commands alike. A goroutine holds one lease of it at a
// time and waits for nothing else meanwhile.
var decompression = membudget.NewPool(64 << 20)

// DecompressionPool bounds the memory that Scan, Expand and Recompress use in
// this process. A node sets its limit.
func DecompressionPool() *membudget.Pool { return decompression }

const (
	// expandedMax is what the records of one batch may decompress to.
	expandedMax = 64 << 20
	// streamChunk is how much is decompressed at a time.
	streamChunk = 64 << 10
	// decoderTables is what a decoder needs beside its window or blocks.
	decoderTables = 256 << 10
)

var errExpands = fmt.Errorf("%w: the records decompress to more than %d MiB", ErrTooLarge, expandedMax>>20)

// stream calls use with a reader of the decompressed src that fails after
// expandedMax bytes. It first waits for the decoder's memory and for extra bytes
// on behalf of use. Only what both the Java client and franz-go can read is
// accepted.
func (c Codec) stream(src []byte, extra int, use func(io.Reader) error) error {
	lease := decompression.Lease()
	defer lease.Release()
	reserve := func(n int) { lease.Wait(int64(n+extra+decoderTables), nil) }
	limited := func(r io.Reader) error { return use(&expansion{r: r, codec: c}) }
	switch c {
	case None:
		reserve(0)
		return use(bytes.NewReader(src))
	case Gzip:
		reserve(0)
		return c.decode(decoders[c], bytes.NewReader(src), limited)
	case Snappy:
		r, largest, err := newSnappyReader(src)
		if err != nil {
			return c.invalid(err)
		}
		reserve(largest)
		r.buf = GetBuffer(largest)
		defer PutBuffer(r.buf)
		return limited(r)
	case LZ4:
		block, err := lz4BlockSize(src)
		if err != nil {
			return c.invalid(err)
		}
		reserve(2 * block)
		return c.decode(decoders[c], bytes.NewReader(src), limited)
	case Zstd:
		window, err := zstdWindow(src)
		if err != nil {
			return c.invalid(err)
		}
		reserve(window + min(window, 1<<20))
		return streamZstd(src, window, limited)
	}
	return corrupt("unknown compression %d", c)
}

func (c Codec) decode(open compression.Decoder, in io.Reader, use func(io.Reader) error) error {
	r, err := open(in)
	if err != nil {
		return c.invalid(err)
	}
	defer func() { _ = r.Close() }()
	return use(r)
}

func (c Codec) invalid(err error) error {
	if errors.Is(err, ErrTooLarge) {
		return err
	}
	return corrupt("invalid %s data: %v", c, err)
}

// expansion counts what a decoder delivers.
type expansion struct {
	r     io.Reader
	codec Codec
	n     int
}

func (e *expansion) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	if e.n += n; e.n > expandedMax {
		return 0, errExpands
	}
	if err != nil && err != io.EOF {
		err = e.codec.invalid(err)
	}
	return n, err
}

// snappyReader decodes a bare snappy block, or xerial's sequence of blocks.
type snappyReader struct {
	src    []byte
	framed bool
	buf    []byte // has room for the largest block
	unread []byte
}

// snappyRatioMax is above what snappy can achieve: 64 bytes from 3.
const snappyRatioMax = 22

// newSnappyReader checks the framing and finds the largest decoded block.
func newSnappyReader(src []byte) (r *snappyReader, largest int, err error) {
	r = &snappyReader{src: src}
	if len(src) >= len(xerialHeader) && string(src[:xerialMagic]) == xerialHeader[:xerialMagic] {
		r.src, r.framed = src[len(xerialHeader):], true
	}
	for walk := *r; len(walk.src) > 0; {
		block, err := walk.block()
		if err != nil {
			return nil, 0, err
		}
		size, err := compression.SnappyLen(block)
		switch {
		case err != nil:
			return nil, 0, err
		case size > snappyRatioMax*len(block):
			return nil, 0, fmt.Errorf("a block of %d bytes claims to hold %d", len(block), size)
		case size > expandedMax:
			return nil, 0, errExpands
		}
		largest = max(largest, size)
	}
	return r, largest, nil
}

func (r *snappyReader) block() (block []byte, err error) {
	if !r.framed {
		block, r.src = r.src, nil
		return block, nil
	}
	if len(r.src) < 4 || int64(binary.BigEndian.Uint32(r.src)) > int64(len(r.src)-4) {
		return nil, io.ErrUnexpectedEOF
	}
	end := 4 + int(binary.BigEndian.Uint32(r.src))
	block, r.src = r.src[4:end], r.src[end:]
	return block, nil
}

func (r *snappyReader) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if len(r.src) == 0 {
			return 0, io.EOF
		}
		block, err := r.block()
		if err == nil {
			// DecodeSnappy would accept S2's extensions, which other clients cannot read.
			r.unread, err = compression.DecodeSnappyStrict(r.buf[:cap(r.buf)], block)
		}
		if err != nil {
			return 0, err
		}
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// Flags of an LZ4 frame descriptor.
const (
	lz4Dictionary      = 1 << 0
	lz4ContentChecksum = 1 << 2
	lz4ContentSize     = 1 << 3
	lz4BlockChecksum   = 1 << 4
	lz4Independent     = 1 << 5
)

// lz4BlockSize returns the block size of src, which must be exactly one complete
// frame of independent blocks. The decoder alone accepts more than Kafka does.
func lz4BlockSize(src []byte) (int, error) {
	if len(src) < 7 || string(src[:4]) != "\x04\x22\x4d\x18" {
		return 0, errors.New("no frame header")
	}
	flags, sizeCode := src[4], int(src[5]>>4)
	if flags>>6 != 1 || flags&lz4Independent == 0 || flags&lz4Dictionary != 0 || sizeCode < 4 || sizeCode > 7 {
		return 0, fmt.Errorf("unsupported frame descriptor %x: want version 1 with independent blocks", src[4:6])
	}
	optional := func(flag byte, n int64) int64 {
		if flags&flag == 0 {
			return 0
		}
		return n
	}
	for at, end := 7+optional(lz4ContentSize, 8), int64(len(src)); at+4 <= end; {
		size := binary.LittleEndian.Uint32(src[at:])
		if at += 4; size != 0 {
			at += int64(size&^(1<<31)) + optional(lz4BlockChecksum, 4)
			continue
		}
		if at+optional(lz4ContentChecksum, 4) != end {
			return 0, errors.New("the frame does not end with the batch")
		}
		return 1 << (8 + 2*sizeCode), nil
	}
	return 0, io.ErrUnexpectedEOF
}

const (
	// zstdWindowAccepted is the largest window that libzstd decodes by default.
	zstdWindowAccepted = 128 << 20
	// zstdWindowAt is the position of the window descriptor in a frame.
	zstdWindowAt = 5
)

// zstdWindow is the history that decoding src needs. Streaming encoders announce
// up to 128 MiB at high levels however little they then write, so a large window
// is believed only if a trial run shows that a small one does not do.
func zstdWindow(src []byte) (int, error) {
	var h compression.ZstdHeader
	switch err := h.Decode(src); {
	case err != nil:
		return 0, err
	case h.Skippable:
		return zstdWindowMax, nil
	case h.HasFCS && h.FrameContentSize > expandedMax:
		return 0, errExpands
	case h.SingleSegment:
		return int(h.FrameContentSize), nil
	case h.WindowSize <= zstdWindowMax:
		return int(h.WindowSize), nil
	case h.WindowSize > zstdWindowAccepted:
		return 0, fmt.Errorf("a window of %d bytes, at most %d are supported", h.WindowSize, zstdWindowAccepted)
	}
	lease := decompression.Lease()
	defer lease.Release()
	lease.Wait(zstdWindowMax+1<<20, nil)
	err := streamZstd(src, zstdWindowMax, func(r io.Reader) error {
		_, err := io.Copy(io.Discard, &expansion{r: r, codec: Zstd})
		return err
	})
	if err == nil || errors.Is(err, ErrTooLarge) {
		return zstdWindowMax, err
	}
	return min(int(h.WindowSize), expandedMax), nil
}

// streamZstd decodes src with the window that zstdWindow chose.
func streamZstd(src []byte, window int, use func(io.Reader) error) error {
	var in io.Reader = bytes.NewReader(src)
	var h compression.ZstdHeader
	if h.Decode(src) == nil && h.WindowSize > uint64(window) {
		header := bytes.Clone(src[:zstdWindowAt+1])
		header[zstdWindowAt] = byte(classFor(window)-10) << 3
		in = io.MultiReader(bytes.NewReader(header), bytes.NewReader(src[len(header):]))
	}
	if window > zstdWindowMax { // too large to be kept in the pool
		return Zstd.decode(compression.ZstdDecoder(expandedMax), in, use)
	}
	return Zstd.decode(decoders[Zstd], in, use)
}

// DecompressedSize checks that src is valid data of the codec and returns what
// it decompresses to, in the way and with the limit of Scan.
func (c Codec) DecompressedSize(src []byte) (size int, err error) {
	err = c.stream(src, 0, func(r io.Reader) error {
		n, err := io.Copy(io.Discard, r)
		size = int(n)
		return err
	})
	return size, err
}

// expandFirst is the most that Expand allocates before it knows the size.
const expandFirst = 4 << 20

// Expand calls use with the decompressed records of b, for Iterate; they are
// valid until it returns. Unlike Payload it waits for its memory, and finds out
// that b is too large (ErrTooLarge) without holding the records. use must not
// call Scan, Expand or Recompress.
func (b Batch) Expand(use func(records []byte) error) error {
	src := b[HeaderSize:]
	if b.Codec() == None || len(src) == 0 {
		return use(src)
	}
	for size, done := min(max(16*len(src), streamChunk), expandFirst), false; ; {
		err := b.Codec().stream(src, size, func(r io.Reader) error {
			buf := GetBuffer(size)
			defer PutBuffer(buf)
			n, err := fill(r, buf[:size])
			if err != nil && err != io.EOF {
				return err
			}
			more := int64(0)
			if err == nil {
				if more, err = io.Copy(io.Discard, r); err != nil {
					return err
				}
			}
			if size, done = n+int(more), more == 0; done {
				return use(buf[:n])
			}
			return nil
		})
		if err != nil || done {
			return err
		}
	}
}

// fill reads until buf is full or r fails; the end of r is io.EOF.
func fill(r io.Reader, buf []byte) (n int, err error) {
	for n < len(buf) && err == nil {
		var got int
		got, err = r.Read(buf[n:])
		n += got
	}
	return n, err
}
