package interceptor_test

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/actors/source/internal/csvtext"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func csvSource(kv ...string) topologies.Settings {
	return topologies.NewSettings(csvSourceKind(), "r", settingsOf("parse", append([]string{"format", "csv"}, kv...)...).Values())
}

func csvSourceKind() *kinds.Kind {
	kind, _ := kinds.Lookup(kinds.Source, "spooldir")
	return kind
}

// csvBatch has the records of a file from an offset on, as a source makes them.
func csvBatch(t testing.TB, source topologies.Settings, text string, from int, log *slog.Logger) *record.Slab {
	t.Helper()
	utf8, _ := charsets.Lookup("UTF-8")
	file := csvtext.OfSource(source).NewFile(log, nil)
	content := csvtext.Text{ReaderAt: strings.NewReader(text), Charset: utf8, Size: int64(len(text)), Ends: true}
	if ready, err := file.Seek(t.Context(), content, int64(from)); !ready || err != nil {
		t.Fatalf("seek %d in %q: ready %v, %v", from, text, ready, err)
	}
	batch := record.NewSlab(0)
	for at := from; at < len(text); {
		body := []byte(text[at:])
		if end := file.IndexEnd(body, int64(at), true); end >= 0 {
			body = body[:end]
		}
		batch.Append(body)
		at += len(body) + 1
	}
	file.Mark(batch, int64(len(text)))
	return batch
}

// csvRows has the body of each row, and the reason of each line that does not match.
func csvRows(t testing.TB, source topologies.Settings, batch *record.Slab) (rows []string) {
	t.Helper()
	chain, err := interceptor.Chain(source, interceptor.Env{})
	if err != nil {
		t.Fatal(err)
	}
	for _, event := range intercept(t, chain[0], batch) {
		headers, body, _ := strings.Cut(event, "|{")
		var kept struct {
			Reason string `json:"_parse_error"`
		}
		if err := json.Unmarshal([]byte("{"+body), &kept); kept.Reason != "" {
			rows = append(rows, kept.Reason)
		} else if err != nil || strings.Contains(headers, "csv") {
			t.Fatalf("got the row %q (%v), want JSON without the source's headers", event, err)
		} else {
			rows = append(rows, "{"+body)
		}
	}
	return rows
}

const (
	unsureHeader = "this or an earlier line seems to be a header with other columns; " +
		"give each layout its own source, and redrive to read such lines by that header"
	inQuote = "the line is part of a quoted value that began in an earlier event"
)

