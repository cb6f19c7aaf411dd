//go:build long

package rows

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"

	"github.com/sluicehq/sluice/internal/schema"
)

func changeEvent(op, after string) string {
	return fmt.Sprintf(`{"before":null,"after":%s,"source":{"ts_ms":5,"lsn":6},"op":%q}`, after, op)
}

func connectEvent(fields, event string) string {
	return `{"schema":{"type":"struct","fields":[{"field":"before","type":"struct","fields":[` + fields + `]},{"field":"after","type":"struct","fields":[` + fields +
		`]},{"field":"source","type":"struct","fields":[{"field":"ts_ms","type":"int64"},{"field":"lsn","type":"int64"}]},{"field":"op","type":"string"}]},"payload":` + event + `}`
}

func avroEnvelope(fields ...string) schema.Definition {
	return avro(`before ["null",`+strings.Replace(avro(fields...).Text, `"R"`, `"Value"`, 1)+`]`, `after ["null","Value"]`,
		"source "+strings.Replace(avro("ts_ms long", `lsn ["null","long"]`).Text, `"R"`, `"Source"`, 1), "op string")
}

// converters returns the ways to write a change event whose row has an id.
func converters(t *testing.T, s *sink) map[string]func(event string) string {
	write := withSchemas(t, s, avroEnvelope("id long"))
	return map[string]func(string) string{
		inputJSON:     func(event string) string { return event },
		inputConnect:  func(event string) string { return connectEvent(`{"field":"id","type":"int64"}`, event) },
		inputRegistry: func(event string) string { return write(1, event) },
	}
}

func TestChangeEventsBecomeUpserts(t *testing.T) {
	for _, input := range []string{inputJSON, inputConnect, inputRegistry} {
		t.Run(input, func(t *testing.T) {
			s := upserts(t)
			write := converters(t, s)[input]
			for _, body := range []string{"", write(changeEvent("t", "null")), write(changeEvent("m", "null"))} {
				if _, err := s.row(message{"k", body}); !errors.Is(err, ErrSkip) {
					t.Errorf("the first record %q fails with %v, want ErrSkip", body, err)
				}
			}
			s.mustLand(write(changeEvent("c", `{"id":1}`)), "id=1 _source_ms=5 _source_position=6")
			if want := (Format{input, true, true}); s.maker.format != want {
				t.Errorf("the format is %v, want %v", s.maker.format, want)
			}
			order := Order{Partition: 3, TimestampMs: 1800000000000, SourceMs: 5, SourcePosition: 6}
			for m, want := range map[message]Row{
				{`{"id":1}`, write(changeEvent("d", "null"))}: {Op: Delete, Key: []byte("1"), Order: order},
				{"", write(changeEvent("t", "null"))}:         {Op: Truncate, Order: order},
				{`{"id":1}`, ""}:                              {Op: Delete, Key: []byte("1"), Order: Order{Partition: 3, TimestampMs: 1800000000000}},
			} {
				if got, err := s.row(m); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("%q gives %v (%v), want %v", m, got, err, want)
				}
			}
			_, err := s.row(message{body: write(changeEvent("u", `{"id":1}`))})
			mustSay(t, err, "no key", "mode = append")
			s.mustRefuse(`{"id":1}`, "no change event", "unwrap = none")
		})
	}
}

func TestChangeEventsAreAppendedAsInALake(t *testing.T) {
	for _, input := range []string{inputJSON, inputConnect, inputRegistry} {
		s := appends(t)
		write := converters(t, s)[input]
		s.mustLand(write(strings.Replace(changeEvent("d", "null"), "null", `{"id":1}`, 1)), `id=1 _op="d" _source="{'ts_ms':5,'lsn':6}"`)
		s.mustLand(write(changeEvent("t", "null")), `_op="t" _source="{'ts_ms':5,'lsn':6}"`)
		for _, body := range []string{"", `{"schema":null,"payload":null}`, `{"op":"m","source":{},"message":{}}`} {
			if _, err := s.row(message{"k", body}); !errors.Is(err, ErrSkip) {
				t.Errorf("%q fails with %v, want ErrSkip", body, err)
			}
		}
	}
}

func TestOnlyAWholeEnvelopeIsUnwrapped(t *testing.T) {
	appends(t).mustLand(`null`, `_unknown="{'@body':null}"`)
	appends(t).mustLand(`{"op":"c","source":"web"}`, `op="c" source="web"`)
	appends(t).mustLand(`{"op":"d","source":"web"}`, `op="d" source="web"`)
	appends(t).mustLand(`{"op":"t","source":{"a":1}}`, `op="t" source={"a":1}`)
	appends(t).mustLand(`{"op":"m","source":{"a":1}}`, `op="m" source={"a":1}`)
	appends(t).mustLand(`{"op":"c","source":{"ts_ms":1},"after":"{}"}`, `op="c" source={"ts_ms":1} after="{}"`)
	newSink(t, Options{Unwrap: unwrapNone}).mustLand(changeEvent("c", `{"id":1}`), `after={"id":1} source={"ts_ms":5,"lsn":6} op="c"`)
	newSink(t, Options{Unwrap: unwrapDebezium}).mustRefuse(`{"id":1}`, "no change event")
}

