package interceptor_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/grokpatterns"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestParseReadsNamedGroups(t *testing.T) {
	checkParsed(t, []string{"format", "regex", "pattern", `(?P<ts>\S+) (?<log.level>[[:upper:]]+) (?<took_ms>[\d.]+)?ms {(?<id>\w+)} (?<message>.*)`},
		"2024-03-05T10:00:00Z INFO 1.5ms {12} 42", `{"ts":"2024-03-05T10:00:00Z","log":{"level":"INFO"},"took_ms":1.5,"id":"12","message":"42"}`,
		"soon WARN ms {a} x\n\tat y", `{"ts":"soon","log":{"level":"WARN"},"id":"a","message":"x\n\tat y"}`,
		"other", "the pattern does not match")
	checkParsed(t, []string{"format", "regex", "pattern", `(?<q>["'])(?<a>.*?)\k<q>(?= )`}, `é 'b"c' d`, `{"q":"'","a":"b\"c","_line":"é 'b\"c' d"}`)
}

func TestParseReadsGrok(t *testing.T) {
	for _, c := range [][]string{
		{`%{COMMONAPACHELOG}`, commonLine,
			`{"source":{"address":"::1"},"timestamp":"2024-03-05T10:00:00Z","http":{"request":{"method":"GET"},"version":"2.0","response":{"status_code":304}},"url":{"original":"/"}}`},
		{`%{SYSLOGLINE}`, "2024-03-05T10:00:00.5Z web sshd[12]: hello",
			`{"timestamp":"2024-03-05T10:00:00.500Z","host":{"name":"web"},"process":{"name":"sshd","pid":12},"message":"hello"}`},
		{`%{IP:[client][ip]} %{URIPATHPARAM:path} %{NUMBER:n} %{NUMBER:f:float} %{INT:s:string} %{ORDER:order}`, "10.0.0.1 / -0.5 2 3 A-12",
			`{"client":{"ip":"10.0.0.1"},"path":"/","n":-0.5,"f":2.0,"s":"3","order":"A-12","id":12}`},
		{`%{UNIXPATH:a} %{URN:b} %{WINPATH:c}`, `/ urn:a:%2F \\host\dir\`, `{"a":"/","b":"urn:a:%2F","c":"\\\\host\\dir\\"}`},
		{`%{WORD:a} %{WORD:a.b} %{WORD:c} %{WORD:c}`, "w x y z", `{"a":"w","a.b":"x","c":["y","z"]}`},
		{"%{INT:in_block}\n", "1", `{"in_block":1}`},
		{`a=%{INT:v}|b=%{DATA:v}`, "a=1", `{"v":1}`, "b=x y", `{"v":"x y"}`},
		{`.*%{IP:ip}`, "from 192.168.0.1", `{"ip":"192.168.0.1"}`, "from 192.168.0.1 port 1", `{"ip":"192.168.0.1","_line":"from 192.168.0.1 port 1"}`},
	} {
		checkParsed(t, []string{"format", "grok", "pattern", c[0], "definitions.ORDER", `[A-Z]-%{POSINT:id}`}, c[1:]...)
	}
}

// These are differences that TestGrokAgreesWithLogstash has found. An empty match is none.
func TestStandardGrokPatternsMatchWhatLogstashsDo(t *testing.T) {
	for _, c := range []struct{ name, line, match string }{
		{"IP", "host_10.0.0.1_a", "10.0.0.1"},
		{"IPV4", "10.0.0.256", ""},
		{"BASE16FLOAT", "x.8 y", ".8"},
		{"QUOTEDSTRING", "a `b` c", "`b`"},
		{"QUOTEDSTRING", `\"a "b"`, `"b"`},
		{"WORD", "José Ortiz", "Ortiz"},
		{"UNIXPATH", "/tmp/é€", "/tmp/é"},
		{"URI", "file:///etc/hosts", "file:///etc/hosts"},
		{"EMAILADDRESS", "to:a`b@example.com", "a`b@example.com"},
		{"MONTH", "5. Mai", "Mai"},
		{"MONTH", "5 oct", "oct"},
		{"DAY", "xMon1", "Mon"},
		{"TIME", "at 10:00", ""},
		{"TIME", "10:00:001", ""},
		{"TZ", "CET", ""},
		{"LOGLEVEL", "WAR", "WAR"},
		{"LOGLEVEL", "iNFO", ""},
		{"RUUID", strings.Repeat("z", 32), ""},
		{"MONGO_QUERY", "{ a: { b: 1 } } ntoreturn:0", "{ a: { b: 1 } }"},
		{"EXIM_REMOTE_HOST", "H=mx.example [10.0.0.1]", "H=mx.example [10.0.0.1]"},
		{"CLOUDFRONT_EDGE_LOCATION", "LAX50-C1", "LAX50-C1"},
		{"NAGIOSLOGLINE", "[1709632800] HOST ALERT: web;DOWN;SOFT;1;no ping", "[1709632800] HOST ALERT: web;DOWN;SOFT;1;no ping"},
		{"BACULA_LOG", "05-Mar 10:00 dir JobId 7: End auto prune.", "05-Mar 10:00 dir JobId 7: End auto prune."},
		{"ZEEK_FILES_TX_HOSTS", "10.0.0.1", "10.0.0.1"},
	} {
		in, _ := newRejecting(t, "parse", "format", "grok", "pattern", "%{"+c.name+":found}", "types.found", "string")
		var got struct{ Found string }
		if body := parsed(t, in, c.line); json.Unmarshal([]byte(body), &got) != nil || got.Found != c.match {
			t.Errorf("%s in %q: got %s, want %q", c.name, c.line, body, c.match)
		}
	}
	checkParsed(t, []string{"format", "grok", "pattern", `.*%{NUMBER:n:float}%{GREEDYDATA:unit}`}, "took -12.25ms", `{"n":-12.25,"unit":"ms"}`)
	checkParsed(t, []string{"format", "grok", "pattern", `%{NUMBER:n}\.%{INT:m}`}, "1.5", "the pattern does not match")
	checkParsed(t, []string{"format", "grok", "pattern", `%{RCONTROLLER}`}, "A#b", `{"rails":{"controller":{"class":"A","action":"b"}}}`)
}

// A backtracking engine would give up on this line.
func TestGrokStaysLinearWithLookAroundOfAFixedLength(t *testing.T) {
	checkParsed(t, []string{"format", "grok", "pattern", `(?:%{NUMBER}|[\d ])*(?<=1 )(?<unit>m)(?!s)`},
		strings.Repeat("1 ", 100)+"ms", "the pattern does not match", "1 m", `{"unit":"m"}`)
	checkParsed(t, []string{"format", "grok", "pattern", `%{IP:ip}(?= +x)%{GREEDYDATA}`}, "10.0.0.1  x", `{"ip":"10.0.0.1"}`)
}

func TestGrokReadsALineThatIsTooLongForTheMachine(t *testing.T) {
	tier.Medium(t)
	message := strings.Repeat("at a.B.c\t", 50_000)
	in, _ := newRejecting(t, "parse", "format", "grok", "pattern", "%{IP:ip} %{GREEDYDATA:message}")
	var got struct{ IP, Message string }
	if err := json.Unmarshal([]byte(parsed(t, in, "10.0.0.1 "+message)), &got); err != nil || got.IP != "10.0.0.1" || got.Message != message {
		t.Errorf("got %q and a message of %d bytes: %v", got.IP, len(got.Message), err)
	}
}

func TestEveryStandardGrokPatternCompiles(t *testing.T) {
	tier.Medium(t)
	for name := range grokpatterns.Standard() {
		if _, err := interceptor.Chain(settingsOf("parse", "format", "grok", "pattern", "%{"+name+":all}"), interceptor.Env{}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestParseReadsSpringBoot(t *testing.T) {
	const time3, start = "2024-03-05T11:00:00.123+01:00  INFO 7 --- ", `{"time":"2024-03-05T10:00:00.123Z","level":"INFO",`
	checkParsed(t, []string{"format", "spring"},
		"2024-03-05 10:00:00.123  INFO 7 --- [           main] c.e.App      : Started [x] : y", start+`"pid":7,"thread":"main","logger":"c.e.App","message":"Started [x] : y"}`,
		time3+"[shop] [nio-8080-exec-1] o.a.c.c.C.[.[.[/].[dispatcherServlet] : Failed\n\njava.lang.Error: x\n\tat a.B.c(B.java:1)",
		start+`"application":"shop","pid":7,"thread":"nio-8080-exec-1","logger":"o.a.c.c.C.[.[.[/].[dispatcherServlet]","message":"Failed\n\njava.lang.Error: x\n\tat a.B.c(B.java:1)"}`,
		time3+"[shop] [eu] [ Thread[a,5,b]] c.e.App :", start+`"application":"shop","pid":7,"group":"eu","thread":"Thread[a,5,b]","logger":"c.e.App","message":""}`,
		time3+"[shop] [main] [0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331] c.e.App : -",
		start+`"application":"shop","trace_id":"0af7651916cd43dd8448eb211c80319c","span_id":"b7ad6b7169203331","pid":7,"thread":"main","logger":"c.e.App","message":"-"}`,
		time3+"[main] [                                                 ] c.e.App : x", start+`"pid":7,"thread":"main","logger":"c.e.App","message":"x"}`,
		"2024-03-05 10:00:00.123  INFO [shop,12,34] 7 --- [main] c.e.App : x", start+`"application":"shop","trace_id":"12","span_id":"34","pid":7,"thread":"main","logger":"c.e.App","message":"x"}`,
		"\x1b[2m2024-03-05 10:00:00.123\x1b[0;39m \x1b[32m INFO\x1b[0;39m 7 --- [main] c.e.App : x", start+`"pid":7,"thread":"main","logger":"c.e.App","message":"x"}`,
		" :: Spring Boot ::", "the line does not begin like '2024-03-05T10:00:00.123Z  INFO 1 --- [main] com.example.App :'")
}

func TestParseReadsErrorLogs(t *testing.T) {
	const start = `{"time":"2024-03-05T10:00:00Z","level":"error",`
	checkParsed(t, []string{"format", "nginx-error"},
		"2024/03/05 10:00:00 [error] 7#8: bind() failed", start+`"pid":7,"tid":8,"message":"bind() failed"}`,
		"2024/03/05 10:00:00 [error] 7#8: a\rb, client: ::1, server: s ", start+`"pid":7,"tid":8,"message":"a\u000Db","remote_addr":"::1","server_name":"s"}`,
		"2024/03/05 10:00:00 [error] 7#8: a\r2024/03/05 10:00:01 [error] 7#8: b", "lines end with a carriage return alone; convert the file to line feeds",
		`2024/03/05 10:00:00 [error] 7#8: *9 open() "/a, b" failed, client: ::1, server: , request: "GET /a HTTP/1.1", host: "h", referrer: "r"`,
		start+`"pid":7,"tid":8,"connection":9,"message":"open() \"/a, b\" failed","remote_addr":"::1","request":"GET /a HTTP/1.1","host":"h","http_referer":"r"}`)
	checkParsed(t, []string{"format", "apache-error"},
		"[Tue Mar 05 10:00:00 2024] [error] [client 2001:db8::1] No such file", start+`"remote_addr":"2001:db8::1","message":"No such file"}`,
		"[Tue Mar 05 10:00:00.000000 2024] [proxy:error] [pid 7:tid 8] (111)Connection refused: [client ::1:5000] AH00957: failed",
		start+`"remote_addr":"::1","module":"proxy","pid":7,"tid":8,"os_error":"(111)Connection refused","remote_port":5000,"code":"AH00957","message":"failed"}`)
}
