// Package deserializer cuts a finished file into records: lines, Avro datums or blobs.
package deserializer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/csvtext"
	"github.com/sluicehq/sluice/actors/source/internal/multiline"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Deserializer cuts one file into records. Each file gets a new one.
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
	// Truncated is called with the place of a line or blob that was cut.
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