func TestARowHasOneKey(t *testing.T) {
	s := upserts(t)
	write := withSchemas(t, s, avro("id int"), avro("a long", "b string"))
	connectKey := func(field, payload string) string {
		return `{"schema":{"type":"struct","fields":[{"field":"id",` + field + `}]},"payload":` + payload + `}`
	}
	const decimalField = `"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"%d"}`
	for want, keys := range map[string][]string{
		`1`: {`{"id":1}`, ` { "renamed" : 1 } `, write(1, `{"id":1}`), connectKey(`"type":"int32"`, `{"id":1}`), `{"schema":null,"payload":{"id":1}}`,
			connectKey(fmt.Sprintf(decimalField, 1), `{"id":"Cg=="}`), connectKey(fmt.Sprintf(decimalField, 2), `{"id":"ZA=="}`)},
		`100`:             {`{"id":100}`, `{"id":100.0}`},
		`"1"`:             {`{"id":"1"}`, `{"id":"\u0031"}`},
		`[1,"a"]`:         {`{"a":1, "b":"a"}`, write(2, `{"a":1,"b":"a"}`)},
		`[[1,"a"]]`:       {`{"id":[1, "a"]}`},
		`[1,"db.shard2"]`: {`{"id":1,"__dbz__physicalTableIdentifier":"db.shard2"}`},
		`["s","p"]`:       {`{"schema":"s","payload":"p"}`},
		`Struct{id=1}`:    {`Struct{id=1}`},
	} {
		for _, key := range keys {
			if row, err := s.row(message{key, changeEvent("c", `{"id":1}`)}); string(row.Key) != want {
				t.Errorf("the key %q has the text %s (%v), want %s", key, row.Key, err, want)
			}
		}
	}
	compacted := upserts(t)
	for _, key := range []string{`{"id": 1}`, `a`} {
		if row, err := compacted.row(message{key, `{}`}); string(row.Key) != key {
			t.Errorf("without Debezium, the key %q has the text %s (%v)", key, row.Key, err)
		}
	}
	if row, err := upserts(t).row(message{connectKey(`"type":"int32"`, `{"id": 1}`), connectKey(`"type":"int32"`, `{"id":1}`)}); string(row.Key) != `{"id":1}` {
		t.Errorf("a key of Connect has the text %s (%v)", row.Key, err)
	}
}

func TestPlaceholdersAreFilledFromTheEarlierRow(t *testing.T) {
	text, encoded := `"`+placeholder+`"`, `"`+base64.StdEncoding.EncodeToString([]byte(placeholder))+`"`
	numbers, _ := json.Marshal([]rune(placeholder))
	list := func(typ string) string { return `"type":"array","items":{"type":"` + typ + `"}` }
	for _, c := range []struct{ field, value, unchanged string }{
		{`"type":"string"`, `"long"`, text},
		{`"type":"string"`, `"long"`, fmt.Sprintf("%q", `{`+text+`:`+text+`}`)},
		{`"type":"bytes"`, `"AQI="`, encoded},
		{list("string"), `["a",null]`, "[" + text + "]"},
		{list("string"), `["a"]`, `["b68a35a7-17ad-35b3-af2a-ae46edb4545a"]`},
		{list("bytes"), `["AQI="]`, "[" + encoded + "]"},
		{list("int32"), `[1,2]`, string(numbers)},
		{list("int64"), `[1,2]`, string(numbers)},
		{`"type":"map","keys":{"type":"string"},"values":{"type":"string"}`, `{"a":"b"}`, `{` + text + `:` + text + `}`},
		{`"type":"struct","fields":[{"field":"wkb","type":"bytes"}]`, `{"wkb":"AQI="}`, `{"wkb":` + encoded + `}`},
	} {
		s, field := upserts(t), `{"field":"v",`+c.field+`}`
		old := s.mustLand(connectEvent(field, changeEvent("c", `{"v":`+c.value+`}`)), "v="+c.value+" _source_ms=5 _source_position=6")
		null := s.mustLand(connectEvent(field, changeEvent("c", `{"v":null}`)), "_source_ms=5 _source_position=6")
		row, err := s.row(message{"k", connectEvent(field+`,{"field":"n","type":"int32"}`, changeEvent("u", `{"v":`+c.unchanged+`,"n":2}`))})
		if s.must(err); old.Unchanged || !row.Unchanged {
			t.Errorf("%s is unchanged: %t, and %s: %t", c.value, old.Unchanged, c.unchanged, row.Unchanged)
		}
		fill := func(from Row) ([]byte, bool) {
			filled := row.Layout.Fill(row.Data, from.Layout, from.Data, func(own, _ Cell) (Choice, Origin) {
				if own.Placeholder {
					return Take, nil
				}
				return Keep, nil
			})
			return filled.Row, filled.Unchanged
		}
		filled, left := fill(old)
		if got, want := show(row.Layout, filled), "v="+c.value+" n=2 _source_ms=5 _source_position=6"; got != want || left {
			t.Errorf("the filled row is %s (unchanged: %t), want %s", got, left, want)
		}
		ambiguous := func(_, _ Cell) (Choice, Origin) { return Ambiguous, nil }
		if same := old.Layout.Fill(old.Data, old.Layout, old.Data, ambiguous); string(same.Row) != string(old.Data) {
			t.Errorf("%s, ambiguous against itself, has become %s", c.value, show(old.Layout, same.Row))
		}
		for _, pair := range [][2]Row{{old, null}, {null, old}} {
			l := pair[0].Layout
			unsure := l.Fill(pair[0].Data, pair[1].Layout, pair[1].Data, ambiguous)
			s.must(new(parquet.Checker).Check(l.Parquet, unsure.Row))
			if !unsure.Unchanged || !l.HasPlaceholder(unsure.Row) {
				t.Errorf("an ambiguous choice between %s and null leaves %s, want a placeholder", c.value, show(l, unsure.Row))
			}
		}
		for _, earlier := range []Row{row, null} {
			if same, left := fill(earlier); string(same) != string(row.Data) || !left {
				t.Errorf("a row without the value fills in %s (unchanged: %t)", show(row.Layout, same), left)
			}
		}
	}
}
