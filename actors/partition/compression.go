package partition

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/sluicehq/sluice/persistence/record"
)

// Compression is a topic's compression.type with its levels. The zero value
// keeps the producer's codec.
type Compression struct {
	forced          bool
	codec           record.Codec
	gzip, lz4, zstd int // levels; 0: the default
}

func (c *Compression) set(name, text string) (err error) {
	switch name {
	case "compression.type":
		c.forced, c.codec = text != "producer", record.None
		if c.forced && text != "uncompressed" {
			c.codec, err = record.ParseCodec(text)
		}
	case "compression.gzip.level":
		c.gzip, err = strconv.Atoi(text)
	case "compression.lz4.level":
		c.lz4, err = strconv.Atoi(text)
	case "compression.zstd.level":
		c.zstd, err = strconv.Atoi(text)
	}
	return err
}

// Rewrites reports whether b must be recompressed. As in Kafka, a batch that has
// the right codec is kept whatever its level.
func (c Compression) Rewrites(b record.Batch) bool { return c.forced && b.Codec() != c.codec }

// Rewrite appends b to dst in the topic's codec. A result of more than limit
// bytes is ErrTooLarge. A batch that exceeds the limits of compressed batches stays
// uncompressed: readers would skip it as broken.
func (c Compression) Rewrite(dst []byte, b record.Batch, limit int) ([]byte, error) {
	level := 0
	switch c.codec {
	case record.Gzip:
		level = c.gzip
	case record.LZ4:
		level = c.lz4
	case record.Zstd:
		level = c.zstd
	}
	out, err := b.Recompress(dst, c.codec, level, limit)
	if errors.Is(err, record.ErrTooLarge) {
		err = fmt.Errorf("%w: more than %d bytes with the topic's compression.type (%s)", ErrTooLarge, limit, c.codec)
	}
	if err == nil && b.Codec() == record.None && len(b) > alwaysCompressibleBytes {
		if _, err := record.Batch(out[len(dst):]).Scan(nil); errors.Is(err, record.ErrTooLarge) {
			return append(dst, b...), nil
		}
	}
	return out, err
}

// alwaysCompressibleBytes cannot hold more records or headers than a compressed batch may have.
const alwaysCompressibleBytes = 7 << 20

// compressForSink applies compression.type to a batch of this cluster's own
// sinks; the Kafka server does so for clients. A sink has sized the batch by its
// own codec and cannot split it, so one that would outgrow the limit is kept.
func (c *Config) compressForSink(a *Append) {
	if a.Origin != Sink || !c.Compression.Rewrites(a.Batch) {
		return
	}
	if out, err := c.Compression.Rewrite(nil, a.Batch, min(c.MaxMessageBytes, replicatedMax)); err == nil {
		a.Batch = out
	}
}
