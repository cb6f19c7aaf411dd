//go:build long

package rows

import (
	"fmt"
	"math"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/testing/timecases"
)

func (s *sink) partitionOf(body string) any {
	s.Helper()
	row, err := s.row(message{"k", body})
	s.must(err)
	return row.Layout.PartitionValues(row.Partition)[iceberg.PartitionDataIDStart]
}

func TestANewTableIsPartitionedByDay(t *testing.T) {
	if got := appends(t).partitionOf(`{}`); got != iceberg.Date(20833) {
		t.Errorf("the day of the record's timestamp is %v", got)
	}
	if got := upserts(t).partitionOf(`{}`); got != nil {
		t.Errorf("an upsert has the partition %v", got)
	}
}

func TestATimeFieldInAnyFormGivesTheDay(t *testing.T) {
	const ofRecord = iceberg.Date(1800000000 / 86400)
	var missed atomic.Int64
	for text, want := range map[string]iceberg.Date{
		`"1970-01-01T00:00:00Z"`: 0, `"1969-12-31T23:59:59.999999Z"`: -1, `"1969-12-31"`: -1, `1709632800000`: 19787,
		`"infinity"`: ofRecord, `null`: ofRecord, `true`: ofRecord, `{"a":1}`: ofRecord,
	} {
		s := newSink(t, Options{AddColumns: true, TimeField: "log.@time", NoTime: &missed})
		if got := s.partitionOf(`{"log":{"@time":` + text + `}}`); got != want {
			t.Errorf("the day of %s is %v, want %v", text, got, want)
		}
	}
	if missed.Load() != 4 {
		t.Errorf("counted %d records without a time, want 4", missed.Load())
	}
}

func TestATimeFieldIsReadAsEverywhereElse(t *testing.T) {
	for _, c := range timecases.All {
		if c.Format != "" {
			continue
		}
		s := newSink(t, Options{AddColumns: true, TimeField: "ts", TimeZone: c.Location(t)})
		want := c.Instant(t, time.UnixMilli(1800000000000))
		day := s.partitionOf(`{"ts":` + c.JSON() + `}`)
		if got := s.maker.event.partitionTime.value; got != want.UnixMicro() || day != iceberg.Date(want.UTC().Truncate(24*time.Hour).Unix()/86400) {
			t.Errorf("%v: got %v in the partition %v", c, time.UnixMicro(got).UTC(), day)
		}
	}
}

func TestATimeFieldKeepsItsOwnColumnAndMayBeRemoved(t *testing.T) {
	s := newSink(t, Options{AddColumns: true, TimeField: "ts"})
	write := withSchemas(t, s, schema.Definition{Type: schema.Avro, Text: `{"type":"record","name":"r","fields":[{"name":"ts","type":"long"}]}`})
	got := s.partitionOf(write(1, `{"ts":1709632800000}`))
	if ts, _ := s.schema.FindFieldByName("ts"); got != iceberg.Date(19787) || !ts.Type.Equals(iceberg.Int64Type{}) {
		t.Errorf("the day is %v, and the column %v", got, ts)
	}
	s.restart()
	s.options.TimeField = ""
	if got := s.partitionOf(write(1, `{"ts":1709632800000}`)); got != iceberg.Date(1800000000/86400) {
		t.Errorf("without timeField the day is %v, want that of the record", got)
	}
}

func TestATableThatIsPartitionedByItsTimeFieldGoesOn(t *testing.T) {
	s := appends(t)
	s.partitionOf(`{"ts":"2024-03-01T10:00:00Z"}`)
	ts, _ := s.schema.FindFieldByName("ts")
	s.spec = iceberg.NewPartitionSpec(iceberg.PartitionField{SourceIDs: []int{ts.ID}, FieldID: 1000, Name: "ts_day", Transform: iceberg.DayTransform{}})
	s.restart()
	s.options.TimeField = "ts"
	got := s.partitionOf(`{"ts":"2024-03-05T10:00:00Z"}`)
	if _, added := s.schema.FindFieldByName(PartitionTimeColumn); got != iceberg.Date(19787) || added {
		t.Errorf("the day is %v, in the table %v", got, s.schema)
	}
}

