package table

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func avro(fields string) schema.Definition {
	return schema.Definition{Text: `{"type":"record","name":"R","fields":[` + fields + `]}`}
}

func avroV(typ string) schema.Definition { return avro(`{"name":"v","type":` + typ + `}`) }

func decimalOf(precision, scale int) string {
	return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
}

func proto(body string) schema.Definition {
	return schema.Definition{Type: schema.Protobuf, Text: `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M {` + body + `}`}
}

func jsonSchema(text string) schema.Definition {
	return schema.Definition{Type: schema.JSON, Text: text}
}
func jsonV(typ string) schema.Definition { return jsonSchema(`{"properties":{"v":` + typ + `}}`) }

func valueOf(t testing.TB, d schema.Definition, text string) datum.Value {
	t.Helper()
	var v datum.Value
	var payload []byte
	s, err := formats.Parse(d, nil)
	if err == nil {
		payload, err = s.Encode(nil, []byte(text), "")
	}
	if err == nil {
		v, err = s.Read(nil, payload)
	}
	if err != nil {
		t.Fatalf("%s with %.300s: %v", text, d.Text, err)
	}
	return v
}

// sink is restarted from its state for each record, and fails if a column loses its id.
type sink struct {
	testing.TB
	options Options
	state   map[string][]byte
	ids     map[string]int
	// widened has what the last record has widened, as Widening.Describe says it.
	widened string
}

func newSink(t testing.TB, o Options) *sink {
	return &sink{TB: t, options: o, state: map[string][]byte{}, ids: map[string]int{}}
}

func (s *sink) run(work func(*Set)) {
	s.Helper()
	s.options.Memory = membudget.NewPool(5 << 20)
	set, err := NewSet(s.options, s.state)
	if err != nil {
		s.Fatal(err)
	}
	work(set)
	_ = set.Save(func(key string, value []byte) error { s.state[key] = value; return nil })
	for name, t := range set.open {
		t.Root.walk([]string{name}, func(c *column, path []string) {
			key := fmt.Sprintf("%q", path)
			if id, known := s.ids[key]; known && id != c.ID {
				s.Errorf("column %s had the id %d, and has %d", key, id, c.ID)
			}
			s.ids[key] = c.ID
		})
	}
}

// accepting makes a row, and accepts each Widening on the way.
func (s *sink) accepting(makeRow func(*Set) (Row, error)) (row Row, err error) {
	s.Helper()
	var widened []string
	s.run(func(set *Set) {
		for {
			row, err = makeRow(set)
			w, ok := errors.AsType[*Widening](err)
			if !ok {
				return
			}
			if _, err := set.Accept(w); err != nil || len(widened) > 3 {
				s.Fatalf("accept %+v after %q: %v", w, widened, err)
			}
			widened = append(widened, w.Describe(nil))
		}
	})
	s.widened = strings.Join(widened, ", then ")
	return row, err
}

// land returns what outcome does.
func (s *sink) land(r Record) (text string, err error) {
	s.Helper()
	return s.outcome(s.accepting(func(set *Set) (Row, error) { return set.Row(nil, r) }))
}

// outcome returns what was widened, the row as JSON, and what is unmapped; or the field of a Misfit.
func (s *sink) outcome(row Row, err error) (text string, _ error) {
	s.Helper()
	if m, ok := errors.AsType[*Misfit](err); ok {
		text, err = "misfit "+m.Field, nil
	} else if err == nil {
		text, err = s.print(row)
	}
	if s.widened != "" {
		text = s.widened + ": " + text
	}
	return text, err
}

func (s *sink) print(row Row) (string, error) {
	s.Helper()
	columns, err := formats.Parse(schema.Definition{Text: row.Columns.Avro}, nil)
	var out []byte
	if err == nil {
		out, err = columns.Decode(row.Data)
	}
	if err != nil {
		s.Fatalf("row %q of %s: %v", row.Data, row.Columns.Avro, err)
	}
	if row.Unmapped.Len() > 0 {
		out, err = row.Unmapped.AppendJSON(append(out, ' '))
	}
	return strings.ReplaceAll(string(out), `\"`, `'`), err
}

func (s *sink) mustLand(r Record, want string) {
	s.Helper()
	if got, err := s.land(r); got != want {
		s.Errorf("the row is %s (%v), want %s", got, err, want)
	}
}

type rowCase struct {
	schema.Definition
	value, row string
}

const (
	card = `{"type":"record","name":"Card","fields":[{"name":"n","type":"int"}]}`
	bank = `{"type":"record","name":"Bank","fields":[{"name":"n","type":"int"}]}`
)

