package format

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"net/url"
	"strings"
	"syscall"

	"github.com/twmb/avro"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// flumeEventSchema is the schema of avro_event, as Flume's files carry it.
const flumeEventSchema = `{"type":"record","name":"Event","fields":[{"name":"headers","type":{"type":"map","values":"string"}},{"name":"body","type":"bytes"}]}`

// avroBlocks writes an Avro object container file: a header with schema and
// sync marker, then blocks of records, each with its count, its size and the
// marker behind it.
type avroBlocks struct {
	codec    string
	compress compression.AppendFunc // nil for the codec null
	interval int                    // bytes after which a block ends

	sync   [16]byte
	block  []byte // of records, not yet written
	count  int64
	packed []byte
}

func newAvroBlocks(settings topologies.Settings) (*avroBlocks, error) {
	b := &avroBlocks{interval: settings.Int("syncIntervalBytes")}
	if err := b.useCodec(strings.ToLower(settings.String("compressionCodec"))); err != nil {
		settings.Fail("compressionCodec", err.Error())
		return nil, settings.Err()
	}
	return b, settings.Err()
}

func (b *avroBlocks) useCodec(name string) (err error) {
	b.codec = name
	switch b.codec {
	case "null":
	case "snappy":
		b.compress = avroSnappy
	case "bzip2":
		b.compress = compression.Bzip2.Append
	case "deflate":
		b.compress = compression.Deflate.Dedicated()
	case "zstandard":
		b.compress = compression.FileZstd.Dedicated()
	case "xz":
		err = fmt.Errorf("codec %s is not supported: use deflate, snappy, bzip2 or zstandard", b.codec)
	default:
		err = fmt.Errorf("unknown codec %q: use null, deflate, snappy, bzip2 or zstandard", b.codec)
	}
	return err
}

// begin writes the header of a new file.
func (b *avroBlocks) begin(dst []byte, schema string) []byte {
	b.forget()
	_, _ = rand.Read(b.sync[:]) // never fails
	return appendAvroHeader(dst, b.sync, "avro.codec", b.codec, "avro.schema", schema)
}

const avroMagic = "Obj\x01"

// appendAvroHeader takes the metadata as keys and values in turn.
func appendAvroHeader(dst []byte, sync [16]byte, metadata ...string) []byte {
	dst = append(dst, avroMagic...)
	dst = binary.AppendVarint(dst, int64(len(metadata)/2))
	for _, s := range metadata {
		dst = datum.AppendBytes(dst, s)
	}
	dst = append(dst, 0) // end of the map
	return append(dst, sync[:]...)
}

func appendAvroBlock(dst []byte, sync [16]byte, count int64, data []byte) []byte {
	dst = binary.AppendVarint(dst, count)
	dst = binary.AppendVarint(dst, int64(len(data)))
	return append(append(dst, data...), sync[:]...)
}

func (b *avroBlocks) forget() {
	if b.block, b.count = b.block[:0], 0; cap(b.block) > plainKept {
		b.block = nil
	}
	if cap(b.packed) > plainKept {
		b.packed = nil
	}
}

// added counts a record that was put into block, and ends the block where it
// is due.
func (b *avroBlocks) added(dst []byte) []byte {
	b.count++
	if len(b.block) >= b.interval {
		dst = b.flush(dst)
	}
	return dst
}

func (b *avroBlocks) flush(dst []byte) []byte {
	if b.count == 0 {
		return dst
	}
	dst = appendAvroBlock(dst, b.sync, b.count, b.pack())
	b.forget()
	return dst
}

// pack is the block, compressed.
func (b *avroBlocks) pack() []byte {
	if b.compress == nil {
		return b.block
	}
	b.packed = b.compress(b.packed[:0], b.block)
	return b.packed
}

func avroSnappy(dst, src []byte) []byte {
	return binary.BigEndian.AppendUint32(compression.AppendSnappyBetter(dst, src), crc32.ChecksumIEEE(src))
}

// avroEvents is avro_event: headers and body of every record.
type avroEvents struct{ blocks *avroBlocks }

func (a *avroEvents) Begin(dst []byte) []byte { return a.blocks.begin(dst, flumeEventSchema) }
func (a *avroEvents) Flush(dst []byte) []byte { return a.blocks.flush(dst) }
func (a *avroEvents) End(dst []byte) []byte   { return a.blocks.flush(dst) }

func (a *avroEvents) Append(dst []byte, s *record.Slab, i int) ([]byte, error) {
	a.blocks.block = s.AppendFlumeEvent(a.blocks.block, i)
	return a.blocks.added(dst), nil
}

// The headers that tell the schema of a body that is Avro already.
const (
	schemaURLHeader     = "flume.avro.schema.url"
	schemaLiteralHeader = "flume.avro.schema.literal"
)

// schemaBytesMax bounds what is read from a schema's URL.
const schemaBytesMax = 1 << 20

// schemasMax bounds how many schemas are remembered.
const schemasMax = 1000

