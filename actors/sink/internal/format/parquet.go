package format

import (
	"errors"
	"io"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const rowGroupBytesKey = "sluice.parquet.rowGroupBytes"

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
	p := &Parquet{encode: encoder.AppendJSON, metadata: rowMetadata("parquet", text, choice("compression"), rowGroupBytesKey, strconv.Itoa(settings.Int("rowGroupBytes")))}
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
func (p *Parquet) New() Serializer {
	return &rowFile{metadata: p.metadata, encode: func(dst []byte, s *record.Slab, i int) ([]byte, error) { return p.encode(dst, s.Body(i)) }}
}

func newParquetConverter(dst io.Writer, metadata map[string]string) (converter, error) {
	schema, err := parquet.ParseSchema(metadata["avro.schema"])
	if err != nil {
		return nil, err
	}
	codec, known := parquet.Codecs[metadata[compressionKey]]
	rowGroupBytes, err := strconv.ParseInt(metadata[rowGroupBytesKey], 10, 64)
	if !known || err != nil {
		return nil, errors.New("unknown compression or row group size")
	}
	return parquet.NewWriter(dst, schema, codec, rowGroupBytes), nil
}
