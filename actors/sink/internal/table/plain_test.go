package table

import (
	"encoding/json"
	"errors"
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

func (s *sink) plainRow(r Record, batch []Record) (Row, error) {
	s.Helper()
	return s.accepting(func(set *Set) (Row, error) { return set.PlainRow(nil, r, slices.Values(batch)) })
}

// landPlain delivers a batch, and returns its first row.
func (s *sink) landPlain(batch ...Record) Row {
	s.Helper()
	row, err := s.plainRow(batch[0], batch)
	if err != nil {
		s.Fatalf("%.200s: %v", batch[0].Value.Data, err)
	}
	return row
}

// mustLandPlain delivers the lines of text as one batch, and wants a line for each.
func (s *sink) mustLandPlain(text, want string) {
	s.Helper()
	var batch []Record
	for line := range strings.SplitSeq(text, "\n") {
		batch = append(batch, plainRecord("", line))
	}
	var outcomes []string
	for _, r := range batch {
		line, err := s.outcome(s.plainRow(r, batch))
		if err != nil {
			line = err.Error()
		}
		outcomes = append(outcomes, line)
	}
	if got := lines(outcomes...); got != want {
		s.Errorf("%s became\n%s, want\n%s", text, got, want)
	}
}

func lines(all ...string) string { return strings.Join(all, "\n") }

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
			{`{"o":[]}`, `{"o":{"a":null,"p":{"b":null}}} {"o":[]}`},
		},
		"a string that spells a number or boolean": {
			{`{"n":200,"b":true,"f":0.5}`, `{"n":200,"b":true,"f":0.5}`},
			{`{"n":"200","b":"false","f":"-100"}`, `{"n":200,"b":false,"f":-100.0}`},
			{`{"n":"0.25"}`, `n to double: {"n":0.25,"b":null,"f":null}`},
			{`{"n":"01067","b":1,"f":"1.10"}`, `n to text, b to text, f to text: {"n":"01067","b":"1","f":"1.10"}`},
		},
		"text takes every scalar": {
			{`{"s":"x"}`, `{"s":"x"}`},
			{`{"s":1.50}`, `{"s":"1.50"}`},
			{`{"s":"\ud83d\ude00 \\ud83d"}`, `{"s":"😀 \\ud83d"}`},
			{`{"s":"cut \ud83d"}`, `{"s":"cut �"} {"s":"cut \ud83d"}`},
			{`{"s":null}`, `{"s":null}`},
			{`{"s":{"a":[1]}}`, `misfit s`},
		},
		"fractions after whole numbers": {
			{`{"ms":12,"l":[1]}`, `{"ms":12,"l":[1]}`},
			{`{"ms":13.0,"l":[1,1.5]}`, `ms to double, l to double: {"ms":13.0,"l":[1.0,1.5]}`},
			{`{"ms":14}`, `{"ms":14.0,"l":null}`},
			{`{"l":[],"ms":"slow"}`, `ms to text: {"ms":"slow","l":[]}`},
		},
		"nested members widen": {
			{`{"o":{"l":[{"log.level":1}]}}`, `{"o":{"l":[{"log_level":1}]}}`},
			{`{"o":{"l":[{"log.level":"x"}]}}`, `o.l.log_level to text: {"o":{"l":[{"log_level":"x"}]}}`},
			{`{"o":{"l":[{"log.level":{}}]}}`, `misfit o.l.log.level`},
			{`{"o":{"l":[1]}}`, `misfit o.l`},
			{`{"o":1}`, `misfit o`},
		},
		"no digit is lost": {
			{`{"n":1,"f":0.5,"big":18446744073709551615}`, `{"n":1,"f":0.5,"big":"18446744073709551615"}`},
			{`{"n":9007199254740993,"f":9007199254740992}`, `{"n":9007199254740993,"f":9.007199254740992e+15,"big":null}`},
			{`{"f":0.12345678901234567890123}`, `{"n":null,"f":0.12345678901234568,"big":null} {"f":0.12345678901234567890123}`},
			{`{"n":18446744073709551615,"f":9007199254740993}`, `n to text, f to text: {"n":"18446744073709551615","f":"9007199254740993","big":null}`},
		},
		"first types come from the whole batch": {
			{lines(`{"a":1,"b":9007199254740993,"c":true}`, `{"a":10.0,"b":0.5,"c":1}`), lines(`{"a":1.0,"b":"9007199254740993","c":"true"}`, `{"a":10.0,"b":"0.5","c":"1"}`)},
		},
		"one widening covers the batch": {
			{`{"a":1,"b":1}`, `{"a":1,"b":1}`},
			{lines(`{"a":2}`, `{"a":1.5}`, `{"a":"x","b":0.5}`), lines(`{"a":2,"b":null}`, `a to text, b to double: {"a":"1.5","b":null}`, `{"a":"x","b":0.5}`)},
		},
		"a misfit changes nothing": {
			{`{"a":1,"b":1}`, `{"a":1,"b":1}`},
			{lines(`{"a":"x","new":1,"b":{}}`, `{"a":1.5,"c":1}`, `{"c":"x","d":1,"a":[]}`), lines(`misfit b`, `a to double: {"a":1.5,"b":null,"c":1}`, `misfit a`)},
		},
		"a list of several shapes": {
			{`{"args":["GET",{"id":1}]}`, `{"args":"['GET',{'id':1}]"}`},
		},
		"times": {
			{`{"t":"2024-03-05T11:00:00.5+01:00","local":"2024-03-05T10:00:00"}`, `{"t":"2024-03-05T10:00:00.5Z","local":"2024-03-05T10:00:00"}`},
			{`{"t":"2024-03-05T10:00:00.123456789Z"}`, `{"t":"2024-03-05T10:00:00.123456Z","local":null} {"t":"2024-03-05T10:00:00.123456789Z"}`},
			{`{"t":1709632800}`, `t to text: {"t":"1709632800","local":null}`},
		},
		"names": {
			{`{"@timestamp":1,"log.level":2,"Day":3,"a":4,"A":5,"9":6,"":7}`, `{"timestamp":1,"log_level":2,"Day_2":3,"a":4,"A_2":5,"_9":6} {"":7}`},
		},
		"a member in another spelling keeps its column": {
			{`{"Unit Price":20,"o":{"userId":1}}`, `{"Unit_Price":20,"o":{"userId":1}}`},
			{`{"unit_price":30,"o":{"UserID":2}}`, `{"Unit_Price":30,"o":{"userId":2}}`},
			{`{"UNIT PRICE":19.99}`, `Unit_Price to double: {"Unit_Price":19.99,"o":{"userId":null}}`},
			{`{"unit_price":"n/a"}`, `Unit_Price to text: {"Unit_Price":"n/a","o":{"userId":null}}`},
			{`{"Unit Price":"a","unit_price":"b"}`, `{"Unit_Price":"b","o":{"userId":null}} {"Unit Price":"a"}`},
		},
		"spellings in the first batch": {
			{lines(`{"zip":1}`, `{"ZIP":"01067"}`), lines(`{"zip":"1"}`, `{"zip":"01067"}`)},
		},
		"spellings that are different members": {
			{`{"id":1,"p":2,"tag":3}`, `{"id":1,"p":2,"tag":3}`},
			{`{"ID":4,"id":5,"P":6,"Tag":[7]}`, `{"id":5,"p":null,"tag":null,"ID_2":4,"P_2":6,"Tag_2":[7]}`},
			{`{"ID":8}`, `{"id":null,"p":null,"tag":null,"ID_2":8,"P_2":null,"Tag_2":null}`},
		},
		"what has no type or place": {
			{`{"a":1,"l":[],"o":{}}`, `{"a":1} {"l":[],"o":{}}`},
			{`{"a":1,"a":2}`, `{"a":2} {"a":1}`},
			{`{"a":1,"a":null}`, `{"a":1}`},
			{`{"o":{"x":1},"o":{"y":1}}`, `field o: it is repeated, and one row cannot hold both objects or lists: correct the record`},
			{`[1]`, `{"a":null,"o":{"x":null,"y":null}} {"@body":[1]}`},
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
	if got, err := s.print(row); got != `{"ms":1.0,"later":null}` || !strings.Contains(row.Columns.Avro, "double") {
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
			row, err := s.plainRow(plainRecord("", text), nil)
			if errors.Is(err, errNoPlace) {
				t.Fatalf("%s: %v", text, err)
			} else if err != nil {
				return
			}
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

func TestAStringThatWouldPrintOtherwiseMakesText(t *testing.T) {
	for _, first := range []string{"1", "0.5", "true"} {
		for _, text := range []string{`"1.10"`, `"01067"`, `"1e5"`, `"-0"`, `"1.0"`, `"+1"`, `"1 "`, `""`, `"NaN"`, `"True"`, `1e999`, `1e-999`} {
			s := newSink(t, plainOptions)
			s.landPlain(plainRecord("", `{"v":`+first+`}`))
			s.mustLandPlain(`{"v":`+text+`}`, `v to text: {"v":"`+strings.Trim(text, `"`)+`"}`)
		}
	}
}
