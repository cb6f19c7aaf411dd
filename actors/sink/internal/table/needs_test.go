package table

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
	"github.com/sluicehq/sluice/internal/schema/formats"
)

func plainRowOf(set *Set, text string) (Row, error) {
	r := plainRecord("", text)
	return set.PlainRow(nil, r, slices.Values([]Record{r}))
}

func mustWiden(t *testing.T, _ Row, err error) *Widening {
	t.Helper()
	w, ok := errors.AsType[*Widening](err)
	if !ok {
		t.Fatalf("the error is %v, want a Widening", err)
	}
	return w
}

func widenedBy(t *testing.T, set *Set, text string) *Widening {
	t.Helper()
	row, err := plainRowOf(set, text)
	return mustWiden(t, row, err)
}

func TestAWideningLeavesTheTableAsItWas(t *testing.T) {
	options := plainOptions
	options.Path = []string{"value"}
	s := newSink(t, options)
	before := s.landPlain(plainRecord("", `{"o":{"a.b":[1]}}`)).Columns.Avro
	s.run(func(set *Set) {
		w := widenedBy(t, set, `{"new":1,"o":{"a.b":[1.5]}}`)
		want := []widen.Change{{Path: []string{"value", "o", "a_b"}, Field: []string{"o", "a.b"}, To: doubleType, Repeated: true}}
		if !reflect.DeepEqual(w.Changes, want) || w.Promotion {
			t.Errorf("the widening is %+v, want %+v", w, want)
		}
		if row, err := plainRowOf(set, `{}`); err != nil || row.Columns.Avro != before {
			t.Errorf("the table has become %+v (%v)", row.Columns, err)
		}
	})
}

func TestAcceptNeverNarrows(t *testing.T) {
	s := newSink(t, plainOptions)
	s.landPlain(plainRecord("", `{"a":1}`))
	s.run(func(set *Set) {
		w := widenedBy(t, set, `{"a":1.5}`)
		for _, step := range [][2]widen.Type{{doubleType, doubleType}, {widen.Text, widen.Text}, {doubleType, widen.Text}} {
			w.Changes[0].To = step[0]
			if _, err := set.Accept(w); err != nil || w.Changes[0].To != step[1] {
				t.Errorf("accepting %v gives %v (%v), want %v", step[0], w.Changes[0].To, err, step[1])
			}
		}
	})
	s.mustLandPlain(`{"a":1.5}`, `{"a":"1.5"}`)
}

func TestAfterARefusalOnlyValuesThatFitLand(t *testing.T) {
	s := newSink(t, Options{})
	s.mustLand(Record{Value: valueOf(t, avroV(decimalOf(10, 2)), `{"v":1}`)}, `{"v":1.00}`)
	s.run(func(set *Set) {
		wider := func(value string) (Row, error) {
			return set.Row(nil, Record{Value: valueOf(t, avroV(decimalOf(12, 4)), `{"v":`+value+`}`)})
		}
		row, err := wider("3")
		set.Refuse(mustWiden(t, row, err), errors.New("raise the limit"))
		if got, err := s.outcome(wider("3.25")); got != `{"v":3.25}` {
			t.Errorf("a value that fits gives %s (%v)", got, err)
		}
		if _, err := wider("3.125"); fmt.Sprint(err) != "field v: its column cannot widen from decimal(10,2) to decimal(12,4): raise the limit" {
			t.Errorf("a value that does not fit gives %v", err)
		}
	})

	s = newSink(t, plainOptions)
	s.landPlain(plainRecord("", `{"a":1,"b":1}`))
	s.run(func(set *Set) {
		set.Refuse(widenedBy(t, set, `{"a":1.5}`), errors.New("raise the limit"))
		if got, err := s.outcome(plainRowOf(set, `{"b":"x","a":"x"}`)); got != "misfit a" {
			t.Errorf("a value that does not fit gives %s (%v)", got, err)
		}
		if w := widenedBy(t, set, `{"a":2,"b":1.5}`); w.Describe(nil) != "b to double" {
			t.Errorf("another column gives %+v", w)
		}
	})
}