var histories = map[string][]rowCase{
	"a union gains a record": {
		{avroV(`["null",` + card + `]`), `{"v":{"n":7}}`, `{"v":{"n":7}}`},
		{avroV(`[` + bank + `,"null",` + card + `]`), `{"v":{"Card":{"n":7}}}`, `{"v":{"n":7}}`},
		{avroV(`[` + bank + `,"null",` + card + `]`), `{"v":{"Bank":{"n":7}}}`, `{"v":{"n":7}} {"v":{"Bank":{"n":7}}}`},
	},
	"the items of a list become a union": {
		{avroV(`{"type":"array","items":"int"}`), `{"v":[1]}`, `{"v":[1]}`},
		{avroV(`{"type":"array","items":["int","long","string"]}`), `{"v":[1,{"long":2}]}`, `{"v":[1,2]}`},
		{avroV(`{"type":"array","items":["int","long","string"]}`), `{"v":[{"long":4294967296}]}`, `v to long: {"v":[4294967296]}`},
		{avroV(`{"type":"array","items":["int","long","string"]}`), `{"v":[1,{"long":2},"x"]}`, `v to text: {"v":["1","2","x"]}`},
	},
	"a union in JSON keeps its spelling": {
		{avroV(`["int","string",` + card + `]`), `{"v":5}`, `{"v":"5"}`},
		{avroV(`["long","double","bytes",` + card + `,` + bank + `]`), `{"v":5}`, `{"v":"5"}`},
		{avroV(`["long","double","bytes",` + card + `,` + bank + `]`), `{"v":"eA=="}`, `{"v":"'x'"}`},
		{avroV(`[` + card + `,` + bank + `]`), `{"v":{"Card":{"n":1}}}`, `{"v":"{'n':1}"}`},
		{avroV(bank), `{"v":{"n":1}}`, `{"v":"{'Bank':{'n':1}}"}`},
	},
	"the root becomes a union": {
		{schema.Definition{Text: card}, `{"n":1}`, `{"n":1}`},
		{schema.Definition{Text: `[` + card + `,` + bank + `]`}, `{"Bank":{"n":2}}`, `{"n":null,"value":"{'Bank':{'n':2}}"}`},
		{schema.Definition{Text: `[` + card + `,` + bank + `]`}, `{"Card":{"n":1}}`, `{"n":1,"value":null}`},
	},
	"numbers are promoted": {
		{avroV(`"int"`), `{"v":1}`, `{"v":1}`},
		{avroV(`"long"`), `{"v":4294967296}`, `v to long: {"v":4294967296}`},
		{avroV(`"float"`), `{"v":1.5}`, `v to double: {"v":1.5}`},
		{avroV(`"long"`), `{"v":9007199254740992}`, `{"v":9.007199254740992e+15}`},
		{avroV(`"long"`), `{"v":9007199254740993}`, `v to text: {"v":"9007199254740993"}`},
		{avroV(`"double"`), `{"v":20}`, `{"v":"20"}`},
		{avroV(`"float"`), `{"v":0.1}`, `{"v":"0.10000000149011612"}`}, // as those that were doubles first
	},
	"a decimal gets wider": {
		{avroV(`{"type":"bytes","logicalType":"decimal","precision":4,"scale":1}`), `{"v":-999.9}`, `{"v":-999.9}`},
		{avroV(`{"type":"bytes","logicalType":"decimal","precision":4,"scale":3}`), `{"v":0.001}`, `v to decimal(6,3): {"v":0.001}`},
		{avroV(`{"type":"bytes","logicalType":"decimal","precision":4,"scale":1}`), `{"v":-999.9}`, `{"v":-999.900}`},
		{avroV(`"int"`), `{"v":7}`, `v to decimal(13,3): {"v":7.000}`},
		{avroV(`"string"`), `{"v":"x"}`, `v to text: {"v":"x"}`},
		{avroV(decimalOf(4, 1)), `{"v":-999.9}`, `{"v":"-999.900"}`},
	},
	"a decimal becomes a double": {
		{avroV(decimalOf(30, 20)), `{"v":0.1}`, `{"v":0.10000000000000000000}`},
		{avroV(`"double"`), `{"v":0.125}`, `v to double: {"v":0.125}`},
		{avroV(decimalOf(30, 20)), `{"v":0.1}`, `{"v":0.1}`},
		{avroV(decimalOf(30, 20)), `{"v":0.10000000000000000001}`, `v to text: {"v":"0.10000000000000000001"}`},
	},
	"decimals outgrow 38 digits": {
		{avroV(decimalOf(38, 0)), `{"v":1}`, `{"v":1}`},
		{avroV(decimalOf(38, 2)), `{"v":1.25}`, `v to decimal(38,2): {"v":1.25}`},
		{avroV(decimalOf(38, 0)), `{"v":1e37}`, `v to text: {"v":"10000000000000000000000000000000000000"}`},
	},
	"a date becomes a timestamp, which loses its zone": {
		{avroV(`{"type":"int","logicalType":"date"}`), `{"v":1}`, `{"v":"1970-01-02"}`},
		{avroV(`{"type":"long","logicalType":"timestamp-millis"}`), `{"v":1}`, `v to timestamp-micros: {"v":"1970-01-01T00:00:00.001Z"}`},
		{avroV(`{"type":"int","logicalType":"date"}`), `{"v":1}`, `{"v":"1970-01-02T00:00:00Z"}`},
		{avroV(`{"type":"long","logicalType":"local-timestamp-millis"}`), `{"v":0}`, `v to text: {"v":"1970-01-01T00:00:00"}`},
	},
	"a boolean becomes a number": {
		{avroV(`"boolean"`), `{"v":true}`, `{"v":true}`},
		{avroV(`"int"`), `{"v":1}`, `v to text: {"v":"1"}`},
		{avroV(`"boolean"`), `{"v":true}`, `{"v":"true"}`},
	},
	"a fixed changes its size, and becomes a number": {
		{avroV(`{"type":"fixed","name":"F","size":1}`), `{"v":"eA=="}`, `{"v":"eA=="}`},
		{avroV(`{"type":"fixed","name":"F","size":2}`), `{"v":"eHg="}`, `v to bytes: {"v":"eHg="}`},
		{avroV(`"int"`), `{"v":1}`, `v to text: {"v":"1"}`},
		{avroV(`"bytes"`), `{"v":"eA=="}`, `{"v":"eA=="}`},
	},
	"a record that does not fit widens nothing": {
		{avro(`{"name":"a","type":"int"},{"name":"v","type":"int"}`), `{"a":1,"v":1}`, `{"a":1,"v":1}`},
		{avro(`{"name":"a","type":"string"},{"name":"v","type":["null",` + card + `]}`), `{"a":"x","v":{"n":1}}`, `misfit v`},
		{avro(`{"name":"a","type":"string"},{"name":"v","type":["null",` + card + `]}`), `{"a":"x"}`, `a to text: {"a":"x","v":null}`},
	},
	"a number becomes a time, which gets finer": {
		{avroV(`"long"`), `{"v":1}`, `{"v":1}`},
		{avroV(`{"type":"long","logicalType":"timestamp-millis"}`), `{"v":1}`, `{"v":1}`},
		{avroV(`{"type":"long","logicalType":"timestamp-micros"}`), `{"v":1000}`, `{"v":1}`},
	},
	"JSON is no object":      {{jsonSchema(`{"type":["string","null"]}`), `null`, `{"value":null}`}},
	"two paths are the same": {{jsonV(`{"properties":{"a":{}}}`), `{"v":{"x":2},"v.x":3}`, `{"v":{"a":null}} {"v.x":3,"v.x_2":2}`}},
	"a union loses its first type": {
		{avroV(`"int"`), `{"v":1}`, `{"v":1}`},
		{avroV(`["int","string"]`), `{"v":"x"}`, `v to text: {"v":"x"}`},
		{avroV(`"string"`), `{"v":"x"}`, `{"v":"x"}`},
	},
	"a decimal is read as a string": {
		{avroV(`{"type":"bytes","logicalType":"decimal","precision":4}`), `{"v":1}`, `{"v":1}`},
		{avroV(`["string"]`), `{"v":"x"}`, `v to text: {"v":"x"}`},
	},
	"a decimal in JSON becomes bytes, and then a string": {
		{avroV(`{"type":"bytes","logicalType":"decimal","precision":45}`), `{"v":1}`, `{"v":"1"}`},
		{avroV(`"bytes"`), `{"v":"eA=="}`, `{"v":"'eA=='"}`},
		{avroV(`"string"`), `{"v":"x"}`, `{"v":"'eA=='"}`},
	},
	"an int comes after a decimal and a long": {
		{avroV(`[{"type":"bytes","logicalType":"decimal","precision":4},"long"]`), `{"v":{"long":1}}`, `{"v":"{'long':1}"}`},
		{avroV(`"int"`), `{"v":2}`, `{"v":"{'long':2}"}`},
	},
	"bytes in an array are not the strings of a map beside it": {
		{avroV(`[{"type":"map","values":"string"},{"type":"array","items":"bytes"}]`), `{"v":["eA=="]}`, `{"v":"['eA==']"}`},
	},
	"a time gets finer": {
		{avroV(`{"type":"long","logicalType":"timestamp-millis"}`), `{"v":1}`, `{"v":"1970-01-01T00:00:00.001Z"}`},
		{avroV(`{"type":"long","logicalType":"timestamp-micros"}`), `{"v":1001}`, `v to timestamp-micros: {"v":"1970-01-01T00:00:00.001001Z"}`},
		{avroV(`"long"`), `{"v":2}`, `{"v":"1970-01-01T00:00:00.002Z"}`},
		{avroV(`{"type":"long","logicalType":"timestamp-nanos"}`), `{"v":1001}`, `{"v":"1970-01-01T00:00:00.000001Z"} {"v":"1970-01-01T00:00:00.000001001Z"}`},
	},
	"a string becomes bytes, and then something else": {
		{avroV(`"string"`), `{"v":"x"}`, `{"v":"x"}`},
		{avroV(`"bytes"`), `{"v":"eA=="}`, `{"v":"x"}`},
		{avroV(`"bytes"`), `{"v":"/w=="}`, `{"v":"/w=="} {"v":"/w=="}`},
		{avroV(card), `{"v":{"n":1}}`, `misfit v`},
		{avro(`{"name":"V","type":"string"}`), `{"V":"x"}`, `{"v":null,"V_2":"x"}`},
	},
	"a field is renamed by an alias, and its name is used again": {
		{avro(`{"name":"a","type":"int"},{"name":"r","type":["null","R"]}`), `{"a":1}`, `{"a":1,"r":null}`},
		{avro(`{"name":"b","aliases":["a"],"type":"int"},{"name":"r","type":["null","R"]}`), `{"b":2,"r":{"b":3}}`, `{"a":2,"r":"{'a':3,'r':null}"}`},
		{avro(`{"name":"a","type":"int"},{"name":"b","type":"int"}`), `{"a":4,"b":5}`, `{"a":5,"r":null,"a_2":4}`},
		{avro(`{"name":"a","type":"int"}`), `{"a":6}`, `{"a":null,"r":null,"a_2":6}`},
		{avro(`{"name":"r","type":["null","R"]},{"name":"a","type":"int"}`), `{"a":7,"r":{"a":3}}`, `{"a":7,"r":"{'a':3,'r':null}","a_2":null}`},
	},
	"the older version comes later": {
		{avro(`{"name":"b","aliases":["a"],"type":"int"}`), `{"b":1}`, `{"b":1}`},
		{avro(`{"name":"a","type":"int"}`), `{"a":2}`, `{"b":2}`},
	},
	"Protobuf swaps two names": {
		{proto(`int32 a = 1; int32 b = 2;`), `{"a":1,"b":2}`, `{"a":1,"b":2}`},
		{proto(`int32 a = 2; int32 b = 1;`), `{"a":2,"b":1}`, `{"a":1,"b":2}`},
		{proto(`int32 a = 3;`), `{"a":3}`, `{"a":null,"b":null,"a_2":3}`},
	},
	"a Protobuf field gets another type under a new number": {
		{proto(`int32 a = 1;`), `{"a":1}`, `{"a":1}`},
		{proto(`reserved 1; double a = 2;`), `{"a":1.5}`, `a to double: {"a":1.5}`},
		{proto(`int32 a = 1;`), `{"a":2}`, `{"a":2.0}`},
	},
	"a Protobuf enum is renamed and becomes a number": {
		{proto(`E e = 1; enum E { A = 0; B = 1; }`), `{"e":"B"}`, `{"e":"B"}`},
		{proto(`E e = 1; enum E { A = 0; C = 1; }`), `{"e":"C"}`, `{"e":"B"}`},
		{proto(`int32 e = 1;`), `{"e":1}`, `{"e":"B"}`},
	},
	"single and repeated fields swap": {
		{proto(`string a = 1; repeated string b = 2;`), `{}`, `{"a":"","b":[]}`},
		{proto(`repeated string a = 1; optional string b = 2;`), `{}`, `{"a":null,"b":[]}`},
		{proto(`repeated string a = 1; string b = 2;`), `{"a":["y"],"b":"z"}`, `{"a":"y","b":["z"]}`},
		{proto(`repeated string a = 1; string b = 2;`), `{"a":["x","y"],"b":"z"}`, `misfit a`},
	},
	"nanoseconds are kept": {
		{proto(`google.protobuf.Timestamp t = 1;`), `{"t":"2026-01-01T00:00:00.000000001Z"}`, `{"t":"2026-01-01T00:00:00Z"} {"t":"2026-01-01T00:00:00.000000001Z"}`},
	},
	"an extension is a column": {
		{schema.Definition{Type: schema.Protobuf, Text: `package p; message M { optional int32 x = 1; extensions 10 to 20; } extend M { repeated string x = 10; }`},
			`{"x":1,"[p.x]":["n"]}`, `{"x":1,"x_2":["n"]}`},
	},
	"a JSON property gets more types, and is removed": {
		{jsonV(`{"enum":["NO"]}`), `{"v":"NO"}`, `{"v":"NO"}`},
		{jsonV(`{"type":["string","object"]}`), `{"v":"NO"}`, `{"v":"NO"}`},
		{jsonV(`{"type":["string","object"]}`), `{"v":{ "string": "a b" }}`, `misfit v`},
		{jsonSchema(`{}`), `{"v":"NO","w":1}`, `{"v":"NO"} {"w":1}`},
		{jsonSchema(`{}`), `7`, `{"v":null} {"@body":7}`},
	},
	"a JSON member is declared after its first values": {
		{jsonV(`{"type":"integer"}`), `{"w":1.5}`, `{"v":null} {"w":1.5}`},
		{jsonSchema(`{"properties":{"w":{"type":"number"},"x":{"type":"number"}}}`), `{"w":2}`, `w to double: {"v":null,"w":2.0,"x":null}`},
		{jsonV(`{"type":"integer"}`), `{"w":1.5}`, `{"v":null,"w":1.5,"x":null}`},
	},
	"a JSON object is declared after its first values, and then a member of it": {
		{jsonV(`{"type":"integer"}`), `{"w":{"a":[1],"b":2}}`, `{"v":null} {"w":{"a":[1],"b":2}}`},
		{jsonSchema(`{"properties":{"w":{"properties":{"a":{"type":"array","items":{"type":"integer"}}}}}}`), `{}`, `w.a to long: {"v":null,"w":null}`},
		{jsonSchema(`{"properties":{"w":{"properties":{"b":{"type":"integer"}}}}}`), `{}`, `w.b to long: {"v":null,"w":null}`},
	},
	"JSON numbers keep their digits": {
		{jsonV(`{"type":"integer"}`), `{"v":39945030397099810}`, `{"v":39945030397099810}`},
		{jsonV(`{"type":"number"}`), `{"v":0.30000000000000004}`, `v to double: {"v":0.30000000000000004}`},
		{jsonV(`{"type":"number"}`), `{"v":0.12345678901234567890123}`, `{"v":0.12345678901234568} {"v":0.12345678901234567890123}`},
		{jsonV(`{"type":"integer"}`), `{"v":39945030397099810}`, `v to text: {"v":"39945030397099810"}`},
		{jsonV(`{"type":"number"}`), `{"v":20.0}`, `{"v":"20"}`},
	},
	"a JSON integer has more than 64 bits": {
		{jsonV(`{"type":"integer"}`), `{"v":18446744073709551616}`, `v to text: {"v":"18446744073709551616"}`},
	},
	"a JSON member that is no longer declared changes its type": {
		{jsonV(`{"type":"integer"}`), `{"v":1}`, `{"v":1}`},
		{jsonSchema(`{}`), `{"v":1.5}`, `v to double: {"v":1.5}`},
		{jsonSchema(`{}`), `{"v":[1]}`, `misfit v`},
		{jsonSchema(`{}`), `{"v":"1.10"}`, `v to text: {"v":"1.10"}`},
	},
	"a time of day loses its logical type": {
		{avroV(`{"type":"int","logicalType":"time-millis"}`), `{"v":1}`, `{"v":1}`},
		{avroV(`"int"`), `{"v":2}`, `{"v":2}`},
		{avroV(`"int"`), `{"v":-1}`, `v to text: {"v":"-1"}`},
	},
	"a timestamp loses its logical type": {
		{avroV(`{"type":"long","logicalType":"timestamp-millis"}`), `{"v":0}`, `{"v":"1970-01-01T00:00:00Z"}`},
		{avroV(`["long","int"]`), `{"v":0}`, `{"v":"1970-01-01T00:00:00Z"}`},
		{avroV(`["long","bytes"]`), `{"v":0}`, `{"v":"1970-01-01T00:00:00Z"}`},
		{avroV(`"long"`), `{"v":9000000000000000000}`, `v to text: {"v":"9000000000000000000"}`},
	},
	"a message has only extensions": {
		{schema.Definition{Type: schema.Protobuf, Text: `message M { extensions 10 to 20; } extend M { optional int32 x = 10; }`}, `{"[x]":1}`, `{"x":1}`},
	},
	"a string in JSON becomes bytes": {
		{avroV(`["int","string"]`), `{"v":"/w=="}`, `{"v":"'/w=='"}`},
		{avroV(`["int","bytes"]`), `{"v":"/w=="}`, `{"v":"{'bytes':'/w=='}"}`},
	},
	"a JSON number may also be a string": {
		{jsonV(`{"type":"number"}`), `{"v":1}`, `{"v":1.0}`},
		{jsonV(`{"type":["number","string"]}`), `{"v":"NaN"}`, `v to text: {"v":"NaN"}`},
	},
	"an object among other JSON types gains properties": {
		{jsonV(`{"properties":{"a":{"type":"integer"}}}`), `{"v":{"a":1}}`, `{"v":{"a":1}}`},
		{jsonV(`{"type":["object","string"],"properties":{"b":{"type":"integer"}}}`), `{"v":{"b":2}}`, `{"v":{"a":null,"b":2}}`},
		{jsonV(`{"anyOf":[{"type":"string"},{"properties":{"c":{"type":"integer"}}}]}`), `{"v":{"c":3}}`, `{"v":{"a":null,"b":null,"c":3}}`},
		{jsonV(`{"anyOf":[{"type":"string"},{"properties":{"c":{"type":"integer"}}}]}`), `{"v":"x"}`, `misfit v`},
	},
	"allOf has columns": {{allOf, `{"a":1,"day":"x"}`, `{"a":1,"day_2":"x"}`}},
	"date-time is a timestamp": {
		{jsonV(`{"type":"string","format":"date-time"}`), `{"v":"2026-01-01T01:00:00+01:00"}`, `{"v":"2026-01-01T00:00:00Z"}`},
		{jsonV(`{"type":"string"}`), `{"v":"soon"}`, `v to text: {"v":"soon"}`},
		{jsonV(`{}`), `{"v":5}`, `{"v":"5"}`},
	},
}

