package table

import (
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
)

// The times that a type's Annotation can stand for.
var (
	connectCounts = map[string]string{
		"org.apache.kafka.connect.data.Date":      "date",
		"org.apache.kafka.connect.data.Time":      "time-millis",
		"org.apache.kafka.connect.data.Timestamp": "timestamp-millis",
		"io.debezium.time.Date":                   "date",
		"io.debezium.time.Time":                   "time-millis",
		"io.debezium.time.MicroTime":              "time-micros",
		"io.debezium.time.Timestamp":              "local-timestamp-millis",
		"io.debezium.time.MicroTimestamp":         "local-timestamp-micros",
		"io.debezium.time.NanoTimestamp":          "local-timestamp-nanos",
	}
	connectTexts = map[string]string{"io.debezium.time.ZonedTimestamp": "timestamp-micros"}
	jsonTexts    = map[string]string{"date-time": "timestamp-micros", "date": "date"}
)

// interpret gives t, which is a new copy, the meaning that its Annotation names, if the options ask for that.
func (o *Options) interpret(t *datum.Type) {
	switch {
	case t.Clock != nil:
	case t.Kind == datum.String && o.JSONTimes && jsonTexts[t.Annotation] != "":
		t.Clock = datum.ClockNamed(jsonTexts[t.Annotation])
	case !o.ConnectTypes:
	case t.Kind == datum.String:
		t.Clock = datum.ClockNamed(connectTexts[t.Annotation])
	case t.Kind == datum.Int, t.Kind == datum.Long:
		t.Clock = datum.ClockNamed(connectCounts[t.Annotation])
	case t.Annotation == formats.ConnectDecimal && t.Form == datum.Base64:
		t.Kind = datum.Bytes // a JSON Schema calls it a number
	case t.Annotation == variableDecimal, t.Name == variableDecimal, t.Name == "confluent.type.Decimal":
		if hasField(t, "scale", datum.Int) && hasField(t, "value", datum.Bytes) {
			t.Form = datum.VariableDecimal
		}
	}
}

const variableDecimal = "io.debezium.data.VariableScaleDecimal"

func hasField(t *datum.Type, name string, kind datum.Kind) bool {
	if t = t.FieldType(name); t == nil {
		return false
	}
	types, _ := t.Alternatives()
	return len(types) == 1 && types[0].Kind == kind
}

// variableScale is for a decimal whose values each have their own scale. Spark takes the same.
const variableScale = 18

// scalarColumn returns the column that a scalar gets.
func (o *Options) scalarColumn(t *datum.Type) *column {
	const most = parquet.MaxPrecision
	switch {
	case t.Clock != nil && t.Kind == datum.Record: // nanoseconds would end in 2262
		return &column{Kind: datum.Long, Clock: "timestamp-micros"}
	case t.Clock != nil && t.Clock.Unit == time.Millisecond && o.Iceberg != nil:
		return &column{Kind: datum.Long, Clock: t.Clock.In(time.Microsecond).Name, Millis: true}
	case t.Clock != nil:
		return &column{Kind: t.Clock.Kind, Clock: t.Clock.Name}
	case t.Form == datum.VariableDecimal:
		return &column{Kind: datum.Bytes, Precision: most, Scale: variableScale}
	case t.IsDecimal() && o.ConnectTypes: // Connect claims 64 digits where it does not know
		scale := min(max(t.Scale, 0), most)
		return &column{Kind: datum.Bytes, Precision: min(max(t.Precision-min(t.Scale, 0), scale), most), Scale: scale}
	case t.IsDecimal() && t.Precision > most, t.Kind == datum.Fixed && t.Size < 1:
		return &column{Kind: datum.JSON}
	case t.IsDecimal():
		return &column{Kind: t.Kind, Size: t.Size, Precision: t.Precision, Scale: t.Scale}
	case t.Kind == datum.Enum:
		return &column{Kind: datum.String, Source: t.Name}
	}
	return &column{Kind: t.Kind, Size: t.Size}
}
