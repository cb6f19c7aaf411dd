package format

import (
	"errors"
	"io"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema"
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
	schemas  *schema.Decoder
	counters *api.Counters // may be nil

	input, unknown, tombstones string
	compression, rowGroupBytes string
	columns                    []recordColumn

	fixed   *layout // unless the registry has the schemas
	layouts map[*schema.Table]*layout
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
	p := &Parquet{
		input: choice("input"), unknown: choice("unknownFields"), tombstones: choice("tombstones"), compression: choice("compression"),
		rowGroupBytes: strconv.Itoa(settings.Int("rowGroupBytes")), columns: readRecordColumns(settings), layouts: map[*schema.Table]*layout{},
	}
	if p.unknown == "keep" {
		p.columns = append(p.columns, unknownColumn)
	}
	if p.tombstones == "row" && !strings.Contains(settings.String("recordColumns"), "key") {
		settings.Fail("tombstones", "a row for a tombstone needs key or keyBytes in recordColumns")
	}
	if p.FromRegistry() {
		if settings.String("schema")+settings.String("schemaFile") != "" {
			settings.Fail("input", "with registry the records name their schemas: remove schema and schemaFile")
		}
	} else if text, parsed := readParquetSchema(settings); parsed != nil {
		if p.fixed = p.newLayout(&schema.Table{Avro: text, Direct: p.input == "avro"}); p.fixed.err != nil {
			settings.Fail("recordColumns", p.fixed.err.Error())
		}
	}
	return p, settings.Err()
}

// Attach gives p the sink's registry and counters.
func (p *Parquet) Attach(env api.Env) { p.schemas, p.counters = env.Schemas, env.Counters }

// FromRegistry reports whether records name their schemas.
func (p *Parquet) FromRegistry() bool { return p.input == "registry" }

func readParquetSchema(settings topologies.Settings) (text string, schema *parquet.Schema) {
	var err error
	property, where := "schema", settings.Path("schemaFile")
	switch text = settings.String(property); {
	case (text == "") == (where == ""):
		settings.Fail(property, "the parquet serializer needs an Avro schema: set either schema or schemaFile, or input = registry")
		return "", nil
	case len(text) > schemaBytesMax:
		settings.Fail(property, "it is larger than 1 MiB")
		return "", nil
	case where != "":
		property = "schemaFile"
		text, err = loadSchema(where, settings)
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
	f := &parquetRows{of: p}
	f.encode = f.appendRow
	return f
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