var allOf = jsonSchema(`{"allOf":[{"properties":{"a":{"type":"integer"}}}],"properties":{"day":{"type":"string"}}}`)

func TestATableEvolves(t *testing.T) {
	for name, history := range histories {
		t.Run(name, func(t *testing.T) {
			s := newSink(t, Options{JSONTimes: true, Reserved: []string{"day"}})
			for _, l := range history {
				s.mustLand(Record{Value: valueOf(t, l.Definition, l.value)}, l.row)
			}
		})
	}
}

// A row that is no datum of its columns would be a dead letter, or hold wrong values.
func TestAnyTwoSchemasShareATable(t *testing.T) {
	tier.Long(t)
	var values []datum.Value
	for _, history := range histories {
		for _, l := range history {
			values = append(values, valueOf(t, l.Definition, l.value))
		}
	}
	for _, first := range values {
		for _, second := range values {
			s := newSink(t, Options{JSONTimes: true})
			for _, v := range []datum.Value{first, second, first} {
				if _, err := s.land(Record{Value: v}); err != nil {
					t.Fatalf("%q in %s: %v", v.Data, s.state, err)
				}
			}
		}
	}
}

func TestADatabaseColumnThatChangesInCaseKeepsItsColumn(t *testing.T) {
	for name, schemaOf := range map[string]func(field string) schema.Definition{
		"Avro": func(field string) schema.Definition { return avro(`{"name":"` + field + `","type":"long"}`) },
		"JSON Schema": func(field string) schema.Definition {
			return jsonSchema(`{"properties":{"` + field + `":{"type":"integer"}}}`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSink(t, Options{ConnectTypes: true})
			for _, field := range []string{"Amount", "amount", "Amount", "AMOUNT"} {
				s.mustLand(Record{Value: valueOf(t, schemaOf(field), `{"`+field+`":7}`)}, `{"Amount":7}`)
			}
		})
	}
}