func TestCSVFilesAreReadByTheirOwnHeaders(t *testing.T) {
	const (
		one, two = `{"id":1,"amount":10,"note":"a"}`, `{"id":2,"amount":20,"note":"b"}`
		noHeader = "the file does not begin with a line of names; set columns, or hasHeader = true if its first line is the header"
		title    = "the line is above the file's header line"
	)
	columns := []string{"columns", "id,amount,note"}
	for name, c := range map[string]struct {
		settings []string
		text     string
		want     []string
		warns    bool
	}{
		"no columns":         {text: "id,amount,note\n1,10,a\n2,20,b", want: []string{one, two}},
		"blank rows":         {text: "\n,,\nid,amount,note\r\n\r\n1,10,a\r\n,,\r\n \n\"\",,\n2,20,b\n,,,,\n", want: []string{one, two}},
		"semicolons":         {settings: columns, text: "\ufeffid;amount;note\n1;10;a\n;;\n2;20;b\n", want: []string{one, two}},
		"tabs":               {text: "id\tamount\tnote\n1\t10\ta\n", want: []string{one}},
		"pipes, no header":   {settings: columns, text: "1|10|a\n2|20|b\n", want: []string{one, two}},
		"sep line":           {text: "sep=:\r\nid:amount:note\r\n1:10:a\r\n", want: []string{one}},
		"commas in names":    {text: "Name, first;Amount, net\na;1,5\n", want: []string{`{"Name, first":"a","Amount, net":1.5}`}},
		"decimal commas":     {settings: columns, text: "1;1,5;2,5\n", want: []string{`{"id":1,"amount":1.5,"note":2.5}`}},
		"semicolons in text": {settings: columns, text: "1,10,a;b;c\n", want: []string{`{"id":1,"amount":10,"note":"a;b;c"}`}},
		"one column":         {text: "name\nann\nbob\n", want: []string{`{"name":"ann"}`, `{"name":"bob"}`}},
		"title":              {text: "Orders,,\n# by day, net\nid,amount,note\n1,10,a\n", want: []string{title, title, one}},
		"grouped columns":    {text: "Account:,12\nOrder,,Values,\na,b,c,d\n1,2,3,4\n", want: []string{title, title, `{"a":1,"b":2,"c":3,"d":4}`}},
		"reordered":          {settings: columns, text: "Note,ID,amount\na,1,10\n", want: []string{`{"note":"a","id":1,"amount":10}`}},
		"more and fewer":     {settings: columns, text: "id,quantity,price,tax\n1,2,3,4\n", want: []string{`{"id":1,"quantity":2,"price":3,"tax":4}`}},
		"years":              {settings: columns, text: "id,2023,2024\n1,2,3\n", want: []string{`{"id":1,"2023":2,"2024":3}`}},
		"other names":        {settings: columns, text: "nr,betrag,notiz\n1,10,a\n", want: []string{`{"nr":1,"betrag":10,"notiz":"a"}`}, warns: true},
		"texts only":         {settings: []string{"columns", "from,to"}, text: "tom,fay\nann,bob\n", want: []string{`{"from":"tom","to":"fay"}`, `{"from":"ann","to":"bob"}`}, warns: true},
		"said to be a row":   {settings: []string{"columns", "a,b", "hasHeader", "false"}, text: "x,y\n1,2\n", want: []string{`{"a":"x","b":"y"}`, `{"a":1,"b":2}`}},
		"said to be names":   {settings: []string{"hasHeader", "true"}, text: "1,2\n3,4\n", want: []string{`{"1":3,"2":4}`}},
		"data first":         {text: "1,10,a\n2,20,b\n", want: []string{noHeader, noHeader}},
		"renamed":            {settings: []string{"columns", "id,amount,note", "header", "Nr,Betrag,Notiz"}, text: "Betrag,Nr,Ort\n10,1,x\n", want: []string{`{"amount":10,"id":1,"Ort":"x"}`}},
		"odd names":          {text: ",a,a,,\n0,1,2\n", want: []string{`{"column_1":0,"a":1,"a_column_3":2}`}},
		"further types":      {settings: append([]string{"types.zip", "string"}, columns...), text: "id,zip\n1,2\n", want: []string{`{"id":1,"zip":"2"}`}},
		"concatenated":       {text: "id,amount,note\n1,10,a\nid,amount,note\n\ufeffamount,id\n20,2\n", want: []string{one, `{"amount":20,"id":2}`}},
		"names among texts":  {text: "from,to\ntom,fay\nto,from\nann,bob\nfrom,to\nx,y\n", want: []string{`{"from":"tom","to":"fay"}`, unsureHeader, unsureHeader, `{"from":"x","to":"y"}`}},
		"a name as a value":  {text: "user,action,target\nbob,delete,user\n", want: []string{`{"user":"bob","action":"delete","target":"user"}`}},
		"line breaks":        {text: "id,\"a\nb\"\r\n1,\"x\r\n2,\"\"y\"\"\r\n\r\nz\"\r\n", want: []string{`{"id":1,"a\nb":"x\u000D\n2,\"y\"\u000D\n\u000D\nz"}`}},
		"stray quote":        {settings: columns, text: "1,10,5\" disk\n2,20,b\n", want: []string{`{"id":1,"amount":10,"note":"5\" disk"}`, two}},
		"unclosed quote":     {settings: columns, text: "0,0,\"x\n1,10,a\n2,20,\"b\"\n0,0,\"x\n1,10,a", want: []string{"value 3: the quote is not closed", one, two, "value 3: the quote is not closed", one}},
		"another delimiter":  {settings: []string{"delimiter", ","}, text: "a;b\n1;2\n", want: []string{`the header line is separated by ";", not ","; set that as delimiter`, `the header line is separated by ";", not ","; set that as delimiter`}},
		"carriage returns":   {settings: columns, text: "id,amount,note\r1,10,a\r", want: []string{"lines end with a carriage return alone; convert the file to line feeds"}},
		"thousands": {text: "n;id\n1,234;1,5\n1.234,5;1\n1,234;1\n1.234;1\n", want: []string{`{"n":"1,234","id":"1,5"}`, `{"n":1234.5,"id":1}`, `{"n":1.234,"id":1}`,
			"n has decimal commas, and now a point that may separate thousands; set decimalMark"}},
		"stated mark": {settings: []string{"decimalMark", "comma"}, text: "a\tb\n1.234\t-1,234\n", want: []string{`{"a":1234,"b":-1.234}`}},
	} {
		t.Run(name, func(t *testing.T) {
			var log strings.Builder
			source := csvSource(c.settings...)
			check(t, csvRows(t, source, csvBatch(t, source, c.text, 0, slog.New(slog.NewTextHandler(&log, nil)))), c.want...)
			if warned := strings.Contains(log.String(), "hasHeader"); warned != c.warns {
				t.Errorf("logged %q, want a warning: %v", log.String(), c.warns)
			}
		})
	}
}

// Earlier releases, a rewind and skipToEnd leave a position at any line.
func TestCSVIsResumedUnderTheHeaderInForce(t *testing.T) {
	const text = "b,a\n1,2\na,b\n3,\"x\n4,y\nz\"\n5,6\n"
	source := csvSource("columns", "a,b")
	for from, want := range map[string][]string{
		"1,2": {`{"b":1,"a":2}`, `{"a":3,"b":"x\n4,y\nz"}`, `{"a":5,"b":6}`},
		"4,y": {inQuote, `{"a":5,"b":6}`},
		"5,6": {`{"a":5,"b":6}`},
	} {
		check(t, csvRows(t, source, csvBatch(t, source, text, strings.Index(text, from), nil)), want...)
	}
}