func TestOnlyWhatIcebergPromotesIsAPromotion(t *testing.T) {
	for types, want := range map[[2]string]bool{
		{`"int"`, `"long"`}: true, {`"float"`, `"double"`}: true, {decimalOf(4, 1), decimalOf(9, 1)}: true,
		{`"int"`, `"double"`}: false, {`"long"`, decimalOf(30, 0)}: false, {decimalOf(4, 1), decimalOf(9, 2)}: false,
	} {
		s := newSink(t, Options{})
		s.run(func(set *Set) {
			if _, err := set.Row(nil, Record{Value: valueOf(t, avroV(types[0]), `{"v":1}`)}); err != nil {
				t.Fatal(err)
			}
			row, err := set.Row(nil, Record{Value: valueOf(t, avroV(types[1]), `{"v":1}`)})
			if w := mustWiden(t, row, err); w.Promotion != want {
				t.Errorf("%s gives %+v", types, w)
			}
		})
	}
}

func TestADatabaseKeepsAllDigitsAndMeanings(t *testing.T) {
	const zoned, timestamp = `"string","name":"io.debezium.time.ZonedTimestamp"`, `"int64","name":"io.debezium.time.MicroTimestamp"`
	for _, steps := range [][][3]string{
		{{zoned, `"2026-01-31T12:00:00.50Z"`, `{"v":"2026-01-31T12:00:00.5Z"}`},
			{zoned, `"2026-01-31T12:00:00.1234567Z"`, `v to text: {"v":"2026-01-31T12:00:00.1234567Z"}`},
			{zoned, `"2026-01-31T12:00:00.50Z"`, `{"v":"2026-01-31T12:00:00.5Z"}`}},
		{{timestamp, `0`, `{"v":"1970-01-01T00:00:00"}`}, {`"int64"`, `5`, `v to text: {"v":"5"}`}, {timestamp, `0`, `{"v":"1970-01-01T00:00:00"}`}},
		{{`"int32"`, `1`, `{"v":1}`}, {`"double"`, `"NaN"`, `v to double: {"v":"NaN"}`}, {`"string"`, `"x"`, `v to text: {"v":"x"}`}, {`"double"`, `2.0E1`, `{"v":"20"}`}},
	} {
		s := newSink(t, Options{ConnectTypes: true})
		for _, step := range steps {
			v, err := new(debezium.Connect).Read([]byte(`{"schema":{"type":"struct","fields":[{"field":"v","type":` + step[0] + `}]},"payload":{"v":` + step[1] + `}}`))
			if err != nil {
				t.Fatal(err)
			}
			s.mustLand(Record{Value: v}, step[2])
		}
	}
}

// withSecondColumn is a table as 65756b96 has stored it after {"ms":1,"n":1} and {"ms":1.5}.
const withSecondColumn = `{"v":1,"root":{"type":"record","fields":[{"name":"ms","field":"ms","id":1,"nullable":true,"type":"long"},
	{"name":"n","field":"n","id":2,"nullable":true,"type":"long"},{"name":"ms_2","field":"ms","id":3,"nullable":true,"type":"double"}]},"unmapped":true,"members":3}`

func TestASecondColumnGetsNoMoreValues(t *testing.T) {
	s := newSink(t, plainOptions)
	s.state["table///"] = []byte(withSecondColumn)
	s.mustLandPlain(`{"ms":2}`, `{"ms":2,"n":null,"ms_2":null}`)
	s.run(func(set *Set) {
		if c := widenedBy(t, set, `{"ms":2.5}`).Changes[0]; !slices.Equal(c.Seconds, []string{"ms_2"}) || c.DropSeconds {
			t.Errorf("the change is %+v", c)
		}
	})
	s.mustLandPlain(`{"ms":2.5}`, `ms to double: {"ms":2.5,"n":null,"ms_2":null}`)
}

func TestAMergeRemovesASecondColumn(t *testing.T) {
	for _, name := range []string{"ms", "ms_2"} {
		s := newSink(t, plainOptions)
		s.state["table///"] = []byte(withSecondColumn)
		s.run(func(set *Set) {
			if _, err := set.Merges("other"); !strings.Contains(fmt.Sprint(err), "ms_2") {
				t.Errorf("an unknown column gives %v, want the second columns", err)
			}
			all, err := set.Merges(name)
			want := []widen.Change{{Path: []string{"ms"}, Field: []string{"ms"}, To: doubleType, Seconds: []string{"ms_2"}, DropSeconds: true}}
			if err != nil || len(all) != 1 || !reflect.DeepEqual(all[0].Changes, want) {
				t.Fatalf("merging %s gives %+v (%v)", name, all, err)
			}
			if _, err := set.Accept(all[0]); err != nil || len(set.SecondColumns()) > 0 {
				t.Errorf("the second columns are then %q (%v)", set.SecondColumns(), err)
			}
			if _, err := set.Merges(name); err != nil {
				t.Errorf("merging %s again: %v", name, err)
			}
		})
		s.mustLandPlain(`{"ms":2.5}`, `{"ms":2.5,"n":null}`)
	}
}