func TestAnAliasInAVersionWithoutRecordsCounts(t *testing.T) {
	first := valueOf(t, avro(`{"name":"a","type":"int"}`), `{"a":1}`)
	skipped := valueOf(t, avro(`{"name":"b","aliases":["a"],"type":"int"}`), `{"b":1}`)
	last := valueOf(t, avro(`{"name":"b","type":"int"}`), `{"b":2}`)
	s, outage := newSink(t, Options{}), schema.ErrUnavailable
	s.mustLand(Record{Value: first}, `{"a":1}`)
	r := Record{Value: last, Versions: func() ([]*datum.Type, error) { return []*datum.Type{first.Type, skipped.Type, last.Type}, outage }}
	if _, err := s.land(r); !errors.Is(err, outage) {
		t.Errorf("without the registry: %v, want %v", err, outage)
	}
	outage = nil
	s.mustLand(r, `{"a":2}`)
}

func TestAnUnrelatedMessageOfTheSameNameIsNoRename(t *testing.T) {
	s := newSink(t, Options{})
	for _, l := range []rowCase{
		{proto(`int32 paid = 1; E e = 2; enum E { OK = 0; }`), `{"paid":5}`, `{"paid":5,"e":"OK"}`},
		{proto(`int32 refund = 1; E e = 2; enum E { LOST = 0; }`), `{"refund":5}`, `{"paid":null,"e":"LOST","refund":5}`},
	} {
		v := valueOf(t, l.Definition, l.value)
		s.mustLand(Record{Value: v, Versions: func() ([]*datum.Type, error) { return []*datum.Type{v.Type}, nil }}, l.row)
	}
}

