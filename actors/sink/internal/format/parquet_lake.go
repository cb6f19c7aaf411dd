package format

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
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
