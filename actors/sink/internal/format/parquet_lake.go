package format

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/persistence/record"
)

var (
	partitionFolder = regexp.MustCompile(`^([^=%]+)=`)
	headerEscape    = regexp.MustCompile(`%\{[^}]*\}`)
	patternPart     = regexp.MustCompile(`(?:%\{body[^}]*\}|[^/])*`) // the path of a field may have slashes
)

// readLake finds what the pattern of the files' names says about their tables. A folder NAME=VALUE
// is a partition within a table, and any other header may set unrelated records apart.
func readLake(pattern string) (o table.Options, folders []string) {
	parts := patternPart.FindAllString(pattern, -1)
	for n, part := range parts {
		partition := partitionFolder.FindStringSubmatch(part)
		isPartition := partition != nil && n < len(parts)-1
		if isPartition {
			folders = append(folders, partition[1])
		}
		for _, header := range headerEscape.FindAllString(part, -1) {
			o.ByType = o.ByType || header != "%{topic}" && !isPartition
			o.ByTopic = o.ByTopic || header == "%{topic}" || o.ByType
		}
	}
	o.Lake = strings.Join(folders, ",")
	return o, folders
}

// OpenLake continues the tables of an hdfs sink. pattern is its path and file prefix. It works on nil.
func (p *Parquet) OpenLake(env api.Env, pattern string) (err error) {
	if p == nil {
		return nil
	}
	o, folders := readLake(pattern)
	p.log = cmp.Or(env.Log, p.log)
	if p.tombstones == "row" {
		o.Path = []string{"value"}
	} else {
		p.folders, o.Reserved = folders, append(slices.Clip(folders), "_"+unknownColumn.name)
		for _, c := range p.columns {
			o.Reserved = append(o.Reserved, "_"+c.name)
		}
	}
	if p.fixed != nil && !p.fixed.has(p.folders...) && (p.lake != "auto" || env.Internal.Checkpoints == nil) { // it needs no state
		if p.lake == "auto" && !env.Internal.FlatPaths { // one stored decision covers both paths and files
			p.lake = "strict"
			clear(p.layouts)
		}
		return nil
	}
	t := &tables{env: env, unwrap: p.unwrap == "debezium"}
	if t.versions = t.getVersions; p.input == "connect" {
		t.connect = new(debezium.Connect)
	}
	if t.unwrap {
		o.Lake += "+debezium"
	}
	o.Debezium, o.ConnectTypes, o.JSONTimes = t.unwrap, t.unwrap || t.connect != nil, p.jsonTimes
	t.hasTopic, t.mixes = strings.Contains(pattern, "%{topic}"), o.ByType
	if p.input == plainInput {
		t.plain = newPlainJSON(pattern, t.unwrap)
		parts := patternPart.FindAllString(pattern, -1)
		t.mixes = headerEscape.MatchString(parts[len(parts)-1])
		o.Lake, o.Plain, o.ByTopic = o.Lake+"+json", true, true
	}
	o.RejectUnknown, o.IgnoreUnknown = p.unknown == "reject", p.unknown == "ignore"
	if p.lake != "auto" {
		o.Inherited, o.Strict = new(p.lake == "existing"), new(p.lake == "strict")
	}
	o.Memory, o.OnDrop = env.Internal.Schemas.Pool(), func() { clear(p.layouts) }
	p.tables = t
	t.Set, err = table.NewSet(o, env.State)
	return err
}

// CloseLake follows an OpenLake that has succeeded. It works on nil.
func (p *Parquet) CloseLake() {
	if p != nil && p.tables != nil {
		p.tables.DropCache()
	}
}

// BeginBatch precedes the records of a batch. It works on nil.
func (p *Parquet) BeginBatch(ctx context.Context, batch []record.View) error {
	if p == nil || p.tables == nil {
		return nil
	}
	if p.tables.plain != nil {
		p.tables.plain.batch = batch
	}
	if !p.tables.Begun() {
		if err := p.tables.begin(ctx, p.Evolves()); err != nil {
			return err
		}
		clear(p.layouts) // they depend on isStrict
	}
	if folders := p.folders; p.fixed != nil && p.fixed.has(folders...) && !p.tables.Inherited() {
		p.folders = nil
		return p.fixed.avoid(folders)
	}
	return nil
}

// isStrict reports whether the files suit Spark and Iceberg.
func (p *Parquet) isStrict() bool { return p.lake == "strict" || p.tables != nil && p.tables.Strict() }