func TestOnlyUnknownMembersAreRejectedOrIgnored(t *testing.T) {
	r := Record{Value: valueOf(t, jsonV(`{"properties":{"a":{"type":"integer"}}}`), `{"v":{"a":1e30,"x":2}}`)}
	newSink(t, Options{IgnoreUnknown: true}).mustLand(r, `v.a to text: {"v":{"a":"1e30"}}`)
	if row, err := newSink(t, Options{RejectUnknown: true}).land(r); fmt.Sprint(err) != `field v: the schema has no field "x"` {
		t.Errorf("the row is %s (%v), want a refusal of x", row, err)
	}
}

func TestAMemberIsFilledThoughTheTableCouldNotRememberItsName(t *testing.T) {
	var many string
	for i := range 2 * maxUndeclared {
		many += fmt.Sprintf(`"m%d":1,`, i)
	}
	for name, before := range map[string]string{"w": many, strings.Repeat("w", maxMemberBytes+1): ""} {
		s, record := newSink(t, Options{}), fmt.Sprintf(`{%s%q:1}`, before, name)
		declaring := jsonSchema(fmt.Sprintf(`{"properties":{%q:{"type":"integer"}}}`, name))
		for _, version := range []schema.Definition{jsonV(`{"type":"integer"}`), declaring} {
			if _, err := s.land(Record{Value: valueOf(t, version, record)}); err != nil {
				t.Fatal(err)
			}
		}
		if !strings.HasSuffix(s.widened, "w to long") {
			t.Errorf("%s asks for %q, want its column filled", name, s.widened)
		}
	}
}

