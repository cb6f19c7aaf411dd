package format

import (
	"crypto/rand"
	"encoding/binary"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// A Parquet file cannot be truncated to a commit, and its row groups should be far larger
// than one. So the parquet serializer writes a row file, which WriteParquet converts
// once it is closed. A row file is a snappy Avro container with two more entries in its
// header, so that it can be converted without the sink's settings.
const (
	compressionKey   = "sluice.parquet.compression"
	rowGroupBytesKey = "sluice.parquet.rowGroupBytes"

	rowBlockBytes = 1 << 20 // a block ends with the row that reaches this
)

// IsParquet says whether typ names the parquet serializer.
func IsParquet(typ string) bool {
	kind, ok := kinds.Lookup(kinds.Serializer, typ)
	return ok && kind.Name == "parquet"
}

// Parquet makes the serializers of one sink. They share an encoder, so only one may be
// called at a time.
type Parquet struct {
	metadata []string // of the header: keys and values
	encode   func(dst, body []byte) ([]byte, error)
}

// NewParquet checks the settings below "serializer.", and reads the schema.
func NewParquet(settings topologies.Settings) (*Parquet, error) {
	kind, _ := kinds.Lookup(kinds.Serializer, "parquet")
	settings = settings.Sub("", kind)
	choice := func(property string) string {
		p, _ := kind.Property(property)
		for _, value := range p.Values {
			if strings.EqualFold(value, settings.String(property)) {
				return value
			}
		}
		settings.Fail(property, "use one of: "+strings.Join(p.Values, ", "))
		return ""
	}
	text, schema := readParquetSchema(settings)
	encoder := parquet.NewEncoder(schema)
	encoder.RejectUnknown = choice("unknownFields") == "reject"
	p := &Parquet{encode: encoder.AppendJSON, metadata: []string{
		"avro.codec", "snappy", "avro.schema", text,
		compressionKey, choice("compression"), rowGroupBytesKey, strconv.Itoa(settings.Int("rowGroupBytes")),
	}}
	if choice("input") == "avro" {
		p.encode = encoder.AppendAvro
	}
	return p, settings.Err()
}

func readParquetSchema(settings topologies.Settings) (text string, schema *parquet.Schema) {
	var err error
	property, where := "schema", settings.Path("schemaFile")
	switch text = settings.String(property); {
	case (text == "") == (where == ""):
		settings.Fail(property, "the parquet serializer needs an Avro schema: set either schema or schemaFile")
		return "", nil
	case len(text) > schemaBytesMax:
		settings.Fail(property, "it is larger than 1 MiB")
		return "", nil
	case where != "":
		property = "schemaFile"
		text, err = loadSchema(where)
	}
	if err == nil {
		schema, err = parquet.ParseSchema(text)
	}
	if err != nil {
		settings.Fail(property, err.Error())
	}
	return text, schema
}

// New returns a Serializer of row files.
func (p *Parquet) New() Serializer { return &rowFile{Parquet: p} }

// rowFile holds no buffer between batches: a sink may have thousands.
type rowFile struct {
	*Parquet
	sync  [16]byte
	block []byte
	count int64
}

func (r *rowFile) Begin(dst []byte) []byte {
	r.block, r.count = nil, 0
	_, _ = rand.Read(r.sync[:]) // never fails
	return appendAvroHeader(dst, r.sync, r.metadata...)
}

func (r *rowFile) Append(dst []byte, s *record.Slab, i int) (_ []byte, err error) {
	if need := len(r.block) + len(s.Body(i)); cap(r.block) < need {
		grown := append(record.GetBuffer(2*need), r.block...)
		record.PutBuffer(r.block)
		r.block = grown
	}
	if r.block, err = r.encode(r.block, s.Body(i)); err != nil {
		return dst, err
	}
	if r.count++; len(r.block) >= rowBlockBytes {
		dst = r.Flush(dst)
	}
	return dst, nil
}

func (r *rowFile) Flush(dst []byte) []byte {
	if r.count > 0 {
		packed := snappyChunk(record.GetBuffer(len(r.block)+len(r.block)/6+32), r.block)
		packed = binary.BigEndian.AppendUint32(packed, crc32.ChecksumIEEE(r.block))
		dst = appendAvroBlock(dst, r.sync, r.count, packed)
		record.PutBuffer(packed)
	}
	record.PutBuffer(r.block)
	r.block, r.count = nil, 0
	return dst
}

func (r *rowFile) End(dst []byte) []byte { return r.Flush(dst) }
