package table

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

var plainOptions = Options{Plain: true, ByTopic: true, Strict: new(true), Reserved: []string{"_unknown", "day"}}

func plainRecord(table, text string) Record {
	return Record{Topic: []byte(table), Value: datum.Value{Type: datum.Any, Data: []byte(text), IsJSON: true}}
}

// landPlain delivers a batch, and returns its first row.
func (s *sink) landPlain(batch ...Record) (row Row) {
	s.Helper()
	var err error
	if s.run(func(set *Set) { row, err = set.PlainRow(nil, batch[0], slices.Values(batch)) }); err != nil {
		s.Fatalf("%.200s: %v", batch[0].Value.Data, err)
	}
	return row
}

func (s *sink) mustLandPlain(text, want string) {
	s.Helper()
	if got, err := s.print(s.landPlain(plainRecord("", text))); got != want {
		s.Errorf("%s became %s (%v), want %s", text, got, err, want)
	}
}

func TestPlainJSONGainsColumns(t *testing.T) {
	for name, steps := range map[string][][2]string{
		"members appear and go": {
			{`{"a":1,"n":null}`, `{"a":1}`},
			{`{"o":{"b":true,"l":[null,{"x":"y"}]}}`, `{"a":null,"o":{"b":true,"l":[null,{"x":"y"}]}}`},
			{`{"n":"x", "o":{"l":[{"z":1.5}]}}`, `{"a":null,"o":{"b":null,"l":[{"x":null,"z":1.5}]},"n":"x"}`},
		},
		"an absent object has nulls": {
			{`{"o":{"a":1,"p":{"b":2}}}`, `{"o":{"a":1,"p":{"b":2}}}`},
			{`{}`, `{"o":{"a":null,"p":{"b":null}}}`},
			{`{"o":{"a":1,"p":null}}`, `{"o":{"a":1,"p":{"b":null}}}`},
			{`{"o":"x"}`, `{"o":{"a":null,"p":{"b":null}}} {"o":"x"}`},
		},
		"a string that spells a number or boolean": {
			{`{"n":200,"b":true,"f":0.5}`, `{"n":200,"b":true,"f":0.5}`},
			{`{"n":"200","b":"false","f":"-1e2"}`, `{"n":200,"b":false,"f":-100}`},
			{`{"n":"007","b":1,"f":"NaN"}`, `{"n":null,"b":null,"f":null} {"n":"007","b":1,"f":"NaN"}`},
			{`{"n":"","b":"","f":"1 "}`, `{"n":null,"b":null,"f":null} {"n":"","b":"","f":"1 "}`},
		},
		"text takes every scalar": {
			{`{"s":"x"}`, `{"s":"x"}`},
			{`{"s":1.50}`, `{"s":"1.50"}`},
			{`{"s":"\ud83d\ude00 \\ud83d"}`, `{"s":"😀 \\ud83d"}`},
			{`{"s":"cut \ud83d"}`, `{"s":"cut �"} {"s":"cut \ud83d"}`},
			{`{"s":null}`, `{"s":null}`},
			{`{"s":{"a":[1]}}`, `{"s":null} {"s":{"a":[1]}}`},
		},
		"fractions after whole numbers": {
			{`{"ms":12,"l":[1]}`, `{"ms":12,"l":[1]}`},
			{`{"ms":12.5,"l":[1.5]}`, `{"ms":null,"l":[null],"ms_2":12.5} {"l.0":1.5}`},
			{`{"ms":13.0}`, `{"ms":13,"l":null,"ms_2":null}`},
			{`{"l":[],"ms":"0.25"}`, `{"ms":null,"l":[],"ms_2":0.25}`},
			{`{"l":[],"ms":"slow"}`, `{"ms":null,"l":[],"ms_2":null} {"ms":"slow"}`},
		},
		"no digit is lost": {
			{`{"n":1,"f":0.5,"big":18446744073709551615}`, `{"n":1,"f":0.5,"big":"18446744073709551615"}`},
			{`{"n":18446744073709551615,"f":9007199254740993}`, `{"n":null,"f":9.007199254740992e+15,"big":null} {"n":18446744073709551615,"f":9007199254740993}`},
		},
		"times": {
			{`{"t":"2024-03-05T11:00:00.5+01:00","local":"2024-03-05T10:00:00"}`, `{"t":"2024-03-05T10:00:00.5Z","local":"2024-03-05T10:00:00"}`},
			{`{"t":"2024-03-05T10:00:00.123456789Z"}`, `{"t":"2024-03-05T10:00:00.123456Z","local":null} {"t":"2024-03-05T10:00:00.123456789Z"}`},
			{`{"t":1709632800}`, `{"t":null,"local":null} {"t":1709632800}`},
		},
		"names": {
			{`{"@timestamp":1,"log.level":2,"Day":3,"a":4,"A":5,"9":6,"":7}`, `{"timestamp":1,"log_level":2,"Day_2":3,"a":4,"A_2":5,"_9":6} {"":7}`},
		},
		"what has no type or place": {
			{`{"a":1,"l":[],"o":{}}`, `{"a":1} {"l":[],"o":{}}`},
			{`{"a":1,"a":2}`, `{"a":2} {"a":1}`},
			{`[1]`, `{"a":null} {"value":[1]}`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSink(t, plainOptions)
			for _, step := range steps {
				s.mustLandPlain(step[0], step[1])
			}
		})
	}
}