func TestEqualMapsAreEqualRows(t *testing.T) {
	newSink(t, Options{}).run(func(set *Set) {
		row, err := set.Row(nil, Record{Value: valueOf(t, avroV(`{"type":"map","values":"int"}`), `{"v":{"z":1,"a":2,"z":3}}`)})
		if want := "\x04\x02a\x04\x02z\x06\x00"; string(row.Data) != want {
			t.Errorf("the row is %q (%v), want %q", row.Data, err, want)
		}
	})
}

func TestHundredsOfColumnsMoveNone(t *testing.T) {
	tier.Medium(t)
	s := newSink(t, Options{})
	for _, count := range []int{10, 950, 2001} {
		var fields strings.Builder
		for i := range count {
			fmt.Fprintf(&fields, `{"name":"f%d","type":"int","default":1},`, i)
		}
		got, err := s.land(Record{Value: valueOf(t, avro(fields.String()+`{"name":"v","type":`+card+`}`), `{"v":{"n":7}}`)})
		if !strings.Contains(got, `"f9":1,"v":{"n":7}`) || strings.HasSuffix(got, ` {"f1999":1,"f2000":1}`) != (count > maxLeaves) {
			t.Errorf("with %d fields the row is %.200s…%s (%v)", count, got, got[max(0, len(got)-50):], err)
		}
	}
}

