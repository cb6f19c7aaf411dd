package format

import (
	"errors"
	"io"
	"log/slog"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Keys in the header of a row file.
const (
	rowGroupBytesKey = "sluice.parquet.rowGroupBytes"
	strictKey        = "sluice.parquet.strict" // "true" or missing
)

// IsParquet says whether typ names the parquet serializer.
func IsParquet(typ string) bool {
	kind, ok := kinds.Lookup(kinds.Serializer, typ)
	return ok && kind.Name == "parquet"
}

// Parquet makes the serializers of one sink. They share a row, so only one may be
// called at a time.
type Parquet struct {
	schemas  *schema.Decoder
	counters *api.Counters // may be nil
	log      *slog.Logger  // of an hdfs sink

	input, unknown, tombstones, unwrap, lake string
	jsonTimes                                bool
	compression, rowGroupBytes               string
	columns                                  []recordColumn
	maxRewriteBytes                          int64

	fixed   *fixedSchema // nil unless the schema is in the settings
	tables  *tables      // with fixed, only to learn which release began the lake
	folders []string     // of the lake's partitions, until their columns are renamed or warned of

	toldOfLayout bool

	layouts map[*table.Columns]*layout
	row     parquetRow // the last that was loaded
	checker parquet.Checker

	unflushed int // bytes in the open blocks of all files, at most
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
		log:   slog.New(slog.DiscardHandler),
		input: choice("input"), unknown: choice("unknownFields"), tombstones: choice("tombstones"), compression: choice("compression"),
		unwrap: choice("unwrap"), lake: choice("lake"), jsonTimes: settings.Bool("jsonTimes"), maxRewriteBytes: settings.Int64("maxRewriteBytes"),
		rowGroupBytes: strconv.Itoa(settings.Int("rowGroupBytes")), columns: readRecordColumns(settings), layouts: map[*table.Columns]*layout{},
	}
	if p.unwrap == "debezium" {
		if p.columns = append(p.columns, changeColumns...); !settings.Has("tombstones") {
			p.tombstones = "skip" // the deletion before it is a row
		}
	}
	if p.tombstones == "row" && !strings.Contains(settings.String("recordColumns"), "key") {
		settings.Fail("tombstones", "a row for a tombstone needs key or keyBytes in recordColumns")
	}
	hasSchema := settings.String("schema")+settings.String("schemaFile") != ""
	if p.input == "json" && !settings.Has("schema") && !settings.Has("schemaFile") { // an empty one is a mistake
		p.input = plainInput
	}
	switch {
	case p.input == plainInput:
		if p.unknown == "ignore" || p.unknown == "reject" {
			settings.Fail("unknownFields", "without a schema every member is kept: remove this, or set schemaFile")
		}
		p.lake = "strict" // plain JSON has only this layout
	case p.Evolves():
		if hasSchema {
			settings.Fail("input", "with "+p.input+" the records name their schemas: remove schema and schemaFile")
		}
	case p.unwrap == "debezium", p.jsonTimes:
		settings.Fail("input", "unwrap and jsonTimes do not work with schema or schemaFile: remove that, and for records with their own schemas use registry or connect")
	default:
		if p.fixed = readFixedSchema(settings, p.input, p.unknown); p.fixed != nil {
			if err := p.layoutOf(p.fixed.columns).err; err != nil {
				settings.Fail("recordColumns", err.Error())
			}
		}
	}
	return p, settings.Err()
}

// Attach gives p the sink's registry and counters.
func (p *Parquet) Attach(env api.Env) { p.schemas, p.counters = env.Internal.Schemas, env.Counters }

// plainInput is the input json without a schema.
const plainInput = "plain"

// Evolves reports whether the records decide on the columns. It works on nil.
func (p *Parquet) Evolves() bool {
	return p != nil && (p.input == "registry" || p.input == "connect" || p.input == plainInput)
}

func newParquetConverter(dst io.Writer, metadata map[string]string) (converter, error) {
	parse := parquet.ParseSchema
	if metadata[strictKey] == "true" {
		parse = parquet.ParseStrictSchema
	}
	schema, err := parse(metadata["avro.schema"])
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

// What an hdfs sink needs to widen the columns of its lake. All of it is for p.Evolves, after OpenLake.

// Tables returns the sink's tables. SaveTables stores their changes.
func (p *Parquet) Tables() *table.Set { return p.tables.Set }

// MaxRewriteBytes is the setting maxRewriteBytes.
func (p *Parquet) MaxRewriteBytes() int64 { return p.maxRewriteBytes }

// Values returns where to look for the fields of the last record, also if Load has failed with a table.Widening.
func (p *Parquet) Values() typed.Values {
	return typed.Values{p.row.Named, p.row.written, p.row.event}
}

// Columns returns those of the loaded row.
func (p *Parquet) Columns() *table.Columns { return p.row.Columns }

// Scope says which values the escapes have in the names of a table's files. Each element is one
// possibility, and an escape that it lacks may have any value.
type Scope struct {
	Values []map[string]string
	// Exact says that no other table has such files.
	Exact bool
	// ByTopic says that no table of another table.Record.Topic has such files.
	ByTopic bool
}

// splitsMax bounds Scope.Values, of which a table has several if a value contains a slash.
const splitsMax = 64

// ScopeOf takes the name of a table. It may be called beside any other method.
func (p *Parquet) ScopeOf(name string) Scope {
	t := p.tables
	topic, known := t.TopicOf(name)
	anywhere := Scope{Values: []map[string]string{nil}}
	var values []map[string]string
	switch {
	case t.plain != nil && len(t.plain.escapes) == 0, t.plain == nil && !t.hasTopic:
		anywhere.Exact = !t.mixes
	case !known:
	case t.plain == nil:
		values = []map[string]string{{"topic": topic}}
	default:
		values = splits(t.plain.escapes, topic)
	}
	if len(values) == 0 || len(values) > splitsMax {
		return anywhere
	}
	return Scope{Values: values, Exact: !t.mixes, ByTopic: true}
}

// splits returns the values of the escapes that plainJSON.read joins to that text, or more than splitsMax of them.
func splits(escapes []string, joined string) (all []map[string]string) {
	if len(escapes) == 1 {
		return []map[string]string{{escapes[0]: joined}}
	}
	for end := 0; len(all) <= splitsMax; end++ {
		next := strings.IndexByte(joined[end:], '/')
		if next < 0 {
			break
		}
		end += next
		for _, values := range splits(escapes[1:], joined[end+1:]) {
			if other, repeated := values[escapes[0]]; !repeated || other == joined[:end] {
				values[escapes[0]] = joined[:end]
				all = append(all, values)
			}
		}
	}
	return all
}