// warnOfFolders says once that a file has a column which readers also make of a folder.
func (p *Parquet) warnOfFolders(l *layout) {
	if i := slices.IndexFunc(p.folders, l.schema.Has); i >= 0 && p.tables != nil && p.lake == "auto" {
		p.log.Warn("a column has the name of a folder, which pyarrow refuses; rename the folder, or set serializer.lake = strict in a new sink and directory", "column", p.folders[i])
		p.folders = nil
	}
}

// SaveTables precedes the writing of a batch's rows. It works on nil.
func (p *Parquet) SaveTables(ctx context.Context) error {
	if p == nil || p.tables == nil {
		return nil
	}
	return p.tables.Save(func(key string, value []byte) error {
		if err := p.tables.env.Keep(ctx, api.State{key: value}); err != nil {
			return fmt.Errorf("store the schema of a table: %w", err)
		}
		return nil
	})
}

// tableNameVersion must rise when a record's table gets another name than before.
const tableNameVersion = 2

// TableRule is all that the names of tables depend on besides the record and the pattern; "" unless p.Evolves. It works on nil.
func (p *Parquet) TableRule() string {
	if !p.Evolves() {
		return ""
	}
	return fmt.Sprintln(tableNameVersion, p.input, p.tombstones, p.unwrap, p.jsonTimes)
}

// tables makes rows of bodies that decide on their columns.
type tables struct {
	*table.Set
	env      api.Env
	connect  *debezium.Connect // nil for other inputs
	plain    *plainJSON        // likewise
	unwrap   bool
	hasTopic bool // the names of files have %{topic}
	mixes    bool // the names of files have a header that does not set tables apart
	opener   typed.Opener
	room     [typed.RoomBytes]byte

	// The event being loaded, and getVersions for it without an allocation.
	slab     *record.Slab
	index    int
	versions func() ([]*datum.Type, error)
}

// typedBody is the body of an event as it was written.
type typedBody struct {
	table.Record
	event   datum.Value // the whole body, if it is unwrapped
	change  debezium.Event
	schema  schema.Schema // nil without a registry
	payload []byte
}

// unwrap replaces a change event by its row.
func (b *typedBody) unwrap() (err error) {
	b.event = b.Value
	b.change, err = debezium.Open(b.event)
	if errors.Is(err, debezium.ErrWrapped) {
		return fmt.Errorf("%w: set serializer.input = connect", err)
	}
	if err == nil {
		b.Value, err = b.change.Row()
	}
	return err
}

func (t *tables) read(s *record.Slab, i int) (b typedBody, err error) {
	if t.connect != nil {
		b.Value, err = t.connect.Read(s.Body(i))
	} else if b.schema, b.payload, err = t.opener.Open(context.Background(), t.env.Internal.Schemas, s, i); err == nil {
		b.Value, err = typed.Read(b.schema, t.room[:], b.payload)
	}
	if err == nil && t.unwrap {
		err = b.unwrap()
	}
	if errors.Is(err, debezium.ErrNotConnect) {
		err = fmt.Errorf("%w, or remove serializer.input", err)
	}
	b.Topic, _ = s.Header(i, "topic") // as %{topic} has it
	return b, err
}

func (t *tables) loadPlain(r *parquetRow, dst []byte, s *record.Slab, i int) error {
	b, err := t.plain.read(t.room[:0], s, i)
	if err != nil {
		return err
	}
	r.Row, err = t.PlainRow(dst, b.Record, t.plain.records)
	if err == nil && r.Columns.Avro == "" {
		r.Data = r.Data[:0] // nor is there a column "value"
	}
	r.written, r.event, r.change = b.Value, b.event, b.change
	r.unknown = r.Unmapped.Len()
	return err
}

func (t *tables) load(r *parquetRow, dst []byte, s *record.Slab, i int) error {
	if t.plain != nil {
		return t.loadPlain(r, dst, s, i)
	}
	b, err := t.read(s, i)
	if err != nil {
		return err
	}
	t.slab, t.index, b.Versions = s, i, t.versions
	r.Row, err = t.Row(dst, b.Record)
	if r.Mismatched && b.schema != nil { // only a valid value is worth a wider column
		err = cmp.Or(schema.Validate(context.Background(), b.schema, b.payload), err)
	}
	r.written, r.event, r.change = b.Value, b.event, b.change
	if r.unknown = r.Unmapped.Len() + r.Ignored; err == nil && r.Unmapped.Len() > 0 && !r.Columns.Unmapped {
		r.Columns, err = t.KeepUnmapped(r.Columns)
	}
	return err
}

func (t *tables) getVersions() ([]*datum.Type, error) {
	return typed.Versions(context.Background(), t.env.Internal.Schemas, t.slab, t.index)
}
