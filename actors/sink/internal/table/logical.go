package table

import (
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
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

// nanoTime counts Debezium's NanoTime. Avro has no such logical type, so its column is text.
var nanoTime = &datum.Clock{Name: "time-nanos", Kind: datum.Long, Unit: time.Nanosecond, Family: datum.TimeOfDay}

// interpret gives t, which is a new copy, the meaning that its Annotation names, if the options ask for that.
func (o *Options) interpret(t *datum.Type, allTypes bool) {
	switch {
	case t.Clock != nil:
	case t.Kind == datum.String && o.JSONTimes && jsonTexts[t.Annotation] != "":
		t.Clock = datum.ClockNamed(jsonTexts[t.Annotation])
	case !o.ConnectTypes:
	case t.Annotation == formats.ConnectDecimal && t.Form == datum.Base64 && t.Precision > 0:
		t.Kind = datum.Bytes // a JSON Schema calls it a number or a string
	case t.Kind == datum.String:
		t.Clock = datum.ClockNamed(connectTexts[t.Annotation])
	case t.Kind == datum.Int, t.Kind == datum.Long:
		t.Clock = datum.ClockNamed(connectCounts[t.Annotation])
	case t.Annotation == formats.VariableDecimal, t.Name == formats.VariableDecimal, t.Name == "confluent.type.Decimal":
		if hasField(t, "scale", datum.Int) && hasField(t, "value", datum.Bytes) {
			t.Form = datum.VariableDecimal
		}
	}
	if o.ConnectTypes && allTypes {
		interpretMore(t)
	}
}

// interpretMore is for the types that only a table with AllTypes knows.
func interpretMore(t *datum.Type) {
	switch {
	case t.Annotation == "io.debezium.time.NanoTime" && t.Kind == datum.Long && t.Clock == nil:
		t.Clock = nanoTime
	case t.Annotation == formats.ConnectBytes:
		t.Kind = datum.Bytes
	case t.Annotation == formats.ConnectDecimal && t.Form == datum.Base64 && t.Precision == 0:
		t.Kind, t.Precision = datum.Bytes, datum.MaxDigits
	case t.Annotation == formats.VariableDecimal && hasField(t, "scale", datum.Long) && hasField(t, "value", datum.String): // in a JSON Schema
		t.Form = datum.VariableDecimal
	case unqualified(t.Name) == unqualified(formats.VariableDecimal) && hasField(t, "scale", datum.Int) && hasField(t, "value", datum.Bytes): // Protobuf drops the namespace
		t.Form = datum.VariableDecimal
	}
	// With 38 digits, MySQL's DECIMAL(65,30) would end at 100 million.
	if t.IsDecimal() && t.Scale > variableScale && !hasNegativeScale(t) && max(t.Precision, t.Scale) > parquet.MaxPrecision {
		t.Annotation = decimalText
	}
}

// hasNegativeScale reports whether a decimal is one like PostgreSQL's numeric(5,-2), whose values
// are whole. The driver reads those 11 bits without their sign, and Debezium adds 2046 zeros.
func hasNegativeScale(t *datum.Type) bool { return t.Scale > datum.MaxDigits }

// decimalText is the Annotation of a decimal whose column is text from the start.
const decimalText = "decimal as text"

// mayExceed reports whether a database's time can be one that readers refuse in c: MySQL's TIME
// goes beyond a day, and PostgreSQL's milliseconds go beyond the microseconds in which readers count.
func (o *Options) mayExceed(c *column, t *datum.Type) bool {
	clock := datum.ClockNamed(c.Clock)
	switch {
	case !o.ConnectTypes, clock == nil, t.Clock == nil:
		return false
	case clock.Family == datum.TimeOfDay:
		return c.Given || o.inFiles(c.typ()) != widen.Text
	}
	return clock.Unit == time.Millisecond
}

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
	case t.Clock == nanoTime, t.Annotation == decimalText:
		return &column{Kind: datum.String}
	case t.Clock != nil && t.Kind == datum.Record: // nanoseconds would end in 2262
		return &column{Kind: datum.Long, Clock: "timestamp-micros"}
	case t.Clock != nil && t.Clock.Unit == time.Millisecond && o.Iceberg != nil:
		return &column{Kind: datum.Long, Clock: t.Clock.In(time.Microsecond).Name, Millis: true}
	case t.Clock != nil:
		return &column{Kind: t.Clock.Kind, Clock: t.Clock.Name}
	case t.Form == datum.VariableDecimal:
		return &column{Kind: datum.Bytes, Precision: most, Scale: variableScale}
	case t.IsDecimal() && hasNegativeScale(t):
		return &column{Kind: datum.Bytes, Precision: most}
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
