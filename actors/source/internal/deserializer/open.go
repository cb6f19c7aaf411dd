package deserializer

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/internal/hadoopfile"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/magic"
)

// File is an open file with the deserializer of its format.
type File struct {
	Deserializer
	// Text is the content, decompressed, if the file is read as lines. Positions are offsets in it.
	Text io.ReaderAt

	plain fileio.Window // of a compressed file
}

// Close frees a decompressor. It leaves the file itself open.
func (f *File) Close() { f.plain.Close() }

// Open recognizes the format of a file by its first bytes and its name. It decompresses the
// file, or refuses it if its events would be raw bytes. ctx bounds all reads.
func (d *Deserializing) Open(ctx context.Context, name string, f SpooledFile) (_ *File, err error) {
	f.name, f.ctx = name, ctx
	file := new(File)
	defer func() {
		if err != nil {
			file.Close()
		}
	}()
	if f.Compat || d.IsJava() || d.IsBlob() && f.Path != "" { // as in Flume, these get a local file as it is
		file.Deserializer, err = d.make(d, f)
		return file, err
	}
	head, err := headOf(f.R)
	if err != nil {
		return nil, err
	}
	// Before the extension: a SequenceFile has that of its codec.
	if d.detect && strings.HasPrefix(head, hadoopfile.SequenceFileMagic) {
		file.Deserializer, err = newSequenceRecords(io.NewSectionReader(f.R, 0, f.Size))
		return file, err
	}
	codec := d.codecOf(name, head)
	compressed := codec != nil && f.Size > 0
	if compressed {
		if f.Size, err = file.decompress(ctx, codec, f.R, f.Size); err != nil {
			return nil, fmt.Errorf("decompress: %w", err)
		}
		f.R = &file.plain
		if head, err = headOf(f.R); err != nil {
			return nil, err
		}
	}
	if err := d.checkFormat(head); err != nil {
		return nil, err
	}
	if d.readsLines() {
		file.Text = f.R
	}
	if file.Deserializer, err = d.make(d, f); compressed {
		file.Deserializer = withoutFlumeOffset{file.Deserializer}
	}
	return file, err
}

func headOf(r io.ReaderAt) (string, error) {
	var head [magic.HeadBytes]byte
	n, err := r.ReadAt(head[:], 0)
	if err == io.EOF {
		err = nil
	}
	return string(head[:n]), err
}

// codecOf is nil for a file that is not compressed. Hadoop's codecs have no magic bytes.
func (d *Deserializing) codecOf(name, head string) hadoopfile.Codec {
	if codec := magic.Codec(head); codec != nil && !d.IsBlob() {
		return codec
	}
	return hadoopfile.CodecOfFile(name)
}

func (d *Deserializing) checkFormat(head string) error {
	switch {
	case d.IsBlob():
		return nil
	case d.detect && strings.HasPrefix(head, "Obj\x01"):
		return errors.New("it is an Avro container; set deserializer = AVRO")
	case d.detect && strings.HasPrefix(head, "PAR1\x15"):
		return errors.New("it is a Parquet file, which cannot be read back; exclude it with ignorePattern")
	}
	return magic.CheckUnpacked(head)
}

// decompress makes f.plain show the decompressed content, and returns its size.
// Finding that takes a pass over the file, which needs no disk and also keeps any part
// of a damaged file from being delivered.
func (f *File) decompress(ctx context.Context, codec hadoopfile.Codec, raw io.ReaderAt, size int64) (int64, error) {
	f.plain.Open = func(offset int64) (io.ReadCloser, error) {
		plain, err := codec(bufio.NewReaderSize(io.NewSectionReader(raw, 0, size), 64<<10))
		if err != nil {
			return nil, err
		}
		stream := readCloser{stall.Interruptible(ctx, plain), plain}
		if _, err := io.CopyN(io.Discard, stream, offset); err != nil {
			return nil, errors.Join(err, stream.Close())
		}
		return stream, nil
	}
	stream, err := f.plain.Open(0)
	if err != nil {
		return 0, err
	}
	defer func() { _ = stream.Close() }()
	return io.Copy(io.Discard, stream)
}

type readCloser struct {
	io.Reader
	io.Closer
}

// withoutFlumeOffset reads a compressed file, in which Flume's offsets would count other bytes.
type withoutFlumeOffset struct{ Deserializer }

func (w withoutFlumeOffset) SeekFlume(int64) error { return nil }

func (w withoutFlumeOffset) Place() (uint64, int64) {
	pos, _ := w.Deserializer.Place()
	return pos, 0
}

// EndsWithinLine says that a file of plain lines has no newline at its end, as when its writer
// pauses. What cannot be read is left for Open to report.
func (d *Deserializing) EndsWithinLine(name string, r io.ReaderAt, size int64) bool {
	if !d.readsLines() || size == 0 {
		return false
	}
	head, err := headOf(r)
	if err != nil || d.codecOf(name, head) != nil || d.checkFormat(head) != nil || strings.HasPrefix(head, hadoopfile.SequenceFileMagic) {
		return false
	}
	last := make([]byte, min(int64(d.charset.Unit()), size))
	n, _ := r.ReadAt(last, size-int64(len(last)))
	return n == len(last) && bytes.IndexByte(last, '\n') < 0
}

// QuietWithinLine is the quiet period of such a file.
func QuietWithinLine(quiet time.Duration) time.Duration {
	const factor, extraMax = 20, 10 * time.Minute
	return quiet + min((factor-1)*min(quiet, extraMax), extraMax)
}
