package format

import (
	"errors"
	"io"
	"strconv"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// The row files of codecs that are Deferred, and their conversion.

const (
	textKey = "sluice.sequence.text"
	// avroBlockKey says that a stream holds an Avro container, and how large its blocks are to be.
	avroBlockKey = "sluice.stream.avroBlockBytes"

	sequenceRowSchema = `{"type":"record","name":"Entry","fields":[{"name":"time","type":"long"},{"name":"body","type":"bytes"}]}`
)

// streamRows is the row file of a CompressedStream. A row is what one Flush compresses.
type streamRows struct {
	compressedStream
	rows rowFile
}

func newStreamRows(inner Serializer, codec *HadoopCodec) Serializer {
	s := &streamRows{rows: rowFile{metadata: rowMetadata("stream", `"bytes"`, codec.class)}}
	if size := PackingOf(inner).AvroBlockBytes; size > 0 {
		s.rows.metadata = append(s.rows.metadata, avroBlockKey, strconv.Itoa(size))
	}
	s.inner, s.encode = inner, func(dst, plain []byte) []byte {
		s.rows.grow(len(plain))
		s.rows.block, s.rows.count = datum.AppendBytes(s.rows.block, plain), 1
		return s.rows.Flush(dst)
	}
	return s
}

func (s *streamRows) Begin(dst []byte) []byte { return s.compressedStream.Begin(s.rows.Begin(dst)) }

type streamConverter struct{ io.WriteCloser }

func newStreamConverter(dst io.Writer, metadata map[string]string) (converter, error) {
	codec, err := deferredCodec(metadata)
	if err != nil {
		return nil, err
	}
	stream := codec.stream(dst)
	if size, err := strconv.Atoi(metadata[avroBlockKey]); err == nil {
		merger := newAvroMerger(stream, size)
		merger.reader.limit = rowBlockMax // a conversion cannot be abandoned
		stream = avroStream{merger, stream}
	}
	return streamConverter{stream}, nil
}

func (c streamConverter) WriteRows(rows []byte) error {
	r := binread.New(rows)
	plain := r.Take(int(r.Varint()))
	if r.Failed() || r.Len() > 0 {
		return errBadRowFile
	}
	_, err := c.Write(plain)
	return err
}

func newSequenceRows(f *sequenceFile) Serializer {
	return &rowFile{metadata: rowMetadata("sequence", sequenceRowSchema, f.codec.class, textKey, strconv.FormatBool(f.text)), encode: f.appendRow}
}

type sequenceConverter struct {
	dst  io.Writer
	file sequenceFile
	out  []byte
}

func newSequenceConverter(dst io.Writer, metadata map[string]string) (converter, error) {
	codec, err := deferredCodec(metadata)
	if err != nil {
		return nil, err
	}
	c := &sequenceConverter{dst: dst, file: sequenceFile{text: metadata[textKey] == "true", codec: codec}}
	c.out = c.file.Begin(nil)
	return c, nil
}

func (c *sequenceConverter) WriteRows(rows []byte) error {
	for r := binread.New(rows); r.Len() > 0; {
		key := r.Varint()
		body := r.Take(int(r.Varint()))
		if r.Failed() {
			return errBadRowFile
		}
		c.out = c.file.appendToBlock(c.out, uint64(key), body)
	}
	_, err := c.dst.Write(c.out)
	c.out = c.out[:0]
	return err
}

func (c *sequenceConverter) Close() error {
	_, err := c.dst.Write(c.file.End(c.out))
	return err
}

func deferredCodec(metadata map[string]string) (*HadoopCodec, error) {
	codec, err := LookupCodec(metadata[compressionKey])
	if err == nil && !codec.Deferred() {
		err = errors.New("its codec needs no conversion")
	}
	return codec, err
}