func TestAnInheritedLakeKeepsItsColumns(t *testing.T) {
	s := newSink(t, Options{ByTopic: true, Reserved: []string{"v"}})
	var recent Recent
	recent.Add(Record{Value: valueOf(t, avroV(`["null","string"]`), `{}`)}, 1)
	s.run(func(set *Set) { set.Begin(true, recent) })
	s.mustLand(Record{Value: valueOf(t, avroV(`["null","string","long"]`), `{"v":"x"}`)}, `{"v":"x"}`)
	s.mustLand(Record{Topic: []byte("quiet"), Value: valueOf(t, allOf, `{"a":1}`)}, `{"value":"{'a':1}"}`)
	if got, want := s.ids[`["table///" "v"]`], parquet.FieldID([]string{"v"}, map[int]bool{}); got != want {
		t.Errorf("the field id is %d, want %d as in a file without a table", got, want)
	}
}

func TestPlansStayWithinTheirPool(t *testing.T) {
	tier.Medium(t)
	s, v := newSink(t, Options{ByTopic: true}), valueOf(t, avroV(card), `{"v":{"n":1}}`)
	s.run(func(set *Set) {
		for topic := range 3000 {
			if _, err := set.Row(nil, Record{Topic: fmt.Append(nil, topic), Value: v}); err != nil || s.options.Memory.Room(1.1) < 0 {
				t.Fatalf("topic %d: %v, with %+v", topic, err, s.options.Memory.Stats())
			}
		}
		if set.DropCache(); s.options.Memory.Stats().Used != 0 {
			t.Errorf("at the end the pool is %+v", s.options.Memory.Stats())
		}
	})
}