func TestHealthNamesRecentMisfits(t *testing.T) {
	var all Misfits
	now := time.Unix(0, 0)
	all.Note(errors.New("another error"), now)
	for range 2 {
		all.Note(fmt.Errorf("record 7: %w", &Misfit{"a", "rename it"}), now)
	}
	if got := all.Warnings(now.Add(misfitReportTime)); !slices.Equal(got, []string{"field a has made 2 dead letters: rename it"}) {
		t.Errorf("the warnings are %q", got)
	}
	for i := range 2 * maxMisfitFields {
		all.Note(&Misfit{Field: strconv.Itoa(i)}, now)
	}
	if recent, late := all.Warnings(now), all.Warnings(now.Add(misfitReportTime+time.Second)); len(recent) != namedMisfitFields+1 || len(late) > 0 {
		t.Errorf("the warnings are %q, and later %q", recent, late)
	}
}

func TestRareMisfitsDoNotHideAFrequentOne(t *testing.T) {
	var all Misfits
	now := time.Unix(0, 0)
	for range 3 {
		all.Note(&Misfit{"often", "rename it"}, now)
	}
	for i := range 2 * maxMisfitFields {
		all.Note(&Misfit{Field: strconv.Itoa(i)}, now)
	}
	want := []string{"field often has made 3 dead letters: rename it", "sluice dlq list has the letters of at least 90 further fields"}
	if got := all.Warnings(now); !slices.Equal(got[namedMisfitFields-1:], want) {
		t.Errorf("the warnings are %q", got)
	}
}

// Each value of a record that lands is in the column of its name, and means what it did.
func TestAColumnHoldsEveryValueOfItsField(t *testing.T) {
	values := []string{
		`1`, `-7`, `200`, `9007199254740993`, `18446744073709551616`, `0.5`, `10.0`, `1e999`, `true`, `null`, `"200"`, `"1.10"`, `"01067"`, `"0.5"`, `"true"`, `"x"`,
		`"2026-01-31T12:00:00Z"`, `[1]`, `[0.5,"x"]`, `{"a":1}`, `{"a":0.5}`, `{"a":"x","b":[true]}`, `{"a":{"b":1}}`,
	}
	for seed := range uint64(40) {
		random, s := rand.New(rand.NewPCG(seed, 0)), newSink(t, plainOptions)
		for range 4 {
			batch := make([]Record, 1+random.IntN(3))
			for i := range batch {
				batch[i] = plainRecord("", fmt.Sprintf(`{"a":%s,"b":%s}`, values[random.IntN(6)], values[random.IntN(len(values))]))
			}
			for _, r := range batch {
				before := string(s.state["table///"])
				row, err := s.plainRow(r, batch)
				if _, isMisfit := errors.AsType[*Misfit](err); isMisfit && before == string(s.state["table///"]) {
					continue
				}
				if err != nil || row.Unmapped.Len() > 0 {
					t.Fatalf("seed %d: %s leaves %q unmapped, or changes the table and fails with %v", seed, r.Value.Data, row.Unmapped.Paths(), err)
				}
				columns, _ := formats.RowType(row.Columns.Avro) // the table has checked it
				read, err := datum.Value{Type: columns, Data: row.Data}.AppendJSON(nil)
				if err != nil || !meansTheSame(decoded(t, r.Value.Data), decoded(t, read)) {
					t.Fatalf("seed %d: %s reads as %s (%v)", seed, r.Value.Data, read, err)
				}
			}
		}
	}
}

func decoded(t *testing.T, text []byte) (v any) {
	d := json.NewDecoder(strings.NewReader(string(text)))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}

// meansTheSame lets only a number that is written as a fraction change its text.
func meansTheSame(written, read any) bool {
	switch w := written.(type) {
	case nil:
		fields, isRecord := read.(map[string]any)
		return read == nil || isRecord && meansTheSame(map[string]any{}, fields)
	case map[string]any:
		fields, _ := read.(map[string]any)
		for name := range fields {
			if !meansTheSame(w[name], fields[name]) {
				return false
			}
		}
		for name := range w {
			if w[name] != nil && fields[name] == nil {
				return false
			}
		}
		return true
	case []any:
		items, _ := read.([]any)
		return slices.EqualFunc(w, items, meansTheSame)
	case json.Number:
		if r, ok := read.(json.Number); ok {
			return strings.TrimSuffix(string(w), ".0") == string(r)
		}
	}
	return fmt.Sprint(written) == fmt.Sprint(read)
}
