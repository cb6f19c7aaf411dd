package format

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"

	"github.com/sluicehq/sluice/actors/internal/hadoopfile"
	"github.com/sluicehq/sluice/internal/encoding/compression"
)

// Packing describes a file in which each Flush ends a block, so that frequent commits make it
// larger. It is all that Repack needs, and zero for any other file. Its JSON is stored state.
type Packing struct {
	Codec    string `json:"codec,omitempty"`    // the class of a HadoopCodec
	Sequence bool   `json:"sequence,omitempty"` // a SequenceFile, and not a CompressedStream
	Text     bool   `json:"text,omitempty"`     // its values are Text

	// Of an Avro container, which may lie inside a CompressedStream.
	AvroCodec      string `json:"avroCodec,omitempty"`
	AvroBlockBytes int    `json:"avroBlockBytes,omitempty"`
}

// PackingOf describes the files of s.
func PackingOf(s Serializer) (p Packing) {
	switch s := s.(type) {
	case *avroEvents:
		p.AvroCodec, p.AvroBlockBytes = s.blocks.codec, s.blocks.interval
	case *avroBodies:
		p.AvroCodec, p.AvroBlockBytes = s.blocks.codec, s.blocks.interval
	case *compressedStream:
		p = PackingOf(s.inner)
		p.Codec = s.class
	case *sequenceFile:
		if s.codec != nil {
			p = Packing{Codec: s.codec.class, Sequence: true, Text: s.text}
		}
	}
	return p
}

const (
	avroFrameBytes = 20       // a block's count, size and sync marker
	warmUpBytes    = 32 << 10 // after this much output, a compressor has about reached its ratio
	memberBytes    = 1 << 20  // uncompressed, in a repacked CompressedStream
)

// Slack estimates from above how much of a flush of that size Repack would save.
func (p Packing) Slack(flushedBytes int) int {
	switch {
	case p == Packing{}:
		return 0
	case p.Codec == "" && p.AvroCodec == "null":
		return min(flushedBytes, avroFrameBytes)
	}
	return min(flushedBytes, warmUpBytes)
}

// Repack writes the events in the first size bytes of src again, in full blocks.
// It fails unless all of those bytes can be decoded.
func (p Packing) Repack(dst io.Writer, src io.Reader, size int64) error {
	exact := &exactReader{r: src, left: size}
	err := p.repack(dst, bufio.NewReaderSize(exact, 64<<10))
	return cmp.Or(exact.err, err) // a decoder may take a failing store for the end of the file
}

func (p Packing) repack(dst io.Writer, src *bufio.Reader) error {
	if p.Codec == "" {
		return p.copyContent(dst, src)
	}
	codec, err := LookupCodec(p.Codec)
	if err != nil {
		return err
	}
	if p.Sequence {
		return repackSequence(dst, src, &sequenceFile{text: p.Text, codec: codec})
	}
	plain, err := hadoopfile.CodecOfFile(codec.Extension)(src)
	if err != nil {
		return err
	}
	defer func() { _ = plain.Close() }()
	members := &blockWriter{out: dst, size: memberBytes, encode: codec.encode}
	if err := p.copyContent(members, plain); err != nil {
		return err
	}
	return members.Close()
}

// copyContent copies what a serializer wrote, and merges its blocks if it has any.
func (p Packing) copyContent(dst io.Writer, src io.Reader) error {
	if p.AvroCodec == "" {
		_, err := io.Copy(dst, src)
		return err
	}
	merger := newAvroMerger(dst, p.AvroBlockBytes)
	if err := merger.add(src); err != nil {
		return err
	}
	return merger.end()
}

func repackSequence(dst io.Writer, src io.Reader, file *sequenceFile) error {
	entries, err := hadoopfile.OpenSequenceFile(src)
	if err != nil {
		return err
	}
	for out := file.Begin(nil); ; out = out[:0] {
		entry, err := entries.Next()
		if errors.Is(err, io.EOF) {
			_, err = dst.Write(file.End(out))
			return err
		}
		if err != nil {
			return err
		}
		out = file.appendToBlock(out, uint64(entry.Key), entry.Value)
		if _, err := dst.Write(out); err != nil {
			return err
		}
	}
}

const (
	// avroBlockMax is the largest block that is read: a full one, or one with the largest event.
	avroBlockMax = 256 << 20
	// mergedBlockMax bounds the memory that a large syncIntervalBytes takes.
	mergedBlockMax = 4 << 20
)

// avroDecoders has the codecs whose blocks are streams.
var avroDecoders = map[string]compression.Decoder{
	"deflate":   compression.OpenPooledDeflate,
	"bzip2":     compression.OpenPooledBzip2,
	"zstandard": compression.PooledZstdDecoder(1 << 20), // the window of FileZstd
}

// avroMerger copies a container that avroBlocks wrote, and joins its blocks without decoding a datum.
type avroMerger struct {
	dst    io.Writer
	reader rowReader
	blocks avroBlocks
	plain  bytes.Buffer
	out    []byte
}

func newAvroMerger(dst io.Writer, blockBytes int) *avroMerger {
	return &avroMerger{
		dst:    dst,
		reader: rowReader{in: bufio.NewReader(nil), limit: avroBlockMax},
		blocks: avroBlocks{interval: min(blockBytes, mergedBlockMax)},
	}
}

// add takes the next part of the container, which must end with its header or a block.
func (m *avroMerger) add(part io.Reader) error {
	m.reader.in.Reset(part)
	for {
		_, err := m.reader.in.Peek(1)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
		case m.reader.sync == nil:
			err = m.addHeader()
		default:
			err = m.addBlock()
		}
		if err == nil {
			_, err = m.dst.Write(m.out)
		}
		if err != nil {
			return err
		}
		m.out = m.out[:0]
	}
}

func (m *avroMerger) addHeader() error {
	metadata, err := m.reader.header()
	if err != nil {
		return err
	}
	if err := m.blocks.useCodec(metadata["avro.codec"]); err != nil {
		return err
	}
	m.out = m.blocks.begin(m.out, metadata["avro.schema"])
	return nil
}

func (m *avroMerger) addBlock() error {
	count, packed, err := m.reader.packedBlock()
	if err != nil {
		return err
	}
	datums, err := m.unpack(packed)
	if err != nil {
		return err
	}
	m.blocks.block = append(m.blocks.block, datums...)
	m.blocks.count += count
	if len(m.blocks.block) >= m.blocks.interval {
		m.out = m.blocks.flush(m.out)
	}
	return nil
}

// unpack returns a block's datums, valid until the next call.
func (m *avroMerger) unpack(packed []byte) ([]byte, error) {
	switch m.blocks.codec {
	case "null":
		return packed, nil
	case "snappy":
		return m.reader.unsnappy(packed)
	}
	plain, err := avroDecoders[m.blocks.codec](bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	defer func() { _ = plain.Close() }()
	m.plain.Reset()
	n, err := m.plain.ReadFrom(io.LimitReader(plain, m.reader.limit+1))
	if n > m.reader.limit {
		err = errBadRowFile
	}
	return m.plain.Bytes(), err
}

func (m *avroMerger) end() error {
	_, err := m.dst.Write(m.blocks.flush(m.out))
	return err
}

// avroStream puts an avroMerger before a compressor. Each Write is a part of the container.
type avroStream struct {
	merger     *avroMerger
	compressor io.Closer
}

func (a avroStream) Write(part []byte) (int, error) {
	return len(part), a.merger.add(bytes.NewReader(part))
}

func (a avroStream) Close() error { return errors.Join(a.merger.end(), a.compressor.Close()) }
