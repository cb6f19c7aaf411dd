package rows

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/topologies"
)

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
