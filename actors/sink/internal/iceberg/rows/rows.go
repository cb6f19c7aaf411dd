// Package rows turns records into the rows of an Iceberg table, and says what schema they need.
//
// A body is read (body.go), and package table makes a datum of it. The Iceberg schema is the truth:
// the table's columns follow it (reconcile.go), and it gains what they have gained (schema.go).
// The datum then gets the table's constraints (conform.go), the record columns (columns.go) and
// its partition (partition.go).
package rows

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/topologies"
)

// The names of the record columns. Maker.Use fails if another engine has renamed one that upserts need.
const (
	KeyColumn            = "_key"
	PartitionColumn      = "_topic_partition"
	OffsetColumn         = "_offset"
	TimestampColumn      = "_timestamp"
	PartitionTimeColumn  = "_partition_time"
	SourceMsColumn       = "_source_ms"
	SourcePositionColumn = "_source_position"
	SourceTableColumn    = "_source_table"
	UnknownColumn        = "_unknown"
	FilledColumn         = "_filled"
)

// ErrSkip is the error for a record that is left out on purpose, and is no dead letter.
var ErrSkip = errors.New("the record has no row")

// Op is what a record does to its table.
type Op uint8

// The operations. Only an upsert has others than Put.
const (
	Put Op = iota
	Delete
	Truncate
)

// Row is what a record means for its table.
type Row struct {
	Layout *Layout // nil unless Op is Put, or there is an OtherKey
	Data   []byte  // an Avro datum of Layout.Parquet, which a parquet.Checker has accepted
	Op     Op
	// Partition is equal for the rows of one partition of Layout.Spec. It is valid until the next Row.
	Partition []byte
	// Key is the text of KeyColumn, for an upsert's Put or Delete. It is valid until the next Row.
	Key   []byte
	Order Order
	// Source is the table in Debezium's database that an upsert is from; empty if the record does not say.
	Source string
	// Unchanged says that the row has Debezium's placeholder for a long value; see Layout.Fill.
	Unchanged bool
	// Creates says that Debezium calls the row new, so no earlier row of its key has its values.
	Creates bool
	// OtherKey is for the two events of an update that changes the key: the text of the new key in
	// the deletion, and of the old one in the creation. Else it is nil. It stays valid.
	OtherKey []byte
	// Unknown counts the values that went to UnknownColumn.
	Unknown int
}

// Order is where a record stands in its topic and in its database's log, as the record columns have it.
// What the record lacks is 0.
type Order struct {
	Partition                                     int32
	Offset, TimestampMs, SourceMs, SourcePosition int64
}

// Layout is the columns and partitions of rows. It does not change, and any goroutine may use it.
type Layout struct {
	// Schema is what the table must have before the rows are committed. It is the very pointer
	// that Maker.Use got, unless the rows need a change.
	Schema *iceberg.Schema
	// Mapping is what Maker.Use needs besides Schema, and must be committed together with it.
	Mapping string
	// Parquet has those columns of Schema that are filled, with their ids and types.
	Parquet *parquet.Schema
	Spec    *iceberg.PartitionSpec

	version    *table.Columns
	written    []iceberg.NestedField // the columns of Parquet
	row        *datum.Type           // of Parquet, with the ids of all fields
	conform    conformer             // from a datum of version to the beginning of a row
	columns    []placedColumn
	filledID   int // of FilledColumn, or 0
	partitions []partitionField
}

// The values of the settings input and unwrap.
const (
	auto           = "auto"
	inputJSON      = "json"
	inputRegistry  = "registry"
	inputConnect   = "connect"
	unwrapNone     = "none"
	unwrapDebezium = "debezium"
)

// Options are the sink's settings for its rows. An empty Input or Unwrap is auto.
type Options struct {
	Input, Unwrap, TimeField string
	TimeZone                 *time.Location // of TimeField; nil is UTC
	HeaderColumns            []string
	AddColumns               bool

	Schemas *schema.Decoder // nil without a registry
	Log     *slog.Logger    // may be nil
	// NoTime counts the records without a time in their TimeField. It may be nil.
	NoTime *atomic.Int64
}

// ReadOptions reads all but Schemas, Log and NoTime, and reports mistakes with s.Fail.
func ReadOptions(s topologies.Settings) Options {
	o := Options{
		Input:         choice(s, "input", auto, inputJSON, inputRegistry, inputConnect),
		Unwrap:        choice(s, "unwrap", auto, unwrapNone, unwrapDebezium),
		TimeField:     s.String("timeField"),
		HeaderColumns: strings.Fields(strings.ReplaceAll(s.String("headerColumns"), ",", " ")),
		AddColumns:    s.Bool("addColumns"),
	}
	if _, err := jsonscan.ParsePath(o.TimeField); err != nil && o.TimeField != "" {
		s.Fail("timeField", err.Error())
	}
	var err error
	if o.TimeZone, err = eventtime.Zone(strings.TrimSpace(s.String("timeZone"))); err != nil {
		s.Fail("timeZone", err.Error())
	}
	taken := slices.Concat(reservedNames, changeNames)
	for _, header := range o.HeaderColumns {
		name := strings.ToLower(headerColumnName(header))
		if slices.Contains(taken, name) {
			s.Fail("headerColumns", fmt.Sprintf("%q would take the name of the column %s: remove it, or rename the header", header, name))
		}
		taken = append(taken, name)
	}
	return o
}

func choice(s topologies.Settings, property string, values ...string) string {
	value := strings.ToLower(s.String(property))
	if !slices.Contains(values, value) {
		s.Fail(property, "use one of: "+strings.Join(values, ", "))
	}
	return value
}

// Format is the form of a table's records.
type Format struct {
	// Input is json, registry or connect. Unless Options.Input names one, later records may have another.
	Input            string
	Debezium, HasKey bool
}
