package interceptor_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/source/interceptor"
)

const (
	combinedLine = `203.0.113.9 - ann [05/Mar/2024:11:00:00 +0100] "GET /a?b=c HTTP/1.1" 200 512 "https://example.com/" "Mozilla/5.0 (X11; Linux x86_64; rv:123.0) Gecko/20100101 Firefox/123.0"`
	commonLine   = `::1 - - [05/Mar/2024:10:00:00 +0000] "GET / HTTP/2.0" 304 -`
	commonFields = `"remote_addr":"::1","time":"2024-03-05T10:00:00Z","request":"GET / HTTP/2.0","method":"GET","path":"/","protocol":"HTTP/2.0","status":304`
)

// parsed is the body that a parse interceptor makes of line, or "dropped".
func parsed(t testing.TB, in interceptor.Interceptor, line string) string {
	t.Helper()
	batch := bodies(line)
	defer batch.Release()
	if err := in.Intercept(batch); err != nil {
		t.Fatalf("parse %q: %v", line, err)
	}
	if batch.Len() == 0 {
		return "dropped"
	}
	body := batch.Body(0)
	if !json.Valid(body) || !utf8.Valid(body) || body[0] != '{' {
		t.Fatalf("parse %q: got %q, want a JSON object in UTF-8", line, body)
	}
	return string(body)
}

// checkParsed takes lines and their bodies in turn. A body that is no object is the reason of a mismatch.
func checkParsed(t *testing.T, settings []string, pairs ...string) {
	t.Helper()
	in, _ := newRejecting(t, "parse", append([]string{"timeZone", "UTC"}, settings...)...)
	for i := 0; i < len(pairs); i += 2 {
		line, want := pairs[i], pairs[i+1]
		got := parsed(t, in, line)
		var kept struct {
			Message string `json:"message"`
			Reason  string `json:"_parse_error"`
		}
		if json.Unmarshal([]byte(got), &kept) == nil && kept.Reason != "" && kept.Message == line {
			got = kept.Reason
		}
		if got != want {
			t.Errorf("%q\nparse %q:\n got %s\nwant %s", settings, line, got, want)
		}
	}
}

func TestParseKeepsMarksAndCountsALineThatDoesNotMatch(t *testing.T) {
	var count atomic.Int64
	chain, err := interceptor.Chain(settingsOf("parse", "format", "nginx"), interceptor.Env{Malformed: &count})
	if err != nil {
		t.Fatal(err)
	}
	check(t, intercept(t, chain[0], bodies(commonLine, "caf\xe9 \"x\"", "")),
		`timestamp=1709632800000;|{`+commonFields+`}`,
		`parseError=true;|{"message":"caf\\xE9 \"x\"","_parse_error":"column 1: expected remote_addr and then ' - '"}`,
		`parseError=true;|{"message":"","_parse_error":"the line is empty"}`)
	if count.Load() != 2 {
		t.Errorf("counted %d lines, want 2", count.Load())
	}
}

func TestParseMakesADeadLetterOfTheLineAsItCame(t *testing.T) {
	in, dead := newRejecting(t, "parse", "format", "logfmt", "onInvalid", "deadletter")
	check(t, intercept(t, in, bodies("no pairs", "a=1")), `|{"a":1}`)
	check(t, *dead, "parse_failed: the line does not begin with key=value: |no pairs")
}

func TestParseReplacesTheTimestampUnlessItIsPreserved(t *testing.T) {
	for preserve, want := range map[string]string{"false": "1709632800000", "true": "1"} {
		in, _ := newRejecting(t, "parse", "format", "logfmt", "preserveExisting", preserve)
		check(t, intercept(t, in, batchOf("timestamp=1|ts=1709632800")), "timestamp="+want+`;|{"ts":"2024-03-05T10:00:00Z"}`)
	}
}

func TestParseGivesValuesTheirDeclaredTypesOrRefusesTheLine(t *testing.T) {
	for typ, values := range map[string][]string{
		"int": {"7", "7", "007", "7", "-3", "-3", "+3", "3", "0", "0", "3.0", "3", "9223372036854775807", "9223372036854775807", "NULL", "null",
			"1.5", "", "1,234", "", "9223372036854775808", ""},
		"float": {"7", "7.0", "0.000", "0.000", ".5", "0.5", "1e3", "1000.0", "0.1234567890123456789012", "0.12345678901234568", "1e30", "1e+30",
			"1,5", "", "0.1, 0.2", "", "NaN", "", "0x1p2", "", "1e999", ""},
		"bool":   {"TRUE", "true", "0", "false", "maybe", ""},
		"time":   {"2024-03-05 10:00:00", `"2024-03-05T10:00:00Z"`, "never", ""},
		"string": {"7", `"7"`, "-", `"-"`, "\x01\xff😀", `"\u0001\\xFF😀"`},
	} {
		for i := 0; i < len(values); i += 2 {
			want := `{"v":` + values[i+1] + "}"
			if values[i+1] == "" {
				want = "v is no " + typ + "; set types.v = string if it may be any text"
			}
			checkParsed(t, []string{"format", "regex", "pattern", "(?<v>.*)", "types.v", typ}, values[i], want)
		}
	}
}

