// Package deserializer splits a finished file into records: lines, Avro datums or blobs.
package deserializer

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/internal/hadoopfile"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/csvtext"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/actors/source/internal/multiline"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/magic"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Deserializer splits one file into records. Each file gets a new one.
type Deserializer interface {
	// Seek makes pos, a position that place answered earlier, the next to be
	// read.
	Seek(pos uint64) error
	// SeekFlume does so for an offset that Flume wrote.
	SeekFlume(offset int64) error
	// Next reads a batch of at most max records that does not go beyond limit;
	// nil at the end of the file. On an error everything before it has been
	// answered, and place is where it happened.
	Next(max int, limit uint64) (*record.Slab, error)
	// Place is where the next record begins, and the offset from which Flume
	// would go on.
	Place() (pos uint64, flume int64)
	// AtEnd says that there are no more records.
	AtEnd() bool
}

// SpooledFile is a file as a deserializer sees it.
type SpooledFile struct {
	R      io.ReaderAt
	Path   string // of a local file
	Size   int64
	Compat bool
	// Truncated is called with the place of a line or blob that was over the limit.
	Truncated func(pos int64)
	Log       *slog.Logger

	name string
	ctx  context.Context // of Open
}

// Deserializing is how a spooldir source reads its files.
type Deserializing struct {
	charset *charsets.Charset
	policy  string // FAIL, REPLACE or IGNORE
	detect  bool   // no deserializer is named
	make    func(d *Deserializing, f SpooledFile) (Deserializer, error)

	lineMax int // UTF-16 code units, as Java counts
	output  *charsets.Charset
	dropBOM bool
	joiner  *multiline.Joiner // nil: an event is a line
	csv     *csvtext.Config   // nil unless an interceptor parses the lines as CSV
	marked  bool              // a byte order mark of UTF-16 or UTF-32 overrides charset
	blobMax int64
	literal bool // the whole schema in a header, not its hash
	java    *java
}

// deserializers lists them by the name of their kind.
var deserializers = map[string]func(d *Deserializing, f SpooledFile) (Deserializer, error){
	"line": newLineDeserializer,
	"avro": newAvroDeserializer,
	"blob": newBlobDeserializer,
}

func NewDeserializing(settings topologies.Settings) (*Deserializing, error) {
	d := &Deserializing{policy: strings.ToUpper(settings.String("decodeErrorPolicy")), detect: !settings.Has("deserializer")}
	switch d.policy {
	case "FAIL", "REPLACE", "IGNORE":
	default:
		settings.Fail("decodeErrorPolicy", fmt.Sprintf("%q is not one of FAIL, REPLACE, IGNORE", d.policy))
	}
	var err error
	if d.charset, err = charsets.Lookup(settings.String("inputCharset")); err != nil {
		settings.Fail("inputCharset", err.Error())
	}
	typ := settings.String("deserializer")
	kind, ok := settings.Kind().Set().Lookup(kinds.Deserializer, typ)
	if _, java := javaclass.Of(kind); java {
		d.readJava(settings, settings.Sub("deserializer.", kind))
		return d, settings.Err()
	}
	if !ok || deserializers[kind.Name] == nil {
		settings.Fail("deserializer", fmt.Sprintf("unknown deserializer %q; use LINE, AVRO or BLOB", typ))
		return nil, settings.Err()
	}
	d.make = deserializers[kind.Name]
	own := settings.Sub("deserializer.", kind)
	switch kind.Name {
	case "line":
		d.lineMax = own.Int("maxLineLength")
		if !own.Has("maxLineLength") && settings.Has("bufferMaxLineLength") {
			d.lineMax = settings.Int("bufferMaxLineLength")
		}
		d.dropBOM, d.joiner = own.Bool("dropBOM"), multiline.New(own)
		d.csv = csvtext.OfSource(settings)
		d.marked = d.csv != nil && !settings.Has("inputCharset")
		if (d.joiner != nil || d.csv != nil) && !own.Has("maxLineLength") && !settings.Has("bufferMaxLineLength") {
			d.KeepLongLines() // the pieces would be joined by a newline, or pass for rows
		}
		if d.lineMax = min(d.lineMax, batching.LineMax); d.lineMax < 1 {
			own.Fail("maxLineLength", "must be at least 1")
		}
		if d.output, err = charsets.Lookup(own.String("outputCharset")); err != nil {
			own.Fail("outputCharset", err.Error())
		}
	case "avro":
		d.literal = strings.EqualFold(own.String("schemaType"), "LITERAL")
	case "blob":
		d.blobMax = own.Int64("maxBlobLength")
		if d.blobMax < 1 || d.blobMax > blobMost {
			own.Fail("maxBlobLength", fmt.Sprintf("must be between 1 and %d", blobMost))
		}
	}
	return d, settings.Err()
}

// KeepLongLines raises the limit on a line from Flume's default to the highest.
func (d *Deserializing) KeepLongLines() { d.lineMax = batching.LineMax }

// IsBlob says that a file is one event.
func (d *Deserializing) IsBlob() bool { return d.blobMax > 0 }

// SplitWarning is what to log when SpooledFile.Truncated is called.
func (d *Deserializing) SplitWarning() string {
	if d.IsBlob() {
		return "file is larger than maxBlobLength; splitting it into several events"
	}
	return "line is longer than maxLineLength; splitting it into several events"
}

func (d *Deserializing) readsLines() bool { return d.lineMax > 0 }

// blobMost bounds a record that is a whole file: positions in a slab are 32 bit.
const blobMost = 2 << 30

// blob makes records of whole files, or of pieces of the largest size allowed.
type blob struct {
	SpooledFile
	max int64
	pos int64
}

func newBlobDeserializer(d *Deserializing, f SpooledFile) (Deserializer, error) {
	return &blob{SpooledFile: f, max: d.blobMax}, nil
}

func (b *blob) Seek(pos uint64) error {
	b.pos = min(int64(pos), b.Size)
	return nil
}

func (b *blob) SeekFlume(offset int64) error { return b.Seek(uint64(offset)) }
func (b *blob) Place() (uint64, int64)       { return uint64(b.pos), b.pos }
func (b *blob) AtEnd() bool                  { return b.pos >= b.Size }

// Next reads one record whatever the batch size is: a blob may be large.
func (b *blob) Next(_ int, limit uint64) (*record.Slab, error) {
	n := min(b.max, int64(min(uint64(b.Size), limit))-b.pos)
	if n <= 0 {
		return nil, nil
	}
	batch := record.NewSlab(int(n) + batching.Headroom)
	got, err := b.R.ReadAt(batch.Tail(int(n))[:n], b.pos)
	if int64(got) < n {
		batch.Release()
		return nil, fmt.Errorf("read %d bytes at %d: %w", n, b.pos, ShortRead(err))
	}
	batch.Advance(got)
	batch.Mark(0, got)
	if b.pos == 0 && n < b.Size {
		b.Truncated(0)
	}
	b.pos += n
	return batch, nil
}

// ShortRead is why a read brought less than the file's length promised.
func ShortRead(err error) error {
	if err == nil || err == io.EOF {
		return ErrChanged
	}
	return err
}

// ErrChanged says that a file was changed after it had been dropped.
var ErrChanged = errors.New("file was modified while being read")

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