// avroBodies is AvroEventSerializer: bodies are Avro datums of a schema that
// the record's headers tell, and are written as they are. The header of the
// file comes with its first record.
type avroBodies struct {
	blocks    *avroBlocks
	policy    topologies.ReadPolicy
	remote    SchemaOpener      // may be nil
	schemaURL string            // for records that tell none
	schema    string            // of the file; "" before its first record
	known     map[string]string // for this file: schemas by URL, and literals that were checked
}

func newAvroBodies(blocks *avroBlocks, s topologies.Settings) *avroBodies {
	return &avroBodies{blocks: blocks, policy: s, schemaURL: s.String("schemaURL"), known: map[string]string{}}
}

func (a *avroBodies) Begin(dst []byte) []byte {
	a.schema = ""
	clear(a.known) // what stands behind a URL may be another schema by now
	a.blocks.forget()
	return dst
}

func (a *avroBodies) Flush(dst []byte) []byte { return a.blocks.flush(dst) }
func (a *avroBodies) End(dst []byte) []byte   { return a.blocks.flush(dst) }

func (a *avroBodies) Append(dst []byte, s *record.Slab, i int) ([]byte, error) {
	schema, err := a.schemaOf(s, i)
	if err != nil {
		return dst, fmt.Errorf("schema of an Avro body: %w", err) // perhaps errNotNow
	}
	switch a.schema {
	case schema:
	case "":
		dst = a.blocks.begin(dst, schema)
		a.schema = schema
	default:
		return dst, ErrSchemaChanged
	}
	a.blocks.block = append(a.blocks.block, s.Body(i)...)
	return a.blocks.added(dst), nil
}

func (a *avroBodies) schemaOf(s *record.Slab, i int) (string, error) {
	if url, ok := s.Header(i, schemaURLHeader); ok {
		return a.lookup(url, a.load)
	}
	if literal, ok := s.Header(i, schemaLiteralHeader); ok {
		return a.lookup(literal, func(text string) (string, error) { return text, nil })
	}
	if a.schemaURL != "" {
		return a.lookup([]byte(a.schemaURL), a.loadOwn)
	}
	return "", fmt.Errorf("the event has neither header %s nor %s, and serializer.schemaURL is not set", schemaURLHeader, schemaLiteralHeader)
}

// lookup is the schema that load finds for what, checked once.
func (a *avroBodies) lookup(what []byte, load func(string) (string, error)) (string, error) {
	if schema, ok := a.known[string(what)]; ok {
		return schema, nil
	}
	schema, err := load(string(what))
	if err != nil {
		return "", err
	}
	if _, err := avro.Parse(schema); err != nil {
		return "", err
	}
	if len(a.known) >= schemasMax {
		clear(a.known)
	}
	a.known[string(what)] = schema
	return schema, nil
}

// loadOwn reads the schema that the sink's settings name. One that is missing
// concerns all records, and somebody will put it there: they wait.
func (a *avroBodies) loadOwn(where string) (string, error) {
	schema, err := a.load(where)
	if err != nil && !errors.Is(err, ErrNotNow) {
		err = fmt.Errorf("%w: %w", ErrNotNow, err)
	}
	return schema, err
}

// IsRemoteSchema reports whether where is a URL, and not one of a local file.
func IsRemoteSchema(where string) bool {
	u, err := url.Parse(where)
	return err == nil && u.Scheme != "" && u.Scheme != "file"
}

func (a *avroBodies) load(where string) (string, error) {
	if a.remote == nil || !IsRemoteSchema(where) {
		return loadSchema(where, a.policy)
	}
	r, err := a.remote(where)
	if err != nil {
		return "", err
	}
	defer func() { _ = r.Close() }()
	text, err := textfile.ReadAll(r, where, schemaBytesMax)
	return string(text), notNowUnlessBad(err)
}

// loadSchema reads a schema from a file: a path or a file: URL. Where the name
// is to blame its record cannot be written; else it may be later (errNotNow).
func loadSchema(where string, policy topologies.ReadPolicy) (string, error) {
	path := where
	if u, err := url.Parse(where); err == nil && u.Scheme != "" {
		if u.Scheme != "file" {
			return "", fmt.Errorf("%s: only file: URLs are supported; copy the schema to a local file", where)
		}
		path = u.Path
	}
	if err := policy.CheckRead(path); err != nil {
		return "", err
	}
	text, err := bounded.ReadRegular(path, schemaBytesMax)
	return string(textfile.Clean(text)), notNowUnlessBad(err)
}

// notNowUnlessBad tells a name that no file has, or none that may be read, from
// a disk or a network that fails: a record's header can hold anything, and one
// must not hold up all others.
func notNowUnlessBad(err error) error {
	if err == nil || errors.As(err, new(bounded.RefusedError)) {
		return err
	}
	for _, bad := range []error{fs.ErrNotExist, fs.ErrPermission, fs.ErrInvalid, syscall.ENAMETOOLONG, syscall.ENOTDIR, syscall.ELOOP} {
		if errors.Is(err, bad) {
			return err
		}
	}
	return fmt.Errorf("%w: %w", ErrNotNow, err)
}
