package interceptor_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/persistence/record"
)

// parseCases has a line for each format.
var parseCases = []struct {
	name, line string
	settings   []string
}{
	{"nginx", combinedLine, []string{"format", "nginx"}},
	{"log_format", `::1:80 Mar GET / HTTP/1.1 0.1, 0.2 "a\"b" 2024-03-05T10:00:00+00:00`,
		[]string{"format", "nginx", "pattern", `escape=json '$remote_addr:$remote_port $remote_user $request $upstream_response_time "$a" $time_iso8601'`}},
	{"apache", combinedLine, []string{"format", "apache"}},
	{"regex", combinedLine, []string{"format", "regex", "pattern", `^(?<remote_addr>\S+) - (?<remote_user>\S+) \[(?<time>[^\]]+)\] ` +
		`"(?<method>\S+) (?<path>\S+) (?<protocol>[^"]+)" (?<status>\d+) (?<body_bytes_sent>\d+) "(?<http_referer>[^"]*)" "(?<http_user_agent>[^"]*)"$`}},
	{"grok", combinedLine, []string{"format", "grok", "pattern", "%{COMBINEDAPACHELOG}"}},
	{"syslog", "Mar  5 10:00:00 web sshd[12]: Accepted publickey for ann from 203.0.113.9 port 50022 ssh2", []string{"format", "grok", "pattern", "%{SYSLOGLINE}"}},
	{"spring", "2024-03-05T10:00:00.123Z  INFO 7 --- [shop] [nio-8080-exec-1] c.e.shop.OrderController                 : Placed order 12345", []string{"format", "spring"}},
	{"nginx-error", `2024/03/05 10:00:00 [error] 7#8: *9 open() "/a" failed, client: ::1, server: a, request: "GET /a HTTP/1.1"`, []string{"format", "nginx-error"}},
	{"apache-error", "[Tue Mar 05 10:00:00.123456 2024] [core:error] [pid 7:tid 8] [client ::1:5000] AH00037: denied", []string{"format", "apache-error"}},
	{"logfmt", `time=2024-03-05T10:00:00.123Z level=info msg="placed \"order\"" id=12345 took=0.25 ok=true`, []string{"format", "logfmt", "types.took", "float"}},
	{"json", `{"ts":1709632800.25,"level":"info","took":"1","o":{"id":7}}`, []string{"format", "json", "types.took", "float", "types.o.id", "string"}},
	{"csv", `12345,"Doe, J",2024-03-05 10:00:00,19.99`, []string{"format", "csv", "columns", "id name time total"}},
}

// Whatever the line, the body is a JSON object, and one that does not match has the whole line.
func FuzzParseLines(f *testing.F) {
	var all []interceptor.Interceptor
	for i, c := range parseCases {
		in, _ := newRejecting(f, "parse", c.settings...)
		all = append(all, in)
		f.Add(uint8(i), c.line)
	}
	f.Fuzz(func(t *testing.T, format uint8, line string) {
		body := parsed(t, all[int(format)%len(all)], line)
		var kept struct {
			Message string `json:"message"`
		}
		if strings.Contains(body, `,"_parse_error":`) && !strings.Contains(line, "_parse_error") && utf8.ValidString(line) {
			if err := json.Unmarshal([]byte(body), &kept); err != nil || kept.Message != line {
				t.Errorf("parse %q: got %s, want the line as message", line, body)
			}
		}
	})
}

func FuzzParsePatterns(f *testing.F) {
	f.Add(uint8(0), `log_format a escape=json '$remote_addr $time_local' "${status}";`, commonLine)
	f.Add(uint8(1), `LogFormat "%h %l %u %t %{%d/%b %T}t.%{msec_frac}t \"%!200{A}i\"" a`, commonLine)
	f.Add(uint8(2), `(?P<a.b>[[:alpha:]\]]+){2}\k<a.b>`, "aaa")
	f.Add(uint8(3), `%{INT:[a][b]:float} (?<c>%{WORD})`, "1 a")
	f.Fuzz(func(t *testing.T, format uint8, pattern, line string) {
		name := []string{"nginx", "apache", "regex", "grok"}[format%4]
		if chain, err := interceptor.Chain(settingsOf("parse", "format", name, "pattern", pattern), interceptor.Env{}); err == nil {
			parsed(t, chain[0], line)
		}
	})
}

// parseBatch parses 1,000 copies of line.
func parseBatch(in interceptor.Interceptor, line []byte) {
	batch := record.NewSlab(1000 * len(line))
	for range 1000 {
		batch.Append(line)
	}
	_ = in.Intercept(batch)
	batch.Release()
}

func TestParseAllocatesNothingPerEvent(t *testing.T) {
	for _, c := range parseCases {
		in, _ := newRejecting(t, "parse", c.settings...)
		if body := parsed(t, in, c.line); strings.Contains(body, "_parse_error") {
			t.Fatalf("%s: got %s, want fields", c.name, body)
		}
		line := []byte(c.line)
		if n := testing.AllocsPerRun(1, func() { parseBatch(in, line) }); n > 100 {
			t.Errorf("%s: %v allocations for 1,000 events, want only those of the batch", c.name, n)
		}
	}
}

func BenchmarkParse(b *testing.B) {
	for _, c := range parseCases {
		b.Run(c.name, func(b *testing.B) {
			in, _ := newRejecting(b, "parse", c.settings...)
			line := []byte(c.line)
			b.ReportAllocs()
			for b.Loop() {
				parseBatch(in, line)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1000, "ns/line")
		})
	}
}
