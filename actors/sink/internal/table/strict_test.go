package table

import (
	"strings"
	"testing"
)

func TestOnlyAStrictTableKeepsToWhatSparkReads(t *testing.T) {
	const millis = `{"type":"long","logicalType":"timestamp-millis"}`
	for name, steps := range map[string][]struct {
		rowCase
		strict string
	}{
		"a long becomes a double": {
			{rowCase{avroV(`"long"`), `{"v":1}`, `{"v":1}`}, `{"v":1}`},
			{rowCase{avroV(`"double"`), `{"v":1.5}`, `v to double: {"v":1.5}`}, `v to double: {"v":1.5}`},
			{rowCase{avroV(`["double",` + millis + `]`), `{"v":2.5}`, `{"v":2.5}`}, `{"v":2.5}`},
		},
		"milliseconds become the microseconds that strict files have already": {
			{rowCase{avroV(millis), `{"v":0}`, `{"v":"1970-01-01T00:00:00Z"}`}, `{"v":"1970-01-01T00:00:00Z"}`},
			{rowCase{avroV(strings.Replace(millis, "millis", "micros", 1)), `{"v":1}`, `v to timestamp-micros: {"v":"1970-01-01T00:00:00.000001Z"}`}, `{"v":"1970-01-01T00:00:00.000001Z"}`},
		},
		"a time of day becomes the text that strict files have already": {
			{rowCase{avroV(`{"type":"int","logicalType":"time-millis"}`), `{"v":1}`, `{"v":1}`}, `{"v":1}`},
			{rowCase{avroV(`"boolean"`), `{"v":true}`, `v to text: {"v":"true"}`}, `{"v":"true"}`},
			{rowCase{avroV(`{"type":"int","logicalType":"time-millis"}`), `{"v":1}`, `{"v":"00:00:00.001000"}`}, `{"v":"00:00:00.001000"}`},
		},
		"a time becomes its count": {
			{rowCase{avroV(millis), `{"v":1}`, `{"v":"1970-01-01T00:00:00.001Z"}`}, `{"v":"1970-01-01T00:00:00.001Z"}`},
			{rowCase{avroV(`"long"`), `{"v":2}`, `{"v":"1970-01-01T00:00:00.002Z"}`}, `{"v":"1970-01-01T00:00:00.002Z"}`},
		},
		"names": {
			{rowCase{jsonSchema(`{"properties":{"log.level":{"type":"string"}}}`), `{"log.level":"x"}`, `{"log.level":"x"}`}, `{"log_level":"x"}`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			earlier, strict := newSink(t, Options{}), newSink(t, Options{})
			earlier.state[originKey] = []byte("new")
			strict.run(func(set *Set) { set.Begin(false, Recent{}) })
			for _, step := range steps {
				earlier.mustLand(Record{Value: valueOf(t, step.Definition, step.value)}, step.row)
				strict.mustLand(Record{Value: valueOf(t, step.Definition, step.value)}, step.strict)
			}
		})
	}
}

func TestAStrictTableHasOnlyFieldIDsThatASchemaHasChosen(t *testing.T) {
	for field, want := range map[string]bool{`{"name":"v","type":"long"}`: false, `{"name":"v","type":"long","field-id":7}`: true} {
		newSink(t, Options{Strict: new(true)}).run(func(set *Set) {
			row, err := set.Row(nil, Record{Value: valueOf(t, avro(field), `{"v":1}`)})
			if err != nil || strings.Contains(row.Columns.Avro, "field-id") != want {
				t.Errorf("%s gives %+v (%v)", field, row.Columns, err)
			}
		})
	}
}