func TestATableGrowsForAWholeBatchOfItsOwnRecords(t *testing.T) {
	s := newSink(t, plainOptions)
	row := s.landPlain(plainRecord("a", `{"ms":1}`), plainRecord("b", `{"other":1}`), plainRecord("a", `{"ms":1.5,"later":"x"}`))
	if got, err := s.print(row); got != `{"ms":1,"later":null}` || !strings.Contains(row.Columns.Avro, "double") {
		t.Errorf("the row is %s (%v)", got, err)
	}
}

func TestIDsAsKeysLeaveRoomForOtherMembers(t *testing.T) {
	s := newSink(t, plainOptions)
	ids := func(from int) string {
		var members []string
		for i := range 1000 {
			members = append(members, fmt.Sprintf(`"u%d":{"a":1,"b":1,"c":1,"d":1}`, from+i))
		}
		return "{" + strings.Join(members, ",") + "}"
	}
	first := s.landPlain(plainRecord("", `{"users":`+ids(0)+`}`))
	again := s.landPlain(plainRecord("", `{"users":`+ids(1000)+`}`))
	if first.Columns.Avro != again.Columns.Avro || again.Unmapped.Len() != 1000 || strings.Count(first.Columns.Avro, `"null"`) != maxBelowMember {
		t.Errorf("the table has %d fields, and %d of the next 1000 ids are unmapped", strings.Count(first.Columns.Avro, `"null"`), again.Unmapped.Len())
	}
	counts := strings.ReplaceAll(ids(0), `{"a":1,"b":1,"c":1,"d":1}`, "1")
	if row := s.landPlain(plainRecord("", `{"counts":`+counts+`}`)); row.Unmapped.Len() != 1000-maxNestedFields {
		t.Errorf("%d of 1000 counts are unmapped", row.Unmapped.Len())
	}
	if row := s.landPlain(plainRecord("", `{"status":200}`)); row.Unmapped.Len() > 0 {
		t.Error("a later member has no column")
	}
	full := s.landPlain(plainRecord("", ids(0)))
	if count := strings.Count(full.Columns.Avro, `"null"`); count > datum.MaxColumnMembers || full.Unmapped.Len() == 0 {
		t.Errorf("the table has %d fields, and %d members are unmapped", count, full.Unmapped.Len())
	}
}

func TestDeepJSONEndsInAColumnOfText(t *testing.T) {
	s := newSink(t, plainOptions)
	text := strings.Repeat(`{"a":[`, 200) + "1" + strings.Repeat("]}", 200)
	row := s.landPlain(plainRecord("", text))
	if levels := strings.Count(row.Columns.Avro, `"null"`); levels != datum.MaxColumnDepth || row.Unmapped.Len() > 0 {
		t.Errorf("%d levels of columns, and %d unmapped values", levels, row.Unmapped.Len())
	}
}

func TestFurtherDirectoriesShareOneTable(t *testing.T) {
	s := newSink(t, plainOptions)
	own := s.landPlain(plainRecord("old", `{"a":1}`)).Columns.Table
	s.state[tablePrefix+"large"] = []byte(`{"v":1}` + strings.Repeat(" ", plainTablesBytes))
	one, two := s.landPlain(plainRecord("new", `{"a":1}`)), s.landPlain(plainRecord("newer", `{"b":1}`))
	if one.Columns.Table != two.Columns.Table || two.Unmapped.Len() > 0 || s.landPlain(plainRecord("old", `{"a":1}`)).Columns.Table != own {
		t.Errorf("the tables are %s, %s and %s", own, one.Columns.Table, two.Columns.Table)
	}
}

func FuzzAnyTwoJSONValuesShareATable(f *testing.F) {
	f.Add(`{"a":1,"l":[{"b":"x"}],"t":"2024-03-05T10:00:00Z"}`, `{"a":"1.5","l":[{"b":2},3],"t":"infinity","\ud800":1e999}`)
	f.Fuzz(func(t *testing.T, first, second string) {
		s := newSink(t, plainOptions)
		s.landPlain(plainRecord("", `{"id":1}`))
		for _, text := range []string{first, second} {
			if text = strings.TrimSpace(strings.ToValidUTF8(text, "?")); !json.Valid([]byte(text)) {
				return
			}
			row := s.landPlain(plainRecord("", text))
			columns, err := parquet.ParseStrictSchema(row.Columns.Avro)
			if err == nil {
				err = new(parquet.Checker).Check(columns, row.Data)
			}
			if unmapped, _ := row.Unmapped.AppendJSON(nil); err != nil || !json.Valid(unmapped) {
				t.Errorf("%s: error %v, unmapped %s", text, err, unmapped)
			}
		}
	})
}

func TestASecondColumnIsAnnouncedOnce(t *testing.T) {
	var told []string
	options := plainOptions
	options.OnFractions = func(member string) { told = append(told, member) }
	s := newSink(t, options)
	for _, text := range []string{`{"ms":1}`, `{"ms":1.5}`, `{"ms":2.5,"more":0.5}`} {
		s.landPlain(plainRecord("", text))
	}
	if !slices.Equal(told, []string{"ms"}) {
		t.Errorf("told of %q, want ms", told)
	}
}
