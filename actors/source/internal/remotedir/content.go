package remotedir

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/hadoopfile"
	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/persistence/record"
)

// records is what the source needs of a deserializer.
type records interface {
	Seek(pos uint64) error
	Next(max int, limit uint64) (*record.Slab, error)
	Place() (pos uint64, flume int64)
	AtEnd() bool
}

// content is one attempt to read a file.
type content struct {
	ctx    context.Context
	store  Store
	file   Entry
	window fileio.Window
	failed error // see download
}

// open recognizes the file's format. With detect unset, only its extension counts.
func (c *content) open(d *deserializer.Deserializing, detect bool, truncated func(int64)) (records, error) {
	c.window = fileio.Window{Seeks: true, Open: func(offset int64) (io.ReadCloser, error) { return c.download(offset), nil }}
	size := c.file.Size
	head, err := c.head()
	if err != nil {
		return nil, err
	}
	// Before the extension: a SequenceFile has that of its codec.
	if detect && strings.HasPrefix(head, hadoopfile.SequenceFileMagic) {
		return newSequenceRecords(io.NewSectionReader(&c.window, 0, size))
	}
	if codec := hadoopfile.CodecOfFile(c.file.Path); codec != nil && size > 0 {
		if size, err = c.decompressWith(codec); err != nil {
			return nil, fmt.Errorf("decompress: %w", err)
		}
		if head, err = c.head(); err != nil {
			return nil, err
		}
	}
	switch {
	case detect && strings.HasPrefix(head, "Obj\x01"):
		return nil, errors.New("it is an Avro container; set deserializer = AVRO")
	case detect && strings.HasPrefix(head, "PAR1\x15"):
		return nil, errors.New("it is a Parquet file, which cannot be read back; exclude it with ignorePattern")
	}
	return d.Make(d, deserializer.SpooledFile{R: &c.window, Size: size, Truncated: truncated})
}

func (c *content) head() (string, error) {
	var head [8]byte
	n, err := c.window.ReadAt(head[:], 0)
	if err == io.EOF {
		err = nil
	}
	return string(head[:n]), err
}

func (c *content) download(offset int64) *download {
	return &download{ctx: c.ctx, store: c.store, file: c.file, offset: offset, failed: &c.failed}
}

// decompressWith makes the window show the decompressed content, and returns its size.
// Finding that takes a pass over the file, which needs no disk and also keeps any part
// of a damaged file from being delivered.
func (c *content) decompressWith(codec hadoopfile.Codec) (int64, error) {
	open := func(offset int64) (io.ReadCloser, error) {
		raw := c.download(0)
		plain, err := codec(bufio.NewReaderSize(raw, 64<<10))
		if err != nil {
			return nil, errors.Join(err, raw.Close())
		}
		stream := decompressed{stall.Interruptible(c.ctx, plain), plain, raw}
		if _, err := io.CopyN(io.Discard, stream, offset); err != nil {
			return nil, errors.Join(err, stream.Close())
		}
		return stream, nil
	}
	c.window.Close()
	c.window = fileio.Window{Open: open}
	stream, err := open(0)
	if err != nil {
		return 0, err
	}
	defer func() { _ = stream.Close() }()
	return io.Copy(io.Discard, stream)
}

// decompressed closes a decompressor together with its input.
type decompressed struct {
	io.Reader
	plain, raw io.ReadCloser
}

func (d decompressed) Close() error { return errors.Join(d.plain.Close(), d.raw.Close()) }