func TestADeclaredNumberIsNeverText(t *testing.T) {
	checkParsed(t, []string{"format", "json", "types.upstream_time", "float", "types.upstream_status", "int", "types.s", "string", "types.s.n", "int"},
		`{"upstream_time":"","upstream_status":"-","s":""}`, `{"upstream_time":null,"upstream_status":null,"s":""}`,
		`{"upstream_time":10,"s":{"n":1}}`, `{"upstream_time":10.0,"s":"{\"n\":1}"}`,
		`{"upstream_time":"0.1, - : 0.200","upstream_status":"502, 200"}`,
		`{"upstream_time":0.300,"upstream_status":200,"upstream_time_all":"0.1, - : 0.200","upstream_status_all":"502, 200"}`,
		`{"upstream_time":[1]}`, "upstream_time is no float; set types.upstream_time = string if it may be any text")
	checkParsed(t, []string{"format", "logfmt", "types.n", "int"},
		`n=- a=1`, `{"n":null,"a":1}`,
		`n=""`, `{"n":null}`,
		`a=1 n`, "n is no int; set types.n = string if it may be any text")
}

func TestParseGuessesNoNumberThatMayBeAnIdentifier(t *testing.T) {
	logfmt := []string{"format", "logfmt"}
	for _, number := range []string{"7", "0", "-0.50", "19.90", "20.0", "true", "9007199254740992", "0.30000000000000004", "1.500000000000000000", "1e-05", "-2.5E+03", "1.0E7"} {
		checkParsed(t, logfmt, "v="+number, `{"v":`+number+"}")
	}
	for _, text := range []string{"007", "+49", "-0", "1e5", "12e-05", "1e-999", "1e+", "1e-5x", "1.", "1.2.3", "9007199254740993", "0.12345678901234567891", "9007199254740993.0"} {
		checkParsed(t, logfmt, "v="+text, `{"v":"`+text+`"}`)
	}
	checkParsed(t, logfmt,
		"id=1 version=1.10 appVersion=2.0 zipcode=1.50 release_no=1.20 SKU=1.10", `{"id":1,"version":"1.10","appVersion":"2.0","zipcode":"1.50","release_no":"1.20","SKU":"1.10"}`,
		"paid=1.10 build_seconds=1.50", `{"paid":1.10,"build_seconds":1.50}`,
		"a=1.9 b=2.5 c=1.0 price=1.9", `{"a":1.9,"b":2.5,"c":1.0,"price":1.9}`,
		"a=1.10 b=1.10 c=1.10 price=1.10", `{"a":"1.10","b":1.10,"c":1.10,"price":1.10}`)
}

func TestParseRefusesSettingsWithThePropertyAndTheNextStep(t *testing.T) {
	for want, settings := range map[string][]string{
		"pattern: format logfmt does not use it":           {"format", "logfmt", "pattern", "x"},
		"pattern: the format has no variable":              {"format", "nginx", "pattern", "%h %u"},
		"pattern: a quote is not closed":                   {"format", "nginx", "pattern", "log_format a '$status"},
		"pattern: text follows the semicolon":              {"format", "nginx", "pattern", "log_format a '$status'; access_log x a;"},
		"pattern: unknown escape=xml":                      {"format", "nginx", "pattern", "log_format a escape=xml '$status';"},
		"pattern: unknown directive %J":                    {"format", "apache", "pattern", "%h %J"},
		"pattern: %{%V}t: the conversion %V":               {"format", "apache", "pattern", "%{%V}t"},
		"pattern: the pattern names no field":              {"format", "regex", "pattern", `(\d+)`},
		"pattern: at character 25: unexpected )":           {"format", "grok", "pattern", `%{IP:a.b} (?<c_d>x) \d+ )`},
		"pattern: unknown grok pattern ip; write IP":       {"format", "grok", "pattern", `%{ip:a}`},
		`pattern: %{INT:a:num}: unknown type "num"`:        {"format", "grok", "pattern", `%{INT:a:num}`},
		`pattern: "%{INT:a" is no grok reference`:          {"format", "grok", "pattern", `%{INT:a`},
		"pattern: the pattern is longer than 16 KiB":       {"format", "grok", "pattern", strings.Repeat("x", 17<<10)},
		"pattern: with its definitions":                    {"format", "grok", "pattern", strings.Repeat("%{IP:a}", 300)},
		"pattern: there are more than 1000 fields":         {"format", "nginx", "pattern", strings.Repeat("$a ", 1001)},
		"definitions.B: A uses itself":                     {"format", "grok", "pattern", "%{A:a}", "definitions.A", "%{B}", "definitions.B", "%{A}"},
		"definitions.A: missing closing )":                 {"format", "grok", "pattern", "%{A:a}", "definitions.A", "(x"},
		`types.code: there is no field "code"; the fields`: {"format", "nginx", "types.code", "int"},
		`time.field: there is no field "at"`:               {"format", "nginx", "time.field", "at"},
		"time.format: no field is known to hold a time":    {"format", "csv", "columns", "a b", "time.format", "seconds"},
		"time.format: write the pattern in":                {"format", "logfmt", "time.format", "%Y-%m-%d"},
		"time.format: the pattern needs a month":           {"format", "logfmt", "time.format", "HH:mm:ss"},
		"timeZone: unknown time zone":                      {"format", "logfmt", "timeZone", "Mars"},
		"columns: format csv needs the names":              {"format", "csv"},
		"columns: is missing: give the new names":          {"format", "csv", "header", "a,b"},
		"columns: two columns have the same name":          {"format", "csv", "columns", "a,a"},
		"delimiter: write one character":                   {"format", "csv", "columns", "a", "delimiter", "||"},
	} {
		_, err := interceptor.Chain(settingsOf("parse", settings...), interceptor.Env{})
		property, why, _ := strings.Cut(want, ": ")
		if got := fmt.Sprint(err); !strings.Contains(got, property) || !strings.Contains(got, why) {
			t.Errorf("%.80q: got %.300v, want %s", settings, got, want)
		}
	}
}
