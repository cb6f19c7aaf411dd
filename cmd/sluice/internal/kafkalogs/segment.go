package kafkalogs

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/persistence/record"
)

// ErrDamaged is wrapped by errors about bytes that Kafka cannot have written.
var ErrDamaged = errors.New("damaged")

// errTorn is damage in the last batch of a file, as a write that did not finish leaves it.
var errTorn = fmt.Errorf("%w: the file ends within a batch", ErrDamaged)

const (
	prefixBytes   = 12 // offset and length
	batchBytesMin = 26 // in format 0
	batchBytesMax = 128 << 20
)

// segment is a .log or .checkpoint file, whose name begins with an offset.
type segment struct {
	path          string
	offset, bytes int64
}

// listSegments returns the files of dir with an extension, by offset.
func listSegments(dir, extension string) (list []segment, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if strings.HasSuffix(path, ".swap") {
			return nil, fmt.Errorf("%s: Kafka stopped within a compaction; start it and stop it once more", path)
		}
		if offset, err := strconv.ParseInt(e.Name()[:min(len(e.Name()), 20)], 10, 64); err == nil && filepath.Ext(path) == extension {
			info, err := os.Stat(path)
			if err != nil {
				return nil, err
			}
			list = append(list, segment{path, offset, info.Size()})
		}
	}
	return list, err
}

// each calls fn with every batch and its last offset. The batch is valid during the call.
func (s segment) each(fn func(batch []byte, last int64) error) error {
	f, err := os.Open(s.path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	r := bufio.NewReaderSize(f, 256<<10)
	var batch []byte
	for at := int64(0); at < s.bytes; at += int64(len(batch)) {
		var last int64
		if batch, last, err = readBatch(r, batch, s.bytes-at); err != nil {
			if errors.Is(err, ErrDamaged) && onlyZeros(r) {
				err = errTorn
			}
			return fmt.Errorf("%s, byte %d: %w", s.path, at, err)
		}
		if err := fn(batch, last); err != nil {
			return err
		}
	}
	return nil
}

// onlyZeros reads the rest of a file, which a power cut may have left unwritten.
func onlyZeros(r *bufio.Reader) bool {
	for {
		if b, err := r.ReadByte(); err != nil || b != 0 {
			return errors.Is(err, io.EOF)
		}
	}
}

func readBatch(r *bufio.Reader, buf []byte, left int64) (batch []byte, last int64, err error) {
	if left < batchBytesMin {
		return nil, 0, errTorn
	}
	prefix, err := r.Peek(prefixBytes)
	if err != nil {
		return nil, 0, err
	}
	size := prefixBytes + int(binary.BigEndian.Uint32(prefix[8:]))
	switch {
	case size < batchBytesMin || size > batchBytesMax:
		return nil, 0, fmt.Errorf("%w: a batch of %d bytes", ErrDamaged, size)
	case int64(size) > left:
		return nil, 0, errTorn
	}
	b := record.Batch(slices.Grow(buf[:0], size)[:size])
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, 0, err
	}
	if b.Magic() < 2 && binary.BigEndian.Uint32(b[prefixBytes:]) == crc32.ChecksumIEEE(b[prefixBytes+4:]) {
		return b, int64(b.BaseOffset()), nil // the old formats have the last offset there
	}
	if err := b.Validate(); err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return b, int64(b.LastOffset()), nil
}

// decompressor has a broker's limits. franz-go's own allocates whatever size a block claims.
type decompressor struct{}

func (decompressor) Decompress(src []byte, codec kgo.CompressionCodecType) (plain []byte, err error) {
	batch := kmsg.RecordBatch{Attributes: int16(codec), Records: src}
	err = record.Batch(batch.AppendTo(nil)).Expand(func(records []byte) error {
		plain = slices.Clone(records)
		return nil
	})
	return plain, err
}

// eachRecord makes a callback for batches of one for records, markers included.
func eachRecord(fn func(*kgo.Record) error) func([]byte, int64) error {
	return func(batch []byte, _ int64) error {
		p, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true}, &kmsg.FetchResponseTopicPartition{RecordBatches: batch}, decompressor{}, nil)
		for _, r := range p.Records {
			if err := fn(r); err != nil {
				return err
			}
		}
		return p.Err
	}
}
