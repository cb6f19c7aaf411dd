//go:build long

package rows

import (
	"fmt"
	"math"
	"reflect"
	"testing"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/internal/schema"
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
	s := newSink(t, Options{AddColumns: true, TimeField: "log.@time"})
	s.mustRefuse(`{"a":1}`, "timeField log.@time", "no such field")
	s.mustRefuse(`{"log":{"@time":1}}`, "would be a long")
	s.mustLand(`{"log":{"@time":"2026-01-31T12:00:00Z"}}`, `log={"time":"2026-01-31T12:00:00Z"}`)
	for text, want := range map[string]any{
		`"1970-01-01T00:00:00Z"`: iceberg.Date(0), `"1969-12-31T23:59:59.999999Z"`: iceberg.Date(-1), `"1969-12-31T00:00:00Z"`: iceberg.Date(-1),
		`"infinity"`: iceberg.Date(math.MaxInt64 / dayMicros), `"-infinity"`: iceberg.Date(-math.MaxInt64/dayMicros - 1), `null`: nil, `7`: nil,
	} {
		if got := s.partitionOf(`{"log":{"@time":` + text + `}}`); got != want {
			t.Errorf("the day of %s is %v, want %v", text, got, want)
		}
	}
	s.mustLand(`{"log_time_day":1}`, `log={"time":null} log_time_day_2=1`)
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