func TestAStoredTableIsRead(t *testing.T) {
	s := newSink(t, Options{})
	s.state["table///"] = []byte(`{"v":1,"root":{"type":"record","source":"R","fields":[{"name":"x","field":"a","id":5,"nullable":true,"type":"json"}]},"members":1,
		"types":[{"names":["R"],"fields":[{"name":"a","keys":["a","v"]}],"versions":{},"spread":true}],"spellings":{"R/a":[{"type":"int","like":"double","tag":"int"}]}}`)
	s.mustLand(Record{Value: valueOf(t, avroV(`"long"`), `{"v":1}`)}, `{"x":"{'int':1}"}`)
}

func TestAChangeEventBecomesItsRow(t *testing.T) {
	const row = `"type":"struct","fields":[{"field":"on","type":"int32","name":"io.debezium.time.Date"},
		{"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}},
		{"field":"n","type":"struct","name":"io.debezium.data.VariableScaleDecimal","fields":[{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]}]`
	s := newSink(t, Options{Debezium: true, ConnectTypes: true})
	for _, change := range [][2]string{
		{`{"op":"u","before":{},"after":{"on":1,"price":"/w==","n":{"scale":1,"value":"BQ=="}}}`, `{"on":"1970-01-02","price":-0.01,"n":0.500000000000000000}`},
		{`{"op":"d","before":{"n":{"scale":-30,"value":"AQ=="}},"after":null}`, `n to text: {"on":null,"price":null,"n":"1000000000000000000000000000000"}`},
		{`{"op":"t"}`, `{"on":null,"price":null,"n":null}`},
	} {
		payload, want := change[0], change[1]
		v, err := new(debezium.Connect).Read([]byte(`{"schema":{"type":"struct","fields":[{"field":"before",` + row + `},{"field":"after",` + row + `}]},"payload":` + payload + `}`))
		var event debezium.Event
		if err == nil {
			event, err = debezium.Open(v)
		}
		if err == nil {
			v, err = event.Row()
		}
		if err != nil {
			t.Fatal(err)
		}
		s.mustLand(Record{Value: v}, want)
	}
}

func TestHundredsOfOptionalPropertiesHaveTheirTypes(t *testing.T) {
	var properties []string
	for i := range 600 {
		properties = append(properties, fmt.Sprintf(`"f%03d":{"anyOf":[{"type":"null"},{"type":"integer"}]}`, i))
	}
	v := valueOf(t, jsonSchema(`{"properties":{`+strings.Join(properties, ",")+`}}`), `{"f599":7}`)
	if row, err := newSink(t, Options{}).land(Record{Value: v}); !strings.HasSuffix(row, `"f599":7}`) {
		t.Errorf("the row is %s (%v), want the number 7 at its end", row, err)
	}
}

func TestConnectsNameMakesADateWithoutALogicalType(t *testing.T) {
	v := valueOf(t, avroV(`{"type":"int","connect.name":"io.debezium.time.Date"}`), `{"v":1}`)
	newSink(t, Options{ConnectTypes: true}).mustLand(Record{Value: v}, `{"v":"1970-01-02"}`)
}