func TestAnUnclosedQuoteHoldsBackABoundedNumberOfLines(t *testing.T) {
	source := csvSource()
	rows := csvRows(t, source, csvBatch(t, source, "a,b\n1,\"x\n"+strings.Repeat("2,y\n", 10_000)+"3,5\"\n", 0, nil))
	if len(rows) != 10_002 || rows[0] != "value 2: the quote is not closed" {
		t.Errorf("got %d events that begin with %.100q, want one that does not match and 10,001 rows", len(rows), rows[0])
	}
}

// letterBatch keeps dead letters as a redrive would send them.
type letterBatch struct{ *record.Slab }

func (l letterBatch) Add(batch *record.Slab, i int, _, _ string) {
	l.Append(batch.Body(i))
	for name, value := range batch.Headers(i) {
		l.SetHeader(l.Len()-1, name, value)
	}
}

func TestARedrivenCSVLineIsReadByItsHeader(t *testing.T) {
	rejecting := []string{"format", "csv", "columns", "a,b", "types.b", "int", "onInvalid", "deadletter"}
	for name, c := range map[string]struct {
		source topologies.Settings
		batch  *record.Slab
	}{
		"file":   {csvSource(rejecting...), csvBatch(t, csvSource(rejecting...), "b;a\nx;1\n", 0, nil)},
		"stream": {settingsOf("parse", rejecting...), bodies("b,a", "x,1")},
	} {
		t.Run(name, func(t *testing.T) {
			letters := letterBatch{record.NewSlab(0)}
			chain, err := interceptor.Chain(c.source, interceptor.Env{DeadLetters: letters})
			if err != nil {
				t.Fatal(err)
			}
			check(t, intercept(t, chain[0], c.batch))
			check(t, csvRows(t, csvSource("columns", "a,b"), letters.Slab), `{"b":"x","a":1}`)
		})
	}
}

func TestCSVWithoutFilesPutsNoValueUnderAnotherName(t *testing.T) {
	const row = `{"id":1,"amount":10,"note":"a"}`
	checkParsed(t, []string{"format", "csv", "columns", "id,amount,note"},
		"1,10,a", row,
		"id,quantity,price", unsureHeader,
		"3,999,30", unsureHeader,
		"id,amount,note", "dropped",
		"1,10,a", row,
		`1,10,"deliver to`, "value 3: the quote is not closed",
		"Flat 3,12,High Street", inQuote,
		`London"`, inQuote,
		"1,10,a", row,
		"1;1,5;2,5", `the values seem to be separated by ";", not ","; set delimiter`,
		"amount,id,note", unsureHeader,
		"10,1,a", unsureHeader)
	checkParsed(t, []string{"format", "csv", "columns", "id;amount;note"}, "1;10;a", row)
}

func TestCSVReadsWhatEncodingCSVWrites(t *testing.T) {
	seed := rand.Uint64()
	r := rand.New(rand.NewPCG(seed, 0))
	pieces := []string{"x", "é", " ", `"`, ",", ";", "\t", "|", "\n", "7"}
	for range 300 {
		var text strings.Builder
		w := csv.NewWriter(&text)
		w.Comma = rune(",;\t|"[r.IntN(4)])
		records := [][]string{{"a", "b", "c"}}
		for range 1 + r.IntN(5) {
			values := []string{"k", "k", "k"}
			for range r.IntN(12) {
				i, piece := r.IntN(3), pieces[r.IntN(len(pieces))]
				values[i] = []string{values[i] + piece, piece + values[i]}[r.IntN(2)]
			}
			records = append(records, values)
		}
		if err := w.WriteAll(records); err != nil {
			t.Fatal(err)
		}
		source := csvSource()
		rows := csvRows(t, source, csvBatch(t, source, text.String(), 0, nil))
		for i, values := range records[1:] {
			var got map[string]string
			want := map[string]string{"a": values[0], "b": values[1], "c": values[2]}
			if len(rows) != len(records)-1 || json.Unmarshal([]byte(rows[i]), &got) != nil || !maps.Equal(got, want) {
				t.Fatalf("seed %d: %q gives %q", seed, text.String(), rows)
			}
		}
	}
}

// Whatever the file and the position, each event is a JSON object.
func FuzzParseCSVFiles(f *testing.F) {
	f.Add("sep=;\nTitle\na;b\n1,5;\"x\n\"\"y\"\nb;a\n\"", uint8(20), true)
	f.Fuzz(func(t *testing.T, text string, from uint8, columns bool) {
		source := csvSource()
		if columns {
			source = csvSource("columns", "a,b")
		}
		if text == "" {
			return
		}
		batch := csvBatch(t, source, text, int(from)%len(text), slog.New(slog.DiscardHandler))
		chain, err := interceptor.Chain(source, interceptor.Env{})
		if err == nil {
			err = chain[0].Intercept(batch)
		}
		for i := 0; i < batch.Len() && err == nil; i++ {
			if body := batch.Body(i); len(body) > 0 && !json.Valid(body) {
				err = fmt.Errorf("got %q, want JSON", body)
			}
		}
		if err != nil {
			t.Errorf("parse %q: %v", text, err)
		}
	})
}