func TestATimeFieldMayBeOneOfAJSONSchema(t *testing.T) {
	s := newSink(t, Options{AddColumns: true, TimeField: "at"})
	write := withSchemas(t, s, schema.Definition{Type: schema.JSON, Text: `{"properties":{"at":{"type":"string","format":"date"}}}`})
	if got := s.partitionOf(write(1, `{"at":"1969-12-30"}`)); got != iceberg.Date(-2) {
		t.Errorf("the day is %v", got)
	}
}

// The buckets follow from the hashes in appendix B of Iceberg's specification.
func TestAnyTransformPartitionsAnExistingTable(t *testing.T) {
	for _, c := range []struct {
		column, transform, value string
		want                     any
	}{
		{"int", "bucket[1000]", `34`, int32(379)},
		{"long", "bucket[1000]", `34`, int32(379)},
		{"decimal(9,2)", "bucket[1000]", `14.20`, int32((-500754589 & math.MaxInt32) % 1000)},
		{"string", "bucket[1000]", `"iceberg"`, int32(89)},
		{"uuid", "bucket[1000]", `"f79c3e09-677c-4bbd-a479-3f349cb785e7"`, int32(340)},
		{"timestamptz", "bucket[1000]", `"2017-11-16T14:31:08-08:00"`, int32((-2047944441 & math.MaxInt32) % 1000)},
		{"int", "truncate[10]", `-1`, int32(-10)},
		{"string", "truncate[2]", `"äöü"`, "äö"},
		{"string", "identity", `""`, ""},
		{"string", "identity", `null`, nil},
		{"binary", "identity", `"AQI="`, []byte{1, 2}},
		{"fixed[2]", "identity", `"AQI="`, []byte{1, 2}},
		{"boolean", "identity", `true`, true},
		{"double", "identity", `0.5`, 0.5},
		{"time", "identity", `"00:00:01"`, iceberg.Time(1e6)},
		{"timestamp", "identity", `"1970-01-01T00:00:01"`, iceberg.Timestamp(1e6)},
		{"date", "year", `"1969-12-31"`, int32(-1)},
		{"timestamp", "month", `"1969-12-31T23:59:59.999999"`, int32(-1)},
		{"timestamptz", "hour", `"1969-12-31T23:59:59.999999Z"`, int32(-1)},
		{"long", "void", `1`, nil},
	} {
		transform, err := iceberg.ParseTransform(c.transform)
		s := appends(t).given("a string", fmt.Sprintf(`s {"type":"struct","fields":[{"id":9,"name":"v","type":%q,"required":false}]}`, c.column))
		s.must(err)
		s.spec = iceberg.NewPartitionSpec(
			iceberg.PartitionField{SourceIDs: []int{1}, FieldID: 1001, Name: "a", Transform: iceberg.IdentityTransform{}},
			iceberg.PartitionField{SourceIDs: []int{9}, FieldID: 1000, Name: "p", Transform: transform})
		if got := s.partitionOf(`{"a":"x","s":{"v":` + c.value + `}}`); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s of the %s %s is %#v, want %#v", c.transform, c.column, c.value, got, c.want)
		}
		if got := s.partitionOf(`{}`); got != nil {
			t.Errorf("%s within a null is %v", c.transform, got)
		}
	}
}

func TestAnUnknownTransformIsRefused(t *testing.T) {
	s := appends(t).given("a string")
	transform, _ := iceberg.ParseTransform("zorder")
	s.spec = iceberg.NewPartitionSpec(iceberg.PartitionField{SourceIDs: []int{1}, FieldID: 1000, Name: "p", Transform: transform})
	s.mustRefuse(`{}`, "transform zorder")
}
